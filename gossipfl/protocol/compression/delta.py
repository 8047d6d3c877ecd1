"""A sparse difference of two vectors."""

import math
from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

_PIECE: Final = 1 << 16  # entries, which stay in the cache as float64
_equal_arrays = attrs.cmp_using(eq=np.array_equal)


@attrs.define(eq=True)
class Delta:
    """The changes that one node sends to another. It is never changed.

    indices: int32[m], strictly ascending, each below `size`.
    values: float32[m], the change at each index.
    size: length of the vector to which the delta applies.
    norm: replaces the Euclidean length, if some entries do not count.

    Codecs return only valid deltas, so they are not checked again. The class is not frozen, because
    that would double the time per message.
    """

    indices: NDArray[np.int32] = attrs.field(eq=_equal_arrays, repr=False)
    values: NDArray[np.float32] = attrs.field(eq=_equal_arrays, repr=False)
    size: int
    _norm: float | None = attrs.field(default=None, eq=False, repr=False)

    def norm(self) -> float:
        """Euclidean length, summed in float64."""
        if self._norm is None:
            squares = 0.0
            for start in range(0, len(self.values), _PIECE):
                piece = self.values[start : start + _PIECE].astype(np.float64)
                squares += float(piece.dot(piece))
            self._norm = math.sqrt(squares)
        return self._norm
