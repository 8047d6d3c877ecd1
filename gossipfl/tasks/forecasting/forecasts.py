"""Multi-step forecasts by a trained model, and what earlier ones say about their errors."""

from collections.abc import Iterable, Sequence
from typing import Final

import numpy as np
from attrs import Factory, field, frozen
from numpy.typing import NDArray

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.data.cells.zones import Step, steps_at
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.schema import Schema
from gossipfl.errors import StateError, TooFewRows
from gossipfl.tasks.forecasting.components import DAYS
from gossipfl.tasks.forecasting.intervals import BINS, LEVEL, Intervals, beside, count_errors
from gossipfl.tasks.forecasting.limits import possible_values
from gossipfl.tasks.forecasting.outlook import (
    days_needed,
    is_blended,
    last_week,
    look_ahead,
    usable_origins,
)
from gossipfl.tasks.forecasting.series import Series
from gossipfl.tasks.forecasting.young import (
    OUTPUT_MAX,
    YOUNG_SHARE,
    has_older_teacher,
    young_widening,
    youth,
)

# Share of the model's difference from the baseline that is used until errors are known. A blended
# baseline leaves less to learn than the seasonal baseline (scripts/bench/forecasting).
SHARE: Final = 0.8
BLENDED_SHARE: Final = 0.1
# Share of a forecast's distance from the baseline that adds to its spread. On return from a
# holiday, for example, both are possible (scripts/bench/forecasting).
DOUBT: Final = 0.7
# Where readings never vary, smaller differences come from rounding and count as no error.
SPREAD_MIN: Final = 1e-9
# Smallest size of a device's errors relative to those of the baseline. Few errors can be small by
# chance.
SIZE_MIN: Final = 0.5
# Factor for the errors in the operator's file. They are of another season or device, and the spread
# of a blended baseline has no reserve for that (scripts/bench/forecasting).
MARGIN: Final = 1.12
# Earlier forecasts that are compared with what was measured.
COMPARED_MAX: Final = 500


@frozen(eq=False)
class Forecast:
    """The values of the next steps.

    times: datetime64[s][n], the start of each step in local time.
    utc: whether the file of readings has times in UTC.
    values, low, high: f64[n].
    usual: the seasonal baseline.  base, spread, difference, day_spread: see `Backtest`.
    day: (value, low, high) of the mean of the next 24 hours. None for shorter forecasts.
    alone: the values without the network.
    steps: the place in these arrays and the time of each step that clocks show; see `steps_at`.
    """

    times: NDArray[np.datetime64]
    utc: bool
    values: Float64Array
    low: Float64Array
    high: Float64Array
    usual: Float64Array
    spread: Float64Array
    difference: Float64Array
    day_spread: float
    day: tuple[float, float, float] | None
    base: Float64Array
    steps: tuple[Step, ...]
    alone: Float64Array


@frozen(eq=False)
class Backtest:
    """Earlier forecasts, as they would have been, for n origins and all steps.

    truth: f64[n, steps], NaN for missing readings.
    seasonal, spread, base: f64[n, steps], as in `Outlook`.
    difference: f64[n, steps], of the model from the baseline.
    day_spread: f64[n], of the mean of the next 24 hours.
    origins: i64[n], the newest slot that each forecast knew, if they are of a series.
    """

    truth: Float64Array
    seasonal: Float64Array
    spread: Float64Array
    difference: Float64Array
    day_spread: Float64Array
    base: Float64Array = field(default=Factory(lambda self: self.seasonal, takes_self=True))
    origins: IndexArray = field(factory=lambda: np.zeros(0, np.int64))

    @property
    def counted(self) -> NDArray[np.bool_]:
        """bool[n, steps]: the readings that count for intervals; see `counted`."""
        return counted(self.truth, self.spread)

    def values(self, share: float) -> Float64Array:
        """The forecasts with this share of the model's difference."""
        return self.base + share * self.difference

    def errors(self, share: float) -> Float64Array:
        """f64[n, steps], in units of their spread. NaN for readings that do not count."""
        found = in_spreads(self.truth - self.values(share), self.spread, share * self.difference)
        return np.where(self.counted, found, np.nan)

    def root_mean_square(self, share: float) -> float:
        """The root mean squared error, in the unit of the readings."""
        return self._root_mean_square(self.values(share))

    @property
    def usual_error(self) -> float:
        """The same of the seasonal baseline."""
        return self._root_mean_square(self.seasonal)

    def _root_mean_square(self, values: Float64Array) -> float:
        apart = (self.truth - values)[np.isfinite(self.truth)]
        return float(np.sqrt(np.square(apart).mean())) if apart.size else 0.0

    def day_errors(self, share: float, per_day: int) -> Float64Array:
        """f64[n], of the mean of the next 24 hours, in units of its spread."""
        apart = (self.truth - self.values(share))[:, :per_day].mean(1)
        moved = share * self.difference[:, :per_day].mean(1)
        found = in_spreads(apart, self.day_spread, moved)
        return found[np.isfinite(found)]

    def counts(self, share: float, per_day: int) -> tuple[Float64Array, Float64Array]:
        """`Intervals.step_counts` and `day_counts` of these forecasts."""
        return count_errors(self.errors(share)), count_errors(self.day_errors(share, per_day))


def counted(truth: Float64Array, spread: Float64Array) -> NDArray[np.bool_]:
    """The readings at times of the day that have varied, or all if there is no such time.

    An interval always holds the nights of solar power. With them, one of 90 % would hold 75 % by
    day.
    """
    known = np.isfinite(truth)
    varied = known & (spread > 0)
    return varied if varied.any() else known


def widened(spread: Float64Array, moved: Float64Array) -> Float64Array:
    """The spread of the errors of forecasts.  moved: their difference from the baseline."""
    return np.asarray(np.hypot(spread, DOUBT * moved))


def in_spreads(errors: Float64Array, spread: Float64Array, moved: Float64Array) -> Float64Array:
    """Errors of forecasts in units of their spread. See `widened`."""
    return np.asarray(errors / np.maximum(widened(spread, moved), SPREAD_MIN))


@frozen(kw_only=True)
class ForecastReport:
    """How good forecasts were on readings that the model did not know.

    error, usual_error: root mean squared errors of the model, and of the seasonal baseline.
    held: share of the readings that count (see `counted`) within the interval of `level` percent.
    samples: number of these readings.  forecasts: number of forecasts of all steps.
    mae: mean absolute error of the model.
    """

    error: float
    usual_error: float
    held: float
    level: float
    samples: int
    forecasts: int
    mae: float = 0.0

    @property
    def is_better(self) -> bool:
        """Whether the model is better than the seasonal baseline."""
        return self.error < self.usual_error


def joined_reports(reports: Sequence[ForecastReport]) -> ForecastReport | None:
    """One report on the forecasts of several devices. None without any."""
    if len(reports) < 2:
        return next(iter(reports), None)
    samples = [each.samples for each in reports]

    def mean(values: Iterable[float]) -> float:
        return float(np.average([*values], weights=samples))

    return ForecastReport(
        error=mean(each.error**2 for each in reports) ** 0.5,
        usual_error=mean(each.usual_error**2 for each in reports) ** 0.5,
        held=mean(each.held for each in reports),
        level=LEVEL,
        samples=sum(samples),
        forecasts=sum(each.forecasts for each in reports),
        mae=mean(each.mae for each in reports),
    )


def backtest(
    model: UsableModel | None,
    series: Series,
    steps: int,
    first: int = 0,
    last: int | None = None,
    *,
    blended: bool = False,
) -> Backtest:
    """Earlier forecasts whose steps all lie in the slots from `first` to before `last`.

    model: None for the baseline alone, which `blended` chooses; see `is_blended`.
    Raises TooFewRows if there is none.
    """
    blended = blended if model is None else is_blended(model.manifest.schema)
    end = (series.newest + 1 if last is None else last) - steps
    origins = usable_origins(series, blended=blended)
    origins = origins[(origins >= first - 1) & (origins < end)]
    before = series.measured_before
    origins = origins[before[origins + 1 + steps] > before[origins + 1]]
    if not len(origins):
        raise TooFewRows(
            f"forecasts need {days_needed(blended=blended)} days of readings before them, and "
            f"{steps} later ones to be compared with; record longer"
        )
    if not youth(series, origins).all():  # young forecasts say little about later ones
        origins = origins[youth(series, origins) == 0]
    origins = origins[:: -(-len(origins) // COMPARED_MAX)]
    truth = series.values[origins[:, None] + 1 + np.arange(steps)]
    return Backtest(truth, *_look(model, series, origins, steps, blended=blended), origins)


def calibrate_intervals(
    past: Backtest, per_day: int, schema: Schema, *, share: float | None = None, trust: float = 1.0
) -> Intervals:
    """What these forecasts say about later ones.

    share: of the model's difference. Default: see `best_share`, times `trust`.
    """
    if share is None:
        known = np.isfinite(past.truth)
        found = past.difference[known]
        wanted = (past.truth - past.base)[known]
        helped = float((found * wanted).sum())
        size = float(np.square(found).sum())
        share = trust * best_share(helped, size, first=first_share(schema))
    plain = past.root_mean_square(0)
    size = past.root_mean_square(share) / plain if plain else 1.0
    return with_operators(*past.counts(share, per_day), schema, share, size)


def with_operators(
    step_counts: Float64Array,
    day_counts: Float64Array,
    schema: Schema,
    share: float,
    size: float = 1.0,
) -> Intervals:
    """Prediction intervals from own errors, and those of the baseline in the operator's file.

    size: of the errors on this device, relative to those of the baseline.
    """
    given = np.array(schema.errors or np.zeros(2 * BINS), np.float64)
    size = float(np.clip(size, SIZE_MIN, 1)) * (MARGIN if is_blended(schema) else 1)
    step_counts = beside(step_counts, given[:BINS], size)
    day_counts = beside(day_counts, given[BINS:], size)
    if not step_counts.sum():
        raise StateError("the ranges of forecasts are not known yet: let the node learn for a day")
    day_counts = day_counts if day_counts.sum() else step_counts
    return Intervals(share=share, step_counts=step_counts, day_counts=day_counts)


def first_share(schema: Schema) -> float:
    """The share of the model's difference that is used until errors are known."""
    return BLENDED_SHARE if is_blended(schema) else SHARE


def best_share(helped: float, size: float, weight: float = 1.0, first: float = SHARE) -> float:
    """The share of the model's difference with the smallest error, moved towards `first`.

    helped: sum of the difference times the one that would have been right.  size: sum of its
    squares.
    weight: of these errors beside `first`; 1 for those of ten days.
    """
    best = helped / size if size else first
    return float(np.clip((weight * best + first) / (weight + 1), 0, 1))


def evaluate_backtest(past: Backtest, intervals: Intervals) -> ForecastReport:
    """Compare forecasts with what was measured."""
    known = past.counted
    low, high = intervals.limits(LEVEL)
    errors = past.errors(intervals.share)[known]
    return ForecastReport(
        error=past.root_mean_square(intervals.share),
        usual_error=past.usual_error,
        held=float(((errors >= low) & (errors <= high)).mean()),
        level=LEVEL,
        samples=int(known.sum()),
        forecasts=len(past.truth),
        mae=float(np.nanmean(np.abs(past.truth - past.values(intervals.share)))),
    )


def baseline_errors(series: Series, schema: Schema) -> tuple[int, ...]:
    """Counts of the errors of the baseline in the operator's file, for `Schema.errors`."""
    past = backtest(None, series, schema.ahead, blended=is_blended(schema))
    return tuple(map(int, np.concatenate(past.counts(0, series.per_day))))


def intervals_of(model: UsableModel) -> Intervals:
    """What is known about its errors, on this device or in the operator's file."""
    none = np.zeros(BINS)
    schema = model.manifest.schema
    if isinstance(model.state, Intervals):
        return model.state
    return with_operators(none, none, schema, first_share(schema))


def forecast(
    model: UsableModel, series: Series, level: float = LEVEL, given: FileFormat = PLAIN
) -> Forecast:
    """The steps after the newest reading. Raises TooFewRows without enough readings.

    given: has the zone of local times.
    """
    schema = model.manifest.schema
    newest = series.newest
    blended = is_blended(schema)
    if newest not in usable_origins(series, blended=blended)[-1 - len(series) + newest :]:
        days = DAYS if newest >= DAYS * series.per_day else days_needed(blended=blended)
        raise TooFewRows(f"a forecast needs most readings of the last {days} days; record longer")
    intervals = intervals_of(model)
    seasonal, spread, difference, day_spread, base = (
        each[0] for each in _look(model, series, np.array([newest]), schema.ahead, blended=blended)
    )
    moved = intervals.share * difference
    values = base + moved
    apart = widened(spread, moved)
    low, high = (values + limit * apart for limit in intervals.limits(level))
    limits = possible_values(series.values, schema.units[0])
    values, low, high = (np.clip(each, *limits) for each in (values, low, high))
    day = None
    if schema.ahead >= series.per_day:
        mean = float(values[: series.per_day].mean())
        apart = widened(day_spread, moved[: series.per_day].mean())
        day_low, day_high = (limit * float(apart) for limit in intervals.limits(level, of_day=True))
        day = mean, max(mean + day_low, limits[0]), min(mean + day_high, limits[1])
    times = series.times_ahead(np.arange(schema.ahead))
    steps = tuple(steps_at(times, given.zone, series.standard_s))
    if series.standard_s is not None:
        times = np.array([time.replace(tzinfo=None) for _, time in steps], "datetime64[s]")
    return Forecast(
        times,
        series.utc,
        values,
        low,
        high,
        seasonal,
        spread,
        difference,
        float(day_spread),
        day,
        base,
        steps,
        _baseline(series, schema, np.arange(schema.ahead)),
    )


def baseline_after(series: Series, schema: Schema, count: int) -> Float64Array:
    """f64[count]: the baseline in the steps after a forecast, for which no model is trained."""
    return _baseline(series, schema, schema.ahead + np.arange(count))


def _baseline(series: Series, schema: Schema, leads: IndexArray) -> Float64Array:
    origins = np.full(len(leads), series.newest)
    base = look_ahead(series, origins, leads, blended=is_blended(schema)).base
    return np.clip(base, *possible_values(series.values, schema.units[0]))


def _look(
    model: UsableModel | None, series: Series, origins: IndexArray, steps: int, *, blended: bool
) -> tuple[Float64Array, Float64Array, Float64Array, Float64Array, Float64Array]:
    """(usual, spread, difference, day_spread, base); see `Backtest`."""
    shape = len(origins), steps
    leads = np.tile(np.arange(steps), len(origins))
    outlook = look_ahead(series, np.repeat(origins, steps), leads, blended=blended)
    difference = np.zeros(shape)
    if model is not None:
        outputs = model.outputs(outlook.inputs)[:, 0].astype(np.float64)
        difference = (outputs * outlook.unit).reshape(shape)
    spread = outlook.spread.reshape(shape) * young_widening(series, origins)[:, None]
    means = last_week(series, origins).mean(2)
    known_share = np.minimum((origins + 1) / (DAYS * series.per_day), 1)
    varied = np.abs(means - means.mean(1, keepdims=True)).mean(1) / known_share
    hourly = np.square(spread[:, : series.per_day]).sum(1) / series.per_day**2
    day_spread = np.sqrt((4 * hourly + varied**2) / 2)
    seasonal = outlook.seasonal.reshape(shape)
    base = outlook.base.reshape(shape)
    # For a young series, the network is part of the baseline: it has no errors to find a share by.
    young = youth(series, origins)[:, None]
    if model is not None and young.any():
        limit = OUTPUT_MAX * outlook.unit.reshape(shape)
        base = base + young * _young_share(model) * np.clip(difference, -limit, limit)
    return seasonal, spread, (1 - young) * difference, day_spread, base


def _young_share(model: UsableModel) -> float:
    """Less than YOUNG_SHARE if the model has learnt for few rounds or days, or was useless."""
    if not has_older_teacher(model):
        return 0.0
    share = model.state.share if isinstance(model.state, Intervals) else BLENDED_SHARE
    return YOUNG_SHARE * min(1.0, share / BLENDED_SHARE)
