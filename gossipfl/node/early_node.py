"""A node while it reads its recording and loads its kernels: alarms, page and status work."""

import time
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Final, NoReturn

import trio

from gossipfl import __version__
from gossipfl.errors import GossipFLError, StateError
from gossipfl.fleet.vitals import Activity, Vitals
from gossipfl.gossip.links.peers import Peers
from gossipfl.jobs.calls.limits import Refusal
from gossipfl.jobs.context import JobContext
from gossipfl.monitoring.machines.alarm_queries import alarm_queries
from gossipfl.monitoring.machines.machine import Machine
from gossipfl.monitoring.machines.machines import Machines
from gossipfl.monitoring.machines.sensors import SensorAnswers
from gossipfl.monitoring.machines.troubles import find_troubles
from gossipfl.node.listeners import Listeners
from gossipfl.node.settings import read_own_topology
from gossipfl.runtime.service import running
from gossipfl.runtime.status_socket import STARTING, Query

if TYPE_CHECKING:
    from gossipfl.fleet.status import NodeStatus

# Seconds that the start waits for messages and programs, because it can still fail.
REPORT_S: Final = 5.0


class _NoLabels:
    """A `Labelling`, so that a page which is opened now has its buttons later."""

    async def labels(self, *_: object, **__: object) -> tuple[()]:
        return ()

    def recognised(self, _: str) -> tuple[()]:
        return ()

    async def label(self, *_: object, **__: object) -> NoReturn:
        raise StateError("the node is still reading its recording; try again in a minute")

    correct = withdraw = label


class _Vitals:
    def releases(self) -> tuple[()]:
        return ()

    async def read(self, machine: Machine) -> Vitals:
        recorder = machine.context.job.recorder
        return Vitals(
            version=__version__,
            activity=Activity.STARTING,
            troubles=find_troubles(machine.context, 0),
            reading_s=recorder.last_s if recorder else None,
        )


class Starting:
    """A `ShownNode` without a model and without links."""

    jobs = ()

    def __init__(self, context: JobContext) -> None:
        """Raises ConfigError."""
        topology = read_own_topology(context.config.topology, context.name, context.agreement.seed)
        self.context = context
        self.peers = Peers(context, topology)
        self.machines = Machines(context, ())
        self.teaching, self.vitals_report = _NoLabels(), _Vitals()
        self._started_s = time.monotonic()

    def answers(self) -> dict[str, Query]:
        """See `Agent.answers`."""
        return {
            "status": self._status,
            **alarm_queries(self.machines),
            **SensorAnswers(self.machines).queries(),
            STARTING: lambda: {STARTING: True},
        }

    async def call(self, name: str, body: bytes) -> object:
        """See `Agent.call`."""
        return Refusal("", "the node is still reading its recording: ask again soon", 503).reply()

    def _status(self) -> "NodeStatus":
        from gossipfl.node.status_report import report_start  # its records take time to load

        return report_start(self.context, self.peers, self.machines, self._started_s)

    async def run_during(self, load: Callable[[], Awaitable[None]], listeners: Listeners) -> None:
        """Raises the GossipFLError of `load`. The store has the state of the alarms afterwards."""
        refusal = None
        async with (
            running(self.machines, writers=[self.context.journal.run]),
            listeners.showing_start(self, self.answers()),
        ):
            try:
                await load()
            except GossipFLError as error:  # raised below, so that it is in no group
                refusal = error
            with trio.move_on_after(REPORT_S):
                await self.machines.finish()
            await listeners.pause()
        if refusal is not None:
            raise refusal
