"""The member of a group that adds the shares, and takes part in gossip for all.

It first gathers a nonce of each seat, then adds statistics if there are new ones, then updates. It
returns to gathering when a seat has lost the session.
"""

from functools import reduce
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import Float64Array, Mask, Vector
from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.gossip.anchored import RESYNC_RATIO
from gossipfl.protocol.gossip.guard import ResidualGuard
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.groups.cell_sums import add_sums, sums_bytes
from gossipfl.protocol.groups.census import (
    Substitute,
    Totals,
    add_statistics,
    census_bytes,
    moments_in,
    read_totals,
)
from gossipfl.protocol.groups.epochs import EpochSession
from gossipfl.protocol.groups.masks import pack_numbers
from gossipfl.protocol.groups.promise import count_idle, may_sum, pledge_in
from gossipfl.protocol.groups.session import RENEWS, Session, Terms, digest_of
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

# The next epoch would repeat what the seats lack of the host's model. So they get a denser delta
# if that exceeds this share of the last sum.
NEWS_SHARE: Final = 0.1


class Host:
    """In each round: send `call` to the seats that are `missing`, and `take` their answers. Repeat
    this until it `is_summing`, then `finish`. Its own seat is one like the others.

    totals: the newest that it knows.
    grown: how many seats have rows for a new edition. The sum does not show which.
    rehearsed: see `Totals`. A change begins a new session after the next sum.
    """

    def __init__(
        self, terms: Terms, group: bytes, size: int, substitute: Substitute | None = None
    ) -> None:
        """substitute: for inputs that are blank in the group's first edition."""
        self._substitute = substitute
        self._terms = terms
        self._group = group
        self._size = size
        self._kind = EpochSession if terms.has_epochs else Session
        self.totals: Totals | None = None
        self.grown = 0
        self.rehearsed: tuple[bytes, ...] = ()
        self._in_session: tuple[bytes, ...] = ()
        self._guard = ResidualGuard()
        self._gather()

    def _gather(self) -> None:
        self._call: Call = GroupBegin(model=self._terms.mark)
        self._nonces: tuple[bytes, ...] = ()
        self._joins: dict[int, GroupJoin] = {}
        self._shares: dict[int, GroupShare] = {}
        self._session: Session | None = None
        self._tag = b""
        self._total: bytes | None = None

    @property
    def missing(self) -> list[int]:
        """The seats that have not answered the open call."""
        answered = self._shares if self._nonces else self._joins
        return [seat for seat in range(self._size) if seat not in answered]

    @property
    def is_summing(self) -> bool:
        """Whether the open call requests updates."""
        return self._session is not None

    def is_open(self, call: Call | None) -> bool:
        """False once the host has dropped this call, because a seat has lost the session."""
        return call is self._call

    def call(self, model: Vector) -> Call:
        """The open call, or the next one.  model: f32[d], that of the host."""
        if self._session is not None and self._total is not None:
            self._open(self._continue(self._session, self._total, model), self._session.digest)
        elif not self.is_summing and not self.missing:
            begin = self._begin(model)
            if begin is None:
                self._gather()
            else:
                self._nonces = begin.nonces
                self._session = None if begin.edition else self._kind(self._terms, begin)
                self._open(begin, digest_of(begin))
        return self._call

    def _open(self, call: Call, digest: bytes) -> None:
        self._call = call
        self._tag = digest[:TAG_BYTES]
        self._shares = {}
        self._total = None

    def _begin(self, model: Vector) -> GroupBegin | None:
        seats = range(self._size)
        edition = 1 + (self.totals.edition if self.totals else 0)
        if not self._nonces:
            nonces = tuple(self._joins[seat].nonce for seat in seats)
            if all(each.offer == edition for each in self._joins.values()):
                return GroupBegin(nonces, edition, model=self._terms.mark)
        else:
            bodies = [self._shares[seat].body for seat in seats]
            nonces = tuple(each[:NONCE_BYTES] for each in bodies)
            end = NONCE_BYTES + census_bytes(self._terms.inputs)
            masked = [each[NONCE_BYTES:end] for each in bodies]
            try:
                inputs = self._terms.inputs
                substitute = self._former if self.totals else self._substitute
                totals = add_statistics(masked, inputs, edition, self._group, substitute)
            except RemoteProtocolError:  # the seat that has caused it is unknown
                return None
            if layout := self._terms.layout:
                summaries = add_sums(layout, [each[end:] for each in bodies])
                totals = evolve(totals, summaries=summaries)
            self.totals = evolve(totals, idle=count_idle(nonces) if self._terms.mark else 0)
        if self.totals is None:
            return None
        self._in_session = self.rehearsed
        totals = evolve(self.totals, rehearsed=self.rehearsed if self._terms.mark else ())
        return GroupBegin(nonces, 0, totals.encode(), self._terms.encode_model(model))

    def _former(self, _: Mask) -> Float64Array:
        moments = moments_in(self.totals, self._terms.inputs) if self.totals else None
        assert moments is not None
        return np.array([moments.mean, moments.variance], np.float64)

    def _continue(self, session: Session, total: bytes, model: Vector) -> GroupSum:
        update = session.expand(session.read(total)) if total else np.zeros_like(model)
        known = session.model + update
        news, distance = self._terms.codec.encode_difference(model, known)
        has_jumped = self._guard.note(distance)  # after a release, or an exchange on a new link
        update[self._terms.statistics] = 0  # as in `distance`
        is_behind = self._terms.has_epochs and distance > NEWS_SHARE * np.linalg.norm(update)
        if has_jumped or is_behind:
            news, _ = self._terms.codec.encode_difference(model, known, RESYNC_RATIO)
        self._guard.end_round()
        call = GroupSum(self._tag, total, news)
        session.follow(call)
        return call

    def take(self, seat: int, answer: Answer) -> None:
        """Late and repeated answers are ignored. Raises RemoteProtocolError."""
        if isinstance(answer, GroupJoin):
            self._take_join(seat, answer)
        elif answer.tag == self._tag and seat not in self._shares:
            if self._session is not None:
                self._session.read(answer.body)
            elif len(answer.body) != self._statistics_bytes():
                raise RemoteProtocolError("statistics for another model")
            self._shares[seat] = answer

    def _statistics_bytes(self) -> int:
        return NONCE_BYTES + census_bytes(self._terms.inputs) + sums_bytes(self._terms.layout)

    def _take_join(self, seat: int, join: GroupJoin) -> None:
        totals = read_totals(join.totals)
        if totals is not None and (self.totals is None or totals.edition > self.totals.edition):
            moments_in(totals, self._terms.inputs)
            self.totals = totals
        if self._nonces:
            if join.nonce == self._nonces[seat]:
                return
            self._gather()
        self._joins[seat] = join
        if self._terms.allows_idle:
            self._limit_idle()

    def _limit_idle(self) -> None:
        """If too many seats are idle, they count as missing, and so are called again.

        A seat that has lost its state and its rows does not know that it has contributed.
        """
        idle = [seat for seat, join in self._joins.items() if pledge_in(join.nonce).is_idle]
        has_lost_seat = self.totals is not None and len(idle) > self.totals.idle
        if has_lost_seat or not may_sum(self._size, len(idle)):
            for seat in idle:
                del self._joins[seat]

    def finish(self, replica: Replica, step_size: float) -> bool:
        """Add the group's update to the model, if all shares are there. Returns whether it did.

        step_size: that of the cluster's settings. The one of a device would depend on its rows.
        """
        session = self._session
        if session is None or self.missing or self._total is not None:
            return False
        added = reduce(np.add, (session.read(each.body) for each in self._shares.values()))
        total = pack_numbers(added, session.bits)
        numbers = session.read(total)
        # Masks do not cancel while statistics still spread, or if a seat is faulty.
        are_alike = len({each.terms for each in self._shares.values()}) == 1
        largest = max(int(numbers.max()), -int(numbers.min()))
        is_possible = 0 <= numbers[RENEWS] <= self._size and largest <= session.levels * self._size
        self._total = total if are_alike and is_possible else b""
        if not self._total:
            return False
        correction = np.float32(step_size) * replica.correction()
        correction[self._terms.statistics] = 0  # they are means, which have no drift
        end = session.model + session.expand(numbers) + session.common + correction
        replica.trained(session.model, end, step_size)
        self.grown = int(numbers[RENEWS])
        if self.grown == self._size or self.rehearsed != self._in_session:
            self._gather()
        return True
