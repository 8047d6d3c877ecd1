"""A host and its seats, whose messages are passed by calls."""

from collections.abc import Sequence
from functools import partial

import numpy as np

from gossipfl.common.arrays import IndexArray, Vector
from gossipfl.data.transforms.statistics import Moments
from gossipfl.protocol.compression.sparse import SparseCodec
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.groups.census import Census, Summary
from gossipfl.protocol.groups.host import Host
from gossipfl.protocol.groups.masks import group_id, pack_numbers
from gossipfl.protocol.groups.seat import Seat
from gossipfl.protocol.groups.session import Terms
from gossipfl.protocol.security.identity import DeviceKey, pair_secret
from gossipfl.protocol.wire.groups import Answer, Call, GroupShare
from gossipfl.protocol.wire.messages import decode, encode

KEYS = [DeviceKey(bytes([number]) * 32) for number in range(1, 9)]
INPUTS = 3
STATISTICS = b"12345678"


def make_terms(*, corrects: bool = False, inputs: int = INPUTS) -> Terms:
    shapes, size = ((20, 15), (20,)), 320
    codec = SparseCodec(size, [(0, 300), (300, size)], keep_ratio=0.1)
    return Terms(b"manifest", shapes, np.zeros(size, "f4"), codec, inputs, corrects)


def summary(count: int, mean: float = 1.0, variance: float = 1.0) -> Summary:
    vectors = {"mean": np.full(INPUTS, mean, "f4"), "variance": np.full(INPUTS, variance, "f4")}
    return Summary(count, count, Moments(owner=b"", count=count, **vectors))


class Group:
    """rows, sums, updates: of each seat. A seat has the same update in each round."""

    def __init__(
        self, counts: Sequence[int] = (20, 30, 40, 50), terms: Terms | None = None
    ) -> None:
        self.terms, self.size = terms or make_terms(), len(counts)
        self._rng = np.random.default_rng(0)
        self._public = [key.public for key in KEYS[: self.size]]
        self.id = group_id(self.terms.manifest_id, self._public)
        self.rows = [summary(count) for count in counts]
        self.updates = self._rng.normal(0, 0.01, (self.size, len(self.terms.initial))).astype("f4")
        self.sums = [None] * self.size
        self.statistics = [STATISTICS] * self.size
        self.seats = [self.open_seat(place, Census(self.id)) for place in range(self.size)]
        self.host = Host(self.terms, self.id, self.size)
        self.replica = Replica(self.terms.initial, samples=1, step_size=0, activity=0)

    def open_seat(self, place: int, census: Census) -> Seat:
        own = self._public[place], partial(pair_secret, KEYS[place].secret)
        return Seat(self.terms, self._public, *own, census, self._rng.bytes)

    def restart(self, place: int) -> None:
        self.seats[place] = self.open_seat(place, self.seats[place].census)

    def call(self) -> Call:
        return self.host.call(self.replica.parameters)

    def answer(self, place: int, call: Call) -> Answer | None:
        seat, rows = self.seats[place], self.rows[place]
        answer = seat.receive(decode(encode(call)), rows)
        if answer is not None or seat.due is None:
            return answer
        if seat.due == "statistics":
            return seat.share_statistics(rows, self.sums[place])
        if seat.census.is_idle:
            return seat.share_masks(self.statistics[place])
        return seat.share_update(self.updates[place], self.statistics[place], rows.seen)

    def step(self) -> bool:
        """One call and its answers. Returns whether they gave a sum."""
        call = self.call()
        for place in self.host.missing:
            if answer := self.answer(place, call):
                self.host.take(place, decode(encode(answer)))
        return self.host.finish(self.replica, 0.0)

    def train(self, sums: int = 1) -> Group:
        for _ in range(sums):
            assert any(self.step() for _ in range(6))
        return self

    def add(self, shares: Sequence[GroupShare]) -> IndexArray:
        session = self.seats[0].session
        added = np.sum([session.read(each.body) for each in shares], axis=0)
        return session.read(pack_numbers(added, session.bits))

    def mean_update(self) -> Vector:
        return np.average(self.updates, 0, [each.samples for each in self.rows])
