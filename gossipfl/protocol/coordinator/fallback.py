"""Decides when a node uses a seed, and when it returns to gossip.

A node uses a seed after it has had too few living neighbours, or only silent ones, for a set time.
It returns after it has had enough neighbours for a set time. Meanwhile it continues to exchange
with the neighbours that it has. So a gossiping group and a group coordinated by a seed still learn
from each other. Without a seed, the node trains alone. A node can also prefer seeds. Then it uses
one whenever it is linked.

Two rules prevent quick switching back and forth. Each condition must hold without interruption.
Each fallback soon after a return doubles the time until the next return, up to PATIENCE_MAX times.
"""

import math
from enum import Enum
from typing import Final

import attrs
from attrs.validators import ge, gt

PATIENCE_MAX: Final = 16
# If a node gossips for this multiple of its waiting time, the return was right and the time is
# reset.
PROVED: Final = 4
# If neighbours are alive but do not reply, the node waits this many times longer, because requests
# are repeated first.
STALL: Final = 2
# The reason of a node that lacks no neighbour, because there is none to have.
NO_MEMBERS: Final = "no other member is online"


class Mode(Enum):
    """How a node exchanges models: with neighbours, with a seed, or not at all."""

    GOSSIP = "gossip"
    CENTRAL = "central"
    ALONE = "alone"


@attrs.frozen(kw_only=True)
class FallbackSettings:
    """below: a node with fewer living neighbours than this has too few, unless the cluster has no
    more.

    after_s: seconds with too few neighbours until the node uses a seed. A lower value loses less
        time when links fail, but reacts to short failures too.
    return_s: seconds with enough neighbours until the node returns to gossip.
    prefers_seed: whether to use a linked seed also with enough neighbours.
    quiet_s: seconds without any frame from all neighbours after which they count as gone. It should
        cover two failed probes. Waiting for the failure detector would take too long, because it
        probes one neighbour after the other, and ever more slowly.
    """

    below: int = attrs.field(default=2, validator=ge(1))
    after_s: float = attrs.field(default=15.0, validator=gt(0))
    return_s: float = attrs.field(default=15.0, validator=gt(0))
    quiet_s: float = attrs.field(default=12.0, validator=gt(0))
    prefers_seed: bool = False


@attrs.frozen
class Observation:
    """What a node knows about its neighbours at one moment. Seeds are not counted.

    living: neighbours that are alive. others: members that are known to be alive.
    stalled: no neighbour has answered the open requests.
    has_seed: there is a link to a seed.
    silent_s: seconds since the last frame from any neighbour.
    """

    living: int
    others: int
    stalled: bool
    has_seed: bool
    silent_s: float = 0.0


@attrs.frozen
class Switch:
    """A change of the mode, with its reason in one line."""

    mode: Mode
    reason: str


@attrs.define
class _Timer:
    """Measures how long a condition has held without interruption."""

    start_s: float = math.inf

    def note(self, holds: bool, now_s: float) -> None:
        """Start the time if the condition holds, otherwise reset it."""
        self.start_s = min(self.start_s, now_s) if holds else math.inf

    def lasted_s(self, now_s: float) -> float:
        """Seconds since the condition holds; 0 if it does not."""
        return max(0.0, now_s - self.start_s)


class FallbackPolicy:
    """The policy of one node. Call `update` regularly."""

    def __init__(self, settings: FallbackSettings) -> None:
        self.mode = Mode.GOSSIP
        self._settings = settings
        self._patience = 1
        self._has_known_others = False
        self._returned_s = -math.inf
        self._too_few = _Timer()
        self._stalled = _Timer()
        self._enough = _Timer()
        self._no_seed = _Timer()

    @property
    def is_stable(self) -> bool:
        """Whether the node gossips, and the last observation showed no problem."""
        has_problem = math.isfinite(self._too_few.start_s) or math.isfinite(self._stalled.start_s)
        return self.mode is Mode.GOSSIP and not has_problem

    def update(self, observed: Observation, now_s: float) -> Switch | None:
        """Add an observation. Returns the resulting change of the mode, if any."""
        # A cluster of two nodes must not fall back only because no second neighbour exists.
        wanted = min(self._settings.below, max(observed.others, 1))
        enough = observed.living >= wanted and not self._is_quiet(observed)
        if self._settings.prefers_seed and observed.has_seed:
            return self._prefer_seed(now_s)
        self._await_first_members(observed, now_s)
        self._too_few.note(not enough, now_s)
        self._stalled.note(enough and observed.stalled, now_s)
        self._enough.note(enough and not observed.stalled, now_s)
        self._no_seed.note(not observed.has_seed, now_s)
        if self.mode is Mode.GOSSIP:
            return self._leave(observed, wanted, now_s)
        enough_s = self._enough.lasted_s(now_s)
        if enough_s >= self._settings.return_s * self._patience:
            self._returned_s = now_s
            reason = f"{observed.living} neighbours for {enough_s:.1f} s"
            return self._switch(Mode.GOSSIP, reason)
        return self._check_seed(observed, now_s)

    def _await_first_members(self, observed: Observation, now_s: float) -> None:
        """The first members get the whole waiting time to link. A linked seed need not wait."""
        if observed.others and not self._has_known_others:
            self._has_known_others = True
            if not observed.has_seed:
                self._too_few.note(False, now_s)

    def _prefer_seed(self, now_s: float) -> Switch | None:
        """Use the linked seed at once. The time until a return begins when it is lost."""
        for since in (self._too_few, self._stalled, self._enough, self._no_seed):
            since.note(False, now_s)
        if self.mode is Mode.CENTRAL:
            return None
        return self._switch(Mode.CENTRAL, "a seed is linked, and this node prefers it")

    def _leave(self, observed: Observation, wanted: int, now_s: float) -> Switch | None:
        too_few_s = self._too_few.lasted_s(now_s)
        stalled_s = self._stalled.lasted_s(now_s)
        if too_few_s >= self._settings.after_s and self._is_quiet(observed):
            reason = f"no message from {observed.living} neighbours for {observed.silent_s:.1f} s"
        elif too_few_s >= self._settings.after_s and not observed.others:
            reason = NO_MEMBERS
        elif too_few_s >= self._settings.after_s:
            reason = f"{observed.living} of {wanted} neighbours for {too_few_s:.1f} s"
        elif stalled_s >= STALL * self._settings.after_s:
            reason = f"no reply from {observed.living} neighbours for {stalled_s:.1f} s"
        else:
            return None
        self._adapt_patience(now_s)
        return self._switch(Mode.CENTRAL if observed.has_seed else Mode.ALONE, reason)

    def _is_quiet(self, observed: Observation) -> bool:
        return observed.living > 0 and observed.silent_s >= self._settings.quiet_s

    def _check_seed(self, observed: Observation, now_s: float) -> Switch | None:
        """Change between seed and training alone when links to seeds start or end."""
        if self.mode is Mode.ALONE and observed.has_seed:
            return self._switch(Mode.CENTRAL, "a seed is linked")
        no_seed_s = self._no_seed.lasted_s(now_s)
        if self.mode is Mode.CENTRAL and no_seed_s >= self._settings.after_s:
            gossips = self._settings.prefers_seed and math.isfinite(self._enough.start_s)
            mode = Mode.GOSSIP if gossips else Mode.ALONE
            return self._switch(mode, f"no seed for {no_seed_s:.1f} s")
        return None

    def _adapt_patience(self, now_s: float) -> None:
        """Double the waiting time if the last return to gossip was too early, otherwise reset
        it.
        """
        proof_s = PROVED * self._patience * self._settings.return_s
        if now_s - self._returned_s >= proof_s:
            self._patience = 1
        else:
            self._patience = min(2 * self._patience, PATIENCE_MAX)

    def _switch(self, mode: Mode, reason: str) -> Switch:
        self.mode = mode
        for since in (self._too_few, self._stalled, self._enough):
            since.note(False, 0.0)
        return Switch(mode, reason)
