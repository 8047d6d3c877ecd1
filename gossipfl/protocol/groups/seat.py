"""One member of a group. It does not trust its host.

No mask is used twice: each depends on a nonce of this object, which it accepts once and never
stores, and each call gets one answer, however often that is sent.

A seat that cannot tell the next call from a repeated one requests a new session. In an idle group,
that happens once in about 16,000 sums.
"""

import math
from collections import deque
from collections.abc import Callable, Sequence
from typing import Final, Literal, Protocol, runtime_checkable

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import Float64Array, Vector
from gossipfl.errors import LocalProtocolError, RemoteProtocolError
from gossipfl.learning.learner import Fit, Learner
from gossipfl.learning.trainer.rate_control import RateControl
from gossipfl.learning.trainer.training import Trainer, TrainingDiverged
from gossipfl.protocol.groups.cell_sums import SumsLayout, mask_sums, pack_sums
from gossipfl.protocol.groups.census import Census, Summary, Totals, moments_in, read_totals
from gossipfl.protocol.groups.masks import LEVELS, Agree, Masks, Numbers, pack_numbers
from gossipfl.protocol.groups.promise import (
    RANDOM_BYTES,
    Pledge,
    Steps,
    count_idle,
    has_enough,
    joint,
    may_sum,
    pledge_in,
)
from gossipfl.protocol.groups.session import Session, Terms, digest_of
from gossipfl.protocol.wire.groups import (
    NONCE_BYTES,
    TAG_BYTES,
    Answer,
    Call,
    GroupBegin,
    GroupJoin,
    GroupShare,
    GroupSum,
)

# A seat votes for a larger step if the root mean square of its numbers is above this.
USUAL: Final = 1.0
# Earlier calls that are recognised when they arrive late.
RECENT: Final = 4
# Each seat adds this instead of its number of rows if one of them has none.
NO_COUNT: Final = 100


@runtime_checkable
class Scheduled(Protocol):
    """A learner whose rates and batches depend on its number of rounds."""

    rounds: int


class PrivateSteps(Protocol):
    """A learner with differential privacy."""

    @property
    def steps_left(self) -> Steps: ...

    def align(self, rounds: int, left: Steps) -> None:
        """The next `fit` follows these rounds of the session, and all seats have these steps."""


def pledge_of(learner: Learner, private: PrivateSteps | None) -> Pledge:
    if private is not None:
        return Pledge(steps=private.steps_left)
    return Pledge(learner.rounds if isinstance(learner, Scheduled) else 0)


class Seat:
    """Answers calls. `receive` takes one, and `due` says which method makes its answer.

    place, size: of this seat in the group, and of the group.
    census: it has to be on the disk before a share of statistics leaves.
    totals, session: None until the group trains.
    sums: number of sums that this object has received.
    pledges: those of all seats when the session began.
    has_consent: whether the operator accepts that a change of the sums shows this seat.
    """

    kind_of_session: type[Session] = Session

    def __init__(
        self,
        terms: Terms,
        keys: Sequence[bytes],
        own: bytes,
        agree: Agree,
        census: Census,
        random_bytes: Callable[[int], bytes],
    ) -> None:
        """keys: of all seats, as the operator has signed them. Raises Untrusted for a bad one."""
        self.place, self.size = keys.index(own), len(keys)
        self.census = census
        self.has_consent = False
        self.terms = terms
        self._masks = Masks(terms.manifest_id, keys, own, agree)
        self._random_bytes = random_bytes
        self._nonce = random_bytes(NONCE_BYTES)
        self.totals: Totals | None = None
        self.session: Session | None = None
        self.pledges: list[Pledge] = []
        self._rounds = self._steps = 0  # that it has trained in the session
        self.due: Literal["statistics", "update"] | None = None
        self.sums = self._divisor = 0
        self._calls: deque[Call] = deque(maxlen=RECENT)
        self._share: GroupShare | None = None

    def receive(self, call: Call, rows: Summary) -> Answer | None:
        """Returns the answer if it needs no work. Raises RemoteProtocolError."""
        if (self.has_consent or rows.is_in_course) and self._could_begin(rows):
            self.census = evolve(self.census, samples=rows.samples)
            self.leave_session()
        rows = self._as_pledged(rows)
        self._divisor, may_share = rows.divisor, self.may_share(rows)
        if not may_share or self._has_other_steps(rows.pledge) or self._is_ambiguous(call):
            self.leave_session()
        # A host of release 0.11 omits the mark if one of its seats runs release 0.8 or earlier.
        is_unmarked = isinstance(call, GroupBegin) and not (call.totals or call.model)
        if not may_share or (is_unmarked and self.terms.mark):
            return None
        if call in self._calls:
            return self._share if call == self._calls[-1] else None
        if not (self._begin(call, rows) if isinstance(call, GroupBegin) else self._follow(call)):
            pledge = rows.pledge
            if rows.readings is not None:
                pledge = evolve(pledge, knows_blanks=True, repeats=self.census.repeats)
            nonce = pledge.written_into(self._nonce)
            offer = self.census.offer(rows.seen)
            return GroupJoin(nonce, offer, self.census.totals)
        self._calls.append(call)
        self._share = None
        return None

    def leave_session(self) -> None:
        """The seat answers further sums of this session by asking for a new one."""
        self.session = self.due = self._share = None
        self._calls.clear()

    def may_share(self, rows: Summary) -> bool:
        """Without enough rows, only if it is idle, or if no seat of the session uses its rows."""
        pledge = self.pledges[self.place] if self.session else rows.pledge
        return has_enough(rows.held) or pledge.is_only_noise or self.is_idle(rows)

    def is_idle(self, rows: Summary) -> bool:
        """A seat that has contributed never is: the sums before and after would show it."""
        if self.census.edition or self.census.added:
            return self.census.is_idle
        may_idle = self.terms.allows_idle and may_sum(self.size, 1) and not rows.is_in_course
        return rows.lacks_labels and may_idle

    def _could_begin(self, rows: Summary) -> bool:
        """Whether the seat was idle in a finished edition, and has something to add now."""
        lacks_moments = self.terms.inputs and rows.moments is None
        has_rows = has_enough(rows.held) and not (rows.lacks_labels or lacks_moments)
        return (has_rows or rows.is_in_course) and self.census.is_idle and not self.census.numbers

    def _as_pledged(self, rows: Summary) -> Summary:
        if not self.is_idle(rows):
            return rows
        return evolve(rows, samples=0, pledge=Pledge(knows_blanks=True, is_idle=True))

    def _is_hidden_in(self, call: GroupBegin, rows: Summary) -> bool:
        """Whether enough seats contribute. Each checks its own pledge, which a host can change."""
        if not self.terms.allows_idle:
            return True
        is_true = pledge_in(call.nonces[self.place]).is_idle == rows.pledge.is_idle
        return is_true and may_sum(self.size, count_idle(call.nonces))

    def _has_other_steps(self, now: Pledge) -> bool:
        """Whether a course has begun, paused or ended since the seat's pledge."""
        if self.session is None:
            return False
        pledged = self.pledges[self.place].steps
        return now.steps != (pledged and pledged.after(self._steps))

    def _is_ambiguous(self, call: Call) -> bool:
        """The calls of an idle group differ only in their tags, so the next can equal a former."""
        is_next = isinstance(call, GroupSum) and self._share and call.tag == self._share.tag
        return bool(is_next) and call in self._calls

    @property
    def has_steps(self) -> bool:
        """Whether all seats of the session have private steps left."""
        steps = joint(self.pledges).steps if self.session else None
        return steps is not None and steps.total > self._steps

    @property
    def spent(self) -> list[int]:
        """The seats because of which the others leave private steps with their rows unused."""
        pledges = enumerate(self.pledges if self.session else ())
        left = {place: each.steps.with_rows for place, each in pledges if each.steps}
        found = [place for place, steps in left.items() if steps <= self._steps]
        return found if len(found) < len(left) else []

    def _begin(self, call: GroupBegin, rows: Summary) -> bool:
        """All seats forget the same. If only one did, the next sums would show what it forgot."""
        own = self._nonce[:RANDOM_BYTES]
        if len(call.nonces) != self.size or not call.nonces[self.place].startswith(own):
            return False
        is_offered = call.edition in (0, self.census.offer(rows.seen))
        if not (is_offered and self._is_hidden_in(call, rows)):
            self._nonce = self._random_bytes(NONCE_BYTES)  # or the host would wait for ever
            return False
        if call.edition:
            self.session = None
            self.due = "statistics"
        else:
            totals = read_totals(call.totals)
            if totals is None:
                raise RemoteProtocolError("a session begins without the totals of the group")
            moments_in(totals, self.terms.inputs)
            self.session = self.kind_of_session(self.terms, call)
            self.due = "update"
            self.census = self.census.knowing(totals, rows)
            self.totals = totals
            self.pledges, self._rounds, self._steps = [*map(pledge_in, call.nonces)], 0, 0
            self._unsent, self._usual = np.zeros((2, len(self.session.model)), np.float32)
        self._nonce = self._random_bytes(NONCE_BYTES)
        return True

    def _follow(self, call: GroupSum) -> bool:
        if self.session is None or self._share is None or call.tag != self._share.tag:
            return False
        gain = self.session.gain
        self.session.follow(call)
        if call.total:
            self._note_sum(gain)
            self.sums += 1
        self.due = "update"
        return True

    def _note_sum(self, gain: np.float32) -> None:
        self._unsent = self._rest
        self._usual = self._usual + gain * self._sent

    def share_statistics(self, rows: Summary, sums: Float64Array | None = None) -> GroupShare:
        """It begins with the nonce for the session that follows.  sums: see `pack_sums`."""
        call = self._calls[-1]
        self._take("statistics")
        assert isinstance(call, GroupBegin)
        digest = digest_of(call)
        pledges = (rows.pledge, *map(pledge_in, call.nonces))
        is_idle = self.terms.allows_idle and pledge_in(call.nonces[self.place]).is_idle
        if is_idle and not self._could_begin(rows):
            self.census = sent = self.census.idling(call.edition, self.terms.inputs)
        elif not self.terms.inputs and any(each.is_only_noise for each in pledges):
            sent = Census(self.census.group).contributing(call.edition, Summary(NO_COUNT, 0, None))
            self.census = (
                self.census if self.census.numbers else evolve(sent, totals=self.census.totals)
            )
        else:
            others_repeat = any(each.repeats for each in pledges)
            self.census = self.census.contributing(call.edition, rows, others_repeat)
            sent = self.census.with_noise(self._random_bytes)
        masked = sent.masked(self._masks, digest, self.terms.inputs)
        if layout := self.terms.layout:
            masked += mask_sums(self._stored_sums(layout, sums), self._masks, digest)
        nonce = self._as_pledged(rows).pledge.written_into(self._nonce)
        self._share = GroupShare(digest[:TAG_BYTES], b"", nonce + masked)
        return self._share

    def _stored_sums(self, layout: SumsLayout, sums: Float64Array | None) -> bytes:
        """They stay the same for an edition, however often the host requests it."""
        if not self.census.sums:
            added = np.zeros(layout.size) if self.census.is_idle else sums
            self.census = evolve(self.census, sums=pack_sums(layout, added, self._random_bytes))
        return self.census.sums

    def train(
        self, learner: Learner, rates: RateControl, private: PrivateSteps | None
    ) -> tuple[Vector, Fit]:
        """The update f32[d] of one round from the group's model, and its fit.

        It can block. Raises TrainingFailed, and the seat then has nothing to share.
        """
        session = self.session
        assert session is not None
        agreed = joint(self.pledges)
        if not self._rounds:
            # A host could silence single seats, with sessions in which only their steps diverge.
            rates.forget()
            if isinstance(learner, Scheduled):
                learner.rounds = agreed.rounds
        if private is not None:
            private.align(self._rounds, (agreed.steps or Steps(0, 0)).after(self._steps))
        # This counters the drift between devices with different rows.
        model = session.model.copy()
        correction = session.common - self._usual
        try:
            fit = rates.fit(model, correction / np.float32(learner.step_size or 1))
        except TrainingDiverged:
            rates.forget()  # the next attempt may have other rows
            raise
        if isinstance(learner, Trainer):
            # What waits unsent is a part of the model, and decays with it. Otherwise the same decay
            # piles up for many rounds, and a model with few rows swings to ten times its length.
            self._unsent = self._unsent * np.float32(learner.kept_by_decay)
        self._rounds += 1
        self._steps += fit.steps if private else 0
        if rates.restored is not None:
            return fit.parameters - rates.restored, fit
        return fit.parameters - model - correction, fit

    def share_update(self, update: Vector, statistics: bytes, seen: int) -> GroupShare:
        """statistics: digest of those that scaled the inputs. Masks cancel only with equal ones."""
        self._take("update")
        session = self.session
        assert session is not None
        renews = self.census.offer(seen) > 0
        plain = np.append(self._rounded(update), renews)
        masked = self._masks.cover(session.digest + statistics, plain)
        body = pack_numbers(masked, session.bits)
        self._share = GroupShare(session.digest[:TAG_BYTES], statistics[:TAG_BYTES], body)
        return self._share

    def _rounded(self, update: Vector) -> Numbers:
        """The numbers of a share, up to its vote."""
        session = self.session
        assert session is not None
        weight = self._weight()
        with np.errstate(over="ignore", invalid="ignore"):
            unsent = self._unsent + weight * (update - self._usual)
            if not np.isfinite(unsent @ unsent):
                unsent = self._unsent
        exact = session.directions.project(unsent).astype(float) / session.step
        vote = math.log2(max(1.0, float(exact @ exact) / len(exact) / USUAL**2)) - LEVELS
        plain: Numbers = np.rint(np.append(exact, vote).clip(-LEVELS, LEVELS)).astype(np.int64)
        sent = session.directions.expand(plain[:-1] * session.step)
        self._sent = sent / weight
        self._rest = unsent - sent
        return plain

    def share_masks(self, statistics: bytes) -> GroupShare:
        """The share of an idle seat."""
        assert self.census.is_idle
        return self.share_update(np.zeros_like(self.terms.initial), statistics, 0)

    def _weight(self) -> np.float32:
        """The seat's part of the group's rows.

        A private step is divided by the present number of rows. Its noise cancels only if it is
        multiplied by the same number, whatever the totals were made of.
        """
        assert self.totals is not None
        total = self.totals.samples
        own = min(self.census.samples, total) if self.terms.corrects else self._divisor
        return np.float32(max(1, own) / total)

    def _take(self, work: str) -> None:
        if self.due != work:
            raise LocalProtocolError("a second share for one call would reuse its masks")
        self.due = None
