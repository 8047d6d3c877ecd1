"""Continues a level that runs down or up between resets, as of a tank, a battery or a filter.

A mean of earlier days lags behind such a level. So it is forecast from its newest reading, by the
usual change at each time of the day. All is derived from the changes within 24 hours, which have no
daily pattern. A refill disturbs one day of them.
"""

from functools import cached_property
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, IndexArray, Mask

# Weight of a day relative to that of the day after it: in the rate, and in finding a trend.
RATE_FADING: Final = 0.75
TREND_FADING: Final = 0.9
# A change is a reset if it is this number of mean deviations below the usual one, and goes back by
# at least this share of it.
RESET_DEVIATIONS: Final = 5.0
RESET_MIN: Final = 0.5
# A level has a trend if most readings have moved in its direction, and the rate misses them by less
# than this share of what a mean of the days before does.
NEARER: Final = 0.5
MOSTLY: Final = 0.5
# It also has one if it goes back in at most this share of its changes, as a battery that reports
# whole percent.
BACK_MAX: Final = 0.1
# Days with a change that a trend needs. A single step to a new level makes one.
TREND_DAYS: Final = 2.5
# Share of the rate that adds to the spread, so that a perfectly even level has an interval too.
SURE_SHARE: Final = 0.02


@frozen(eq=False, slots=False)
class Trend:
    """days: f64[n, days, slots], the readings up to each of n origins. NaN for missing ones.

    A "day" can be any period. Results other than `is_there` only have a meaning where it is true.
    """

    days: Float64Array

    @cached_property
    def is_there(self) -> Mask:
        """bool[n]: whether the readings have a trend, and end with a reading."""
        changes = self._changes
        slots = self.days.shape[2]
        forward = changes * self._way > 0
        moved = np.abs(changes) > 0
        is_long = forward.sum((1, 2)) >= TREND_DAYS * slots
        is_steady = _mean(~forward, moved, TREND_FADING) <= BACK_MAX
        missed = np.abs(changes - self.rate[:, None, None])
        is_nearer = missed < NEARER * np.abs(self.days[:, 1:] - self._earlier())
        is_better = _mean(forward & is_nearer, np.isfinite(changes), TREND_FADING) >= MOSTLY
        return np.asarray(is_long & (is_steady | is_better) & np.isfinite(self.days[:, -1, -1]))

    @cached_property
    def rate(self) -> Float64Array:
        """f64[n]: the change in a day without a reset."""
        return _mean(self._changes, self._is_usual, RATE_FADING)

    def values(self, places: IndexArray, leads: IndexArray) -> Float64Array:
        """f64[m], the forecast.  places: i64[m], origins.  leads: i64[m], slots after them."""
        slots = self.days.shape[2]
        usual = self._usual_steps
        within = np.cumsum(usual - usual.mean(1, keepdims=True), 1)[places, leads % slots]
        risen = within + self.rate[places] * (leads + 1) / slots
        return np.asarray(self.days[places, -1, -1] + risen)

    def spread(self, places: IndexArray, leads: IndexArray) -> Float64Array:
        """f64[m], the mean size of its errors: the sensor's noise, and a random walk."""
        steps, is_usual = self._steps
        noise = _mean(np.abs(steps - self._usual_steps[:, None]), is_usual, TREND_FADING)
        missed = np.abs(self._changes - self.rate[:, None, None])
        walk = np.maximum(_mean(missed, self._is_usual, TREND_FADING) ** 2 - noise**2, 0)
        squares = noise[places] ** 2 + walk[places] * (leads + 1) / self.days.shape[2]
        return np.asarray(np.sqrt(squares) + SURE_SHARE * np.abs(self.rate[places]))

    @cached_property
    def _changes(self) -> Float64Array:
        """f64[n, days - 1, slots]."""
        return np.diff(self.days, axis=1)

    @cached_property
    def _way(self) -> Float64Array:
        """f64[n, 1, 1]: 1 if the level mostly rises, and otherwise -1."""
        changes = self._changes
        rises = _mean(changes > 0, np.abs(changes) > 0, TREND_FADING)
        return np.where(rises > 0.5, 1.0, -1.0)[:, None, None]

    @cached_property
    def _is_usual(self) -> Mask:
        """Like `_changes`: whether one is known, and has no reset."""
        along = self._changes * self._way
        usual = _mean(along, along > 0, TREND_FADING)[:, None, None]
        deviation = _mean(np.abs(along - usual), along > 0, TREND_FADING)[:, None, None]
        return along >= np.minimum(usual - RESET_DEVIATIONS * deviation, -RESET_MIN * usual)

    @cached_property
    def _steps(self) -> tuple[Float64Array, Mask]:
        """Like `_changes`: the change since the slot before, and whether it is a usual one."""
        count, _, slots = self.days.shape
        steps = np.diff(self.days.reshape(count, -1))[:, slots - 1 :].reshape(count, -1, slots)
        return steps, self._is_usual & np.isfinite(steps)

    @cached_property
    def _usual_steps(self) -> Float64Array:
        """f64[n, slots]."""
        return _mean(*self._steps, RATE_FADING, by_slot=True)

    def _earlier(self) -> Float64Array:
        """Like `_changes`: the fading mean of the same time on the days before."""
        is_known = np.isfinite(self.days)
        number = np.arange(self.days.shape[1])
        apart = number[1:, None] - number
        weights = np.where(apart > 0, RATE_FADING**apart, 0)
        total = weights @ is_known
        return np.asarray(weights @ np.where(is_known, self.days, 0) / np.where(total, total, 1))


def _mean(
    values: Float64Array | Mask, counts: Mask, fading: float, *, by_slot: bool = False
) -> Float64Array:
    """The mean of those values [n, days, slots] that count, or 0. Newer days count more."""
    weights = fading ** np.arange(values.shape[1] - 1, -1, -1.0)
    counted = values * counts if values.dtype == bool else np.where(counts, values, 0)
    sums = weights @ counted
    total = weights @ counts
    if not by_slot:
        sums = sums.sum(1)
        total = total.sum(1)
    return np.asarray(sums / np.where(total, total, 1))
