"""The gateway's seat in a group of secure aggregation, and the boards behind it.

The seat is a node with the gateway's key. Its boards have no certificates and no nodes.
"""

from contextlib import ExitStack, closing
from functools import partial
from typing import Final

import attrs

from gossipfl.cluster.agreement import Agreement
from gossipfl.config import NodeConfig
from gossipfl.jobs.job import Job
from gossipfl.microcontrollers.gateway.boards import Boards
from gossipfl.microcontrollers.gateway.hosted import Hosted, emit_named
from gossipfl.microcontrollers.gateway.proxy import Proxy
from gossipfl.microcontrollers.gateway.register import DeviceFolder, Register
from gossipfl.microcontrollers.gateway.service import DeviceService, LinkEnd
from gossipfl.microcontrollers.gateway.suitability import plan_for
from gossipfl.microcontrollers.room import check_size
from gossipfl.node.agent import Agent
from gossipfl.node.device import Device
from gossipfl.protocol.devices.plan import DevicePlan
from gossipfl.protocol.gossip.link import LinkState
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.observer import Observer, Sink
from gossipfl.runtime.service import running
from gossipfl.runtime.state.journal import Journal
from gossipfl.runtime.state.opening import open_store, report_store

LESS_EXACT: Final = (
    "With secure aggregation, boards predict values less exactly: where their rows differ, the "
    "error can be three times that of computers. For the best accuracy, run a node on a computer "
    "with these readings, or use a cluster without secure aggregation."
)


def note_on(plan: DevicePlan) -> str:
    """What secure aggregation costs boards with this plan, or ""."""
    return LESS_EXACT if plan.has_values else ""


class HostedSeat:
    """Created in a worker thread, since it reads files. `begin` follows in the event loop."""

    def __init__(
        self, register: Register, config: NodeConfig, *sinks: Sink, run_blocking: RunBlocking
    ) -> None:
        """Raises ConfigError, StateError or Untrusted."""
        self._device = Device(
            attrs.evolve(config, state=register.seat),
            *(partial(emit_named, register.seat.name, sink) for sink in sinks),
            run_blocking=run_blocking,
            opener=_open_boards,
            may_move=False,
        )

    def begin(self) -> None:
        self.agent = self._device.make_agent()

    @property
    def note(self) -> str:
        boards = self.agent.training.learner
        return note_on(boards.plan) if isinstance(boards, Boards) else ""

    async def run(self) -> None:
        await self._device.live(self.agent)


class HostedBoard(Hosted):
    """Its database has its keys and counters, and samples that it has sent. The state of its link
    is not stored, so it fetches the model again after each start of the gateway.
    """

    def __init__(
        self, folder: DeviceFolder, seat: Agent, observer: Observer, *, takes_samples: bool
    ) -> None:
        """Raises ConfigError or StateError."""
        context = seat.context
        boards = seat.training.learner
        assert isinstance(boards, Boards)
        if not takes_samples:
            check_size(context.agreement)
        self._boards = boards
        self._model = seat.mixer.replica
        self._proxy = Proxy(boards.plan, 0) if takes_samples else None
        with ExitStack() as held:
            folder.home.lock()
            held.callback(folder.home.unlock)
            store, saved, self._aside = open_store(folder.home.database, context.agreement.id)
            self._store = held.enter_context(closing(store))
            observer = observer.adding(device=folder.name)
            super().__init__(folder, store, saved, observer, context.run_blocking)
            self._held = held.pop_all()

    def service(self) -> DeviceService:
        report_store(self._store, self._aside, self._observer)
        board = self._held.enter_context(self._boards.adding(self._model, self._proxy))
        journal = Journal(self._store, self._saved.position, self._run_blocking, self._observer)
        link = LinkState(board.plan.replayed().new_anchor())
        end = LinkEnd(self._folder.name, self._observer, journal, board.inbox, link, False)
        return self._make_service(end, board)

    async def run(self) -> None:
        async with running(self._service, writers=[self._journal.run]):
            await self._watch_folder()

    def close(self) -> None:
        self._held.close()


def _open_boards(
    config: NodeConfig, manifest: Agreement, own_key: bytes, observer: Observer
) -> Job:
    return Job(manifest, learner=Boards(plan_for(manifest, config)))
