"""Switches a node to a seed when its neighbours fail, and back when they return.

Silence of all neighbours counts, because suspecting one after the other takes too long. Links to
seeds do not count as neighbours, so a coordinated node keeps looking for others.

A node with `--prefer-seed` gossips again when its seed's link ends. Its anchors are old then. So
they are left out of the averaged model, and messages are denser, until they have caught up.
"""

from collections.abc import Callable
from typing import Final

import trio

from gossipfl.common.arrays import Vector
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.mixing.mixer import Mixer
from gossipfl.protocol.coordinator.fallback import FallbackPolicy, Mode, Observation
from gossipfl.protocol.coordinator.links import Purpose
from gossipfl.runtime.context import Context
from gossipfl.runtime.flags import Flag

# Checks of the neighbours within the time after which a node may fall back.
LOOKS: Final = 10
# Rounds between two exchanges with a seed that this node does not need. They keep the seed's model
# recent for new nodes.
VISIT_ROUNDS: Final = 20
# The same when the seed has clients: these visits alone connect them with the mesh.
BRIDGE_ROUNDS: Final = 4
WITHOUT_CLIENTS: Final = 1  # weight of a seed that has none


class SeedFallback:
    """Decides which seed to exchange with, if any, and for which purpose.

    partners: returns the living neighbours that count, and how many could. None stands for all.
    may_join: whether the node may be a client. Otherwise it visits, so that no seed waits for it.
    call: is set when `called` returns.
    """

    def __init__(self, context: Context, peers: Peers, mixer: Mixer) -> None:
        self.partners: Callable[[], tuple[list[Neighbour], int] | None] = lambda: None
        self.may_join = True
        self._settings = context.config.fallback
        self._policy = FallbackPolicy(self._settings)
        self._peers = peers
        self._mesh = peers.mesh
        self._mixer = mixer
        self._observer = context.observer
        self._progress = context.progress
        self._resend_s = context.config.resend_s
        self._visits = mixer.central.merges
        self._leader: bytes | None = None
        self._before: Vector | None = None
        self._rounds = 0
        self.call = Flag()
        self._pause = trio.CancelScope()

    @property
    def mode(self) -> Mode:
        """Whether the node gossips, follows a seed, or is alone."""
        return self._policy.mode

    async def run(self) -> None:
        """Check the neighbours until cancelled."""
        while True:
            observed = self._check()
            with trio.move_on_after(self._pause_s(observed)) as self._pause:
                await self._mesh.lost.wait()

    def _pause_s(self, observed: Observation) -> float:
        """Time until the next check. Rounds check as well, and a lost link wakes `run`."""
        look_s = self._settings.after_s / LOOKS
        if self._policy.is_stable:  # look_s at least, since rounding could leave almost 0 s
            return self._progress.pace * max(self._settings.quiet_s - observed.silent_s, look_s)
        return self._progress.pace * look_s if self.mode is Mode.ALONE else look_s

    def _check(self) -> Observation:
        """Observe the neighbours, and switch the mode if the policy says so."""
        now_s = trio.current_time()
        observed = self._observe(now_s)
        switch = self._policy.update(observed, now_s)
        if switch is not None:
            self._leader = None
            self._rounds = -1  # so that the next round informs the seed
            self._progress.mode = switch.mode
            if switch.mode is Mode.CENTRAL:
                self.call.set()
            self._observer.emit("fallback.switched", mode=switch.mode.value, reason=switch.reason)
        return observed

    def _observe(self, now_s: float) -> Observation:
        partners = self.partners()
        if partners is None:
            living = self._mesh.living
            # Counting thousands of members is needless with enough neighbours.
            has_enough = len(living) >= self._settings.below
            others = len(living) if has_enough else self._peers.others()
            needs_none = False
        else:
            living, others = partners
            needs_none = not others
        silent_s = min((self._silence_s(neighbour, now_s) for neighbour in living), default=0.0)
        return Observation(
            living=len(living) + needs_none,
            others=others,
            stalled=not needs_none and all(map(self._mixer.owes_answer, living)),
            has_seed=bool(self._mesh.central),
            silent_s=silent_s / self._progress.pace,  # a resting node gets messages less often
        )

    def _silence_s(self, neighbour: Neighbour, now_s: float) -> float:
        """The silence that a neighbour has asked for does not count."""
        spacing_s = self._peers.overlay.detector.spacing_s(neighbour.id)
        return max(0.0, now_s - neighbour.heard_s - spacing_s)

    async def called(self) -> None:
        """Wait until the node switches to a seed: that starts a round at once."""
        await self.call.wait()

    async def ready(self) -> None:
        """Wait until local steps may begin: a client starts from the seed's next model.

        After `resend_s` they begin anyway, so that a silent seed does not stop the training.
        """
        seed = self._mesh.central[0] if self._joins else self._find_leader()
        if seed is not None and self._mixer.owes_answer(seed):
            with trio.move_on_after(self._resend_s):
                await seed.answered.wait()

    def replaces_neighbours(self) -> bool:
        """Whether this round has no exchange with a neighbour, because the node prefers its seed.

        When such rounds end, the links with neighbours have old anchors.
        """
        prefers = self._settings.prefers_seed and self.mode is Mode.CENTRAL
        is_replaced = prefers and bool(self._mesh.central)
        replica = self._mixer.replica
        if is_replaced and self._before is None:
            self._before = replica.parameters.copy()
        elif not is_replaced and self._before is not None:
            replica.note_shift(replica.parameters - self._before)
            self._before = None
        return is_replaced

    def turn(self) -> tuple[Neighbour, Purpose] | None:
        """The seed to open an exchange with after this round, if any, and its purpose."""
        was_stable = self._policy.is_stable
        if was_stable:  # from the first fault on, `run` checks more often
            self._check()
        if was_stable and not self._policy.is_stable:
            self._pause.cancel()
        self._rounds += 1
        self.call = Flag()
        turn = self._follow() if self._is_client else self._visit()
        if self._joins:  # in the next round, which begins as soon as the seed has answered
            self.call.set()
        if turn is None:
            return None
        seed, _ = turn
        return turn if self._mixer.is_ready(seed) else None

    @property
    def _joins(self) -> bool:
        """This node has to join a seed, but the seed has not answered its last visit yet."""
        return self._is_client and self._find_leader() is None and bool(self._mesh.central)

    @property
    def _is_client(self) -> bool:
        return self.may_join and self.mode is Mode.CENTRAL

    @property
    def is_bridge(self) -> bool:
        """Whether a linked seed has clients, which only visits connect with the mesh."""
        return self._visits and any(seed.samples > WITHOUT_CLIENTS for seed in self._mesh.central)

    @property
    def has_joined(self) -> bool:
        """Whether a seed counts on this node, until its next visit."""
        return self._find_leader() is not None

    def _follow(self) -> tuple[Neighbour, Purpose] | None:
        seed = self._find_leader()
        if seed is not None:
            return seed, Purpose.UPDATE
        if not self._mesh.central:
            return None
        seed = self._mesh.central[0]
        if not self._mixer.owes_answer(seed):  # otherwise that request is repeated first
            self._leader = seed.key
        return seed, Purpose.JOIN

    def _visit(self) -> tuple[Neighbour, Purpose] | None:
        if not self._visits or not self._mesh.central:
            return None
        if leader := self._find_leader():
            if not self._mixer.owes_answer(leader):  # otherwise that request is repeated first
                self._leader = None
            return leader, Purpose.VISIT
        seed = self._mesh.central[0]
        is_needed = seed.samples > WITHOUT_CLIENTS or self.mode is Mode.CENTRAL
        period = BRIDGE_ROUNDS if is_needed else VISIT_ROUNDS
        if self._rounds % period:
            return None
        return seed, Purpose.VISIT

    def _find_leader(self) -> Neighbour | None:
        """The link to the seed that this node has joined, or None."""
        return next((seed for seed in self._mesh.central if seed.key == self._leader), None)
