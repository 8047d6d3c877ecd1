"""The gateway's seat in a group of secure aggregation, and the boards behind it.

The seat is a node with the gateway's key. Its boards have no certificates and no nodes.
"""

import math
from collections import deque
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from typing import Final

import attrs
import numpy as np
import trio

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Draft
from gossipfl.common.arrays import Vector
from gossipfl.config import NodeConfig
from gossipfl.errors import TrainingFailed
from gossipfl.jobs.job import Job
from gossipfl.jobs.undefined import NoLearner
from gossipfl.learning.learner import Fit
from gossipfl.microcontrollers.gateway.hosted import (
    Hosted,
    bound_address,
    emit_named,
    make_agent,
    obstacle_of,
    wait_for_other_model,
)
from gossipfl.microcontrollers.gateway.learner import ROUNDS_MAX, DeviceLearner, Proxy
from gossipfl.microcontrollers.gateway.register import DeviceFolder, Register
from gossipfl.microcontrollers.gateway.service import DeviceService, LinkEnd
from gossipfl.microcontrollers.gateway.suitability import plan_for, served_plan
from gossipfl.microcontrollers.room import check_size
from gossipfl.node.agent import Agent
from gossipfl.node.device import Device
from gossipfl.protocol.coordinator.seed_learner import IdleLearner
from gossipfl.protocol.devices.messages import FromDevice, Offer, Sleep
from gossipfl.protocol.devices.plan import DevicePlan
from gossipfl.protocol.gossip.link import LinkState
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.wire.messages import SAMPLES_MAX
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
# Updates that are kept of a board that is faster than the group. Older ones are outdated.
UPDATES_MAX: Final = 4
# The seat waits for a board until this number of intervals after its last update.
PATIENCE: Final = 2
# Looks at the boards in one interval, while the seat waits for them.
LOOKS: Final = 10


class _Inbox(Replica):
    """The gateway's end of a board's link. It sends the seat's model, and never changes it.

    Its round stays 0 on purpose. So `ValueScheme` soon finds that the board outruns it, and lets
    the board go on from the seat's model plus its own last delta. That lowers its early errors.

    parameters: the sum of the deltas that have arrived.
    """

    def __init__(self, model: Replica) -> None:
        super().__init__(np.zeros_like(model.parameters), samples=1, step_size=0.0, activity=1.0)
        self._model = model

    def start(self) -> Vector:
        return self._model.parameters

    def newest(self) -> Vector:
        return self._model.parameters


class _Board(DeviceLearner):
    """Keeps the updates of one board until the seat takes them."""

    def __init__(self, plan: DevicePlan, proxy: Proxy | None, model: Replica) -> None:
        """model: that of the seat."""
        super().__init__(plan, proxy)
        self.inbox = _Inbox(model)
        self._updates: deque[Vector] = deque(maxlen=UPDATES_MAX)
        self._offered_s = -math.inf

    def note(self, message: FromDevice) -> None:
        super().note(message)
        if isinstance(message, Offer | Sleep):
            self._offered_s = trio.current_time() if isinstance(message, Offer) else -math.inf
        if self.inbox.parameters.any():
            self._updates.append(self.inbox.parameters.copy())
            self.inbox.parameters[:] = 0

    def has_offered(self, intervals: int) -> bool:
        """Whether it has sent an update within this time, and has not gone to sleep since."""
        return trio.current_time() - self._offered_s < intervals * self.plan.interval_s

    @property
    def step_size(self) -> float:
        return self.plan.step_size if self._by_proxy or self.has_offered(ROUNDS_MAX) else 0.0

    @property
    def is_learning(self) -> bool:
        return self.step_size > 0

    @property
    def has_update(self) -> bool:
        return bool(self._updates or self._by_proxy)

    def take_update(self, model: Vector) -> Vector:
        """The mean of its new updates, f32[d]. It runs in a thread, while others can arrive."""
        if self._by_proxy:
            return self._by_proxy.fit(model, np.zeros_like(model)).parameters - model
        updates = [self._updates.popleft() for _ in range(len(self._updates))]
        return np.asarray(np.mean(updates, axis=0), np.float32)


class Boards(IdleLearner):
    """With secure aggregation, all boards of a gateway are the learner of one node: its seat.

    A `Gathering` learner. Its update is the mean of those of the boards, weighted by rows.
    """

    def __init__(self, plan: DevicePlan) -> None:
        self.plan, self.size = plan, plan.spec.parameters
        self._boards: tuple[_Board, ...] = ()

    @contextmanager
    def adding(self, model: Replica, proxy: Proxy | None) -> Iterator[_Board]:
        """A board that counts during this block.  model: that of the seat's node."""
        board = _Board(self.plan, proxy, model)
        self._boards += (board,)
        try:
            yield board
        finally:
            self._boards = tuple(each for each in self._boards if each is not board)

    @property
    def samples(self) -> int:
        return min(SAMPLES_MAX, sum(each.samples for each in self._boards))

    @property
    def step_size(self) -> float:
        return self.plan.step_size

    @property
    def is_awake(self) -> bool:
        return any(each.has_update or each.step_size for each in self._boards)

    async def gather(self) -> bool:
        """Waits for the updates of all boards that are due, or else for the first one."""
        for _ in range(ROUNDS_MAX * LOOKS):
            is_due = any(not x.has_update and x.has_offered(PATIENCE) for x in self._boards)
            if not self.is_awake or (self._has_updates and not is_due):
                break
            await trio.sleep(self.plan.interval_s / LOOKS)
        return self._has_updates

    @property
    def _has_updates(self) -> bool:
        return any(each.has_update for each in self._boards)

    def fit(self, parameters: Vector, correction: Vector) -> Fit:
        """Boards do not know the correction. To first order, adding it afterwards is the same."""
        boards = [(each, each.samples) for each in self._boards if each.has_update]
        if not boards:  # a share without content would leave a smaller group
            raise TrainingFailed("the last board has left")
        total = sum(samples for _, samples in boards)
        end = parameters + np.float32(self.step_size) * correction
        for board, samples in boards:
            end += np.float32(samples / total) * board.take_update(parameters)
        return Fit(parameters=end, loss=math.nan, steps=self.plan.settings.local_steps)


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
