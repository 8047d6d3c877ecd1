"""Simple forecasts from the last four weeks, of which the baseline is a weighted sum.

Each component is a difference from the seasonal baseline, in the unit of the readings.
"""

from functools import cached_property
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, IndexArray, Mask

DAYS: Final = 7
MONTH_DAYS: Final = 28
# Weight of a day relative to that of the day after it: in the seasonal baseline, the mean of
# the month, and the spread.
FADING: Final = 0.8
MONTH_FADING: Final = 0.95
SPREAD_FADING: Final = 0.85
# Weight of days of another type in the mean of a type of day, of which there may be only one.
OTHER_DAYS: Final = 0.04
# Weight of a value that fills a gap. It only counts if there is no reading at that time of the day.
FILLED: Final = 1e-4
# Standard deviation of the smoothing over the times of the day, in hours.
SMOOTH_H: Final = 1.3
# Hours after which the newest reading, and the newest half day, matter less by a factor of e.
NEWEST_H: Final = 2.0
LATE_H: Final = 30.0
# The clear sky of a time of the day is the mean of the two highest readings in this number of days.
CLEAR_DAYS: Final = 9
# Limit of the factor by which the season can change the clear sky.
SEASON_MAX: Final = 1.6
# Readings below this share of the highest mean of a time of the day are dark.
DARK: Final = 0.02
# A new level, as of a holiday or a new appliance, has lasted for this number of days at least. They
# lie beyond all earlier ones, by this number of their standard deviations. Earlier days then have
# this weight.
CHANGED_DAYS: Final = 3
CHANGED_GAP: Final = 0.5
BEFORE_CHANGE: Final = 0.1
# If the last week varies less than this share of what the month does, as in an empty home, the
# components fade, and the seasonal baseline remains.
CALM: Final = 0.5
TINY: Final = 1e-12

NAMES: Final = (
    *("month", "smooth month", "smooth week", "type of day", "weekday", "median"),
    *("level", "late", "newest", "season", "clear sky"),
)


@frozen(eq=False, slots=False)
class Month:
    """The MONTH_DAYS times 24 hours up to each of n origins, or fewer days of a young series.

    days: f64[n, days, slots], oldest first, without gaps. Slot 0 is the time after the origin.
    trust: f64[n, days, slots]: 1 for readings, FILLED for gaps, 0 before the series begins.
    starts: i64[n], the number of the slot after the origin, as in `Series.first`.
    """

    days: Float64Array
    trust: Float64Array
    starts: IndexArray

    @cached_property
    def _ages(self) -> Float64Array:
        """f64[days]: 0 for the newest day."""
        return np.arange(self.days.shape[1] - 1, -1, -1, dtype=np.float64)

    @cached_property
    def seasonal(self) -> Float64Array:
        """f64[n, slots]: the seasonal baseline."""
        return self.mean(self.days, FADING**self._ages * (self._ages < DAYS))

    @cached_property
    def long(self) -> Float64Array:
        """f64[n, slots]: the same of all days."""
        return self.mean(self.days, MONTH_FADING**self._ages)

    @cached_property
    def varied(self) -> Float64Array:
        """f64[n, slots]: the mean distance from `long` that a further day would have."""
        found = self.mean(np.abs(self.days - self.long[:, None]), SPREAD_FADING**self._ages)
        # Days are nearer to their own mean than a new one is, above all if they are few.
        count = np.maximum(self.trust.sum(1), 2)
        return np.asarray(found * np.sqrt((count + 1) / (count - 1)))

    @cached_property
    def is_solar(self) -> Mask:
        """bool[n]: whether a sixth of each day is dark, and its brightest time almost never is."""
        size = np.abs(self.long)
        dark = DARK * size.max(1, keepdims=True)
        lit = self.mean(np.abs(self.days) > dark[:, None], np.ones_like(self._ages))
        at_noon = lit[np.arange(len(lit)), size.argmax(1)]
        return np.asarray(((size <= dark).mean(1) >= 1 / 6) & (at_noon > 0.85))

    @cached_property
    def unrest(self) -> Float64Array:
        """f64[n]: 1, or less after a calm week; see CALM."""
        week = self.mean(
            np.abs(self.days - self.seasonal[:, None]), (self._ages < DAYS).astype(np.float64)
        )
        month = self.mean(np.abs(self.days - self.long[:, None]), np.ones_like(self._ages))
        share = (week.mean(1) + TINY) / (CALM * month.mean(1) + TINY)
        return np.where(self.is_solar, 1.0, np.square(np.minimum(share, 1)))

    def since_change(self) -> "Month":
        """The same, in which days before a new level count little. Solar power has no new levels,
        only spells of weather.
        """
        if len(self._ages) < DAYS + CHANGED_DAYS:
            return self
        levels = self.days.mean(2)
        is_there = self.trust.min(2) > 0
        lasted = np.arange(CHANGED_DAYS, 2 * DAYS + 1)
        is_new = lasted[:, None] > self._ages  # bool[candidates, days]
        old = is_there[:, None] & ~is_new
        new = is_there[:, None] & is_new
        each = np.broadcast_to(levels[:, None], old.shape)
        above = each.min(2, where=new, initial=np.inf) - each.max(2, where=old, initial=-np.inf)
        below = each.min(2, where=old, initial=np.inf) - each.max(2, where=new, initial=-np.inf)
        count = old.sum(2)
        middle = each.sum(2, where=old) / np.maximum(count, 1)
        squares = np.square(each - middle[..., None]).sum(2, where=old)
        gap = CHANGED_GAP * np.sqrt(squares / np.maximum(count, 1))
        # Of less than a week, a long weekend would be a new level.
        has_changed = (count >= DAYS) & (np.maximum(above, below) > gap) & ~self.is_solar[:, None]
        if not has_changed.any():
            return self
        is_before = (has_changed[..., None] & old).any(1) & ~(has_changed[..., None] & new).any(1)
        return Month(
            self.days, self.trust * np.where(is_before, BEFORE_CHANGE, 1)[..., None], self.starts
        )

    def mean(self, days: Float64Array | Mask, weights: Float64Array) -> Float64Array:
        """f64[n, slots], from values like `days`.  weights: f64[days]."""
        return np.asarray(weights @ (self.trust * days) / (weights @ self.trust))

    def components(self, places: IndexArray, leads: IndexArray) -> Float64Array:
        """f64[m, len(NAMES)].  places: i64[m], origins.  leads: i64[m], slots after them."""
        slots = self.days.shape[2]
        at = (places, leads % slots)
        hours = leads * 24 / slots
        seasonal = self.seasonal
        long = self.long
        shape = np.abs(long) / (_level(np.abs(long)) + TINY)
        newest = self.days[:, -1] - (seasonal + long) / 2
        season, clear = self._sky()
        parts = (
            (long - seasonal)[at],
            (_smooth(long) - long)[at],
            (_smooth(seasonal - long) - seasonal + long)[at],
            *(each - long[at] for each in self._like_days(places, leads)),
            (self._median() - seasonal)[at],
            (_level(seasonal - long) * shape)[at],
            (_level(newest[:, slots // 2 :]) * shape)[at] * np.exp(-hours / LATE_H),
            newest[places, -1] * np.exp(-(hours + 24 / slots) / NEWEST_H),
            ((season - 1) * long)[at],
            (clear * _level(np.abs(long)) / (_level(np.abs(clear)) + TINY) - long)[at],
        )
        return np.stack(parts, 1)

    def _like_days(
        self, places: IndexArray, leads: IndexArray
    ) -> tuple[Float64Array, Float64Array]:
        """f64[m] each: the mean of working days or of weekends, and that of the same weekday."""
        slots = self.days.shape[2]
        same = leads % slots
        weekday = weekdays(self.starts[places] + leads, slots)[:, None]
        earlier = (weekday - (leads // slots)[:, None] - 1 - self._ages) % 7
        days = self.days[places, :, same]
        trust = self.trust[places, :, same] * MONTH_FADING**self._ages
        of_type, of_weekday = (
            np.average(days, axis=1, weights=trust * (is_like + OTHER_DAYS))
            for is_like in ((earlier >= 5) == (weekday >= 5), earlier == weekday)
        )
        return of_type, of_weekday

    def _median(self) -> Float64Array:
        """f64[n, slots], of the last two weeks."""
        there = self.trust[:, -2 * DAYS :] > 0
        ordered = np.sort(np.where(there, self.days[:, -2 * DAYS :], np.inf), 1)
        count = there.sum(1, keepdims=True)
        middle = np.concatenate([(count - 1) // 2, count // 2], 1)
        return np.asarray(np.take_along_axis(ordered, middle, 1).mean(1))

    def _sky(self) -> tuple[Float64Array, Float64Array]:
        """By how much the season has changed the clear sky beside `long`, f64[n, 1], and the clear
        sky, f64[n, slots]. The best days show the season with far less noise than the mean does.
        """
        sign = np.where(_level(self.long) < 0, -1.0, 1.0)  # some inverters count production so
        is_there = self.trust[:, ::-1] > 0
        days = np.where(is_there, self.days[:, ::-1] * sign[:, None], -np.inf)  # newest first
        skies = list[Float64Array]()
        for end in range(CLEAR_DAYS, MONTH_DAYS + 1, CLEAR_DAYS):
            block = slice(end - CLEAR_DAYS, end)
            best = _mean_of_best_two(days[:, block])
            is_known = (is_there[:, block].sum(1) > CLEAR_DAYS // 2).all(1, keepdims=True)
            skies.append(np.where(is_known, best, skies[-1] if skies else self.long * sign))
        new, middle, old = (_level(np.abs(sky)) for sky in skies)
        season = (new + TINY) / (0.5 * new + 0.3 * middle + 0.2 * old + TINY)
        return np.clip(season, 1 / SEASON_MAX, SEASON_MAX), skies[0] * sign


def weekdays(slots: IndexArray, per_day: int) -> IndexArray:
    """0 for Monday to 6 for Sunday.  slots: their numbers since 1970, which began on a Thursday."""
    return (slots // per_day + 3) % 7


def _mean_of_best_two(days: Float64Array) -> Float64Array:
    """f64[n, slots], from f64[n, days, slots]. Sorting so many short runs would be slower."""
    best, second = np.full((2, len(days), days.shape[2]), -np.inf)
    for day in days.swapaxes(0, 1):
        second = np.maximum(second, np.minimum(best, day))
        best = np.maximum(best, day)
    return np.asarray((best + second) / 2)


def _level(day: Float64Array) -> Float64Array:
    return np.asarray(day.mean(1, keepdims=True))


def _smooth(day: Float64Array) -> Float64Array:
    """f64[n, slots]: a Gaussian mean of the neighbouring times of the day."""
    slots = day.shape[1]
    apart = np.abs(np.arange(slots)[:, None] - np.arange(slots))
    weights = np.exp(-0.5 * np.square(np.minimum(apart, slots - apart) * 24 / slots / SMOOTH_H))
    return np.asarray(day @ weights / weights[0].sum())
