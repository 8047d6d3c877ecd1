"""Builds the examples and the series of forecasts from files."""

from pathlib import Path

import attrs
import numpy as np

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.examples import Examples, as_dataset, check_columns
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.resampling.settings import Resampling
from gossipfl.data.schema import Schema
from gossipfl.data.table import Table
from gossipfl.tasks.forecasting.examples import make_pairs_once
from gossipfl.tasks.forecasting.outlook import history_s
from gossipfl.tasks.forecasting.readings import timeline_series
from gossipfl.tasks.forecasting.series import Series


class ForecastBuilder(ExampleBuilder):
    """An example is a step that is forecast from an earlier one; see examples.py."""

    needs_whole_log = True  # it merges the older rows

    def resampling(self, given: FileFormat) -> Resampling:
        """Forecasts always need means, even if their schema has no kinds."""
        return attrs.evolve(self._by_kinds(given), for_forecast=True)

    def examples(
        self,
        timeline: Timeline,
        given: FileFormat,
        *,
        needs_target: bool = True,
        first_row: int = 0,
    ) -> Examples:
        """Their timeline has a row for each slot, which stands for all its rows."""
        schema = self.schema
        table = timeline.table
        check_columns(table, schema, given, needs_target=True)
        series = timeline_series(timeline, schema, given)
        slots, inputs, targets = make_pairs_once(series, schema, table.source, first_row)
        notes = [note for note in dict.fromkeys(series.notes) if note not in table.notes]
        starts = np.zeros(1, np.int64)
        rows = table.take(series.rows)
        by_slots = attrs.evolve(timeline, table=rows, times=series.times, utc=False, starts=starts)
        return Examples(as_dataset(table, schema, inputs, targets, notes), by_slots, slots - 1)

    def needs_zone(self, *, utc: bool) -> bool:
        return True

    def first_needed(self, timeline: Timeline) -> int:
        if timeline.times is None:
            return super().first_needed(timeline)
        times = np.maximum.accumulate(timeline.times)
        newest_s = times[len(times) * 49 // 50]  # the last ones can have a wrong clock
        return int(np.searchsorted(times, newest_s - history_s(self.schema)))


def table_series(table: Table, schema: Schema, given: FileFormat) -> Series:
    """The readings of a table, and what is known of the hours after them. Raises DataError."""
    return timeline_series(ForecastBuilder(schema).arranged(table, given), schema, given)


def read_series(path: Path, schema: Schema, given: FileFormat) -> Series:
    """The same of a file or folder."""
    with file_errors(path):
        return table_series(ForecastBuilder(schema).load_inputs(path, given), schema, given)
