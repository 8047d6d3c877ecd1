"""Estimates missing inputs from the others, as their conditional mean in a normal distribution.

That takes a linear system for each pattern of gaps. Conjugate gradients solve it with a few
products, which every export format has.
"""

from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.data.dataset import pieces
from gossipfl.kernels.reference.imputation import estimate

# The `tables` that estimate nothing.
NO_TABLES: Final = np.zeros((5, 0), np.float32), np.zeros((0, 0), np.float32)


@frozen(eq=False, kw_only=True)
class Imputer:
    """All vectors are f32[width], without the inputs from history.

    mean, unit: a score is the distance from the mean in this unit, which is above 0.
    low, high: limit the estimates, and the readings from which they are made.
    precision: f32[width, width], the inverse covariance of the scores.
    estimated: 1 for the inputs that are estimated. Those with 0 keep their replacement.
    """

    mean: Float32Array
    unit: Float32Array
    low: Float32Array
    high: Float32Array
    precision: Float32Array
    estimated: Float32Array

    @property
    def tables(self) -> tuple[Float32Array, Float32Array]:
        """The vectors f32[5, width] and the precision, as kernels take them."""
        vectors = np.array([self.mean, self.unit, self.low, self.high, self.estimated], np.float32)
        return vectors, np.array(self.precision, np.float32, order="C")

    def fill(self, rows: Float32Array, gaps: Mask) -> None:
        """Overwrite the gaps bool[n, width] of finite rows f32[n, width]."""
        tables = self.tables
        for piece in pieces(*rows.shape):
            estimate(*tables, rows[piece], gaps[piece])
