"""Writes multi-step forecasts as CSV or JSON lines."""

import json
from calendar import timegm
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final, TextIO

import numpy as np

from gossipfl.common.listing import count_of, join_names
from gossipfl.common.time_units import DAY_S
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cells.spreadsheets import write_rows
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import doubts
from gossipfl.data.preprocessing.examples import Examples
from gossipfl.data.schema import Schema
from gossipfl.tasks.forecasting.builder import read_series
from gossipfl.tasks.forecasting.components import DAYS
from gossipfl.tasks.forecasting.forecasts import Forecast, forecast
from gossipfl.tasks.forecasting.series import Series
from gossipfl.tasks.outcome import Outcome, Reporter
from gossipfl.tasks.printer import Printer
from gossipfl.tasks.reports import Line

HEADER: Final = ("time", "value", "low", "high")
FORMAT: Final = "%Y-%m-%d %H:%M"
UTC_FORMAT: Final = "%Y-%m-%dT%H:%MZ"
DIGITS: Final = 4
TOO_FEW: Final = "too few readings to compare forecasts with; three weeks are enough"


def write_forecast(
    place: TextIO, found: Forecast, name: str, *, as_json: bool, is_counted: bool = False
) -> None:
    """name: of the column that is forecast. It replaces "value", unless it is another heading."""
    header = HEADER if name in HEADER else (HEADER[0], name, *HEADER[2:])
    rows = []
    for step, time in found.steps:
        numbers = (found.values[step], found.low[step], found.high[step])
        written = timegm(time.timetuple()) if is_counted else _written(time, found)
        rows.append((written, *map(rounded, numbers)))
    if as_json:
        place.writelines(f"{json.dumps(dict(zip(header, row, strict=True)))}\n" for row in rows)
    else:
        write_rows(place, [header, *rows])


def _written(time: datetime, found: Forecast) -> str:
    """In UTC if the file of readings has a zone, and else as its times are."""
    return f"{time.astimezone(UTC):{UTC_FORMAT}}" if found.utc else f"{time:{FORMAT}}"


def forecast_notes(found: Forecast, series: Series, schema: Schema, now_s: float) -> Iterator[str]:
    """What a reader of the forecast would not expect."""
    yield from doubts(series.notes)
    if series.newest + 1 < DAYS * series.per_day:
        yield "less than a week of readings; forecasts get better with more of them"
    missing = series.unknown_ahead(schema.ahead)
    if missing:
        names = join_names([name for name in schema.row_columns if name not in schema.target])
        yield (
            f"{missing} of the next {schema.ahead} steps have no {names}; the mean of the last "
            "days is used"
        )
    for _, first in found.steps[:1]:
        days = int((now_s - first.timestamp()) // DAY_S)
        if days > 0 and not series.is_counted:
            yield (
                f"the readings end at {_written(first, found)}, {count_of(days, 'day')} "
                "ago, so the forecast begins then, and not now"
            )


def rounded(value: float) -> float:
    """The value with DIGITS significant digits, or 0 if it is not finite."""
    return float(f"{value:.{DIGITS}g}") if np.isfinite(value) else 0.0


class ForecastReporter(Reporter):
    """Reports on whole forecasts, and not on single examples."""

    def describe(self) -> str:
        schema = self.schema
        known = ", ".join(name for name in schema.row_columns if name not in schema.target)
        beside = f", with {known} known in advance" if known else ""
        hours = schema.ahead * schema.step_s / 3600
        return f"Forecasts {schema.target[0]} for the next {hours:g} hours{beside}"

    def count_examples(self, examples: Examples) -> str:
        return f"{len(examples.timeline.table):,} steps make {len(examples.dataset):,} examples"

    def describe_outcome(self, outcome: Outcome, kept: str, test: Sequence[Line]) -> list[Line]:
        own = outcome.assessment.lines if outcome.assessment else [TOO_FEW]
        return [*own, "test rows:", *test] if test else [*own]

    def plain_outcome(self, outcome: Outcome) -> dict[str, Any]:
        found = super().plain_outcome(outcome)
        found["validation"]["error"] = None  # it would be relative to the baseline
        if outcome.assessment is not None:
            found["forecasts"] = outcome.assessment.plain
        return found


class ForecastPrinter(Printer):
    def predict_file(self, builder: ExampleBuilder, path: Path, given: FileFormat) -> None:
        series = read_series(path, self.schema, given)
        found = forecast(self.model, series, self.output.level, given)
        for note in forecast_notes(found, series, self.schema, self.output.now_s):
            self.output.note(note)
        write_forecast(
            self.output.file,
            found,
            self.schema.target[0],
            as_json=self.output.as_json,
            is_counted=series.is_counted,
        )
