"""Averaging of whole models between random pairs (Boyd et al. 2006): the baseline without
compression.
"""

import numpy as np

from gossipfl.common.arrays import Vector
from gossipfl.protocol.compression.codec import Codec
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.gossip.link import Applied, Side
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.scheme import Mix, Scheme, weights


class PlainGossip(Scheme):
    """Sends all parameters in every message. It has no anchors and no control variate."""

    def __init__(self, codec: Codec) -> None:
        self._codec = codec

    def new_anchor(self) -> Vector:
        """An empty anchor, float32[0]."""
        return np.zeros(0, np.float32)

    def offer(self, replica: Replica, anchor: Vector) -> Side:
        """The whole model. The activity 0 switches the control variate off."""
        return Side(replica.samples, 0, self._codec.encode(replica.parameters))

    def read(self, payload: bytes) -> Delta:
        """Decode a model. Raises RemoteProtocolError unless it has the right size and finite
        values.
        """
        return self._codec.decode(payload)

    def delta_norm(self, record: Applied) -> float:
        """The distance between the two models."""
        ours = self.read(record.ours.payload).values
        theirs = self.read(record.theirs.payload).values
        return float(np.linalg.norm(np.subtract(theirs, ours, dtype=np.float64)))

    def mix(self, record: Applied, theirs: Delta, ours_first: bool) -> Mix:
        """The weights follow from the samples."""
        ours = self._codec.decode(record.ours.payload)
        shares = weights(record.ours.samples, record.theirs.samples, ours_first)
        return Mix(ours, theirs, *shares, 0.0, ours_first)

    def note_distance(self, replica: Replica, link: bytes, anchor: Vector, mix: Mix) -> None:
        """Nothing: this scheme trusts all neighbours."""

    def mix_replica(self, replica: Replica, link: bytes, mix: Mix) -> None:
        """x += w_theirs * (theirs - ours), where `ours` is the model that was sent."""
        replica.merge(link, mix.theirs, mix.ours, mix.their_weight, mix.activity)

    def mix_anchor(self, anchor: Vector, mix: Mix) -> None:
        """Nothing: there is no anchor."""

    def note_anchor(self, replica: Replica, anchor: Vector) -> None:
        """Nothing: there is no anchor."""

    def resync_payload(self, replica: Replica) -> bytes:
        """One byte, because a payload must not be empty."""
        return b"\0"

    def reset_anchor(self, anchor: Vector, payload: bytes) -> None:
        """Nothing: there is no anchor."""
