"""The pace of a node without `--interval-s`: quick while it learns, quiet once it has learnt.

1. The pause between rounds is short while the loss falls, and doubles once it does not.
2. News, or a jump of the loss that the next round confirms, makes it short again.
3. A node also makes a round after every few requests, so it takes part while its neighbours learn.
4. Rounds are quicker than usual only within a share of the processor.
5. A quiet node that starts again makes one window of quick rounds, to see whether it is behind.

No message states a pace, so neighbours of any version can take part.
Protected nodes follow public_pace.py instead.
"""

import math
from typing import Final

import numpy as np
import trio

from gossipfl.common.trickle import Trickle
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.loop.news import News
from gossipfl.gossip.loop.rest import pace_probes
from gossipfl.gossip.loop.resuming import Resuming
from gossipfl.gossip.loop.seed_fallback import SeedFallback
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.learning.divergence import USELESS
from gossipfl.learning.learner import Learner
from gossipfl.learning.movement import DISTANCE_GAIN
from gossipfl.learning.plateau import Plateau
from gossipfl.learning.quality import CONVERGED, IMPROVES, is_useless
from gossipfl.protocol.coordinator.seed_learner import IdleLearner
from gossipfl.runtime.context import Context
from gossipfl.runtime.flags import until_set

# The shortest and the longest pause, as multiples of the usual interval.
QUICKEST: Final = 1 / 64
SLOWEST: Final = 64.0
# The same for probes. With slower ones, a partition of a few minutes would go unnoticed.
SLOWEST_PROBES: Final = 8.0
# Share of one core that the whole process may use on average while its rounds are quick.
PROCESSOR_SHARE: Final = 0.1
# Seconds for which an unused share is kept, and for which an exceeded one is paid back.
CREDIT_S: Final = 10.0
DEBT_S: Final = 300.0
# Some networks begin with a plateau. So a model is quick for its first rounds in any case, and for
# more of them while a constant predicts as well. To slow down takes 100 further rounds.
YOUNG_ROUNDS: Final = 300
USELESS_ROUNDS: Final = 2000
# Own models take seconds of the share, so they wait for these rounds, but no longer than this
# number of usual intervals.
START_ROUNDS: Final = 250
START_INTERVALS: Final = 32
# Each round opens one exchange. With more than one request a round, nodes that only take part
# cannot keep each other quick.
REQUESTS_A_ROUND: Final = 2
# With fewer exchanges, a link's anchor is still near the initial model, and can raise the loss.
# A jump then has to outlast this many quick rounds.
WARMING_ROUNDS: Final = 20
# While a crowd joins, statistics or summaries change before each round, and to follow them costs
# as much as twenty rounds. So with over this many members, they are collected for some seconds.
CROWD: Final = 16
COLLECTING_S: Final = 3.0


def why_fixed(context: Context, learner: Learner) -> str:
    """Why a job keeps the usual interval, or "". It does if more than learning depends on it."""
    config = context.config
    if config.interval_s is not None:
        return "--interval-s or the preset says so"
    if config.rounds:
        return "--rounds is set"
    if config.environment is not None:
        return "each round acts in the environment"
    if isinstance(learner, IdleLearner):
        return "microcontrollers keep that pace"
    return ""


def follow_with_probes(context: Context, peers: Peers, pause_s: float) -> None:
    """Viewers learn from failed probes that a device is silent, so they keep the usual pace."""
    factor = 1.0 if peers.mesh.viewers else pause_s / context.config.usual_interval_s
    pace_probes(context, peers, min(max(factor, 1.0), SLOWEST_PROBES))


class LearningPace:
    """Decides when the next round of one job begins.

    exchanges_a_round: the number that a round opens, here and presumably at the neighbours.
    """

    def __init__(
        self, context: Context, peers: Peers, model: NodeModel, fallback: SeedFallback
    ) -> None:
        self.exchanges_a_round = 1
        self._usual_s = context.config.usual_interval_s
        self._has_byte_limit = context.config.bytes_per_day is not None
        self._progress = context.progress
        self._rng = context.rng
        self._processor_clock = context.environment.processor_clock
        self._context = context
        self._peers = peers
        self._mesh = peers.mesh
        self._mixer = model.mixer
        self._checkpoints = model.checkpoints
        self._inputs = model.training.inputs
        self._fallback = fallback
        self._news = News(context.progress, peers, model.training)
        self._resuming = Resuming(context, model.mixer.replica, self._news)
        self._trickle = Trickle(QUICKEST * self._usual_s, SLOWEST * self._usual_s)
        self._used_s: float | None = None
        self._paid_s = -math.inf
        self._rows_tried_s = -math.inf
        self._refreshed_s = -math.inf
        self._requests = 0
        self._checks_jump = False
        self._linked: list[Neighbour] = []
        self._started_s = trio.current_time()
        self._restart(IMPROVES)
        if self._inputs.has_labels and self._resuming.restore(self._losses):
            self._begin_check()
        self._checkpoints.with_model.append(self._store)

    @property
    def is_starting(self) -> bool:
        """Whether the shared model still gets the whole share of the processor."""
        usual_rounds = (trio.current_time() - self._started_s) / self._usual_s
        return self._mixer.replica.rounds < START_ROUNDS and usual_rounds < START_INTERVALS

    @property
    def is_slowing(self) -> bool:
        """Whether the model no longer improves, but the rounds are still quicker than usual."""
        return self._trickle.shortest_s < self._choose()[0] < self._usual_s

    @property
    def has_converged(self) -> bool:
        """Whether the rounds slow down, or are slow, because the model no longer improves."""
        return self._choose()[1] == CONVERGED

    def _restart(self, reason: str) -> None:
        self._reason = reason
        self._resuming.rounds_left = 0
        self._warming_rounds = 0
        self._losses = Plateau()
        self._distances = Plateau(DISTANCE_GAIN)
        self._origin = self._mixer.replica.average.copy()
        self._trickle.reset()

    def _store(self) -> None:
        if self._losses.is_reached and self._trickle.pause_s >= self._usual_s:
            self._resuming.store(self._losses)

    def _begin_check(self) -> None:
        self._resuming.begin_check()
        self._trickle.reset()
        self._reason = "the node has started again"

    def _continue_check(self) -> None:
        self._resuming.rounds_left -= 1
        if self._resuming.rounds_left:
            return
        if self._resuming.is_behind:
            self._restart("the cluster has learnt meanwhile")
        else:
            self._trickle.pause_s = self._usual_s
            self._reason = CONVERGED

    def _choose(self) -> tuple[float, str]:
        """The mean pause, and its reason."""
        pause_s = self._trickle.pause_s
        if self._progress.trouble not in (None, USELESS):
            return self._usual_s, "training has failed"
        if pause_s > self._usual_s:
            if self._progress.trials:
                return self._usual_s, "a release is on trial"
            if self._fallback.is_bridge:
                return self._usual_s, "the clients of a seed learn through this node"
        elif self._has_byte_limit:
            return self._usual_s, "--bytes-per-day allows no quicker rounds"
        elif not self._inputs.has_labels:  # alarms trust a model after a number of rounds
            return self._usual_s, "the node has no rows to train on"
        return pause_s, self._reason

    def note_round(self) -> None:
        """Judge the progress after a round in which the node was free to train."""
        progress = self._progress
        if progress.trouble not in (None, USELESS):
            return
        if self._warming_rounds and self._losses.is_far_above(progress.loss):
            self._warming_rounds -= 1
            self._checks_jump = True
            return
        self._warming_rounds = 0
        is_quiet = self._trickle.pause_s >= self._usual_s
        has_learnt = is_quiet or self._resuming.rounds_left > 0
        if self._inputs.has_labels and math.isfinite(progress.loss):
            plateau = self._losses
            plateau.note(progress.loss, progress.constant_loss or 0.0, has_learnt=has_learnt)
        else:
            plateau = self._distances
            distance = np.linalg.norm(self._mixer.replica.average - self._origin)
            plateau.note(-float(distance))
        self._checks_jump = is_quiet and plateau.has_jumped
        if has_learnt and plateau.stays_high:
            self._restart("the model fits worse than before")
        elif has_learnt and plateau.has_jumped and self._has_little_used_link():
            self._warming_rounds = WARMING_ROUNDS
        elif self._is_young() or not plateau.is_reached:
            self._resuming.rounds_left = 0
            self._trickle.reset()
            if plateau.ends_window:
                self._reason = IMPROVES
        elif self._resuming.rounds_left:
            self._continue_check()
        elif is_quiet or plateau.ends_window:  # quick rounds are cheap in time, so more must agree
            self._trickle.double()
            self._reason = CONVERGED

    def _has_little_used_link(self) -> bool:
        return any(neighbour.warmth < WARMING_ROUNDS for neighbour in self._mesh.peers)

    def _is_young(self) -> bool:
        progress = self._progress
        rounds = self._mixer.replica.rounds
        is_stuck = is_useless(progress.validation_loss, progress.constant_loss, rounds)
        return self._inputs.has_labels and rounds < (USELESS_ROUNDS if is_stuck else YOUNG_ROUNDS)

    def take_refresh(self) -> bool:
        """Whether this round follows the latest rows, statistics and summaries."""
        now_s = trio.current_time()
        is_quick = self._trickle.pause_s < COLLECTING_S
        is_crowd = len(self._peers.overlay.members) > CROWD
        if is_quick and is_crowd and now_s - self._refreshed_s < COLLECTING_S:
            return False
        self._refreshed_s = now_s
        return True

    def take_new_links(self) -> list[Neighbour]:
        """The neighbours that were not linked, or were suspected, since the last call."""
        living = self._mesh.living
        fresh = [neighbour for neighbour in living if neighbour not in self._linked]
        self._linked = living
        if fresh and self._resuming.awaits_link:
            self._resuming.awaits_link = False
            if self._losses.is_reached:
                self._begin_check()
        return fresh

    async def wait(self, asked: Neighbour | None) -> None:
        """Wait for the next round.  asked: the neighbour that got the latest round's request."""
        start_s = trio.current_time()
        self._pay()
        await self._wait_until_due(start_s)
        self._requests = self._mixer.requests
        usual_rounds = (trio.current_time() - start_s) / self._usual_s
        self._progress.spared_rounds += max(usual_rounds - 1, 0.0)
        is_answered = asked is None or asked.answered.is_set()
        if is_answered and self._paid_s <= trio.current_time():
            return
        with trio.move_on_at(start_s + self._usual_s):
            if self._paid_s > trio.current_time():
                pause_s = min(self._paid_s - start_s, self._usual_s)
                reason = f"quicker ones would take over {100 * PROCESSOR_SHARE:.0f} % of a core"
                self._progress.note_pace(pause_s, reason)
                await trio.sleep_until(self._paid_s)
            # Rounds must not outrun a slow link.
            if asked is not None and not asked.answered.is_set():
                await asked.answered.wait()

    def _pay(self) -> None:
        """Count the processor time of all threads: own models, answers and saves are included."""
        used_s = self._processor_clock()
        cost_s = 0.0 if self._used_s is None else (used_s - self._used_s) / PROCESSOR_SHARE
        self._used_s = used_s
        now_s = trio.current_time()
        self._paid_s = min(max(self._paid_s + cost_s, now_s - CREDIT_S), now_s + DEBT_S)

    async def _wait_until_due(self, start_s: float) -> None:
        progress = self._progress
        spread = float(self._rng.uniform(0.5, 1.5))
        while True:
            if news := self._news.take():
                self._restart(news)
            pause_s, reason = self._choose()
            progress.note_pace(pause_s, reason)
            follow_with_probes(self._context, self._peers, pause_s)
            due_s = min(start_s + spread * pause_s, self._checkpoints.latest_save_s)
            if self._is_prompted(pause_s):
                shortest_s = self._usual_s if self._has_byte_limit else self._trickle.shortest_s
                await trio.sleep_until(min(due_s, start_s + shortest_s))
                return
            if pause_s <= self._trickle.shortest_s:  # waking for each request would gain nothing
                await trio.sleep_until(due_s)
                return
            with until_set(progress.stirred, self._mesh.changed):
                await trio.sleep_until(due_s)
                return

    def _is_prompted(self, pause_s: float) -> bool:
        """Whether one round is due early, for a high loss, the neighbours or new rows."""
        if self._checks_jump:
            self._checks_jump = False
            return True
        living = self._mesh.living
        self._linked = [neighbour for neighbour in self._linked if neighbour in living]
        if len(living) > len(self._linked):
            return True
        if self._mixer.requests - self._requests >= REQUESTS_A_ROUND * self.exchanges_a_round:
            return True
        # The loss of one round shows whether a few new rows matter.
        now_s = trio.current_time()
        has_rows = self._progress.news.is_set() and not self._inputs.defers_rows
        if has_rows and now_s - self._rows_tried_s >= pause_s:
            self._rows_tried_s = now_s
            return True
        return False
