"""Calibrates the prediction intervals of a trained model, and evaluates its forecasts."""

from pathlib import Path
from types import MappingProxyType
from typing import Any, Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.common.arrays import IndexArray
from gossipfl.common.listing import count_of
from gossipfl.common.time_units import DAY_S
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import doubts
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.schema import Schema
from gossipfl.errors import TooFewRows
from gossipfl.tasks.fitter import Fitter
from gossipfl.tasks.forecasting.builder import read_series
from gossipfl.tasks.forecasting.components import DAYS
from gossipfl.tasks.forecasting.examples import LEADS
from gossipfl.tasks.forecasting.forecasts import (
    ForecastReport,
    backtest,
    baseline_errors,
    calibrate_intervals,
    evaluate_backtest,
    intervals_of,
)
from gossipfl.tasks.forecasting.outlook import days_needed, is_blended
from gossipfl.tasks.forecasting.series import Series
from gossipfl.tasks.naive import Guess
from gossipfl.tasks.reports import Assessment, Note
from gossipfl.tasks.sensitivity import Sensitivity
from gossipfl.tasks.task import table_file

# Newest days that are kept out of training, unless they are more than this share of all rows.
HELD_DAYS: Final = 10
HELD_SHARE_MAX: Final = 1 / 3
# Days of training examples with which a model gets half the share that its errors suggest. The
# few days that are kept out of training cannot show that it has learnt chance
# (scripts/bench/forecasting --tuning).
TRUSTED_DAYS: Final = 40


def count_newest(examples: int, schema: Schema, share: float) -> int:
    """How many examples at the end are kept out of training.

    The errors of a forecast have to be newer than what the model has learnt. Older ones would be
    too small.
    """
    days = HELD_DAYS * min(LEADS, schema.ahead) * DAY_S / schema.step_s
    return int(max(share * examples, min(days, HELD_SHARE_MAX * examples))) if share else 0


def split_newest(readings: Dataset, schema: Schema, share: float) -> tuple[Dataset, Dataset | None]:
    """(training, validation) rows; see `count_newest`."""
    held = count_newest(len(readings), schema, share)
    rows = np.arange(len(readings))
    return (readings.take(rows[:-held]), readings.take(rows[-held:])) if held else (readings, None)


def measure_forecasts(
    model: TrainedModel, series: Series, held: Dataset
) -> tuple[TrainedModel, ForecastReport | None]:
    """The model with the errors of its forecasts on the newest rows, and the report on these.

    held: the examples that were kept out of training. Without a report if they are too few.
    """
    schema = model.manifest.schema
    later = len(held) // min(LEADS, schema.ahead)
    before = series.measured_before
    first = int(np.searchsorted(before, before[-1] - later))
    trust = 1.0
    if is_blended(schema):
        days = max(0, before[first] / series.per_day - DAYS)
        trust = days**2 / (days**2 + TRUSTED_DAYS**2)
        unproven = intervals_of(model)
        model = attrs.evolve(model, state=attrs.evolve(unproven, share=trust * unproven.share))
    try:
        past = backtest(model, series, schema.ahead, first)
        found = calibrate_intervals(past, series.per_day, schema, trust=trust)
        model = attrs.evolve(model, state=found)
        # The errors of the older half have to suit the newer one.
        middle = (first + len(series)) // 2
        older = backtest(model, series, schema.ahead, first, middle)
        newer = backtest(model, series, schema.ahead, middle)
    except TooFewRows:
        return model, None
    intervals = calibrate_intervals(older, series.per_day, schema, share=found.share)
    return model, evaluate_backtest(newer, intervals)


def evaluate_forecasts(
    model: UsableModel,
    file: Path,
    given: FileFormat,
    note: Note = lambda _: None,
    history: Path | None = None,
) -> ForecastReport:
    """Compare forecasts with the readings of a file. Raises DataError.

    history: a file with earlier readings. It is used if it ends in the week before `file`.
    """
    schema = model.manifest.schema
    series = read_series(file, schema, given)
    for each in doubts(series.notes):
        note(each)
    start = series.first
    if history is not None:
        series = _continued(read_series(history, schema, given), series)
    try:
        past = backtest(model, series, schema.ahead, start - series.first)
    except TooFewRows:
        days = days_needed(blended=is_blended(schema))
        raise TooFewRows(
            f"{file}: forecasts need {days} days of readings before them, and {schema.ahead} later "
            "ones to be compared with; let the file begin a week before the days to test, or "
            "name it with --test when you train on the days before it"
        ) from None
    return evaluate_backtest(past, intervals_of(model))


def _continued(before: Series, later: Series) -> Series:
    """Both as one series, or `later` alone if it does not follow `before`."""
    count = later.first - before.first
    follows = 0 <= count - before.newest <= DAYS * later.per_day
    if not follows or before.standard_s != later.standard_s:
        return later

    def joined(old: NDArray[Any], new: NDArray[Any]) -> NDArray[Any]:
        gap = np.full((max(0, count - len(old)), *old.shape[1:]), np.nan)
        return np.concatenate([old[:count], gap, new])

    values = joined(before.values, later.values)
    known = joined(before.known, later.known)
    rows = np.pad(later.rows, (count, 0))
    return attrs.evolve(later, first=before.first, values=values, known=known, rows=rows)


def assess_forecasts(report: ForecastReport, name: str) -> Assessment:
    """Two lines: the error beside the seasonal baseline's, and the coverage of the intervals."""
    better = "" if report.is_better else ": this model is no better than that guess"
    lines = [
        f"{name}: root mean squared error {report.error:.4g}; the usual day, a mean of the last "
        f"seven, gives {report.usual_error:.4g}{better}",
        f"the {report.level:g} % range held {report.held:.0%} of {report.samples:,} values in "
        f"{count_of(report.forecasts, 'forecast')}",
    ]
    return Assessment(report, attrs.asdict(report), lines)


class ForecastFitter(Fitter):
    """Validates on the newest days, by whole forecasts."""

    # Tuned on the differences from the baseline (scripts/bench/forecasting and fleets).
    tuned_training = MappingProxyType(
        {"optimizer": "adamw", "learning_rate": 0.0005, "weight_decay": 0.1, "local_steps": 10}
    )
    # Short messages correct random first weights only slowly, and the differences are small.
    first_scale = 0.1

    def measured(self, like: Path, given: FileFormat) -> Schema:
        """With the errors of the baseline, from which new devices know prediction intervals."""
        counts: Any = baseline_errors(read_series(like, self.schema, given), self.schema)
        return attrs.evolve(self.schema, errors=counts)

    def split(
        self, readings: Dataset, share: float, rng: np.random.Generator, groups: NDArray[Any] | None
    ) -> tuple[IndexArray, IndexArray]:
        end = len(readings) - count_newest(len(readings), self.schema, share)
        return np.arange(end), np.arange(end, len(readings))

    def naive_guess(
        self, train: Dataset, held: Dataset, reference: NDArray[np.float64] | None
    ) -> Guess | None:
        """None, because `finish` compares whole forecasts with the seasonal baseline."""
        return None

    def finish(
        self,
        model: TrainedModel,
        readings: Dataset,
        held: Dataset | None,
        data: Path | Arrays,
        given: FileFormat,
        sensitivity: Sensitivity,
    ) -> tuple[TrainedModel, Assessment | None]:
        if held is None:
            return model, None
        series = read_series(table_file(data), self.schema, given)
        model, report = measure_forecasts(model, series, held)
        return model, None if report is None else assess_forecasts(report, self.schema.target[0])
