"""Estimates gaps in NumPy. `data/transforms/imputation.py` has the method."""

from typing import Any, Final

import numpy as np

# The result is exact for this number of gaps in a row, and approximate for more.
ITERATIONS: Final = 3
# Keeps the divisions finite once the system is solved.
TINY: Final = np.float32(1e-12)
# Rows of `vectors`, which are the fields of an `Imputer`.
CENTRE, UNIT, LOWEST, HIGHEST, ESTIMATED = range(5)


def estimate(vectors: Any, precision: Any, rows: Any, gaps: Any) -> None:
    """Overwrite the gaps bool[n, w] of finite rows f32[n, w].

    vectors, precision: f32[5, w] and f32[w, w].
    """
    centre, unit, lowest, highest, estimated = vectors
    places = np.flatnonzero(gaps.any(1))
    mask = gaps[places] * estimated
    given = rows[places]
    scores = (np.clip(given, lowest, highest) - centre) / unit * (1 - mask)
    direction = residual = scores @ precision * mask
    size = _dot(residual, residual)
    for _ in range(ITERATIONS):
        product = direction @ precision * mask
        step = size / _dot(direction, product)
        scores = scores - step * direction
        residual = residual - step * product
        former = size
        size = _dot(residual, residual)
        direction = residual + size / former * direction
    estimates = np.clip(scores * unit + centre, lowest, highest)
    rows[places] = np.where(mask > 0, estimates, given)


def _dot(first: Any, second: Any) -> Any:
    return (first * second).sum(1, keepdims=True) + TINY
