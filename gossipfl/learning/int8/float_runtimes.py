"""Factors with which runtimes that round sums in float32 get the codes of `inference.py`.

Some runtimes, such as LiteRT with XNNPACK, multiply a sum by a factor in float32 and round halves
to even. That differs from the rules of `inference.py` only for sums that lie within a rounding
error of the middle between two codes. Whether there are such sums depends on the last bits of the
factor.
"""

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.learning.int8.stages import Pair

# With smaller factors, many sums lie between two codes. No adjacent factor separates all of them.
FACTOR_MIN: Final = 2.0**-13
# Factors change by at most this many units of their last bit, which is 0.01 %.
CHANGE_MAX: Final = 800


def exact_in_floats(factors: Float64Array, codes: Pair) -> Float64Array:
    """The nearest factors for which float32 gives all codes, f64[k].

    Factors without such a neighbour stay as they are. Most of them are below 0.0001.
    """
    found = factors.copy()
    left = np.flatnonzero((factors >= FACTOR_MIN) & (factors < 1 / FACTOR_MIN))
    for change in _changes(CHANGE_MAX):
        if not len(left):
            break
        near = _moved(factors[left], change)
        fits = _differing(near.astype(np.float64), near, codes) == 0
        found[left[fits]] = near[fits]
        left = left[~fits]
    return found


def float_factors(exact: Float64Array, codes: Pair) -> Float32Array:
    """f32[k], the factors whose codes in float32 differ from those of exact factors for the fewest
    sums.
    """
    found = exact.astype(np.float32)
    inside = np.flatnonzero((exact >= FACTOR_MIN) & (exact < 1 / FACTOR_MIN))
    fewest = _differing(exact[inside], found[inside], codes)
    for change in _changes(16):
        if not fewest.any():
            break
        near = _moved(exact[inside], change)
        differing = _differing(exact[inside], near, codes)
        better = differing < fewest
        found[inside[better]], fewest[better] = near[better], differing[better]
    return found


def _changes(most: int) -> list[int]:
    """0, 1, -1, 2, -2 and so on."""
    return [0, *(sign * size for size in range(1, most + 1) for sign in (1, -1))]


def _moved(factors: Float64Array, change: int) -> Float32Array:
    """The factors in float32, moved by this many units of the last bit."""
    return (factors.astype(np.float32).view(np.int32) + np.int32(change)).view(np.float32)


def _differing(exact: Float64Array, factors: Float32Array, codes: Pair) -> NDArray[np.int64]:
    """Number of sums with another code in float32, i64[k]. Products of float64 are exact here."""
    middles = np.arange(*codes) + 0.5
    nearest = np.ceil(middles / exact[:, None])
    found = np.zeros(len(exact), np.int64)
    for sums in (nearest - 1, nearest, nearest + 1):
        rounded = np.rint(sums.astype(np.float32) * factors[:, None])
        found += (rounded != np.floor(sums * exact[:, None] + 0.5)).sum(1)
    return found
