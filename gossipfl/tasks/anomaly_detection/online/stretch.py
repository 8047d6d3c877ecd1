"""Scores some successive rows of a node, and explains those that are anomalous."""

import math
from collections.abc import Callable, Mapping
from copy import deepcopy
from functools import partial
from typing import Final

import attrs
import numpy as np
from attrs import frozen

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask, stretches
from gossipfl.data.cells.wallclock import PAUSE_STEPS
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.features import readings_of
from gossipfl.data.schema import Schema
from gossipfl.data.store.recent import Recent
from gossipfl.tasks.anomaly_detection.between import find_spikes
from gossipfl.tasks.anomaly_detection.detectors.detector import Scores
from gossipfl.tasks.anomaly_detection.detectors.forecasts import forecast_errors
from gossipfl.tasks.anomaly_detection.detectors.frozen import Repeats
from gossipfl.tasks.anomaly_detection.detectors.normal import NormalReadings
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.scorer import (
    Scorer,
    counted,
    expected_of,
    frozen_rows,
    offsets,
)
from gossipfl.tasks.anomaly_detection.detectors.scores import SPAN
from gossipfl.tasks.anomaly_detection.detectors.states import PATIENCE
from gossipfl.tasks.anomaly_detection.detectors.stays import RESTING_SHARE
from gossipfl.tasks.anomaly_detection.expectations import possible, possible_ends
from gossipfl.tasks.anomaly_detection.features import CIRCLE
from gossipfl.tasks.anomaly_detection.online.events import Explained, Origin, ScoredRow
from gossipfl.tasks.anomaly_detection.online.normal_rows import Forecasts
from gossipfl.tasks.anomaly_detection.readings import Measured, lasts, scored_names
from gossipfl.tasks.anomaly_detection.slow_logs import hold_rows

# A row also counts as anomalous if one of up to this number of rows before it was.
LASTS: Final = SPAN
# Rows before an event in which its cause can have begun.
TRACED_ROWS: Final = 60
# A departure explains an event if it is longer than this share of the normal ones.
LONGER_SHARE: Final = 0.9


@frozen
class Departure:
    """rows: number of the last rows in which the column was away from the reading `rest`."""

    column: int
    rows: int
    rest: float


def first_after_pause(times: Float64Array, step_s: float) -> int:
    """The place of the first row after the last pause, or 0. No departure spans a pause."""
    pauses = np.flatnonzero(np.diff(times) > PAUSE_STEPS * step_s)
    return int(pauses[-1]) + 1 if len(pauses) else 0


def find_departure(normal: Float32Array, last: Float32Array) -> Departure | None:
    """The longest unusual one that lasts until the end of the rows `last`. Both are f32[n, k].

    A short opening is normal, so detectors notice a long one only by what follows from it: minutes
    later, and in the temperature or the power.
    """
    found = []
    for column, (usual, own) in enumerate(zip(normal.T, last.T, strict=True)):
        known = usual[~np.isnan(usual)]
        rest = float(np.median(known)) if len(known) else np.nan
        if not len(known) or (known == rest).mean() < RESTING_SHARE:
            continue
        # A lost reading does not end a departure, unless it is the newest one.
        latest = np.maximum.accumulate(np.where(np.isnan(own), 0, np.arange(len(own))))
        is_away = np.abs(own[[*latest[:-1], -1]] - rest) > 0
        # A column that was away all the time, such as a new setting, has not begun this event.
        rows = int(is_away[::-1].argmin())
        lengths = [end - start for start, end in stretches(known != rest)]
        if rows > (np.quantile(lengths, LONGER_SHARE) if lengths else 0):
            found.append(Departure(column, rows, rest))
    return max(found, key=lambda each: each.rows, default=None)


@attrs.frozen(eq=False)
class NewRows:
    """part: the examples to score, with earlier ones on which their scores depend.

    measured: of these.  places, times: of the new ones in the part, and their Unix times.
    given: the format of the file.
    """

    recent: Recent
    part: slice
    measured: Measured
    places: IndexArray
    times: Float64Array
    given: FileFormat


class ScoredStretch:
    """scores, is_anomaly: of all rows of the part.  counter: has counted their repeats."""

    def __init__(
        self,
        model: UsableModel,
        profile: NormalProfile,
        rows: NewRows,
        counter: Repeats,
        discounted: Callable[[Scores], Scores],
    ) -> None:
        """counter: has counted the rows before the part.  discounted: can lower the scores."""
        self._schema = model.manifest.schema
        self._profile = profile
        self._rows = rows
        self._before = counter
        self._discounted = discounted
        self._values = rows.recent.values[rows.part]
        lines = rows.recent.rows[rows.part]
        self._errors = forecast_errors(model.outputs(self._values), rows.measured.forecast, lines)
        self._undiscounted = self._scored_by(profile)
        self.scores = discounted(self._undiscounted)
        self._without = {frozenset[int](): self.scores}
        self.counter = deepcopy(counter)
        repeats = self.counter.count(counted(profile, rows.measured.lanes))
        self._repeats = repeats[:, :0] if profile.readings is None else repeats
        self._frozen_s = self._schema.step_s * frozen_rows(profile, rows.measured.lanes, repeats)
        self._spikes: list[tuple[ScoredRow, Callable[[], Explained]]] = []
        self._hold = hold_rows(self._schema.step_s)
        self.is_anomaly: Mask = lasts(self.scores.is_anomaly | self._find_spikes(), self._hold)

    def _scored_by(self, profile: NormalProfile) -> Scores:
        measured = self._rows.measured
        scorer = Scorer(profile, deepcopy(self._before))
        return scorer.scores(self._errors, measured.lanes.copy(), measured.whole)

    def anomalous_alone(self, profile: NormalProfile | None) -> Mask:
        """The anomalies without any discount.  profile: replaces the one that scored the rows."""
        scores = self._undiscounted if profile is None else self._scored_by(profile)
        return scores.is_anomaly

    def _scored(self, without: frozenset[int]) -> Scores:
        """Forecasts from a faulty column are wrong in all others, so they do not count."""
        if without not in self._without:
            lanes = self._rows.measured.lanes.copy()
            lanes[:, [*without]] = np.nan
            errors = np.full_like(self._errors, np.nan)
            scorer = Scorer(self._profile, deepcopy(self._before))
            found = scorer.scores(errors, lanes, self._rows.measured.whole)
            self._without[without] = self._discounted(found)
        return self._without[without]

    def telling(self) -> list[ScoredRow]:
        """The new rows that can change an event, in the order of time."""
        places = self._rows.places
        times = self._rows.times
        # Rows before a normal row change nothing if they are normal themselves.
        matters = self.is_anomaly[places] | np.append(True, self.is_anomaly[places[:-1]])
        matters[-1] = True
        found = [*map(self._row, places[matters].tolist(), times[matters].tolist(), strict=False)]
        found += [x for x, _ in self._spikes if x.time_s <= times[-1] + 2 * self._schema.step_s]
        return sorted(found, key=lambda row: row.time_s)

    def _row(self, place: int, time_s: float, without: frozenset[int] = frozenset()) -> ScoredRow:
        scores = self._scored(without)
        column = int(scores.column[place])
        is_anomaly = self.is_anomaly[place]
        if without:
            is_anomaly = (scores.score[max(0, place - self._hold) : place + 1] >= 1).any()
        return ScoredRow(
            time_s=time_s,
            is_anomaly=bool(is_anomaly),
            score=float(scores.score[place]),
            column=column,
            rows=self.before(place),
            frozen_s=float(self._frozen_s[place, column]),
            reading=float(self._rows.measured.lanes[place, column]),
            still=self._still(place, column),
            without=partial(self._row, place, time_s) if self._profile.readings else None,
        )

    def _still(self, place: int, column: int) -> tuple[tuple[int, float], ...]:
        """See `ScoredRow`. Columns that may rest at their reading are not among them."""
        known = self._profile.readings
        lanes = self._rows.measured.lanes[place]
        if known is None or not self._frozen_s[place, column]:
            return ()
        is_still = self._repeats[place, : known.columns] >= self._repeats[place, column]
        is_still &= ~known.frozen.may_rest(lanes)
        return tuple((at, float(lanes[at])) for at in np.flatnonzero(is_still).tolist())

    def before(self, place: int) -> Forecasts:
        """The rows whose errors make the score of this one."""
        start = max(1, place - SPAN + 1)
        last = tuple(self._repeats[place].tolist())
        targets = self._rows.measured.inputs[start : place + 1]
        return Forecasts(self._values[start - 1 : place], targets, repeats=last)

    def _find_spikes(self) -> Mask:
        """Keep the anomalous rows between the examples. Returns the examples before them."""
        rows = self._rows
        found = np.zeros(len(self._values), np.bool_)
        spikes = find_spikes(rows.measured.between, self._schema, self._profile)
        times = None if spikes is None else spikes.timeline.unix_times(rows.given.zone)
        if spikes is None or times is None:
            return found
        steps = rows.recent.rows[rows.part]
        own = spikes.measured
        off = offsets(self._profile, spikes.scores, np.full_like(own.inputs, np.nan), own.lanes)

        def explain(spike: int, column: int) -> Explained:
            table = spikes.timeline.table.take(spikes.places[[spike]])
            readings = readings_of(table, self._schema, rows.given)
            return explained(
                self._schema, self._profile.readings, column, readings, float(off[spike, column])
            )

        for spike in np.flatnonzero(np.isin(spikes.steps, steps)).tolist():
            place = int(spikes.steps[spike] - steps[0])
            column = int(spikes.scores.column[spike])
            row = ScoredRow(
                time_s=float(times[spikes.places[spike]]),
                is_anomaly=True,
                score=float(spikes.scores.score[spike]),
                column=column,
                rows=Forecasts(self._values[[place]], own.inputs[[spike]]),
            )
            found[place] = True
            self._spikes.append((row, partial(explain, spike, column)))
        return found

    def explain(self, row: ScoredRow) -> Explained:
        """What was expected of the column of one of the `telling` rows, and its reading."""
        if (place := self._place(row)) is None:
            return next(explain() for spike, explain in self._spikes if spike is row)
        last = slice(max(0, place - PATIENCE - SPAN), place + 1)
        scores = self.scores.take(last)
        scores = attrs.evolve(scores, column=np.full_like(scores.column, row.column))
        off = offsets(self._profile, scores, self._errors[last], self._rows.measured.lanes[last])
        return self._explained(place, row.column, float(off[-1, row.column]))

    def trace(self, normal: Forecasts | None, row: ScoredRow) -> Origin | None:
        """The departure from these normal rows that has led to a row, if there is one."""
        times = self._rows.recent.times
        place = self._place(row)
        known = self._profile.readings
        if normal is None or times is None or place is None or known is None:
            return None
        times = times[self._rows.part][: place + 1]
        first = max(0, place - TRACED_ROWS)
        first += first_after_pause(times[first:], self._schema.step_s)
        last = self._rows.measured.lanes[first : place + 1, : len(known.limits)].copy()
        last[:, [*known.causes, *known.ignored]] = np.nan
        found = find_departure(normal.lanes(self._schema)[:, : last.shape[1]], last)
        if found is None:
            return None
        told = self._explained(place, found.column, last[-1, found.column] - found.rest)
        return float(times[-found.rows]), found.column, told

    def _place(self, row: ScoredRow) -> int | None:
        """None for a row between two examples."""
        if any(spike is row for spike, _ in self._spikes):
            return None
        return int(self._rows.places[(self._rows.times == row.time_s).argmax()])

    def _explained(self, place: int, column: int, off: float) -> Explained:
        # Forecasts can be of changes. The owner knows readings.
        table = self._rows.recent.row(self._rows.part.start + place)
        readings = readings_of(table, self._schema, self._rows.given)
        own = self._rows.measured
        name = scored_names(self._schema)[column]
        if name in self._schema.target:
            added = float(own.readings[place, column])
        else:
            added = float(own.lanes[place, column]) + self._schema.named_rules[name].offset
        return explained(self._schema, self._profile.readings, column, readings, off, added)

    def newest_offsets(self) -> tuple[dict[int, float], list[int]]:
        """Those of the newest row's anomalous columns, worst first, and the possible causes."""
        known = self._profile.readings
        scores = self.scores
        lanes = self._rows.measured.lanes
        if known is None or scores.score[-1] < 1:
            return {}, []
        last = known.offsets(lanes[-SPAN:])[-1]
        order = np.argsort(-scores.columns[-1]).tolist()
        found = {at: float(last[at]) for at in order if scores.columns[-1, at] >= 1}
        # A faulty reading also raises the scores of the healthy columns that it predicts.
        is_suspect = scores.suspects[-1] | (np.abs(known.limits.beyond(lanes[-1:])[0]) > 0)
        return found, [at for at in found if is_suspect[at] or at == scores.column[-1]]


def explained(
    schema: Schema,
    normal: NormalReadings | None,
    place: int,
    readings: Mapping[str, float],
    off: float,
    added: float = math.nan,
) -> Explained:
    """The expected and the measured reading of a column.  off: their difference.

    added: the column's increase in this row, which stands for the reading of a total.
    """
    name = scored_names(schema)[place]
    total = None
    if name in schema.increases:
        total = readings.get(name)
        readings = {} if math.isnan(added) else {name: added}
    reading = np.array(readings.get(name, math.nan))
    ends = possible_ends(schema, normal)[:, place]
    found = float(possible(expected_of(reading, np.array(off)), reading, ends))
    if schema.kind_of(name) == "angle":
        found %= float(CIRCLE)
    return Explained(None if math.isnan(found) else found, readings.get(name), total)
