"""Compares each reading with a linear regression on the other columns, and on the causes alone.

One regression for all states is coarser than `states.py`. But it has few parameters, so it still
holds on the next day of a real machine. The regression on the causes finds columns that fail
together and so explain each other, such as the DC and the AC power of an inverter.
"""

from collections.abc import Callable, Sequence
from functools import cached_property, partial
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.tasks.anomaly_detection.detectors.detector import (
    ACCEPTED_SCORE,
    UNLIMITED,
    Observed,
    Scores,
    vector,
)
from gossipfl.tasks.anomaly_detection.detectors.scores import quantiles, resolution
from gossipfl.tasks.anomaly_detection.detectors.states import standardised

# A residual lasts if it has the same sign in this number of rows. The smallest one then counts.
LASTING: Final = 12
# Given the others, a single row needs this multiple of what two successive rows need.
SINGLE: Final = 1.6
# Each column has a test for each pair of a regression (on the others, on the causes) and a length
# (one row, LASTING rows). The limit is a multiple of a quantile of the normal residuals.
TESTS: Final = 4
LASTING_TESTS: Final = slice(1, TESTS, 2)
QUANTILES: Final = (0.99, 0.9, 0.9, 0.9)
MARGINS: Final = np.array([[2.1], [4.0], [5.6], [2.8]])
# The quantiles are at least this share of a column's usual range.
QUANTILES_MIN: Final = np.array([[0.02], [0.01], [0.01], [0.01]])
# The causes explain a column if they leave less than this share of its deviations.
EXPLAINED: Final = 0.6
# Limits are at least this number of steps of a coarse sensor.
STEPS_MIN: Final = 3.0
# Rows beyond this multiple of the 90th percentile of the residuals are left out of the next fit.
OUTLYING: Final = 3.0
FITS: Final = 3
# In units of the usual range: the readings at which a fit ends, and the variance that is added.
FITTED_MAX: Final = 1.5
RIDGE: Final = 1e-4
FITTED_ROWS: Final = 3000
# A column with a deviation above this one has been left out.
UNUSED: Final = 1e12


@attrs.frozen(kw_only=True, eq=False, slots=False)
class Relations:
    """mean, deviation: f32[c].  correlation: f32[c, c].

    slopes, intercepts: f32[c, c] and f32[c]. The residuals of the regression on the causes are
        `(readings - mean) / deviation @ slopes - intercepts`.
    limits: f32[TESTS, c], in the deviations of `residuals`.
    """

    mean: Float32Array = attrs.field(converter=vector)
    deviation: Float32Array = attrs.field(converter=vector)
    correlation: Float32Array = attrs.field(converter=vector)
    slopes: Float32Array = attrs.field(converter=vector)
    intercepts: Float32Array = attrs.field(converter=vector)
    limits: Float32Array = attrs.field(converter=vector)

    def __attrs_post_init__(self) -> None:
        count = self.mean.size
        shapes = [each.shape for each in attrs.astuple(self, recurse=False)]
        if shapes != [(count,)] * 2 + [(count, count)] * 2 + [(count,), (TESTS, count)]:
            raise ValueError("the parts of the relations do not fit together")
        if not ((self.deviation > 0).all() and (self.limits > 0).all()):
            raise ValueError("deviations and limits are above 0")
        np.linalg.cholesky(self.correlation.astype(np.float64))  # LinAlgError is a ValueError

    @property
    def columns(self) -> int:
        """Number of columns that are scored."""
        return len(self.mean)

    @cached_property
    def precision(self) -> Float64Array:
        """f64[c, c], the inverse of the correlation."""
        return np.linalg.inv(self.correlation.astype(np.float64))

    @property
    def units(self) -> Float64Array:
        """f64[2, c]: one deviation of each of the `residuals`, in the unit of each column."""
        return np.stack([self.deviation / np.sqrt(np.diag(self.precision)), self.deviation])

    def residuals(self, readings: Float32Array) -> Float64Array:
        """f64[n, 2, c]: of rows f32[n, w], given the others and given the causes. 0 if unknown."""
        alone, among, _ = standardised(
            readings, self.mean, self.deviation, self.correlation, self.precision
        )
        is_unknown = np.isnan(readings[:, : self.columns]) @ (self.slopes != 0)
        given = np.where(is_unknown, 0, alone @ self.slopes - self.intercepts)
        return np.stack([among, given], axis=1)

    def tests(self, readings: Float32Array) -> list[Scores]:
        """The scores of successive rows f32[n, w] by each test."""
        found = []
        for sizes, limits in zip(self._sizes(readings), self.limits, strict=True):
            scores = Scores.of_columns(sizes / limits)
            # A faulty reading also moves what is implied for the others, but by fewer deviations.
            worst = np.where(scores.columns >= 1, sizes, -1).argmax(axis=1)
            found.append(
                attrs.evolve(scores, column=np.where(scores.is_anomaly, worst, scores.column))
            )
        return found

    def offsets(self, readings: Float32Array) -> Float64Array:
        """f64[n, c]: measured minus expected readings, if they are beyond a limit. Otherwise 0."""
        residuals = self.residuals(readings)
        scores = np.abs(residuals) / self.limits.reshape(2, 2, -1).min(axis=1)
        worst = np.take_along_axis(residuals * self.units, scores.argmax(axis=1)[:, None], axis=1)
        return np.where(scores.max(axis=1) >= 1, worst[:, 0], 0)

    def scaled(self, factors: Float64Array) -> Relations:
        """With limits that are higher by these factors f64[TESTS, k]."""
        limits = self.limits * factors[:, : self.columns]
        return attrs.evolve(self, limits=np.minimum(limits, UNLIMITED))

    def including(self, rows: Observed, cause: int, *, is_brief: bool = False) -> Relations:
        """With higher limits for the columns that would make rows like these anomalous.

        cause: the column that was blamed for them, or -1. If it moves the residuals of the others,
        it no longer counts for them, so that they keep their limits.
        is_brief: such rows are normal only as a peak, and not if they last.
        """
        found = self
        is_other = np.arange(self.columns) != cause
        if not is_other.all() and (self._needed(rows) > self.limits)[:2, is_other].any():
            is_kept = is_other[:, None] == is_other
            found = attrs.evolve(self, correlation=self.correlation * is_kept)
        needed = found._needed(rows)
        if is_brief:
            needed[LASTING_TESTS] = 0
        return attrs.evolve(found, limits=np.maximum(found.limits, needed))

    def _needed(self, rows: Observed) -> Float64Array:
        """f64[TESTS, c]: limits for these few rows, which stand for an event that can last."""
        sizes: Float64Array = np.abs(self.residuals(rows.readings)).max(axis=0, initial=0)
        return np.repeat(sizes, 2, axis=0) / ACCEPTED_SCORE

    def _sizes(self, readings: Float32Array) -> list[Float64Array]:
        among, given = self.residuals(readings).swapaxes(0, 1)
        return tested_sizes(among, given)


def tested_sizes(among: Float64Array, given: Float64Array) -> list[Float64Array]:
    """What each test compares with its limit, for both residuals f64[n, c] of successive rows."""
    short = np.maximum(np.abs(among) / SINGLE, _lasting(among, 2))
    return [short, _lasting(among, LASTING), np.abs(given), _lasting(given, LASTING)]


def _lasting(residuals: Float64Array, rows: int) -> Float64Array:
    """f64[n, c]: the size that the residuals of this number of rows have, with the same sign."""
    padded = np.pad(residuals, ((rows - 1, 0), (0, 0)))
    low = residuals.copy()
    high = residuals.copy()
    for start in range(rows - 1):
        np.minimum(low, padded[start : start + len(low)], out=low)
        np.maximum(high, padded[start : start + len(low)], out=high)
    found: Float64Array = np.maximum(low, -high).clip(0)
    return found


def measure_relations(
    readings: Float32Array, causes: Mask, rare: Sequence[Float32Array] = ()
) -> Relations:
    """The relations in normal readings f32[n, c].

    causes: bool[c].  rare: the readings of each state that is too rare for a quantile of all rows.
    """
    values = readings[:: -(-len(readings) // FITTED_ROWS)].astype(np.float64)
    low, middle, high = (quantiles(values, share) for share in (0.01, 0.5, 0.99))
    # Columns that hardly vary, or that are mostly missing, are left to the other detectors.
    is_used = (low < high) & (np.isnan(values).mean(axis=0) < 0.5)
    unit = np.where(is_used, np.maximum(high - low, 0.01 * np.abs(middle)), UNLIMITED**0.5)
    is_whole = ~np.isnan(values[:, is_used]).any(axis=1)
    rows = values[is_whole] if is_whole.mean() > 0.5 else values
    rows = np.nan_to_num((rows - middle) / unit).clip(-FITTED_MAX, FITTED_MAX)
    causes = causes & is_used
    mean, covariance, among = _fit(rows, on_others)
    regress = partial(on_causes, causes=causes)
    centre, _, weights = _fit(rows, regress) if causes.any() else (mean, None, 0 * among)
    spread = np.sqrt(np.diag(covariance))
    found = Relations(
        mean=middle + mean * unit,
        deviation=spread * unit,
        correlation=covariance / np.outer(spread, spread),
        slopes=weights * spread[:, None] / spread,
        intercepts=(centre - mean) @ weights / spread,
        limits=np.ones((TESTS, len(unit))),
    )
    sizes = np.repeat(np.abs([(rows - mean) @ among, (rows - centre) @ weights]), 2, axis=0)
    usual = [np.quantile(each, share, axis=0) for each, share in zip(sizes, QUANTILES, strict=True)]
    steps = STEPS_MIN * np.array([resolution(column) for column in values.T])
    limits = np.maximum(MARGINS * np.maximum(usual, QUANTILES_MIN) * unit, steps)
    # Where the causes explain little, their regression only repeats the range of the column.
    is_explained = usual[2] < EXPLAINED * np.quantile(np.abs(rows - centre), QUANTILES[2], axis=0)
    limits[2:, ~is_explained] = UNLIMITED**0.5 * unit[~is_explained]
    limits /= np.repeat(found.units, 2, axis=0)
    for each in rare:
        reached = np.quantile(np.abs(found.residuals(each)), QUANTILES[1], axis=0)
        limits = np.maximum(limits, MARGINS.min() * np.repeat(reached, 2, axis=0))
    return attrs.evolve(found, limits=limits)


def on_others(covariance: Float64Array) -> Float64Array:
    """f64[c, c]: centred rows times these weights are their residuals, given the other columns."""
    inverse = np.linalg.inv(covariance)
    return np.asarray(inverse / np.diag(inverse))


def on_causes(covariance: Float64Array, causes: Mask) -> Float64Array:
    """Like `on_others`, given only the causes bool[c]."""
    weights = np.eye(len(causes))
    weights[causes] -= np.linalg.solve(covariance[np.ix_(causes, causes)], covariance[causes])
    return weights


def _fit(
    rows: Float64Array, regress: Callable[[Float64Array], Float64Array]
) -> tuple[Float64Array, Float64Array, Float64Array]:
    """Mean, covariance and the weights of the residuals, without the outliers of rows f64[n, c].

    regress: gives these weights f64[c, c] for a covariance.
    """
    kept = rows
    for _ in range(FITS):
        mean = kept.mean(axis=0)
        covariance = (kept - mean).T @ (kept - mean) / len(kept) + RIDGE * np.eye(len(mean))
        weights = regress(covariance)
        sizes = np.abs((rows - mean) @ weights)
        usual = np.maximum(np.quantile(sizes, 0.9, axis=0), QUANTILES_MIN.min())
        is_inlier = (sizes <= OUTLYING * usual).all(axis=1)
        kept = rows[is_inlier] if is_inlier.mean() >= 0.5 else rows
    return mean, covariance, weights
