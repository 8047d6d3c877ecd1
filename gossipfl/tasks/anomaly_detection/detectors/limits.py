"""Finds readings far outside of all normal ones, also in columns that were constant."""

from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.tasks.anomaly_detection.detectors.detector import (
    ACCEPTED_SCORE,
    UNLIMITED,
    Observed,
    Scores,
    vector,
)
from gossipfl.tasks.anomaly_detection.detectors.scores import BLOCKS, WORST, resolution

# A reading may leave the range of the normal ones by at most this multiple of the range.
MARGIN: Final = 1.0
# It is this multiple if half of PARTS successive parts of the rows reach the same ends. The margin
# grows by UNSURE times the difference between their ends, and is at least STEPS of the resolution.
SURE_MARGIN: Final = 0.25
PARTS: Final = 6
UNSURE: Final = 3.0
STEPS: Final = 3.0
# The margin for columns that drift, of whose range the normal rows show only a part.
DRIFT_MARGIN: Final = 4.0
# The same for switches and stages, so that one more than three stages is anomalous.
SWITCH_MARGIN: Final = 0.4
# The resolution of a constant column is unknown. It may change by this share of its value.
CONSTANT_MARGIN: Final = 0.1
MARGIN_MIN: Final = 1e-6
# Sensors and loggers report a dropout as exactly 0, so it counts this multiple of its distance from
# the range. That is less than STEPS, because a count that has been 1 can also be 0.
DROPOUT: Final = 2.5


@attrs.frozen(eq=False)
class Limits:
    """The range of normal readings in each column, whatever the state of the machine.

    low, high: f32[k], the ends of the range.
    margin: f32[k]. Readings are anomalous from this distance from the range on.
    """

    low: Float32Array = attrs.field(converter=vector)
    high: Float32Array = attrs.field(converter=vector)
    margin: Float32Array = attrs.field(converter=vector)

    def __attrs_post_init__(self) -> None:
        if self.low.ndim != 1 or not self.low.shape == self.high.shape == self.margin.shape:
            raise ValueError("one range and one margin for each column")
        if not (self.margin > 0).all():
            raise ValueError("margins are above 0")

    def __len__(self) -> int:
        return len(self.low)

    def beyond(self, readings: Float32Array) -> Float64Array:
        """By how much the readings of rows f32[n, w] are above or below the range, f64[n, k]."""
        values = readings[:, : len(self)].astype(np.float64)
        excess: Float64Array = values - np.clip(values, self.low, self.high)
        return excess

    def scores(self, rows: Observed) -> Scores:
        return self.single(rows.readings)

    def single(self, readings: Float32Array) -> Scores:
        """The scores of rows f32[n, w], in any order."""
        return Scores.of_columns(self._distances(readings) / self.margin)

    def scaled(self, factors: Float64Array) -> Limits:
        """Return a copy with margins that are wider by these factors f64[k]."""
        return attrs.evolve(self, margin=np.minimum(self.margin * factors, UNLIMITED))

    def including(self, rows: Observed) -> Limits:
        """Return a copy that accepts these rows. Their anomalous columns get wider margins."""
        distances = np.nan_to_num(self._distances(rows.readings))
        farthest = distances.max(axis=0, initial=0)
        needed = np.minimum(farthest, UNLIMITED) / ACCEPTED_SCORE
        return attrs.evolve(self, margin=np.maximum(self.margin, needed))

    def _distances(self, readings: Float32Array) -> Float64Array:
        is_dropout = readings[:, : len(self)] == 0
        return np.abs(self.beyond(readings)) * np.where(is_dropout, DROPOUT, 1)


def measure_limits(readings: Float32Array, drifts: Mask, rare: Sequence[IndexArray] = ()) -> Limits:
    """The limits of normal readings f32[n, k].

    drifts: bool[c], for the columns that are forecast. The others are switches.
    rare: the rows of each rare state, which are no glitches.
    """
    sensors = len(drifts)
    ranges = [_range(column, trims=place < sensors) for place, column in enumerate(readings.T)]
    low, high = np.array(ranges).T
    for rows in rare:
        low = np.fmin(low, np.fmin.reduce(readings[rows]))
        high = np.fmax(high, np.fmax.reduce(readings[rows]))
    widths = high - low
    multiples = np.full(len(low), SWITCH_MARGIN)
    multiples[:sensors] = np.where(drifts, DRIFT_MARGIN, MARGIN)
    margin = np.where(low == high, CONSTANT_MARGIN * np.abs(high), multiples * widths)
    has_shown_range = ~drifts & (low < high)[:sensors]
    for place in np.flatnonzero(has_shown_range):
        margin[place] = min(margin[place], _margin(readings[:, place], widths[place]))
    return Limits(low, high, np.clip(margin, MARGIN_MIN, UNLIMITED))


def _margin(column: Float32Array, width: float) -> float:
    """The margin of a range of this width. It is small if the readings reach its ends often."""
    values = column[~np.isnan(column)].astype(np.float64)
    if len(values) < BLOCKS:
        return UNLIMITED
    # With the lower ends negated, sorting puts the outermost part last at both ends.
    ends = [(-part.min(), part.max()) for part in np.array_split(values, PARTS)]
    ranked = np.sort(ends, axis=0)
    disagreement = (ranked[-1] - ranked[PARTS // 2]).max()
    margin = SURE_MARGIN * width + UNSURE * disagreement
    return float(max(margin, STEPS * resolution(values)))


def _range(column: Float32Array, *, trims: bool) -> tuple[float, float]:
    """The lowest and highest reading. With `trims`, glitches are left out if a range remains."""
    values = column[~np.isnan(column)]
    if not len(values):
        return -UNLIMITED, UNLIMITED
    if trims and len(values) >= BLOCKS:
        low = -_highest(-values)
        high = _highest(values)
        if low < high:
            return low, high
    return float(values.min()), float(values.max())


def _highest(values: Float32Array) -> float:
    """The highest reading that lasts or comes back, so that a few glitches do not count."""
    peaks = np.sort([block.max() for block in np.array_split(values, BLOCKS)])
    recurring = peaks[-1 - round(WORST * BLOCKS)]
    lowest_of_three = np.minimum(np.minimum(values[2:], values[1:-1]), values[:-2])
    return float(max(recurring, lowest_of_three.max()))
