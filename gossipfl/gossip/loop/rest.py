"""Pauses training for `--train-when`, and slows down a node that has nothing to gain."""

from collections.abc import Awaitable, Callable
from typing import Final

import trio

from gossipfl.common.conditions.language import Pause
from gossipfl.gossip.links.peers import Peers
from gossipfl.runtime.context import Context
from gossipfl.runtime.service import wait_for_any

# A node rests at its usual pace for this number of rounds, to hand over what it has learned. Then
# each interval is longer than the one before by this factor, up to a limit.
ROUNDS: Final = 10
GROWTH: Final = 2.0
# The limit is lower while conditions of `--train-when` do not apply, because rounds measure them.
SLOWEST: Final = 60.0
SLOWEST_PAUSED: Final = 12.0
INTERVAL_MAX_S: Final = 3600.0
# Neighbours are probed at least every two minutes with the default interval.
SLOWEST_PROBES: Final = 24.0
# During a pause, the node opens an exchange and evaluates its model in every tenth round. The first
# one hands over what it has learned before. Neighbours still open exchanges with it.
PAUSE_ROUNDS: Final = 10


class Pauses:
    """Follows the conditions of `--train-when` from round to round.

    pause: why the job does not train in this round; None if it may.
    """

    def __init__(self, context: Context) -> None:
        self.pause: Pause | None = None
        self._gate = context.gate
        self._rounds = 0

    async def measure(self) -> None:
        """Measure the conditions. Call it before each round."""
        await self._gate.measure()
        was_paused = self.pause is not None
        self.pause = self._gate.pause
        is_paused = self.pause is not None
        self._rounds = self._rounds + 1 if is_paused == was_paused else 0

    @property
    def is_quiet(self) -> bool:
        """Whether the node only answers in this round."""
        return self.pause is not None and self._rounds % PAUSE_ROUNDS != 0


class Rest:
    """The pace of rounds and probes at a steady interval, or while a node does not train.

    factor: by which the present interval between rounds is longer than usual.
    """

    def __init__(self, context: Context, peers: Peers) -> None:
        self.factor = 1.0
        self._interval_s = context.config.usual_interval_s
        self._progress = context.progress
        self._context = context
        self._mesh = peers.mesh
        self._peers = peers
        self._neighbours: frozenset[bytes] = frozenset()
        self._rested = 0

    async def wait(self, pause_s: float, called: Callable[[], Awaitable[None]]) -> None:
        """Waits for the next round. It begins earlier if `called` returns, and with unprotected
        new rows or another neighbour if this node rests.
        """
        self.pace_probes()
        with trio.move_on_after(pause_s):
            if self.factor == 1:
                await called()
                return
            wakers = [called, self._mesh.changed.wait]
            if self._context.agreement.protection.is_plain("scores"):
                wakers.append(self._progress.news.wait)
            await wait_for_any(*wakers)

    def note_round(self, *, rests: bool) -> None:
        """Set the pace after a round. `rests` is whether the node has a reason to rest."""
        neighbours = frozenset(neighbour.id for neighbour in self._mesh)
        has_new_neighbour = bool(neighbours - self._neighbours)
        self._neighbours = neighbours
        if rests and not has_new_neighbour:
            self._rested += 1
        else:
            self._rested = 0
        former = self.factor
        if self._rested > ROUNDS:
            self.factor = min(GROWTH * self.factor, self._factor_max())
        else:
            self.factor = 1.0
        if self.factor != former:
            self.pace_probes()

    def pace_probes(self) -> None:
        pace_probes(self._context, self._peers, min(self.factor, SLOWEST_PROBES))

    def _factor_max(self) -> float:
        slowest = SLOWEST if self._progress.may_train else SLOWEST_PAUSED
        slowest = min(slowest, INTERVAL_MAX_S / self._interval_s)
        return max(1.0, slowest)


def pace_probes(context: Context, peers: Peers, factor: float) -> None:
    """Probe, shuffle and replace links less often by this factor. The first job decides that."""
    context.progress.pace = factor
    if not context.task:
        peers.membership.set_pace(factor)
