"""The moments of a machine's normal rows. They hold no reading, no range and no time."""

from typing import Final

import attrs
import msgpack
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, Mask, pack_floats
from gossipfl.tasks.anomaly_detection.dated import MEMORY_DAYS
from gossipfl.tasks.anomaly_detection.detectors.frozen import too_long
from gossipfl.tasks.anomaly_detection.detectors.relations import (
    FITTED_MAX,
    TESTS,
    on_causes,
    on_others,
    tested_sizes,
)
from gossipfl.tasks.anomaly_detection.detectors.state_search import COLUMNS_MAX

# Correlations shrink by this share, so that no column follows exactly from the others.
SHRINK: Final = 1e-3
# Within these sizes, products of the numbers fit a float32.
SIZE_MIN: Final = 1e-15
SIZE_MAX: Final = 1e15
TAILS_MAX: Final = 10.0
PEAKS_MAX: Final = 30.0
# At each end of a column, this share of the readings can be glitches.
GLITCHES: Final = 0.01
# The arrays with a number for each column: mean, deviation, repeats, tails and peaks.
_VECTORS: Final = 5 + TESTS


@attrs.frozen(kw_only=True, eq=False)
class Statistics:
    """days: the number of rows, in days. It is their weight in a sum.

    mean, deviation: f64[c]. Both are 0 for a column that is constant, missing or ignored.
    correlation: f64[c, c].
    tails: f64[2, c], the `spread` of the residuals of both `regressions`, in their deviations.
    peaks: f64[TESTS, c], the size of recurring peaks in these spreads, such as that of a defrost.
    repeats: f64[c], the number from which a reading other than 0 is frozen.
    """

    days: float
    mean: Float64Array
    deviation: Float64Array
    correlation: Float64Array
    tails: Float64Array
    peaks: Float64Array
    repeats: Float64Array

    @property
    def covariance(self) -> Float64Array:
        return self.correlation * np.outer(self.deviation, self.deviation)

    def of_columns(self, chosen: Mask) -> Statistics:
        return Statistics(
            days=self.days,
            mean=self.mean[chosen],
            deviation=self.deviation[chosen],
            correlation=self.correlation[np.ix_(chosen, chosen)],
            tails=self.tails[:, chosen],
            peaks=self.peaks[:, chosen],
            repeats=self.repeats[chosen],
        )

    def spreads(self, weights: Float64Array) -> Float64Array:
        """f64[2, c]: the `spread` that the residuals of any `regressions` have on this machine."""
        variances = (weights * (self.covariance @ weights)).sum(axis=1)
        spreads: Float64Array = self.tails * np.sqrt(variances.clip(SHRINK * self.deviation**2))
        return spreads

    def encode(self) -> bytes:
        vectors = np.vstack([self.mean, self.deviation, self.repeats, self.tails, self.peaks])
        pairs = self.correlation[np.triu_indices(len(self.mean), 1)]
        arrays = (pack_floats(array.astype(np.float32)) for array in (vectors, pairs))
        return bytes(msgpack.packb([self.days, *arrays]))


def decode_statistics(packed: bytes, columns: int) -> Statistics:
    """columns: the number of those that are forecast. Raises ValueError."""
    count = min(columns, COLUMNS_MAX)
    try:
        days, *arrays = msgpack.unpackb(packed)
        vectors, pairs = (np.frombuffer(array, "<f4") for array in arrays)
        if not ((np.abs(vectors) <= SIZE_MAX).all() and (np.abs(pairs) <= 1).all()):
            raise ValueError
        mean, deviation, repeats, *shapes = vectors.astype(np.float64).reshape(_VECTORS, count)
        upper = np.zeros((count, count))
        upper[np.triu_indices(count, 1)] = pairs.reshape(count * (count - 1) // 2)
        statistics = Statistics(
            days=float(days),
            mean=mean,
            deviation=deviation,
            correlation=np.eye(count) + upper + upper.T,
            tails=np.array(shapes[:2]),
            peaks=np.array(shapes[2:]),
            repeats=repeats,
        )
        _check(statistics)
    except ValueError, TypeError:
        raise ValueError("not the statistics of a machine") from None
    return statistics


def _check(statistics: Statistics) -> None:
    deviation = statistics.deviation
    conditions = (
        SIZE_MIN < statistics.days <= MEMORY_DAYS,
        ((deviation == 0) | (deviation >= SIZE_MIN / 2)).all(),
        ((statistics.tails >= 1) & (statistics.tails <= TAILS_MAX)).all(),
        ((statistics.peaks >= 0) & (statistics.peaks <= PEAKS_MAX)).all(),
        (statistics.repeats >= 0).all(),
    )
    if not all(conditions):
        raise ValueError
    # Raises a ValueError unless the correlation can be inverted safely.
    np.linalg.cholesky(statistics.correlation - SHRINK / 2 * np.eye(len(deviation)))


def measure_statistics(readings: Float32Array, causes: Mask, days: float) -> Statistics:
    """readings: f32[n, c], normal ones in the order of time.  causes: bool[c]."""
    rows = cleaned(readings)
    mean = rows.mean(axis=0)
    deviation = rows.std(axis=0)
    is_known = deviation >= SIZE_MIN
    unit = np.where(is_known, deviation, np.inf)
    standard = (rows - mean) / unit
    correlation = (1 - SHRINK) * standard.T @ standard / len(rows)
    np.fill_diagonal(correlation, 1)
    weights = regressions(correlation, causes)
    residuals = standard @ weights
    unclipped = (np.where(is_known, readings, 0) - mean) / unit @ weights
    tails = spread(residuals) / np.maximum(residuals.std(axis=1), SHRINK)
    known = (column[~np.isnan(column)] for column in readings.T)
    repeats = [too_long(np.where(column == 0, np.nan, column)) for column in known]
    return Statistics(
        days=min(days, MEMORY_DAYS),
        mean=mean * is_known,
        deviation=deviation * is_known,
        correlation=correlation,
        tails=tails.clip(1, TAILS_MAX),
        peaks=_peaks(unclipped / np.maximum(spread(residuals), SHRINK)[:, None]),
        repeats=np.minimum(repeats, SIZE_MAX / 2),
    )


def _peaks(residuals: Float64Array) -> Float64Array:
    """f64[TESTS, c]: of residuals f64[2, n, c], as the ratio of their fifth and fourth moments."""
    peaks = []
    for column in range(residuals.shape[2]):  # all at once would be the peak of a node's memory
        among, given = np.nan_to_num(residuals[:, :, [column]])
        sizes = np.array(tested_sizes(among, given)).clip(SHRINK, PEAKS_MAX)
        peaks.append(np.average(sizes, axis=1, weights=sizes**4))
    return np.hstack(peaks)


def cleaned(readings: Float32Array) -> Float64Array:
    """f64[m, c]: rows without gaps and glitches. Columns that hardly vary or show are all 0."""
    rows = np.zeros(readings.shape)
    is_sound = np.ones(len(rows), np.bool_)
    for place, column in enumerate(readings.T):
        known = np.sort(column[np.abs(column) < SIZE_MAX / 2]).astype(np.float64)
        outer = int(np.ceil(GLITCHES * len(known)))
        if len(known) <= max(len(rows) / 2, outer) or known[outer] >= known[-1 - outer]:
            continue
        middle = known[len(known) // 2]
        reach = FITTED_MAX * (known[-1 - outer] - known[outer])
        bounds = max(middle - reach, known[0]), min(middle + reach, known[-1])
        rows[:, place] = np.nan_to_num(column, nan=middle).clip(*bounds)
        is_sound &= ~np.isnan(column)
    return rows[is_sound] if is_sound.mean() > 0.5 else rows


def regressions(covariance: Float64Array, causes: Mask) -> Float64Array:
    """f64[2, c, c]: centred rows times these are their residuals, see `Relations.residuals`."""
    deviation = np.sqrt(np.diag(covariance))
    correlation = covariance / np.outer(deviation, deviation)
    weights = np.stack([on_others(correlation), on_causes(correlation, causes)])
    return np.asarray(weights * deviation / deviation[:, None])


def spread(residuals: Float64Array) -> Float64Array:
    """f64[2, c]: the root of the fourth moment of residuals f64[2, n, c].

    Unlike a deviation it shows short peaks, and unlike a quantile it is no single row.
    """
    return np.asarray(np.square(np.square(residuals)).mean(axis=1) ** 0.25)
