"""Builds the examples of chips from the column of their sensor in a table."""

from pathlib import Path
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.examples import Examples, as_dataset, check_columns, read_values
from gossipfl.data.preprocessing.features import Features
from gossipfl.data.preprocessing.inputs import Cut, Inputs
from gossipfl.data.schema import Schema
from gossipfl.data.table import Table, count_rows
from gossipfl.data.transforms.chip_forecast import ChipForecast
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import DataError, TooFewRows
from gossipfl.tasks.conflicts import refuse
from gossipfl.tasks.regression.own_sensor.steps import (
    AHEAD,
    Steps,
    history_s,
    make_steps,
)

REPEATS: Final = 4
DOUBTS: Final = 8
TRUSTED: Final = 120


def find_plausible(readings: Float64Array, forecast: ChipForecast) -> Mask:
    """Tells a sensor's readings from its faults, as microcontrollers/firmware/src/forecast.c does.

    Which readings a chip accepts.
    """
    judge = _Judge(forecast)
    found = (readings >= forecast.low) & (readings <= forecast.high)
    found[found] = [judge.accepts(each) for each in readings[found].astype(np.float32).tolist()]
    return found


class _Judge:
    """Its fields are those of `struct gfl_forecast`. Without repeats, it has had no reading."""

    def __init__(self, forecast: ChipForecast) -> None:
        span = forecast.high - forecast.low
        self._power_on = forecast.power_on
        self._far = span / 4
        self._near = span / 16
        self._last = self._previous = self._before = self._spike = self._jumping = 0.0
        self._repeats = self._doubts = self._trust = 0

    def accepts(self, reading: float) -> bool:
        if self._is_error_code(reading):
            return False
        if not self._repeats:
            self._last = self._previous = self._before = reading
        distance = abs(reading - self._last)
        waits = distance > (self._far if self._trust > 0 else self._near)
        is_confirmed = self._follow(reading)
        if self._jumping > 0.25 or (waits and not is_confirmed):
            return False
        if self._trust >= 0:
            self._trust = TRUSTED if distance > self._near else max(self._trust - 1, 0)
        elif waits:
            self._trust = 0
            return False
        self._last = reading
        return True

    def _is_error_code(self, reading: float) -> bool:
        if reading == self._power_on:
            return not self._repeats or abs(reading - self._last) > 1
        if not self._doubts:
            return False
        recurs = reading == self._spike and abs(reading - self._last) > self._near
        self._doubts = self._doubts - 1 if recurs else DOUBTS
        return recurs

    def _follow(self, reading: float) -> bool:
        """Notes spikes, and returns whether the reading confirms the previous, left-out one."""
        previous = self._previous
        before = self._before
        jumps = abs(reading - previous) > self._far
        self._previous = reading
        self._jumping += (jumps - self._jumping) / 16
        if self._repeats and reading == previous:
            self._repeats += 1
            return self._repeats >= REPEATS
        height = min(abs(previous - reading), abs(previous - before))
        if self._repeats < REPEATS and height > self._near >= abs(reading - before):
            self._spike = previous
            self._doubts = DOUBTS
            self._trust = -1
        self._before = previous
        self._repeats = 1
        return not jumps and previous != self._last


@attrs.frozen(eq=False)
class Present:
    """What turns the model's output for each example into a reading; see `Steps.output_units`."""

    readings: Float64Array
    typical: Float64Array

    def take(self, rows: IndexArray) -> Present:
        return Present(self.readings[rows], self.typical[rows])


class SensorBuilder(ExampleBuilder):
    """An example is a step, whose target is the change in the time ahead."""

    def __init__(self, schema: Schema) -> None:
        super().__init__(schema)
        assert schema.chip_forecast is not None
        self._forecast = schema.chip_forecast

    def examples(
        self,
        timeline: Timeline,
        given: FileFormat,
        *,
        needs_target: bool = True,
        first_row: int = 0,
    ) -> Examples:
        """Each ends at the row before the one that completes its target."""
        table = timeline.table
        (rows, _, steps, notes) = self._steps(timeline, given)
        kept = np.isfinite(steps.targets) & (steps.typical > 0)
        if not kept.any():
            raise TooFewRows(
                f"{table.source}: no example of {self._forecast.describe()}, which needs a "
                "reading at least that often, and readings that change; record longer"
            )
        found = as_dataset(table, self.schema, steps.inputs[kept], steps.targets[kept, None], notes)
        ends = rows[steps.target_rows[kept]] - 1
        return Examples(attrs.evolve(found, reach=AHEAD + 1), timeline, ends)

    def cut(
        self, timeline: Timeline, given: FileFormat, scale: Scale | None, most: int | None = None
    ) -> Cut:
        """As on a chip, each accepted reading has the inputs of the last step."""
        rows, readings, steps, _ = self._steps(timeline, given)
        places = np.arange(steps.rows[0], len(rows))[-(most or 0) :]
        last = np.searchsorted(steps.rows, places, "right") - 1
        features = Features(steps.inputs[last], np.zeros(len(last), np.int64))
        return rows[places], features, Present(readings[places], steps.output_units()[last])

    def first_needed(self, timeline: Timeline) -> int:
        times = timeline.elapsed
        if times is None:
            return super().first_needed(timeline)
        return int(np.searchsorted(times, times[-1] - history_s(self._forecast)))

    def read_inputs(self, path: Path, given: FileFormat, scale: Scale | None) -> Inputs:
        refuse("chip forecast", "model commands")

    def inputs(self, table: Table, given: FileFormat, scale: Scale | None) -> Inputs:
        refuse("chip forecast", "model commands")

    def _steps(
        self, timeline: Timeline, given: FileFormat
    ) -> tuple[IndexArray, Float64Array, Steps, list[str]]:
        """The accepted rows, their readings, their steps, and notes for the user."""
        forecast = self._forecast
        table = timeline.table
        times = timeline.elapsed
        check_columns(table, self.schema, given, needs_target=True)
        if times is None:
            raise DataError(f"{table.source}: a forecast needs a column with the time of each row")
        values, notes = read_values(table, self.schema, given)
        rows = np.flatnonzero(find_plausible(values[:, 0], forecast))
        within = f"{forecast.low:g} to {forecast.high:g} {forecast.unit}".strip()
        if not rows.size:
            raise TooFewRows(f"{table.source}: no {forecast.sensor} is within {within}; see --unit")
        if faults := int(np.isfinite(values).sum()) - len(rows):
            notes.append(
                f"{count_rows(faults)} with a jump, an error code or outside {within} left out"
            )
        steps = make_steps(times[rows], values[rows, 0], forecast)
        if not steps.rows.size:
            raise TooFewRows(f"{table.source}: too few readings of {forecast.sensor} to forecast")
        return rows, values[rows, 0], steps, notes
