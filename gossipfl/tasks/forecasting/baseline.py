"""The forecast without a model: the seasonal baseline, corrected by a weighted sum of components.

The weights are a Bayesian linear regression on the device's own forecasts of the last four weeks.
They begin at values that suit most homes or roofs. The less the readings vary from day to day, the
sooner they leave them, so a sharp and regular peak is not smoothed.

A level with a trend is continued instead; see trend.py.

A long mean is slow after a change. Days before a new level count a tenth, and the components fade
if the last week varies much less than the month.
"""

from collections.abc import Iterator
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, IndexArray, solve_ridge
from gossipfl.tasks.forecasting.components import DAYS, FILLED, MONTH_DAYS, NAMES, Month
from gossipfl.tasks.forecasting.response import RESPONSE_DAYS, fit_response
from gossipfl.tasks.forecasting.series import Series
from gossipfl.tasks.forecasting.trend import Trend

# The weights before anything is known, in the order of NAMES. They are near those that
# scripts/bench/forecasting --fit prints, without the ones that have no physical reason.
LOAD_WEIGHTS: Final = (0.6, 0.35, 0.35, 0.3, 0.1, 0.05, 0.15, 0.45, 0.35, 0.0, 0.0)
SOLAR_WEIGHTS: Final = (0.9, 0.0, 0.3, 0.0, 0.0, -0.15, 0.0, 0.3, 1.1, 1.1, 0.45)
# Days of errors that count as much as these weights, for a component as large as the errors. Clouds
# change all hours of a day together, so a day of solar power says less.
LOAD_DAYS: Final = 5.0
SOLAR_DAYS: Final = 60.0
# Earlier forecasts are those of the next 24 hours, from four times of each day.
TRIALS: Final = 4
TRIAL_DAYS: Final = 28
TRIAL_FADING: Final = 0.97


@frozen(eq=False)
class Baseline:
    """The baseline of n pairs of an origin and a lead.

    values: f64[n], the forecast.
    varied: f64[origins, slots], see `Month.varied`, without the effect of known features.
    novelty: f64[n], see `Response.novelty`.
    trend_spread: f64[n], see `Trend.spread`. 0 where the values are no trend.
    """

    values: Float64Array
    varied: Float64Array
    novelty: Float64Array
    trend_spread: Float64Array


@frozen(eq=False)
class Parts:
    """What the baseline of m pairs is made of.

    seasonal: f64[m], with the effect of known features.
    components: f64[m, len(NAMES)].  novelty: f64[m].
    """

    seasonal: Float64Array
    components: Float64Array
    novelty: Float64Array
    month: Month


def history_days(known: int) -> int:
    """Days of readings that a baseline needs.  known: number of known features."""
    return (RESPONSE_DAYS if known else MONTH_DAYS) + TRIAL_DAYS + 3


def find_baseline(
    series: Series, origins: IndexArray, places: IndexArray, leads: IndexArray
) -> Baseline:
    """origins: i64[o], ascending.  places, leads: i64[n], the origin of each pair, and its lead."""
    values, novelty, trend_spread = np.zeros((3, len(places)))
    varied = np.zeros((len(origins), series.per_day))
    trials = _Trials(series)
    for day, own, pairs in _by_day(series, origins, places):
        parts = find_parts(series, day, origins[own], places[pairs] - own.start, leads[pairs])
        weights = trials.weights(day, is_solar=bool(parts.month.is_solar[0]))
        values[pairs] = parts.seasonal + parts.components @ weights
        novelty[pairs], varied[own] = parts.novelty, parts.month.varied
        span = _span(series, origins[own])
        readings = np.where(span >= 0, series.values[np.maximum(span, 0)], np.nan)
        trend = Trend(_months(readings, origins[own], series.per_day))
        # Clear days of spring also rise steadily, but each begins at 0.
        pairs = pairs[(trend.is_there & ~parts.month.is_solar)[places[pairs] - own.start]]
        if len(pairs):
            at = places[pairs] - own.start, leads[pairs]
            values[pairs], trend_spread[pairs] = trend.values(*at), trend.spread(*at)
    return Baseline(values, varied, novelty, trend_spread)


def _span(series: Series, origins: IndexArray) -> IndexArray:
    """The slots in the months up to these ascending origins, negative before the first slot.

    The month of a young series has only the days that it needs.
    """
    days = min(origins[-1] // series.per_day + 1, MONTH_DAYS)
    return np.arange(origins[0] + 1 - days * series.per_day, origins[-1] + 1)


def _months(values: Float64Array, origins: IndexArray, slots: int) -> Float64Array:
    """f64[n, days, slots]: the month up to each origin, from a value for each slot of `_span`."""
    starts = origins - origins[0]
    windows = np.lib.stride_tricks.sliding_window_view(values, len(values) - starts[-1])
    return np.asarray(windows[starts]).reshape(len(origins), -1, slots)


def _by_day(
    series: Series, origins: IndexArray, places: IndexArray
) -> Iterator[tuple[int, slice, IndexArray]]:
    """For each day since 1970 on which forecasts begin: it, its origins, and their pairs."""
    days, starts = np.unique((series.first + origins + 1) // series.per_day, return_index=True)
    order = np.argsort(places, kind="stable")
    limits = np.append(starts, len(origins))
    ends = np.searchsorted(places[order], limits)
    for number, day in enumerate(days.tolist()):
        yield day, slice(*limits[number : number + 2]), order[ends[number] : ends[number + 1]]


def find_parts(
    series: Series, day: int, origins: IndexArray, places: IndexArray, leads: IndexArray
) -> Parts:
    """For forecasts that begin on this day. Arguments as in `find_baseline`."""
    slots = series.per_day
    span = _span(series, origins)
    inside = np.maximum(span, 0)
    readings = series.filled[inside]
    trust = np.where(np.isfinite(series.values[inside]), 1.0, FILLED) * (span >= 0)
    starts = series.first + origins + 1
    at = (places, leads % slots)
    effect, novelty = np.zeros((2, len(leads)))
    if series.known.shape[1]:
        response = fit_response(series, day * slots - series.first)
        readings = readings - response.effect(series.filled_known[inside], series.first + inside)
        known = known_ahead(series, origins[places], leads)[0]
        effect = response.effect(known, starts[places] + leads)
        novelty = response.novelty(known)
    month = Month(_months(readings, origins, slots), _months(trust, origins, slots), starts)
    recent = month.since_change()
    components = recent.components(places, leads) * month.unrest[places, None]
    return Parts(recent.seasonal[at] + effect, components, novelty, recent)


def known_ahead(
    series: Series, origins: IndexArray, leads: IndexArray
) -> tuple[Float64Array, Float64Array]:
    """f64[n, k] each: the known features, and their means at that time on the last seven days.

    The mean also stands for a missing value.
    """
    slots = series.per_day
    at = origins + 1 + leads
    earlier = (origins + 1 + leads % slots)[:, None] - slots * np.arange(1, DAYS + 1)
    seasonal = series.filled_known[np.maximum(earlier, 0)].mean(1, where=earlier[..., None] >= 0)
    given = np.full_like(seasonal, np.nan)
    given[at < len(series)] = series.known[at[at < len(series)]]
    return np.where(np.isfinite(given), given, seasonal), seasonal


def trial_rows(series: Series, day: int) -> Float64Array:
    """f64[m, len(NAMES) + 1]: the components of the forecasts that began on this day, and last the
    error of the seasonal baseline.
    """
    slots = series.per_day
    midnight = day * slots - series.first
    if midnight < 2 * slots:
        return np.zeros((0, len(NAMES) + 1))
    origins = midnight - 1 + np.arange(TRIALS) * slots // TRIALS
    places = np.repeat(np.arange(TRIALS), slots)
    leads = np.tile(np.arange(slots), TRIALS)
    parts = find_parts(series, day, origins, places, leads)
    errors = series.values[origins[places] + 1 + leads] - parts.seasonal
    return np.asarray(np.column_stack([parts.components, errors])[np.isfinite(errors)])


class _Trials:
    """Sums of products of `trial_rows`, which are computed once for each day."""

    def __init__(self, series: Series) -> None:
        self._series = series
        self._days = dict[int, tuple[Float64Array, float]]()

    def weights(self, day: int, *, is_solar: bool) -> Float64Array:
        """f64[len(NAMES)], for forecasts that begin on this day."""
        # Those of yesterday are not over yet.
        earlier = range(day - 2, day - 2 - TRIAL_DAYS, -1)
        self._days = {each: self._days.get(each) or self._sums(each) for each in earlier}
        fading = TRIAL_FADING ** np.arange(TRIAL_DAYS)
        products = np.tensordot(fading, np.stack([sums for sums, _ in self._days.values()]), 1)
        days = float(fading @ [count for _, count in self._days.values()])
        first: Float64Array = np.array(SOLAR_WEIGHTS if is_solar else LOAD_WEIGHTS)
        if not products[-1, -1]:
            return first * (not days)  # the seasonal baseline was never wrong, or never tried
        # The noise is what the best weights leave, and at first the seasonal baseline's error.
        found = np.zeros_like(first)
        for _ in range(2):
            signed = np.append(found, -1)
            noise = max(signed @ products @ signed, 1e-9 * np.trace(products)) / days
            penalty = (SOLAR_DAYS if is_solar else LOAD_DAYS) * noise
            found = solve_ridge(products[:-1, :-1], products[:-1, -1] + penalty * first, penalty)
        return found

    def _sums(self, day: int) -> tuple[Float64Array, float]:
        """The sums, and the share of the day that was measured."""
        rows = trial_rows(self._series, day)
        whole = TRIALS * self._series.per_day
        return rows.T @ rows / whole, len(rows) / whole
