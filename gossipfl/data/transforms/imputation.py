"""Estimates missing inputs from the others, as their conditional mean in a normal distribution.

That takes a linear system for each pattern of gaps. Conjugate gradients solve it with a few
products, which every export format has.
"""

from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.data.dataset import pieces

# The result is exact for this number of gaps in a row, and approximate for more.
ITERATIONS: Final = 3
# Keeps the divisions finite once the system is solved.
TINY: Final = np.float32(1e-12)


@frozen(eq=False, kw_only=True)
class Imputer:
    """All vectors are f32[width].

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

    def fill(self, rows: Float32Array, gaps: Mask) -> None:
        """Overwrite the gaps bool[n, width] of finite rows f32[n, width]."""
        places = np.flatnonzero(gaps.any(1))
        for piece in pieces(len(places), rows.shape[1]):
            own = places[piece]
            rows[own] = self._filled(rows[own], gaps[own])

    def _filled(self, given: Float32Array, gaps: Mask) -> Float32Array:
        mask = gaps * self.estimated
        scores = (np.clip(given, self.low, self.high) - self.mean) / self.unit * (1 - mask)
        direction = residual = scores @ self.precision * mask
        size = _dot(residual, residual)
        for _ in range(ITERATIONS):
            product = direction @ self.precision * mask
            step = size / _dot(direction, product)
            scores = scores - step * direction
            residual = residual - step * product
            former = size
            size = _dot(residual, residual)
            direction = residual + size / former * direction
        estimates = np.clip(scores * self.unit + self.mean, self.low, self.high)
        return np.where(mask > 0, estimates, given)


def _dot(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    return np.asarray((first * second).sum(1, keepdims=True) + TINY)
