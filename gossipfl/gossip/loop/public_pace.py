"""The pace of a protected node without `--interval-s`. Others see it, so public facts decide it.

1. Rounds have the usual interval while there are private steps, or the shared model moves on.
2. Then the pause doubles. Public news, or a jump of the shared model, makes it usual again.
3. A new link, or a few requests of neighbours, begins one round.
4. New rows teach the device's own model during the pause. That sends nothing, and moves no round.
"""

import math
from collections.abc import Awaitable, Callable
from typing import Final

import trio

from gossipfl.common.trickle import Trickle
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.loop.news import News
from gossipfl.gossip.loop.pace import REQUESTS_A_ROUND, SLOWEST, YOUNG_ROUNDS, follow_with_probes
from gossipfl.gossip.loop.seed_fallback import SeedFallback
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.learning.movement import Movement
from gossipfl.runtime.context import Context
from gossipfl.runtime.flags import Flag, until_set

MOVES: Final = "the shared model may still change"
SETTLED: Final = "the shared model has settled"


class PublicPace:
    """Decides whether one job rests, and until when.

    learn_locally: teaches the own model its new rows.
    """

    def __init__(
        self,
        context: Context,
        peers: Peers,
        model: NodeModel,
        fallback: SeedFallback,
        learn_locally: Callable[[], Awaitable[None]],
    ) -> None:
        self._context = context
        self._usual_s = context.config.usual_interval_s
        self._progress = context.progress
        self._peers = peers
        self._mixer = model.mixer
        self._replica = model.mixer.replica
        self._checkpoints = model.checkpoints
        self._fallback = fallback
        self._learn_locally = learn_locally
        self._trickle = Trickle(self._usual_s, SLOWEST * self._usual_s)
        self._rounds = self._replica.rounds
        self._requests = 0
        self._linked: list[Neighbour] = []
        self._start_s = self._counted_s = trio.current_time()
        # These three depend on the rows.
        self._local_news = News(context.progress, peers, model.training)
        self._local_trickle = Trickle(self._usual_s, SLOWEST * self._usual_s)
        self._local_due_s = math.inf
        self._wake(MOVES)

    def _wake(self, reason: str) -> None:
        self._reason = reason
        self._progress.public_news = ""
        self._movement = Movement(self._replica.parameters)
        self._trickle.reset()

    def why_awake(self) -> str:
        """Why the next round follows at the usual interval, or ""."""
        if self._progress.trials:
            return "a release is on trial"
        if self._fallback.is_bridge:
            return "the clients of a seed learn through this node"
        if self._trickle.pause_s == self._usual_s:
            return self._reason
        return MOVES if self._movement.is_unusual else ""

    def note_round(self, *, has_steps: bool) -> None:
        """has_steps: whether private steps are left, and can be made."""
        is_young = self._rounds < self._replica.rounds < YOUNG_ROUNDS
        self._rounds = self._replica.rounds
        self._movement.note(self._replica.parameters)
        if has_steps:
            self._wake("there are private steps to make")
        elif self._progress.public_news or self._movement.has_jumped:
            self._wake(self._progress.public_news or MOVES)
        elif is_young or not self._movement.has_settled:
            self._trickle.reset()
            self._reason = MOVES
        else:
            self._trickle.double()

    def follow_host(self, *, rests: bool) -> None:
        """In place of `note_round`, while another member calls this node's group."""
        self._wake("the host of its group sets the pace")
        if rests:
            self._trickle.pause_s = self._trickle.longest_s

    def begin_rest(self) -> float:
        """Returns the time at which the next round is due."""
        pause_s = self._trickle.pause_s
        self._progress.note_pace(pause_s, SETTLED)
        self._start_s = self._counted_s = trio.current_time()
        self._requests = self._mixer.requests
        self._linked = self._peers.mesh.living
        spread = float(self._context.rng.uniform(0.5, 1.5))
        return min(self._start_s + spread * pause_s, self._checkpoints.latest_save_s)

    async def rest(self, due_s: float, *flags: Flag) -> bool:
        """Returns True when a round is due, or False once one of these public flags is set."""
        while not any(flag.is_set() for flag in flags):
            follow_with_probes(self._context, self._peers, self._trickle.pause_s)
            if self._is_prompted():
                due_s = min(due_s, self._start_s + self._usual_s)
            if trio.current_time() >= due_s:
                return True
            await self._learn_until(
                due_s, *flags, self._progress.prompted, self._peers.mesh.changed
            )
        return False

    def _is_prompted(self) -> bool:
        living = self._peers.mesh.living
        self._linked = [neighbour for neighbour in self._linked if neighbour in living]
        has_new_link = len(living) > len(self._linked)
        is_asked = self._mixer.requests - self._requests >= REQUESTS_A_ROUND
        return has_new_link or is_asked or bool(self._progress.public_news)

    async def _learn_until(self, due_s: float, *flags: Flag) -> None:
        """Rows never end this wait. Even to look at public facts then would show their time."""
        while True:
            has_work = False
            with until_set(*flags), trio.move_on_at(due_s):
                await self._wait_for_local_work()
                has_work = True
            self._count_spared()
            if not has_work:
                return
            self._progress.news = trio.Event()
            self._progress.is_between_rounds = True
            await self._learn_locally()
            self._progress.is_between_rounds = False
            self._plan_local_work()

    async def _wait_for_local_work(self) -> None:
        """It ends on a fixed grid, so earlier work does not shift the start of a due batch."""
        with trio.move_on_at(self._local_due_s):
            await self._progress.news.wait()
        intervals = math.floor((trio.current_time() - self._start_s) / self._usual_s) + 1
        await trio.sleep_until(self._start_s + intervals * self._usual_s)

    def _plan_local_work(self) -> None:
        """After many new rows, further fits of the own model become due with time."""
        trickle = self._local_trickle
        if self._local_news.take():
            trickle.reset()
        else:
            trickle.double()
        is_over = trickle.pause_s == trickle.longest_s
        self._local_due_s = math.inf if is_over else trio.current_time() + trickle.pause_s

    def _count_spared(self) -> None:
        now_s = trio.current_time()
        self._progress.spared_rounds += (now_s - self._counted_s) / self._usual_s
        self._counted_s = now_s
