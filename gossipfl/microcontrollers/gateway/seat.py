"""The gateway's seat in a group of secure aggregation, and the boards behind it.

The seat is a node with the gateway's key. Its boards have no certificates and no nodes.
"""

from contextlib import ExitStack, closing
from functools import partial
from typing import Final

import attrs

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Draft
from gossipfl.config import NodeConfig
from gossipfl.jobs.job import Job
from gossipfl.jobs.undefined import NoLearner
from gossipfl.microcontrollers.gateway.boards import Boards
from gossipfl.microcontrollers.gateway.following import (
    bound_address,
    make_agent,
    obstacle_of,
    wait_for_other_model,
)
from gossipfl.microcontrollers.gateway.hosted import Hosted, emit_named
from gossipfl.microcontrollers.gateway.proxy import Proxy
from gossipfl.microcontrollers.gateway.register import DeviceFolder, Register
from gossipfl.microcontrollers.gateway.service import DeviceService, LinkEnd
from gossipfl.microcontrollers.gateway.suitability import plan_for, served_plan
from gossipfl.microcontrollers.room import check_size
from gossipfl.node.agent import Agent
from gossipfl.node.device import Device
from gossipfl.protocol.devices.plan import DevicePlan
from gossipfl.protocol.gossip.link import LinkState
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.observer import Observer, Sink
from gossipfl.runtime.service import running, wait_for_any
from gossipfl.runtime.state.definition import hand_over
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.journal import Journal
from gossipfl.runtime.state.opening import open_store, report_store
from gossipfl.runtime.state.reading import OtherCluster
from gossipfl.runtime.state.saved import Saved
from gossipfl.runtime.state.store import Store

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
        definitions = self._device.definitions
        self._manifest_id = definitions.manifest_id
        self.agent = make_agent(self._device)
        if isinstance(boards := self.agent.training.learner, Boards):
            boards.plan = served_plan(boards.plan, definitions.joined)

    @property
    def obstacle(self) -> str:
        """Why it can have no boards, or ""."""
        return obstacle_of(self._device)

    @property
    def note(self) -> str:
        boards = self.agent.training.learner
        return note_on(boards.plan) if isinstance(boards, Boards) else ""

    async def run(self) -> str:
        """Runs until cancelled, or until the cluster has another model. Returns its address."""
        changed = partial(wait_for_other_model, self._device.definitions, self._manifest_id)
        await wait_for_any(partial(self._device.live, self.agent), changed)
        return bound_address(self.agent)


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
            assert context.job.manifest is not None
            check_size(context.job.manifest)
        self._boards = boards
        self._model = seat.mixer.replica
        self._proxy = Proxy(boards.plan, 0) if takes_samples else None
        with ExitStack() as held:
            folder.home.lock()
            held.callback(folder.home.unlock)
            store, saved, self._aside = _open_board_store(folder.home, context.agreement.id)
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


def _open_board_store(home: Home, manifest_id: bytes) -> tuple[Store, Saved, str | None]:
    try:
        return open_store(home.database, manifest_id)
    except OtherCluster:  # of an earlier definition
        hand_over(home, manifest_id)
        return open_store(home.database, manifest_id)


def _open_boards(
    config: NodeConfig, manifest: Agreement, own_key: bytes, observer: Observer
) -> Job:
    if isinstance(manifest, Draft):
        return Job(manifest, learner=NoLearner())
    return Job(manifest, learner=Boards(plan_for(manifest, config)))
