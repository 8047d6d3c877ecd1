"""Moving averages within each state. They find small shifts, other spreads, and short cycling."""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask

# Rows that are averaged. The newest ones decide when an alarm ends, and their average may be
# smaller by this factor, because it varies more.
LONG: Final = 40
SHORT: Final = 10
SHORT_FACTOR: Final = 1.5
# One row counts for at most this number of deviations, so that a few peaks do little.
SHIFT_MAX: Final = 3.0
NOISE_MAX: Final = 4.0
# Noise counts from this number of deviations on. Normally distributed noise has a mean of 0.8.
USUAL_NOISE: Final = 0.9
# Calm is what a size lacks of one deviation. Its mean is 0.37 for a normal distribution.
USUAL_CALM: Final = 0.4
# `row_statistics` has KINDS statistics. SPREADS are those that need a steady spread. AMPLITUDES
# also need an oscillation.
KINDS: Final = 6
SPREADS: Final = slice(3, KINDS)
AMPLITUDES: Final = slice(3, 5)
# Larger arrays are worked on in parts.
CELLS_MAX: Final = 20_000


def noise_of(readings: Float32Array) -> Float64Array:
    """f64[n, c]: how far readings f32[n, c] are from the mean of the two before, or NaN."""
    padded = np.pad(readings.astype(np.float64), ((2, 0), (0, 0)), constant_values=np.nan)
    found: Float64Array = np.abs(padded[2:] - (padded[1:-1] + padded[:-2]) / 2)
    return found


def row_statistics(
    distances: Float64Array, noise: Float64Array, states: IndexArray
) -> Float64Array:
    """f64[n, KINDS, c]: the shift of each reading, its additional noise, whether it has switched,
    its additional amplitude, and what its amplitude and its noise lack.

    distances: f64[n, 2, c], alone and among the others.  noise: f64[n, c].  states: i64[n].
    Both are in deviations. NaN stands for what is unknown.
    """
    is_first = np.diff(states, prepend=states[:1])[:, None] != 0
    # The jump into a state is no noise.
    sizes = np.abs(distances[:, 0]), np.where(is_first | np.roll(is_first, 1), np.nan, noise)
    found = np.empty((len(noise), KINDS, noise.shape[1]))
    found[:, 0] = distances[:, 1].clip(-SHIFT_MAX, SHIFT_MAX)
    found[:, 3], found[:, 1] = (each.clip(0, NOISE_MAX) - USUAL_NOISE for each in sizes)
    found[:, 2] = is_first & (noise >= NOISE_MAX)
    found[:, 4], found[:, 5] = (1 - each.clip(0, 1) - USUAL_CALM for each in sizes)
    return found


def averaged(statistics: Float64Array, states: IndexArray) -> Float64Array:
    """f64[n, KINDS, c]: the size of the averages of `row_statistics`.  states: i64[n].

    It overwrites `statistics`, which are the largest array of a review.
    """
    # `_means` needs eight times the memory of its input.
    step = max(10 * LONG, CELLS_MAX // max(1, statistics[:1].size))
    for first in reversed(range(0, len(statistics), step)):
        part = slice(max(0, first - LONG), first + step)
        long, short = _means(statistics[part], states[part])
        long[:, 0], short[:, 0] = np.abs(long[:, 0]), np.abs(short[:, 0])
        sizes = np.minimum(long, SHORT_FACTOR * short).clip(0)
        statistics[first : first + step] = sizes[first - part.start :]
    return statistics


def _means(statistics: Float64Array, states: IndexArray) -> tuple[Float64Array, Float64Array]:
    """The means of those of the last LONG and SHORT rows that are in the state of the newest one.

    If they are fewer than half, zeros stand for the rest.
    """
    found = np.empty_like(statistics), np.empty_like(statistics)
    for state in np.unique(states):
        own = np.flatnonzero(states == state)
        values = statistics[own]
        is_known = ~np.isnan(values)
        values[~is_known] = 0
        sums = _totals(values)
        counts = _totals(is_known)
        for means, rows in zip(found, (LONG, SHORT), strict=True):
            first = np.searchsorted(own, own - rows, side="right")
            known = np.maximum(counts[1:] - counts[first], rows / 2)
            means[own] = (sums[1:] - sums[first]) / known
    return found


def _totals(values: Float64Array | Mask) -> Float64Array:
    """f64[n + 1, ...]: the sums of the first 0 to n rows."""
    found = np.zeros((len(values) + 1, *values.shape[1:]))
    found[1:] = values
    return np.cumsum(found, axis=0, out=found)
