"""Prediction intervals by adaptive conformal inference (Gibbs and Candes 2021).

An interval holds a quantile of the newest errors. Each miss raises that quantile, and each hit
lowers it a little. The record of answers is replayed for this, so corrected labels leave no trace.
Errors count relative to the usual error at their predicted value. Each range of answers has its
own quantile (Mondrian conformal prediction), so the rows of an idle machine do not decide it for a
running one.
"""

import math
from functools import lru_cache
from typing import Any, Final

import numpy as np
from attrs import frozen
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.data.transforms.steps import UNLIMITED

# The percentages that are calibrated, and their half widths in a standard normal distribution.
LEVELS: Final = (50, 60, 70, 80, 85, 90, 95, 98, 99)
NORMAL_WIDTHS: Final = (0.674, 0.842, 1.036, 1.282, 1.44, 1.645, 1.96, 2.326, 2.576)
# The largest of nine errors is the first that bounds 90 % of later ones.
ERRORS_MIN: Final = 9
WINDOW: Final = 200
RATE: Final = 0.01
# The usual error is measured in bins of predicted values, and shrunk by this share to the mean.
BINS_MAX: Final = 5
BIN_ROWS: Final = 25
SHRINKAGE: Final = 0.2
# A range that touches no other keeps its own quantile with this number of errors.
APART_ERRORS_MIN: Final = 3
# A rare range looks further back than WINDOW answers, and adapts faster with each of its own.
RANGE_SHARE_MIN: Final = 0.25
# A machine at rest repeats one row. That shows nothing of other rows, so only this many count.
REPEATS_MAX: Final = APART_ERRORS_MIN


@frozen(eq=False)
class Intervals:
    """centres, errors: f32[values, bins], ascending predictions and the usual error at each.

    factors: f32[values, LEVELS], the half width in usual errors. Files of 0.8 have no later field.
    edges: f32[values, BINS_MAX - 1], the answers between the ranges.
    range_factors: f32[values, BINS_MAX, LEVELS], the factors of each range.
    """

    centres: Float32Array
    errors: Float32Array
    factors: Float32Array
    edges: Float32Array | None = None
    range_factors: Float32Array | None = None

    def half_widths(self, values: Float32Array, level: float) -> Float64Array:
        """f64[n, values] for predictions f32[n, values].  level: in percent."""
        weights = level_weights(level)
        widths = np.empty(values.shape)
        for place, column in enumerate(values.T):
            if self.edges is None or self.range_factors is None:
                factors = self.factors[place].dot(weights)
            else:
                ranges = self.edges[place].searchsorted(column)
                factors = self.range_factors[place].dot(weights).take(ranges)
            usual = np.interp(column, self.centres[place], self.errors[place])
            widths[:, place] = usual * factors
        return widths


@lru_cache(16)
def level_weights(level: float) -> Float64Array:
    """They interpolate between the LEVELS."""
    return np.array([np.interp(level, LEVELS, unit) for unit in np.eye(len(LEVELS))])


def normal_width(level: float) -> float:
    """The half width of an interval in a standard normal distribution."""
    return float(np.interp(level, LEVELS, NORMAL_WIDTHS))


def find_repeats(rows: NDArray[Any]) -> Mask:
    """bool[n]: those of [n, k] that equal each of the REPEATS_MAX rows before them."""
    is_repeat = np.arange(len(rows)) >= REPEATS_MAX
    for distance in range(1, REPEATS_MAX + 1):
        is_repeat[distance:] &= (rows[distance:] == rows[:-distance]).all(1)
    return is_repeat


def calibrate(
    answers: Float32Array, targets: Float32Array, widening: float = 1.0
) -> Intervals | None:
    """From answers f32[n, values] to unlearnt rows, the newest last. None if they are too few.

    widening: a factor for all widths.
    """
    with np.errstate(over="ignore"):
        errors = widening * np.abs(answers - targets)
    is_finite = np.isfinite(errors).all(1)
    if is_finite.sum() < ERRORS_MIN:
        return None
    columns = (part[is_finite].T.astype(np.float64) for part in (answers, errors))
    parts = zip(*map(_calibrate_value, *columns, strict=False), strict=True)
    return Intervals(*(np.minimum(part, UNLIMITED).astype(np.float32) for part in parts))


def _calibrate_value(answers: Float64Array, errors: Float64Array) -> tuple[Float64Array, ...]:
    count = min(max(len(answers) // BIN_ROWS, 1), BINS_MAX)
    bins = np.array_split(np.argsort(answers, kind="stable"), count)
    centres = np.array([answers[rows].mean() for rows in bins])
    # A single wrong label must not widen its whole bin.
    capped = np.minimum(errors, np.sort(errors)[-2 - len(errors) // 100])
    usual = np.array([capped[rows].mean() for rows in bins])
    usual += SHRINKAGE * ((capped.mean() or 1.0) - usual)
    scores = errors / np.interp(answers, centres, usual)
    edges = np.linspace(*_span(answers), BINS_MAX + 1)[1:-1].astype(np.float32)
    ranges = edges.searchsorted(answers)
    groups = _merge_ranges(np.bincount(ranges, minlength=BINS_MAX))
    shared = _factors(scores, 1.0)
    factors = np.empty((BINS_MAX, len(LEVELS)))
    for group in np.unique(groups):
        is_own = groups[ranges] == group
        share = float(is_own[-WINDOW:].mean())
        own = _factors(scores[is_own], max(share, RANGE_SHARE_MIN))
        # Old errors do not show that all errors have grown since.
        has_old = share < RANGE_SHARE_MIN and is_own[:-WINDOW].any()
        factors[groups == group] = np.maximum(own, shared) if has_old else own
    return centres, usual, shared, edges.astype(np.float64), factors


def _span(answers: Float64Array) -> tuple[float, float]:
    """Without the two lowest and highest, which can be the answers to a broken sensor."""
    ordered = np.sort(answers)
    return ordered[APART_ERRORS_MIN - 1], ordered[-APART_ERRORS_MIN]


def _merge_ranges(counts: IndexArray) -> IndexArray:
    """The group of each range. One with too few errors joins its smaller neighbour."""
    groups = [[place] for place in np.flatnonzero(counts).tolist()]

    def size(group: list[int]) -> int:
        return int(counts[group].sum())

    def distance(group: list[int], other: list[int]) -> int:
        return min(abs(own - theirs) for own in group for theirs in other)

    def needs_more(group: list[int]) -> bool:
        is_apart = all(distance(group, other) > 1 for other in groups if other is not group)
        return size(group) < (APART_ERRORS_MIN if is_apart else ERRORS_MIN)

    while len(groups) > 1 and (small := min(filter(needs_more, groups), key=size, default=None)):
        groups.remove(small)
        _, _, nearest = min((distance(small, other), size(other), other) for other in groups)
        nearest += small
    # An empty range between two groups takes the higher one, whose errors are mostly larger.
    groups.sort(key=max)
    lasts = [max(group) for group in groups[:-1]]
    return np.searchsorted(lasts, np.arange(len(counts))).astype(np.int64)


def _factors(scores: Float64Array, share: float) -> Float64Array:
    """f64[LEVELS] for the scores of a range, which has this share of the answers."""
    window = round(WINDOW * share)
    ranks = _ranks(scores, window)
    newest = np.sort(scores[-window:])
    rate = RATE / math.sqrt(share)
    factors = [_quantile(newest, _adapted(level / 100, ranks, rate)) for level in LEVELS]
    return np.maximum.accumulate(factors)


def _ranks(scores: Float64Array, window: int) -> list[float]:
    """For each score, the quantile of its predecessors that would just have held it."""
    padded = np.concatenate([np.full(window, np.inf), scores[:-1]])
    smaller = (sliding_window_view(padded, window) < scores[:, None]).sum(1)
    counts = np.minimum(np.arange(len(scores)), window)
    ranks: list[float] = ((smaller + 0.5) / (counts + 1))[ERRORS_MIN:].tolist()
    return ranks


def _adapted(wanted: float, ranks: list[float], rate: float) -> float:
    share = wanted
    for rank in ranks:
        share += rate * ((rank > share) - (1 - wanted))
    return share


def _quantile(ordered: Float64Array, share: float) -> float:
    """Beyond the largest score, the method has an infinite interval. This assumes a tail."""
    count = len(ordered)
    rank = share * (count + 1)
    if rank <= count:
        return float(np.interp(rank, np.arange(1, count + 1), ordered))
    rarity = 1 / max(1 - share, 1 / (WINDOW + 1))
    return float(ordered[-1]) * math.log(rarity) / math.log(count + 1)
