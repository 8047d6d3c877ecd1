"""Finds the bounds at which a target often sits, such as the 100 % of an open valve."""

from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.transforms.steps import UNLIMITED

# Rounded readings repeat anyway. So an end needs over this many times the next value's rows.
PILE_TIMES: Final = 3
# The least share and number of such rows at a bound.
SHARE_MIN: Final = 0.05
ROWS_MIN: Final = 10
_OUTWARDS: Final = np.array([[-1.0], [1.0]])


@frozen(eq=False)
class Ends:
    """values: f64[2, k], the lowest and highest targets.  piled: how many of the rows sit there."""

    values: Float64Array
    piled: Float64Array | float = 0.0
    rows: int = 0

    @classmethod
    def of(cls, targets: Float32Array) -> "Ends":
        """For f32[n, k], n >= 1."""
        piled = np.zeros((2, targets.shape[1]))
        for place, column in enumerate(targets.T):
            _, counts = np.unique(column, return_counts=True)
            if len(counts) > 1:  # a machine that has not run yet shows no bound
                piled[:, place] = counts[[0, -1]] - PILE_TIMES * counts[[1, -2]]
        return cls(np.array([targets.min(0), targets.max(0)], np.float64), piled, len(targets))

    @classmethod
    def unknown(cls, values: int) -> "Ends":
        """Those of a device that can have any targets."""
        return cls(np.tile(_OUTWARDS * UNLIMITED, values))


def find_bounds(parts: Sequence[Ends]) -> Float32Array:
    """f32[2, k] for at least one part. Unlimited where few rows sit at the end of all parts."""
    ends = _OUTWARDS * np.max([_OUTWARDS * part.values for part in parts], axis=0)
    piled = np.sum([np.where(part.values == ends, part.piled, 0) for part in parts], axis=0)
    needed = max(ROWS_MIN, SHARE_MIN * sum(part.rows for part in parts))
    return np.where(piled >= needed, ends, _OUTWARDS * UNLIMITED).astype(np.float32)
