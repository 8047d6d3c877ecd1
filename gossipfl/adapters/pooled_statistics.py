"""Averages a node's running statistics of batch normalisation with those of its neighbours.

A node that has met one class would centre its inputs on that class, and mistake all others.
"""

from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Vector

# Statistics suit the weights with which they were measured, and weights change ever more slowly.
# So they count until this node's trainings have doubled, and this number of further ones.
GRACE: Final = 10
# The median of fewer values follows a single false one.
MEDIAN_MIN: Final = 3


@frozen(eq=False)
class Statistics:
    """hops: links that they have crossed before.  arrival: `statistics_changes` of the receiver."""

    values: Vector
    rows: int
    hops: int = 0
    arrival: int = 0


@frozen(eq=False)
class Pool:
    """The statistics of neighbours.  is_open: whether some of these may lie."""

    parts: Sequence[Statistics] = ()
    is_open: bool = False

    def mean(self) -> Vector:
        """Weighted by rows, as in FedAvg. In an open cluster, it is the median."""
        values = [part.values for part in self.parts]
        if self.is_open:
            return np.asarray(np.median(values, axis=0), np.float32)
        rows = [part.rows for part in self.parts]
        return np.asarray(np.average(values, axis=0, weights=rows), np.float32)

    def mean_with(self, own: Statistics) -> Vector:
        """The mean of the node's present statistics and the recent ones of its neighbours."""
        parts = [own, *(part for part in self.parts if own.arrival <= 2 * part.arrival + GRACE)]
        if self.is_open and len(parts) < MEDIAN_MIN:
            return own.values
        return Pool(parts, self.is_open).mean()
