"""One score for each row, from its forecast errors in units of what is usual."""

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array

# The signed errors of this number of rows are averaged. Noise then cancels, and lasting shifts
# remain.
SPAN: Final = 5
# One error counts for at most this multiple of what is usual.
ERROR_MAX: Final = 30.0
# An earlier error counts for at most this number of usual ones more than the newest.
FADED: Final = 3.0
# A coarse sensor has to be off by this number of its steps for an alarm.
STEPS: Final = 1.2
# Share of normal rows that is expected above the threshold, if later rows are like those measured.
RATE: Final = 5e-4
# The measured rows are divided into this number of blocks of at least BLOCK_ROWS rows. The worst
# ones do not count, because up to 5 % of the rows can be anomalous. Short peaks that come back
# every day are in all blocks, and do count.
BLOCKS: Final = 40
BLOCK_ROWS: Final = 10
WORST: Final = 0.075
# The tail of the scores begins with this share of the highest ones, or with this number of rows.
TAIL: Final = 0.01
TAIL_ROWS: Final = 10
TAIL_MAX: Final = 0.06
# A second quantile, for which this multiple of rows is higher, gives the slope of the tail.
STEEP: Final = 5


def limited(relative: Float64Array) -> Float64Array:
    """The errors within -ERROR_MAX to ERROR_MAX."""
    return np.clip(relative, -ERROR_MAX, ERROR_MAX)


def smooth(relative: Float64Array) -> Float64Array:
    """f64[n, c]: the mean of the last SPAN rows in each row. Unknown errors do not count.

    relative: NaN for unknown errors.
    """
    known = np.isfinite(relative).astype(np.float64)
    return _sums(np.nan_to_num(relative)) / np.maximum(_sums(known), 1)


def faded(relative: Float64Array) -> Float64Array:
    """Like `smooth`, but a faulty row does not make the sound rows after it anomalous.

    Means of fewer rows, such as the first ones, are scaled so that they are no noisier.
    """
    errors = np.nan_to_num(relative)
    counts = _sums(np.isfinite(relative).astype(np.float64))
    sums = errors.copy()
    bound = np.abs(errors) + FADED
    for back in range(1, SPAN):
        sums[back:] += np.clip(errors[:-back], -bound[back:], bound[back:])
    found: Float64Array = sums / np.sqrt(SPAN * np.maximum(counts, 1))
    return found


def _sums(rows: Float64Array) -> Float64Array:
    """f64[n, c]: the sum of the last SPAN rows."""
    sums = rows.cumsum(axis=0)
    sums[SPAN:] = sums[SPAN:] - sums[:-SPAN]
    return sums


def quantiles(values: Float64Array, share: float = 0.5) -> Float64Array:
    """f64[c]: a quantile of the known values f64[n, c] of each column, or 0 without any."""
    known = (np.sort(column[np.isfinite(column)]) for column in values.T)
    return np.array([_quantile(each, share) if len(each) else 0.0 for each in known])


def _quantile(ordered: Float64Array, share: float) -> float:
    """`np.quantile` of ascending values, whose checks take longer than sorting a week of rows."""
    place, fraction = divmod((len(ordered) - 1) * share, 1)
    low: float = ordered[int(place)]
    high: float = ordered[min(int(place) + 1, len(ordered) - 1)]
    if fraction < 0.5:
        return low + (high - low) * fraction
    return high - (high - low) * (1 - fraction)


def resolution(column: NDArray[np.floating]) -> float:
    """The smallest difference between two readings, or 0 for a constant."""
    steps = np.diff(np.unique(column[~np.isnan(column)]))
    return float(steps.min()) if len(steps) else 0.0


def score(relative: Float64Array) -> Float64Array:
    """f64[n]: the root mean square over the columns of smoothed errors f64[n, c]."""
    found: Float64Array = np.sqrt(np.square(smooth(relative)).mean(axis=1))
    return found


def tail_threshold(scores: Float64Array) -> float:
    """The score that normal rows exceed with the probability RATE.

    scores: f64[n], in the order of time. Their tail is taken as exponential.
    """
    count = min(max(len(scores) // BLOCK_ROWS, 1), BLOCKS)
    lengths = len(scores) // count + (np.arange(count) < len(scores) % count)
    means = np.add.reduceat(scores, lengths.cumsum() - lengths) / lengths
    ranks = means.argsort(kind="stable").argsort()
    normal = scores[np.repeat(ranks < count - round(WORST * count), lengths)]
    tail = min(max(TAIL, TAIL_ROWS / len(scores)), TAIL_MAX)
    low, high = np.quantile(normal, [1 - STEEP * tail, 1 - tail])
    return float(high + (high - low) / np.log(STEEP) * np.log(tail / RATE))
