"""The unit of privacy: the rows that one epsilon protects together.

Each mechanism adds up one vector for each unit, of length 1 at most. That vector follows from the
mean over the unit's rows, so it does not show how many they are.
"""

from functools import cached_property
from typing import Self

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, IndexArray


@frozen(eq=False, slots=False, getstate_setstate=True)
class Units:
    """Divides n rows into units.

    of_rows: i64[n], equal for the rows of one unit, such as the numbers of their days.
    count: the public number of units, at least 1. It can include blank ones, or have noise.
    """

    of_rows: IndexArray
    count: int

    @classmethod
    def rows(cls, rows: int, count: int | None = None) -> Self:
        """Each row is a unit.  count: with the blank rows, if there are such."""
        return cls(np.arange(rows), max(1, rows if count is None else count))

    @cached_property
    def weights(self) -> Float64Array:
        """f64[n], with a sum of 1 in each unit."""
        _, places, sizes = np.unique(self.of_rows, return_inverse=True, return_counts=True)
        return np.asarray(1 / sizes[places])

    @cached_property
    def members(self) -> list[IndexArray]:
        """The places of the rows of each unit that has any."""
        order = np.argsort(self.of_rows, kind="stable")
        starts = np.flatnonzero(np.diff(self.of_rows[order])) + 1
        return np.split(order, starts) if order.size else []
