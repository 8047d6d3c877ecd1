"""Forecasts the next hours from the newest readings of a node."""

import math
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Final
from zoneinfo import ZoneInfo

import numpy as np
from attrs import define, evolve, field
from numpy.typing import NDArray

from gossipfl.answers.trained import TaskState, TrainedModel
from gossipfl.common.arrays import Float64Array, pack_floats, unpack_floats
from gossipfl.data.cells.zones import local_offsets, steps_at
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError, StateError, TooFewRows
from gossipfl.learning.own.gain import node_gain
from gossipfl.learning.verdicts import Gain
from gossipfl.tasks.forecasting.builder import table_series
from gossipfl.tasks.forecasting.forecasts import Forecast, baseline_after, baseline_errors, forecast
from gossipfl.tasks.forecasting.intervals import LEVEL
from gossipfl.tasks.forecasting.outlook import history_s
from gossipfl.tasks.forecasting.past_errors import PARTS, restore
from gossipfl.tasks.forecasting.series import Series
from gossipfl.tasks.live.predictions import Ahead, NewestRow, Prediction, Stretch
from gossipfl.tasks.live.predictor import KEPT, Predictor, RecentRows, Setup

# Seconds between two looks at a file that changes. A forecast needs two months of readings, and its
# steps are half an hour or longer.
READ_S: Final = 300.0
# A model that has learnt for this share of rounds more makes another forecast.
MORE_ROUNDS: Final = 1.2
# Seconds after which the errors of the baseline on the device's own readings are counted again.
BASELINE_S: Final = 86_400.0

# Two weeks of hours.
STEPS_MAX: Final = 336


def _no_steps() -> Float64Array:
    return np.zeros((2, 0))


@define(eq=False)
class _RecentGain:
    """Scores one forecast at a time, so that each step counts once. Forecasts are made before
    their readings exist, so the network cannot have learnt these.

    errors: f64[2, n], of the newest steps with the network and without it.
    waiting: f64[2, steps], the values of the forecast that is not over yet.
    first: its first slot, as in `Series`.
    scored: the number of steps since the node's start.
    """

    errors: Float64Array = field(factory=_no_steps)
    waiting: Float64Array = field(factory=_no_steps)
    first: int = 0
    scored: int = 0

    def add(self, found: Forecast, first: int) -> None:
        """Remember a forecast, unless another one waits.  first: its first slot."""
        if not self.waiting.size or first <= self.first:  # a clock can have been set back
            self.waiting = np.stack([found.values, found.alone])
            self.first = first

    def compare(self, series: Series) -> None:
        """Score the waiting forecast if its steps are over."""
        start = self.first - series.first
        end = start + self.waiting.shape[1]
        if not self.waiting.size or end > series.newest + 1:
            return
        if start >= 0:
            truth = series.values[start:end]
            errors = (self.waiting - truth)[:, np.isfinite(truth)]
            self.errors = np.hstack([self.errors, errors])[:, -STEPS_MAX:]
            self.scored += errors.shape[1]
        self.waiting = _no_steps()

    def gain(self, unit: str) -> Gain:
        together, alone = np.square(self.errors)
        window = max(1, self.scored / STEPS_MAX)
        return node_gain(together, alone, is_share=False, unit=unit, basis="last", window=window)

    def encode(self) -> tuple[bytes, bytes, int]:
        """Plain values, for the next start."""
        return pack_floats(self.errors), pack_floats(self.waiting), self.first


def _restore_gain(stored: Any) -> _RecentGain:
    """The reverse of `encode`. Anything else gives an empty one.

    Only forecasts count that were made before their readings existed, and each step is scored once.
    """
    try:
        errors, waiting, first = stored
        return _RecentGain(_unpack(errors), _unpack(waiting), int(first))
    except ValueError, TypeError, OverflowError:
        return _RecentGain()


def _unpack(packed: bytes) -> Float64Array:
    values = unpack_floats(packed).astype(np.float64).reshape(2, len(packed) // 8)
    if not np.isfinite(values).all():
        raise ValueError("errors are finite")
    return values


class Forecaster(Predictor):
    """Its newest row is the newest reading."""

    def __init__(self, setup: Setup) -> None:
        super().__init__(setup)
        stored = setup.kept.get(KEPT)
        self._errors = restore(stored, self._schema)
        self._gain = _restore_gain(stored[PARTS:] if isinstance(stored, list | tuple) else None)
        self._read: Mapping[str, object] = {}
        self._read_s = -math.inf
        self._rounds = 0
        self._ahead: Ahead | None = None
        self._counted_s = -math.inf
        self._maintenance = setup.maintenance

    def look(self, model: TrainedModel, rounds: int, now_s: float) -> None:
        """Read new rows, and forecast the hours after them."""
        schema = self._schema
        given = self._rows.format
        if self.newest is not None and abs(now_s - self._read_s) < READ_S:
            return
        try:
            files = self._rows.stamps()
            if files == self._read and rounds < MORE_ROUNDS * self._rounds:
                return
            series = read_recent_series(self._rows, schema)
            sound = _without(series, self._maintenance(), given.zone)
            self._errors.compare(sound)
            self._gain.compare(sound)
            self._count_baseline(sound, now_s)
            model = evolve(model, state=self._errors.intervals(self._schema, rounds))
            found = forecast(model, series, given=given)
        except DataError:  # reported by the folder watcher
            self.newest = None
            return
        self._read = files
        self._read_s = now_s
        self._rounds = rounds
        first = series.first + series.newest + 1
        self._errors.add(found, first, series.per_day)
        self._gain.add(found, first)
        self._ahead = self._describe(found, series)
        self.newest = _newest(series, schema.target[0], self._ahead, now_s)

    def _count_baseline(self, series: Series, now_s: float) -> None:
        """A cluster without a file has no errors in its schema. The own readings replace it."""
        schema = self.manifest.schema
        if not schema.errors and abs(now_s - self._counted_s) >= BASELINE_S:
            with suppress(TooFewRows):
                counts: Any = baseline_errors(series, schema)
                self._schema = evolve(schema, errors=counts)
                self._counted_s = now_s

    def state(self, rounds: int) -> TaskState | None:
        """What earlier forecasts say about the errors of the next one."""
        try:
            return self._errors.intervals(self._schema, rounds)
        except StateError:  # nothing is known yet
            return None

    def gain(self) -> Gain:
        """The errors of recent forecasts with the cluster's network, and of the baseline alone."""
        return self._gain.gain(self._schema.units[0])

    def _describe(self, found: Forecast, series: Series) -> Ahead:
        steps = found.steps
        places = [place for place, _ in steps]
        inside, readings = self._errors.sums[2:4].tolist()
        first = steps[0][1]
        end = series.newest + 1
        over = int((first.hour * 3600 + first.minute * 60) // series.step_s)
        return Ahead(
            times=tuple(time.isoformat() for _, time in steps),
            times_s=tuple(time.timestamp() for _, time in steps),
            values=_rounded(found.values[places]),
            low=_rounded(found.low[places]),
            high=_rounded(found.high[places]),
            day=None if found.day is None else _rounded(np.array(found.day)),
            step_s=self._schema.step_s,
            level=LEVEL,
            held=inside / readings if readings else None,
            beside_usual=self._errors.beside_usual,
            unknown=series.unknown_ahead(len(found.values)),
            earlier=_rounded(series.filled[end - over : end]),
            later=() if found.day is None else self._rest_of(first.toordinal() + 1, series),
        )

    def _rest_of(self, day: int, series: Series) -> tuple[float, ...]:
        """The baseline in the steps of a day that follow the forecast. Clocks can change.

        day: as from `date.toordinal`.
        """
        schema = self._schema
        times = series.times_ahead(schema.ahead + np.arange(2 * series.per_day))
        steps = steps_at(times, self._rows.format.zone, series.standard_s)
        places = [place for place, time in steps if time.toordinal() == day]
        if not places or series.unknown_ahead(schema.ahead + places[-1] + 1):
            return ()
        return _rounded(baseline_after(series, schema, places[-1] + 1)[places])

    def describe(self, now_s: float) -> tuple[Prediction, ...]:
        """The forecast for the present hour, with those after it."""
        schema = self._schema
        ahead = self._ahead
        assert ahead is not None
        present = max(0, int(np.searchsorted(ahead.times_s, now_s, side="right")) - 1)
        is_over = now_s >= ahead.times_s[-1] + ahead.step_s  # no readings for two days
        value = None if is_over else ahead.values[present]
        (target,) = schema.target
        (unit,) = schema.units
        return (Prediction(task="forecasting", target=target, value=value, unit=unit, ahead=ahead),)

    def encode(self) -> tuple[Any, ...]:
        return *self._errors.encode(), *self._gain.encode()


def read_recent_series(rows: RecentRows, schema: Schema) -> Series:
    """The last days of a source, as far as a forecast needs them. Raises DataError."""
    with suppress(TooFewRows):
        for table in rows.ends(history_s(schema)):
            series = table_series(table, schema, rows.format)
            if series.newest * schema.step_s >= history_s(schema):
                return series
    return table_series(rows.whole(), schema, rows.format)


def _without(series: Series, stretches: Sequence[Stretch], zone: ZoneInfo | None) -> Series:
    """The same with missing values in the slots that overlap these Unix times."""
    if not stretches:
        return series
    starts = (series.first + np.arange(len(series), dtype=np.float64)) * series.step_s
    starts -= local_offsets(starts, zone) if series.standard_s is None else series.standard_s
    values = series.values.copy()
    for since_s, until_s in stretches:
        values[(starts < until_s) & (starts + series.step_s > since_s)] = np.nan
    return evolve(series, values=values)


def _newest(series: Series, name: str, ahead: Ahead, now_s: float) -> NewestRow:
    reading = float(series.values[series.newest])
    row_s = min(ahead.times_s[0] - ahead.step_s, now_s)
    return NewestRow(row_s=row_s, readings={name: reading})


def _rounded(values: NDArray[np.float64]) -> tuple[float, ...]:
    return tuple(float(f"{value:.4g}") for value in values)
