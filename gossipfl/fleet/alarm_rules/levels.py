"""The recent levels of the sensor that a rule with `within` watches, and where they are heading.

They are kept for the rule, because sensors such as batteries are in no recording.
"""

import math
from contextlib import suppress
from typing import Any, Final

import numpy as np

from gossipfl.common.arrays import Float64Array, pack_floats, unpack_floats
from gossipfl.common.time_units import DAY_S, WEEK_S

SLOT_MAX_S: Final = 3600.0
# A rule that looks ahead for less than a day divides that time into this number of slots.
SHORT_SLOTS: Final = 48
SLOTS: Final = 28 * 24
# Slots of the periods that are searched for a trend, in this order: a day; three days, for a trend
# that is slow beside the noise; six hours, for a new sensor or a new trend. A rule that looks ahead
# for a week begins with the longest one, whose rate changes least.
PERIODS: Final = (24, 72, 6)


class Levels:
    """The mean of the readings in each of the last SLOTS slots.

    newest_s: Unix time up to which the readings are known.
    """

    def __init__(self, within_s: float, stored: Any = None) -> None:
        """stored: what `encode` has returned. What a later release has stored is ignored."""
        self._slot_s = SLOT_MAX_S if within_s >= DAY_S else within_s / SHORT_SLOTS
        self._sums, self._counts = np.zeros((2, SLOTS))
        self.newest_s, self._held = 0.0, math.nan
        with suppress(ValueError, TypeError):
            newest_s, held, packed = stored
            self._sums, self._counts = unpack_floats(packed, 2 * SLOTS).astype(float).reshape(2, -1)
            self.newest_s, self._held = float(newest_s), float(held)

    @property
    def is_young(self) -> bool:
        """Whether they span less than a day."""
        return not self._counts[: -PERIODS[0]].any()

    def take(
        self, times: Float64Array, values: Float64Array, holds_until_s: float | None = None
    ) -> None:
        """times: f64[n], ascending Unix times.  values: f64[n], NaN for missing readings.

        holds_until_s: for a sensor that reports only changes, the end of its last reading.
        """
        end_s = max([self.newest_s, *times[-1:].tolist(), holds_until_s or 0.0])
        moved = min(self._slot(end_s) - self._slot(self.newest_s), SLOTS)
        if holds_until_s is not None:
            starts = (self._slot(end_s) - np.arange(moved) + 1e-6) * self._slot_s
            held = np.append(self._held, values)
            self._held, at_starts = float(held[-1]), held[np.searchsorted(times, starts)]
            times = np.append(times, starts)
            values = np.append(values, at_starts)
        places = (times // self._slot_s).astype(np.int64) - self._slot(end_s) + SLOTS - 1
        counts = np.isfinite(values) & (places >= 0)
        for array, added in ((self._sums, values[counts]), (self._counts, None)):
            array[:] = np.append(array[moved:], np.zeros(moved))
            array += np.bincount(places[counts], added, SLOTS)
        self.newest_s = end_s

    def expected(self, seconds: float) -> tuple[Float64Array, Float64Array]:
        """Unix times and values: the newest level, and those of these seconds if it has a trend."""
        from gossipfl.tasks.forecasting.trend import Trend  # most nodes have no such rule

        known = np.flatnonzero(self._counts)
        if not len(known):
            return np.zeros(0), np.zeros(0)
        means = self._sums[known] / self._counts[known]
        levels = np.interp(np.arange(known[-1] + 1 - SLOTS, known[-1] + 1), known, means, np.nan)
        newest_s = self.newest_s - (SLOTS - 1 - known[-1]) * self._slot_s
        leads = np.arange(math.ceil(seconds / self._slot_s))
        path = np.zeros(0)
        for period in sorted(PERIODS, reverse=True) if seconds >= WEEK_S else PERIODS:
            trend = Trend(levels[SLOTS % period :].reshape(1, -1, period))
            if trend.is_there[0]:
                faster = _acceleration(levels, period, float(trend.rate[0]))
                path = trend.values(0 * leads, leads) + faster * (leads + 1) / period
                break
        return newest_s + self._slot_s * np.arange(len(path) + 1), np.append(means[-1], path)

    def encode(self) -> tuple[float, float, bytes]:
        return self.newest_s, self._held, pack_floats(np.append(self._sums, self._counts))

    def _slot(self, time_s: float) -> int:
        return int(time_s // self._slot_s)


def _acceleration(levels: Float64Array, period: int, rate: float) -> float:
    """By how much each of the last two periods has outrun the rate, or 0.

    The rate is a mean of many periods, so it would lag behind a leak.
    """
    way = math.copysign(1, rate)
    excess = float(np.min(np.diff(levels[-2 * period - 1 :: period]) * way)) - abs(rate)
    return way * excess if excess > 0 else 0.0
