"""Gossip with anchors: neighbours exchange compressed differences to a vector that both store.

The anchor replaces the public copies of CHOCO-SGD (arXiv:1902.00340): one vector per link instead
of two. Both ends change it in the same way, so mixing needs no step size. The displacements update
a control variate as in Scaffnew (arXiv:2202.09357).
"""

from collections.abc import Callable
from typing import Final

import numpy as np

from gossipfl.common.arrays import Vector
from gossipfl.common.recycling import LONG
from gossipfl.kernels.engine import scatter
from gossipfl.protocol.compression.codec import Codec
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.gossip.link import Applied, Side
from gossipfl.protocol.gossip.replica import Replica, shared_activity
from gossipfl.protocol.gossip.scheme import Mix, Scheme, weights
from gossipfl.protocol.wire.messages import SAMPLES_MAX

# Keep ratio of the resync codec.
RESYNC_RATIO: Final = 0.2
# A prime number, so that a sample meets all rows and columns of the arrays.
SAMPLE_STRIDE: Final = 101
# The first model, or a function that loads it if it is too large to keep.
Initial = Vector | Callable[[], Vector]


class AnchoredGossip(Scheme):
    """The default scheme.

    codec: compresses x - anchor. What it omits stays in the residual.
    resync_codec: the denser codec for re-syncs and cold links.
    initial: float32[d], the cluster's first model, which is also the first anchor of every link.
    weight_max: maximum weight of one end in a merge, however many samples it claims.
    """

    def __init__(
        self, codec: Codec, resync_codec: Codec, initial: Initial, weight_max: float = 1.0
    ) -> None:
        self._codec = codec
        self._resync_codec = resync_codec
        self._first = initial
        self._weight_max = weight_max
        self._decoded: tuple[bytes, Delta] | None = None

    @property
    def _initial(self) -> Vector:
        return self._first() if callable(self._first) else self._first

    def new_anchor(self) -> Vector:
        """A copy of the initial model, float32[d]."""
        return self._first() if callable(self._first) else self._first.copy()

    def offer(self, replica: Replica, anchor: Vector) -> Side:
        """The compressed residual. On a cold link, the denser codec is used."""
        payload = b""
        if len(anchor) > LONG:  # the length can choose another ratio, which would encode it twice
            norm = _estimate_distance(replica.parameters, anchor)
        else:
            payload, norm = self._codec.encode_difference(replica.parameters, anchor)
        is_cold = replica.guard.note(norm)
        is_cold |= replica.needs_checks and replica.is_outdated(anchor)
        # In open clusters a malicious neighbour could move the anchor away to cause long messages.
        if is_cold and replica.robust is None:
            payload, _ = self._resync_codec.encode_difference(replica.parameters, anchor)
        elif replica.robust is None and (ratio := replica.denser_ratio(norm)):
            payload, _ = self._codec.encode_difference(replica.parameters, anchor, ratio)
        elif not payload:
            payload, _ = self._codec.encode_difference(replica.parameters, anchor)
        return Side(replica.samples, replica.activity_code(), payload)

    def read(self, payload: bytes) -> Delta:
        """Decode a payload. Raises RemoteProtocolError unless it is a delta of this model."""
        return self._codec.decode(payload)

    def mix(self, record: Applied, theirs: Delta, ours_first: bool) -> Mix:
        """The weights follow from the samples. Both ends use the smaller of their two gains."""
        return Mix(*self._terms(record, theirs, ours_first))

    def _terms(
        self, record: Applied, theirs: Delta, ours_first: bool
    ) -> tuple[Delta, Delta, float, float, float, bool]:
        """The fields of the `Mix`."""
        our_side = record.ours
        their_side = record.theirs
        ours = self._read_own(our_side.payload)
        our_weight, their_weight = weights(
            our_side.samples, their_side.samples, ours_first, self._weight_max
        )
        gain = shared_activity(our_side.activity, their_side.activity)
        return ours, theirs, our_weight, their_weight, gain, ours_first

    def _read_own(self, payload: bytes) -> Delta:
        """The checks and the merge of one exchange need it three times."""
        decoded = self._decoded
        if decoded is None or decoded[0] is not payload:
            decoded = payload, self._codec.decode(payload)
            self._decoded = decoded
        return decoded[1]

    def merge(
        self,
        replica: Replica,
        link: bytes,
        anchor: Vector,
        record: Applied,
        theirs: Delta,
        ours_first: bool,
    ) -> None:
        """Apply an exchange. If no check is needed, one kernel call does all of it."""
        if replica.needs_checks:
            super().merge(replica, link, anchor, record, theirs, ours_first)
        else:
            replica.merge_all(anchor, *self._terms(record, theirs, ours_first))

    def note_distance(self, replica: Replica, link: bytes, anchor: Vector, mix: Mix) -> None:
        """In open clusters, compare the neighbour's model with the others."""
        if replica.robust is not None:
            replica.robust.note_model(link, replica.parameters, anchor, mix.theirs)

    def mix_replica(self, replica: Replica, link: bytes, mix: Mix) -> None:
        """x += w_theirs * (theirs - ours). Weighted by samples, the displacements of both ends
        sum to zero.
        """
        replica.merge(link, mix.theirs, mix.ours, mix.their_weight, mix.activity)

    def mix_anchor(self, anchor: Vector, mix: Mix) -> None:
        """R += w_ours * ours + w_theirs * theirs.

        The delta of the end with the lower id is added first, so both ends get the same bits.
        """
        ours = mix.ours.indices, mix.ours.values, mix.our_weight
        theirs = mix.theirs.indices, mix.theirs.values, mix.their_weight
        first, second = (ours, theirs) if mix.ours_first else (theirs, ours)
        scatter.add_two(anchor, first, second)

    def note_anchor(self, replica: Replica, anchor: Vector) -> None:
        """Update the mean of the anchors."""
        replica.note_anchor(anchor)

    def note_answer(self, replica: Replica, record: Applied) -> None:
        """Let a slow node keep up with this neighbour, if the neighbour trains."""
        if record.theirs.samples == SAMPLES_MAX:
            replica.reuse.forget()  # the neighbour takes our model for ruined, see health.py
            return
        # Without a control variate all nodes send activity 0, also those that train.
        if not record.theirs.activity and replica.step_size > 0:
            return
        if not replica.count_request(record.theirs.samples):
            return
        replica.reuse.note_answer()
        is_weighed_by_rows = record.ours.samples == replica.samples
        if is_weighed_by_rows:
            replica.reuse_update()

    def resync_payload(self, replica: Replica) -> bytes:
        """Compress x - initial with the resync codec."""
        payload, _ = self._resync_codec.encode_difference(replica.parameters, self._initial)
        return payload

    def reset_anchor(self, anchor: Vector, payload: bytes) -> None:
        """R = initial + payload. Raises RemoteProtocolError before any change."""
        delta = self._resync_codec.decode(payload)
        anchor[:] = self._initial
        scatter.scatter_add(anchor, delta.indices, delta.values, 1.0)


def _estimate_distance(model: Vector, anchor: Vector) -> float:
    sample = np.subtract(model[::SAMPLE_STRIDE], anchor[::SAMPLE_STRIDE], dtype=np.float64)
    return float(np.sqrt(SAMPLE_STRIDE * (sample @ sample)))
