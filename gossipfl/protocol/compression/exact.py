"""Sends a few entries of a vector as they are: the summed statistics of batch normalisation.

Each has the unit of its own channel. Large ones would exceed the scales of the sparse codec and
displace all weights from its payloads, and small ones would never be sent.
"""

from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import IndexArray, Vector
from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.compression.codec import Codec
from gossipfl.protocol.compression.delta import Delta

# This limit keeps all sums and squares finite.
EXACT_MAX: Final = 1e15


def pack_exact(values: Vector) -> bytes:
    return np.nan_to_num(values).clip(-EXACT_MAX, EXACT_MAX).astype("<f4").tobytes()


def split_exact(payload: bytes, count: int) -> tuple[Vector, bytes]:
    """The values at the start of a payload, and its rest. Raises RemoteProtocolError."""
    if len(payload) >= 4 * count:
        values = np.frombuffer(payload, "<f4", count)
        if (np.abs(values) <= EXACT_MAX).all():
            return values, payload[values.nbytes :]
    raise RemoteProtocolError(f"a payload must begin with {count} finite statistics")


@frozen(eq=False)
class ExactEntries(Codec):
    """codec: for all other entries. Lengths are those of the other entries alone."""

    codec: Codec
    places: IndexArray

    @property
    def size(self) -> int:
        return self.codec.size

    @property
    def payload_max(self) -> int:
        return 4 * len(self.places) + self.codec.payload_max

    def encode(self, residual: Vector, keep_ratio: float | None = None) -> bytes:
        return self.encode_difference(residual, np.zeros_like(residual), keep_ratio)[0]

    def encode_difference(
        self, model: Vector, anchor: Vector, keep_ratio: float | None = None
    ) -> tuple[bytes, float]:
        others = model.copy()
        others[self.places] = anchor[self.places]
        payload, length = self.codec.encode_difference(others, anchor, keep_ratio)
        return pack_exact(model[self.places] - anchor[self.places]) + payload, length

    def decode(self, payload: bytes) -> Delta:
        values, rest = split_exact(payload, len(self.places))
        others = self.codec.decode(rest)
        if np.isin(self.places, others.indices).any():
            raise RemoteProtocolError("a payload has a statistic twice")
        at = np.searchsorted(others.indices, self.places)
        indices = np.insert(others.indices, at, self.places)
        return Delta(indices, np.insert(others.values, at, values), self.size, others.norm())
