"""The interface of gossip schemes: what an exchange sends, and how it is applied."""

from functools import lru_cache
from typing import Protocol

import numpy as np
from attrs import define

from gossipfl.common.arrays import Vector
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.gossip.link import Applied, Side
from gossipfl.protocol.gossip.replica import Replica


@define
class Mix:
    """The terms with which one exchange is applied.

    ours, theirs: the decoded deltas.
    our_weight, their_weight: shares of the merge, as float32 numbers. Both ends use the same ones.
    activity: gain for the control variates of both ends; 0 leaves them unchanged.
    ours_first: whether our delta is added to the anchor first. The order makes both anchors equal
        to the bit.
    """

    ours: Delta
    theirs: Delta
    our_weight: float
    their_weight: float
    activity: float
    ours_first: bool


@lru_cache(maxsize=4096)
def weights(ours: int, theirs: int, ours_first: bool, most: float = 1.0) -> tuple[float, float]:
    """The weights (ours, theirs) in a merge, in proportion to the samples.

    Both ends get the same float32 numbers.
    most: maximum weight of one end.
    """
    first, second = (ours, theirs) if ours_first else (theirs, ours)
    share = first / (first + second)
    limited = min(max(share, 1 - most), most)
    first_weight = float(np.float32(limited))
    second_weight = float(np.float32(1.0 - first_weight))
    if ours_first:
        return first_weight, second_weight
    return second_weight, first_weight


class Scheme(Protocol):
    """One way to gossip. `read` validates every payload before any other method gets it."""

    def new_anchor(self) -> Vector:
        """The anchor of a new link."""

    def offer(self, replica: Replica, anchor: Vector) -> Side:
        """This node's side of the next exchange."""

    def answer(self, replica: Replica, anchor: Vector, theirs: Delta) -> Side:
        """This node's side of an exchange that the peer has opened with `theirs`."""
        return self.offer(replica, anchor)

    def read(self, payload: bytes) -> Delta:
        """Decode a payload. Raises RemoteProtocolError unless it is a delta of this model."""

    def delta_norm(self, record: Applied) -> float:
        """The Euclidean length of the peer's delta in this exchange."""
        return self.read(record.theirs.payload).norm()

    def mix(self, record: Applied, theirs: Delta, ours_first: bool) -> Mix:
        """The terms of the merge. `theirs` is their decoded payload."""

    def merge(
        self,
        replica: Replica,
        link: bytes,
        anchor: Vector,
        record: Applied,
        theirs: Delta,
        ours_first: bool,
    ) -> None:
        """Apply an exchange to the model and the anchor.

        A restarted node calls only `mix_replica` and `mix_anchor`.
        """
        mix = self.mix(record, theirs, ours_first)
        self.note_distance(replica, link, anchor, mix)
        self.mix_replica(replica, link, mix)
        self.mix_anchor(anchor, mix)
        self.note_anchor(replica, anchor)

    def note_distance(self, replica: Replica, link: bytes, anchor: Vector, mix: Mix) -> None:
        """Measure how far away the neighbour's model is, before the exchange changes anything."""

    def mix_replica(self, replica: Replica, link: bytes, mix: Mix) -> None:
        """Apply the exchange to the model and the control variate."""

    def mix_anchor(self, anchor: Vector, mix: Mix) -> None:
        """Apply the exchange to the anchor. Both ends get the same bits."""

    def note_anchor(self, replica: Replica, anchor: Vector) -> None:
        """Inform the model about the new anchor."""

    def note_answer(self, replica: Replica, record: Applied) -> None:
        """Inform the model that the peer opened this exchange, which shows the peer's pace.

        Most schemes ignore it.
        """
        return

    def resync_payload(self, replica: Replica) -> bytes:
        """The payload that re-syncs a link whose ends have different anchors."""

    def reset_anchor(self, anchor: Vector, payload: bytes) -> None:
        """Set the anchor to the initial model plus the payload."""
