"""Finds readings that are wrong for the time of the day, week or year, whatever came before.

A rare load at random times misses some slots by chance. So the ranges of the even periods score the
odd ones, and the reverse, and the margins allow for what these need. Columns that drift have no
schedule.
"""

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
from gossipfl.tasks.anomaly_detection.detectors.scores import STEPS, resolution

# Slots of a period. A reading may be early or late by this number of them: an hour of a day.
SLOTS: Final = 48
LATE: Final = 2
# Slots begin this share earlier, so that rounding does not decide about a row at a full hour.
EARLY: Final = 0.01
# Periods and rows that have to show a time before it is scored.
PERIODS_MIN: Final = 3
ROWS_MIN: Final = 8
# A reading may leave the range of its time by this multiple of that range, and by at least this
# share of the range of all times.
MARGIN: Final = 1.5
SHARE_MIN: Final = 0.2
# Margins are at least this multiple of what normal periods need by the ranges of the others.
HELD_MARGIN: Final = 1.5


@attrs.frozen(eq=False)
class Schedule:
    """The range of normal readings at each time of one or more periods, such as a day.

    A *clock* is a sine and a cosine among the readings, which give the time within a period.
    clocks: f32[p], the place of the sine of each clock among the readings. The cosine follows.
    low, high: f32[p, SLOTS, c], the range of normal readings around the time of each slot.
    margin: f32[p, SLOTS, c]. Readings are anomalous from this distance from the range on.
    """

    clocks: Float32Array = attrs.field(converter=vector)
    low: Float32Array = attrs.field(converter=vector)
    high: Float32Array = attrs.field(converter=vector)
    margin: Float32Array = attrs.field(converter=vector)

    def __attrs_post_init__(self) -> None:
        if self.clocks.ndim != 1 or not len(self.clocks) or self.low.ndim != 3:
            raise ValueError("ranges for one clock or more")
        shape = (len(self.clocks), SLOTS, self.columns)
        if any(part.shape != shape for part in (self.low, self.high, self.margin)):
            raise ValueError("a range and a margin for each slot and column")
        if not ((self.margin > 0).all() and (self.clocks >= 0).all()):
            raise ValueError("margins are above 0, and clocks are among the readings")

    @property
    def columns(self) -> int:
        """Number of columns that are scored."""
        return int(self.low.shape[2])

    def scores(self, rows: Observed) -> Scores:
        return self.single(rows.readings)

    def single(self, readings: Float32Array) -> Scores:
        """The scores of rows f32[n, w], in any order."""
        index = self._index(readings)
        by_clock = self._beyond(readings, index) / self.margin[index]
        return Scores.of_columns(by_clock.max(axis=0))

    def offsets(self, readings: Float32Array) -> Float64Array:
        """Anomalous readings minus the middle of their range, f64[n, c]. NaN for the others."""
        index = self._index(readings)
        scores = self._beyond(readings, index) / self.margin[index]
        middles = (self.low[index] + self.high[index].astype(np.float64)) / 2
        by_clock = readings[:, : self.columns] - middles
        worst_clock = scores.argmax(axis=0)
        offsets = np.take_along_axis(by_clock, worst_clock[None], axis=0)[0]
        is_anomaly = scores.max(axis=0) >= 1
        return np.where(is_anomaly, offsets, np.nan)

    def scaled(self, factors: Float64Array) -> Schedule:
        """Return a copy with margins that are wider by these factors f64[k]."""
        margin = self.margin * factors[: self.columns]
        return attrs.evolve(self, margin=np.minimum(margin, UNLIMITED))

    def including(self, rows: Observed) -> Schedule:
        """Return a copy that accepts these rows. Their anomalous columns get wider margins.

        The margins grow at all times, because an event lasts longer than the few rows that are
        kept of it.
        """
        index = self._index(rows.readings)
        distances = np.minimum(self._beyond(rows.readings, index), UNLIMITED)
        needed = distances / ACCEPTED_SCORE
        lacking = np.where(needed > self.margin[index], needed, 0)
        widest = lacking.max(axis=1, initial=0)
        return attrs.evolve(self, margin=np.maximum(self.margin, widest[:, None]))

    def _index(self, readings: Float32Array) -> tuple[IndexArray, IndexArray]:
        """The index into `low`, `high` and `margin` for each clock and row."""
        row_slots = np.stack([slots(readings, int(clock)) for clock in self.clocks])
        clock_numbers = np.arange(len(row_slots))[:, None]
        return clock_numbers, row_slots

    def _beyond(self, readings: Float32Array, index: tuple[IndexArray, IndexArray]) -> Float64Array:
        """The distance of each reading from its range, f64[p, n, c]. It is 0 for missing ones."""
        values = readings[:, : self.columns].astype(np.float64)
        return _outside(values, self.low[index], self.high[index])


def slots(readings: Float32Array, clock: int) -> IndexArray:
    """The slot of each row f32[n, w], as i64[n]. `clock` is the place of the sine."""
    sine = readings[:, clock]
    cosine = readings[:, clock + 1]
    turns = np.nan_to_num(np.arctan2(sine, cosine)) / (2 * np.pi)
    row_slots: IndexArray = np.floor(turns * SLOTS + EARLY).astype(np.int64) % SLOTS
    return row_slots


def measure_schedule(
    readings: Float32Array, clocks: Sequence[int], drifts: Mask
) -> Schedule | None:
    """The schedule of normal rows f32[n, w] in the order of time, or None without a clock.

    drifts: bool[c], the columns that have not shown their range. They are not scored.
    """
    if not clocks:
        return None
    scored = readings[:, : len(drifts)].astype(np.float64)
    values = np.where(drifts, np.nan, scored)
    by_clock = [_measure(values, slots(readings, clock)) for clock in clocks]
    low, high, margin = np.clip(np.stack(by_clock, axis=1), -UNLIMITED, UNLIMITED)
    return Schedule(clocks, low, high, margin)


def _measure(values: Float64Array, row_slots: IndexArray) -> Float64Array:
    """Low, high and margin, f64[3, SLOTS, c], for readings f64[n, c] in these slots."""
    spans = np.fmax.reduce(values, axis=0) - np.fmin.reduce(values, axis=0)
    steps = [STEPS * resolution(column) for column in values.T]
    margin_min = np.fmax(SHARE_MIN * spans, steps)
    margin_min[~(margin_min > 0)] = UNLIMITED  # constants are left to the limits
    needed = _needed_margin(values, row_slots, margin_min)
    low, high, margin = _ranges(values, row_slots, np.maximum(margin_min, HELD_MARGIN * needed))
    for slot in range(SLOTS):
        is_near = _is_near(row_slots, slot)
        readings = (~np.isnan(values[is_near])).sum(axis=0)
        # Rows at both ends can be two parts of one visit.
        visits = np.count_nonzero(is_near & ~np.roll(is_near, 1))
        is_known = (readings >= ROWS_MIN) & (visits >= PERIODS_MIN)
        margin[slot, ~is_known] = UNLIMITED
    return np.stack([low, high, margin])


def _needed_margin(
    values: Float64Array, row_slots: IndexArray, margin_min: Float64Array
) -> Float64Array:
    """How far the second worst period leaves the ranges of other periods, f64[c].

    A load that comes at random times has missed some by chance. Other periods show that. Even
    periods are compared with the odd ones, and odd periods with the even ones.
    """
    begins_period = np.diff(row_slots, prepend=row_slots[0]) < 0
    periods = np.cumsum(begins_period)
    farthest = np.zeros((periods[-1] + 2, values.shape[1]))
    for is_held_out in (periods % 2 == 0, periods % 2 == 1):
        low, high, _ = _ranges(values[~is_held_out], row_slots[~is_held_out], margin_min)
        held_slots = row_slots[is_held_out]
        distances = _outside(values[is_held_out], low[held_slots], high[held_slots])
        np.maximum.at(farthest, periods[is_held_out], distances)
    second_worst: Float64Array = np.sort(farthest, axis=0)[-2]
    return second_worst


def _ranges(
    values: Float64Array, row_slots: IndexArray, margin_min: Float64Array
) -> tuple[Float64Array, Float64Array, Float64Array]:
    """Low, high and margin, each f64[SLOTS, c]. A time without readings allows any reading."""
    by_slot = [values[_is_near(row_slots, slot)] for slot in range(SLOTS)]
    lowest = np.array([np.fmin.reduce(rows, axis=0, initial=UNLIMITED) for rows in by_slot])
    highest = np.array([np.fmax.reduce(rows, axis=0, initial=-UNLIMITED) for rows in by_slot])
    # Without readings, the lowest is above the highest.
    low = np.minimum(lowest, highest)
    high = np.maximum(lowest, highest)
    return low, high, np.maximum(MARGIN * (high - low), margin_min)


def _is_near(row_slots: IndexArray, slot: int) -> Mask:
    """Which rows are at most LATE slots before or after this one."""
    return np.asarray((row_slots - slot + LATE) % SLOTS <= 2 * LATE)


def _outside(
    values: Float64Array, low: Float64Array | Float32Array, high: Float64Array | Float32Array
) -> Float64Array:
    nearest = np.clip(values, low, high)
    distances: Float64Array = np.nan_to_num(np.abs(values - nearest))
    return distances
