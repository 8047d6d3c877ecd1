"""Finds readings that are wrong for the time of the day, week or year, whatever came before."""

from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Exact, Flags, Floats, Places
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
    """clocks: f32[p], the place of the sine of each clock among the readings. The cosine follows.

    low, high: f32[p, SLOTS, c], the range of normal readings around the time of each slot.
    margin: f32[p, SLOTS, c]. Readings are anomalous from this distance from the range on.
    """

    clocks: Floats = attrs.field(converter=vector)
    low: Floats = attrs.field(converter=vector)
    high: Floats = attrs.field(converter=vector)
    margin: Floats = attrs.field(converter=vector)

    def __attrs_post_init__(self) -> None:
        if self.clocks.ndim != 1 or not len(self.clocks) or self.low.ndim != 3:
            raise ValueError("ranges for one clock or more")
        wanted = len(self.clocks), SLOTS, self.columns
        if not wanted == self.low.shape == self.high.shape == self.margin.shape:
            raise ValueError("a range and a margin for each slot and column")
        if not ((self.margin > 0).all() and (self.clocks >= 0).all()):
            raise ValueError("margins are above 0, and clocks are among the readings")

    @property
    def columns(self) -> int:
        """Number of columns that are scored."""
        return int(self.low.shape[2])

    def scores(self, rows: Observed) -> Scores:
        return self.single(rows.readings)

    def single(self, readings: Floats) -> Scores:
        """The scores of rows f32[n, w], in any order."""
        at = self._slots(readings)
        return Scores.of_columns((self._beyond(readings, at) / self.margin[at]).max(axis=0))

    def offsets(self, readings: Floats) -> Exact:
        """f64[n, c]: anomalous readings minus the middle of their range. NaN for the others."""
        at = self._slots(readings)
        scores = self._beyond(readings, at) / self.margin[at]
        off = readings[:, : self.columns] - (self.low[at] + self.high[at].astype(np.float64)) / 2
        worst = np.take_along_axis(off, scores.argmax(axis=0)[None], axis=0)[0]
        return np.where(scores.max(axis=0) >= 1, worst, np.nan)

    def scaled(self, factors: Exact) -> "Schedule":
        """With margins that are wider by these factors f64[k]."""
        margin = self.margin * factors[: self.columns]
        return attrs.evolve(self, margin=np.minimum(margin, UNLIMITED))

    def including(self, rows: Observed) -> "Schedule":
        """With wider margins at all times, for the columns that make these rows anomalous.

        An event lasts longer than the few rows that are kept of it.
        """
        at = self._slots(rows.readings)
        needed = np.minimum(self._beyond(rows.readings, at), UNLIMITED) / ACCEPTED_SCORE
        needed = np.where(needed > self.margin[at], needed, 0).max(axis=1, initial=0)
        return attrs.evolve(self, margin=np.maximum(self.margin, needed[:, None]))

    def _slots(self, readings: Floats) -> tuple[Places, Places]:
        """The index of the ranges for each clock and row."""
        found = np.stack([slots(readings, int(place)) for place in self.clocks])
        return np.arange(len(found))[:, None], found

    def _beyond(self, readings: Floats, at: tuple[Places, Places]) -> Exact:
        """f64[p, n, c]: the distance of each reading from its range, and 0 for missing ones."""
        return _outside(readings[:, : self.columns].astype(np.float64), self.low[at], self.high[at])


def slots(readings: Floats, clock: int) -> Places:
    """i64[n]: the slot of each row f32[n, w].  clock: the place of the sine."""
    angle = np.nan_to_num(np.arctan2(readings[:, clock], readings[:, clock + 1]))
    found: Places = np.floor(angle / (2 * np.pi) * SLOTS + EARLY).astype(np.int64) % SLOTS
    return found


def measure_schedule(readings: Floats, clocks: Sequence[int], drifts: Flags) -> Schedule | None:
    """The schedule of normal rows f32[n, w] in the order of time, or None without a clock.

    drifts: bool[c], the columns that have not shown their range. They are not scored.
    """
    if not clocks:
        return None
    values = np.where(drifts, np.nan, readings[:, : len(drifts)].astype(np.float64))
    found = np.stack([_measure(values, slots(readings, place)) for place in clocks], axis=1)
    return Schedule(clocks, *np.clip(found, -UNLIMITED, UNLIMITED))


def _measure(values: Exact, own: Places) -> Exact:
    """f64[3, SLOTS, c]: low, high and margin for readings f64[n, c] in these slots."""
    periods = np.cumsum(np.diff(own, prepend=own[0]) < 0)
    spans = np.fmax.reduce(values, axis=0) - np.fmin.reduce(values, axis=0)
    least = np.fmax(SHARE_MIN * spans, [STEPS * resolution(column) for column in values.T])
    least[~(least > 0)] = UNLIMITED  # constants are left to the limits
    # A load that comes at random times has missed some by chance. Other periods show that.
    held = np.zeros((periods[-1] + 2, values.shape[1]))
    for half in (periods % 2 == 0, periods % 2 == 1):
        low, high, _ = _ranges(values[~half], own[~half], least)
        np.maximum.at(held, periods[half], _outside(values[half], low[own[half]], high[own[half]]))
    low, high, margin = _ranges(values, own, np.maximum(least, HELD_MARGIN * np.sort(held, 0)[-2]))
    for slot in range(SLOTS):
        near = _near(own, slot)
        is_known = (~np.isnan(values[near])).sum(axis=0) >= ROWS_MIN
        # Rows at both ends can be two parts of one visit.
        is_known &= np.count_nonzero(near & ~np.roll(near, 1)) >= PERIODS_MIN
        margin[slot, ~is_known] = UNLIMITED
    return np.stack([low, high, margin])


def _ranges(values: Exact, own: Places, least: Exact) -> tuple[Exact, Exact, Exact]:
    """Low, high and margin, each f64[SLOTS, c]. Times without readings allow all."""
    parts = [values[_near(own, slot)] for slot in range(SLOTS)]
    low = np.array([np.fmin.reduce(each, axis=0, initial=UNLIMITED) for each in parts])
    high = np.array([np.fmax.reduce(each, axis=0, initial=-UNLIMITED) for each in parts])
    low, high = np.minimum(low, high), np.maximum(low, high)
    return low, high, np.maximum(MARGIN * (high - low), least)


def _near(own: Places, slot: int) -> Flags:
    return np.asarray((own - slot + LATE) % SLOTS <= 2 * LATE)


def _outside(values: Exact, low: Exact | Floats, high: Exact | Floats) -> Exact:
    found: Exact = np.nan_to_num(np.abs(values - np.clip(values, low, high)))
    return found
