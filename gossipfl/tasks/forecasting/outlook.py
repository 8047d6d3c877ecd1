"""What is known about a future hour: its baseline, how much it varies, and a model's inputs.

A model learns how an hour differs from the baseline, in units of how much hours have varied. So
one small model suits all hours, and homes of any size. Schemas without kinds have the usual day as
their baseline; see `is_blended`.
"""

from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.common.time_units import DAY_S
from gossipfl.data.recipe import FORECAST_INPUTS
from gossipfl.data.schema import Schema
from gossipfl.tasks.forecasting.baseline import Baseline, find_baseline, history_days, known_ahead
from gossipfl.tasks.forecasting.components import DAYS, FADING, MONTH_DAYS, weekdays
from gossipfl.tasks.forecasting.series import Series

# Weeks whose mean for the same time and weekday is an input, as far as they are known.
WEEKS: Final = 4
# Share of a day's mean spread in that of each hour.
SHARED: Final = 0.3
# The smallest spread relative to the mean, around the seasonal and the blended baseline.
SPREAD_MIN: Final = 0.05
BLENDED_SPREAD_MIN: Final = 0.01
# Of a blended baseline: the mean spread counts up to this multiple of the hour's own. Otherwise
# intervals would be too wide at dawn, and therefore too narrow at noon.
SHARED_MAX: Final = 3.0
# Share of the baseline's distance from the seasonal baseline that adds to its spread.
BASELINE_DOUBT: Final = 0.3
# A time of the day that was the same for a week is uncertain if it had more than this share of the
# mean spread before, as water has during a holiday.
STILL_MAX: Final = 0.1
# Hours after which the newest reading matters less, by a factor of e.
RECENT_H: Final = 3.0
# Share of the last seven days that has to be measured.
MEASURED_MIN: Final = 0.75
# A series of less than a week is young. It needs this number of days, to show how much they vary.
YOUNG_DAYS: Final = 2
# Origins whose last days are in memory at a time.
BLOCK: Final = 2048


@frozen(eq=False)
class Outlook:
    """Forecasts without a model, and the inputs of a model, for n pairs of an origin and a lead.

    seasonal: f64[n], the weighted mean of the same time on the last seven days.
    base: f64[n], the baseline, to which a model's outputs are added.
    spread: f64[n], how much that time of the day has varied.
    unit: f64[n], the mean spread of all times of the day. A model's outputs count in it.
    Both are 0 at times with the same reading on all days, such as solar power at night.
    The unit is also 0 for a trend. Its errors are mostly refills, which a model must not learn.
    inputs: f32[n, c].
    """

    seasonal: Float64Array
    base: Float64Array
    spread: Float64Array
    unit: Float64Array
    inputs: Float32Array

    def put(self, pairs: IndexArray, part: "Outlook") -> None:
        """Replace these pairs."""
        self.seasonal[pairs] = part.seasonal
        self.base[pairs] = part.base
        self.spread[pairs] = part.spread
        self.unit[pairs] = part.unit
        self.inputs[pairs] = part.inputs


def empty_outlook(series: Series, count: int) -> Outlook:
    """Zeros for this number of pairs."""
    width = len(FORECAST_INPUTS) + 2 * series.known.shape[1]
    seasonal, base, spread, unit = np.zeros((4, count))
    return Outlook(seasonal, base, spread, unit, np.zeros((count, width), np.float32))


def is_blended(schema: Schema) -> bool:
    """Whether forecasts begin with the baseline of baseline.py.

    Schemas of release 0.3.0, which have no kinds, begin with the seasonal baseline.
    """
    return bool(schema.kinds)


def history_s(schema: Schema) -> float:
    """Seconds of readings that a forecast needs, and its own length."""
    days = history_days(schema.width - 1) if is_blended(schema) else WEEKS * DAYS + 1
    return days * DAY_S + schema.ahead * schema.step_s


def days_needed(*, blended: bool) -> int:
    """Days of readings before a forecast."""
    return YOUNG_DAYS if blended else DAYS


def usable_origins(series: Series, *, blended: bool = False) -> IndexArray:
    """i64: the slots after which a forecast can begin.

    blended: whether older days can stand for those of the last week, as after a logger's outage,
        and whether a young series is enough.
    """
    ends = np.arange(days_needed(blended=blended) * series.per_day, len(series) + 1)
    week = np.minimum(DAYS * series.per_day, ends)
    before = series.measured_before
    measured = before[ends] - before[ends - week]
    if blended:
        in_month = before[ends] - before[np.maximum(ends - MONTH_DAYS * series.per_day, 0)]
        measured = np.where(np.isfinite(series.values[ends - 1]), in_month, measured)
    return (ends[measured >= MEASURED_MIN * week] - 1).astype(np.int64)


def look_ahead(
    series: Series, origins: IndexArray, leads: IndexArray, *, blended: bool = False
) -> Outlook:
    """origins: i64[n], the newest slot that is known.  leads: i64[n], slots after it, from 0.

    blended: see `is_blended`.
    """
    found, places = np.unique(origins, return_inverse=True)
    outlook = empty_outlook(series, len(origins))
    for start in range(0, len(found), BLOCK):
        inside = np.flatnonzero((places >= start) & (places < start + BLOCK))
        pairs = found[start : start + BLOCK], places[inside] - start, leads[inside]
        baseline = find_baseline(series, *pairs) if blended else None
        outlook.put(inside, _look(series, *pairs, baseline))
    return outlook


def last_week(series: Series, origins: IndexArray) -> Float64Array:
    """f64[n, 7, slots], up to each origin. Before a young series begins, it has its mean day."""
    window = origins[:, None] + np.arange(1 - DAYS * series.per_day, 1)
    window = window.reshape(len(origins), DAYS, series.per_day)
    days = series.filled[np.maximum(window, 0)]
    mean_day = days.mean(1, keepdims=True, where=window >= 0)
    return np.asarray(np.where(window >= 0, days, mean_day))


def weighted_days(days: Float64Array) -> Float64Array:
    """f64[n, slots]: the seasonal baseline, from f64[n, 7, slots], oldest first."""
    weights = FADING ** np.arange(DAYS - 1, -1, -1)
    found: Float64Array = np.einsum("ndh,d->nh", days, weights / weights.sum())
    return found


def _spread(days: Float64Array, seasonal: Float64Array) -> Float64Array:
    """f64[n, slots]: how much each time of the day has differed from the seasonal baseline."""
    apart = np.abs(days - seasonal[:, None]).mean(1)
    found = (_near(apart) + SHARED * apart.mean(1, keepdims=True)) / (1 + SHARED)
    least = SPREAD_MIN * np.abs(seasonal.mean(1, keepdims=True)) + 1e-6
    return np.asarray(np.maximum(found, least))


def _blended_spread(varied: Float64Array, seasonal: Float64Array) -> Float64Array:
    """The same, from `Baseline.varied`."""
    own = (_near(varied) + varied) / 2
    shared = np.minimum(varied.mean(1, keepdims=True), SHARED_MAX * own)
    least = BLENDED_SPREAD_MIN * np.abs(seasonal).mean(1, keepdims=True) + 1e-6
    return np.asarray(np.maximum((own + SHARED * shared) / (1 + SHARED), least))


def _near(day: Float64Array) -> Float64Array:
    return (np.roll(day, 1, 1) + day + np.roll(day, -1, 1)) / 3


def _look(
    series: Series,
    origins: IndexArray,
    places: IndexArray,
    leads: IndexArray,
    baseline: Baseline | None,
) -> Outlook:
    """The same for pairs of a few origins.  places: i64[n], the origin of each pair."""
    slots = series.per_day
    days = last_week(series, origins)
    seasonal_day = weighted_days(days)
    same = leads % slots
    seasonal = seasonal_day[places, same]
    still = _never_varied(days)[places, same]
    if baseline is None:
        base = seasonal
        spread_day = _spread(days, seasonal_day)
        spread = spread_day[places, same]
        unit = spread_day.mean(1)[places]
    else:
        varied = baseline.varied
        spread_day = _blended_spread(baseline.varied, seasonal_day)
        still &= (varied <= STILL_MAX * varied.mean(1, keepdims=True) + 1e-9)[places, same]
        still &= (baseline.novelty == 0) & (baseline.trend_spread == 0)
        base = np.where(still, seasonal, baseline.values)
        wider = np.hypot(1, baseline.novelty)
        spread = np.hypot(wider * spread_day[places, same], BASELINE_DOUBT * (base - seasonal))
        unit = wider * spread_day.mean(1)[places]
    recent = np.exp(-leads / (RECENT_H * slots / 24))
    mean = days.mean((1, 2))
    levels = (
        base,
        days[places, -1, same] - base,
        _same_weekday(series, origins[places], leads, base) - base,
        (days[:, -1, -1] - seasonal_day[:, -1])[places] * recent,
        (days[:, -1].mean(1) - mean)[places],
        mean[places],
    )
    at = origins[places] + 1 + leads
    number = series.first + at
    angle = 2 * np.pi * (number % slots) / slots
    weekday = weekdays(number, slots)
    clock = (np.sin(angle), np.cos(angle), np.sin(2 * angle), np.cos(2 * angle), weekday >= 5)
    parts = [each / unit for each in levels] + [*clock, leads / slots]
    given, before = known_ahead(series, origins[places], leads)
    parts += [each for pair in zip((given - before).T, given.T, strict=True) for each in pair]
    inputs = np.stack(parts, 1).astype(np.float32)
    spread = np.where(still, 0, spread)
    unit = np.where(still, 0, unit)
    if baseline is not None:
        is_trend = baseline.trend_spread > 0
        spread = np.where(is_trend, baseline.trend_spread, spread)
        unit = unit * ~is_trend
    return Outlook(seasonal, base, spread, unit, inputs)


def _never_varied(days: Float64Array) -> NDArray[np.bool_]:
    """bool[n, slots]: whether that time of the day, and those beside it, were always the same."""
    same = (days == days[:, :1]).all(1)
    return np.asarray(same & np.roll(same, 1, 1) & np.roll(same, -1, 1))


def _same_weekday(
    series: Series, origins: IndexArray, leads: IndexArray, base: Float64Array
) -> Float64Array:
    """The mean at the same time on the same weekday of the last weeks, or else `base`."""
    week = DAYS * series.per_day
    newest = origins + 1 + leads % week - week
    places = newest[:, None] - week * np.arange(WEEKS)
    known = places >= 0
    total = np.where(known, series.filled[np.maximum(places, 0)], 0).sum(1)
    return np.where(known.any(1), total / np.maximum(known.sum(1), 1), base)
