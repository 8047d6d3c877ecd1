"""Finds sensors that are stuck, because they repeat one number for much longer than before.

Many columns rest for a reason: rain, a heating in summer, a machine that is off. So a number does
not count if it is 0 or at the edge of the column's range, or if most other columns rest as well.
A target can also stick again and again for a short time, which its inputs show.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Final

import numpy as np
from attrs import Factory, define
from numpy.typing import NDArray

from gossipfl.common.arrays import IndexArray, Mask, runs
from gossipfl.common.durations import WORDS, describe_duration
from gossipfl.common.time_units import DAY_S, HOUR_S, WEEK_S
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.dataset import Dataset, are_lessons, moments_of_rows
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.features import find_columns
from gossipfl.data.quality.checks.nonsense import MENDED
from gossipfl.data.quality.finding import Cause, Check, Finding, Reference
from gossipfl.data.quality.law import FAR, FIRST_ROWS, WIDTH_MAX, WRONG, Band, Law, marked, spread
from gossipfl.data.quality.sizes import COLUMNS_MAX, Lane
from gossipfl.data.schema import Schema
from gossipfl.data.table import Table, count_rows

Numbers = NDArray[Any]

# A stuck number lasts at least this many times as long as any before, and as the usual one.
LONGEST_TIMES: Final = 3
USUAL_TIMES: Final = 30
ROWS_MIN: Final = 50
# Changes of a column that show how long its numbers usually last.
CHANGES_MIN: Final = 30
# A target is held if it has this many runs of this many rows. As many with one number are a state.
HOLDS_MIN: Final = 3
HOLD_ROWS: Final = 4
# The labels beside a stuck input have this many times the usual squared error.
HARMED: Final = 2.0
# Its usual movement would cause at least this share of that error, unless the rows spoil the law.
CAUSED_SHARE: Final = 0.25
# Up to this many steps in the errors are changes of the law. A step makes at least this share of
# its height between this many rows before and after it, which a drift does not.
STEPS_MAX: Final = 3
STEP_SHARE: Final = 0.4
STEP_ROWS: Final = 5
# A stuck input can flicker between this many numbers, which fill this share of its rows.
FLICKER_NUMBERS: Final = 3
FLICKER_SHARE: Final = 0.9
# The numbers lie within this share of the column's usual range, and change at least this often.
FLICKER_WIDTH: Final = 0.02
FLICKERS_MIN: Final = 4


class Stuck(Check):
    """Examples have neither gaps nor all rows, so the reader of the files keeps the `Runs`."""

    def __init__(self, targets: Sequence[str] = ()) -> None:
        """targets: the names of the values, if their rows are to be judged."""
        self._targets = targets
        self._holding = ""

    def look(self, rows: Dataset, new: int | None) -> Iterator[Finding]:
        self._holding = ""
        has_values = rows.is_labelled and not rows.classification
        if not has_values or len(rows) < FIRST_ROWS or rows.features.shape[1] > WIDTH_MAX:
            return
        for place, name in enumerate(self._targets):
            if (found := _find_held(rows, place)) is None:
                continue
            is_held, band = found
            held = np.flatnonzero(is_held)
            pauses = np.diff(held)
            if len(rows) - held[-1] <= max(MENDED, LONGEST_TIMES * np.median(pauses[pauses > 1])):
                self._holding = name
            yield Finding(
                cause=Cause.NONSENSE,
                column=name,
                text=f"{count_rows(len(held))} in which {name} only repeats its last value",
                rows=is_held,
                among=partial(_among, band, place, rows.targets[held, place]),
            )
            return

    def compare(self, reference: Reference) -> Iterator[Finding]:
        if name := self._holding:
            yield Finding(cause=Cause.STUCK, column=name, text=f"{name} sticks again and again")
        for name, span in reference.stuck:
            yield Finding(cause=Cause.STUCK, column=name, text=f"{name} has not changed for {span}")


class StuckInputs(Check):
    """Finds stretches in which the labels have moved on without one of their inputs."""

    def __init__(self, schema: Schema, lanes: Sequence[Lane]) -> None:
        self._outputs = schema.outputs
        self._lanes = lanes if schema.windowing.length == 1 and schema.width <= WIDTH_MAX else ()
        self._frozen: list[str] = []
        # A model knows these gaps, such as an access point that is not heard in the next room.
        rules = schema.named_rules.items() if self._lanes else ()
        self._fills = {name: x.fill for name, x in rules if x.marked or x.is_fill_given}

    def look(self, rows: Dataset, new: int | None) -> Iterator[Finding]:
        self._frozen = []
        if not rows.is_labelled or len(rows) < FIRST_ROWS:
            return
        for lane in self._lanes:
            if finding := self._find(rows, lane):
                if finding.cause is Cause.FROZEN:
                    self._frozen.append(lane.name)
                yield finding
                assert finding.rows is not None
                rows = rows.take(np.flatnonzero(~finding.rows))

    def compare(self, reference: Reference) -> Iterator[Finding]:
        reported = dict(reference.stuck)
        for name in self._frozen:
            if name not in reported:
                text = f"{name} no longer changes, although the labels do"
                yield Finding(cause=Cause.STUCK, column=name, text=text)

    def _find(self, rows: Dataset, lane: Lane) -> Finding | None:
        readings = rows.features[:, lane.place].copy()  # adjacent numbers are faster
        fill = np.float32(self._fills.get(lane.name, np.nan))
        rests = [
            slice(start, end)
            for start, end in (*_constant_runs(readings), *_flickering_runs(readings))
            if start > 0  # the first rows can be older than the sensor
            and np.median(readings[start:end]) != fill
        ]
        if not rests or np.count_nonzero(np.diff(readings)) < FIRST_ROWS:
            return None
        is_moving = ~marked(rests, len(rows))
        law = Law.of(rows, is_moving, self._outputs)
        stuck = [rest for rest in rests if _is_stuck(law, rows, lane.place, rest, is_moving)]
        if not stuck:
            return None
        is_stuck = marked(stuck, len(rows))
        numbers = np.unique(readings[is_stuck])
        frozen_since = np.inf
        if is_stuck[-1] and rows.stamps is not None:
            frozen_since = moments_of_rows(rows)[min(x.start for x in stuck if x.stop == len(rows))]

        def among(others: Dataset) -> Mask:
            """Since the sensor froze, also labels that happen to fit would bend the model."""
            is_doubtful = law.are_wrong(others)
            if others.stamps is not None:
                is_doubtful |= moments_of_rows(others) > frozen_since
            return np.asarray(np.isin(others.features[:, lane.place], numbers) & is_doubtful)

        return Finding(
            cause=Cause.FROZEN if is_stuck[-1] else Cause.NONSENSE,
            column=lane.name,
            text=f"{count_rows(int(is_stuck.sum()))} in which {lane.name} was stuck or missing",
            rows=is_stuck,
            among=among,
        )


def _is_stuck(law: Law, rows: Dataset, place: int, rest: slice, is_moving: Mask) -> bool:
    """Whether the labels move on during a rest, as only the input's hidden movement explains.

    Large errors alone show nothing. Other things can happen mostly while a slow quantity rests.
    """
    resting = rows.take(spread(np.arange(rest.start, rest.stop)))
    others = rows.features[spread(np.flatnonzero(is_moving))]
    if not (_keeps_moving(resting.targets) and law.relies_on(others, place)):
        return False
    # Rows do no harm if a law can learn them together with the others.
    taught = Law.of(rows, is_moving | marked([rest], len(rows)), len(law.level))
    labels = resting.target_matrix(len(law.level))
    expected = law.answer(resting.features)
    errors = [labels - expected, labels - taught.answer(resting.features)]
    if not rows.classification:
        errors = [*map(_without_steps, errors)]
    unexplained = min(each.var(0).sum() for each in (labels, *errors))

    # Where the input would be if it had left its last reading as fast as it does elsewhere.
    moving = rows.features[is_moving, place]
    rng = np.random.default_rng(0)
    firsts = rng.integers(len(moving), size=len(resting))
    lags = rng.integers(rest.stop - rest.start, size=len(resting))
    lasts = np.minimum(firsts + lags, len(moving) - 1)
    before = rows.features[rest.start - 1, place]
    resting.features[:, place] = before + moving[lasts] - moving[firsts]
    effect = np.square(law.answer(resting.features) - expected).mean(0).sum()
    is_grave = effect > WRONG * law.usual and law.is_shifted_in(taught, others)
    return bool(
        unexplained > HARMED * law.usual and (effect > CAUSED_SHARE * unexplained or is_grave)
    )


def _constant_runs(readings: Numbers) -> Iterator[tuple[int, int]]:
    """The start and end of each odd run of one number, unless that is at an end of the range."""
    for start, end in zip(*_odd_runs(readings, USUAL_TIMES), strict=True):
        if readings.min() < readings[start] < readings.max():
            yield start, end


def _flickering_runs(readings: Numbers) -> Iterator[tuple[int, int]]:
    """The same for runs in which only the last digit changes. These runs can overlap."""
    sample = np.unique(readings[spread(np.arange(len(readings)))])
    margin = len(sample) // 20
    width = FLICKER_WIDTH * (float(sample[-1 - margin]) - float(sample[margin]))
    if not width > 0:
        return
    # Numbers within `width` of each other share a cell in one of two staggered grids.
    for shift in (0.0, 0.5):
        cells = np.floor(readings / (2 * width) + shift)
        for start, end in zip(*_odd_runs(cells, USUAL_TIMES), strict=True):
            run = readings[start:end]
            rests = np.array([0, readings.min(), readings.max()])
            if np.abs(rests - np.median(run)).min() > 2 * width and _flickers(run):
                yield start, end


def _flickers(run: Numbers) -> bool:
    """A sound sensor on a steady quantity has noise, and so it shows more numbers."""
    counts = np.sort(np.unique(run, return_counts=True)[1])
    has_few_numbers = counts[-FLICKER_NUMBERS:].sum() >= FLICKER_SHARE * len(run)
    return bool(has_few_numbers and np.count_nonzero(np.diff(run)) >= FLICKERS_MIN)


def _without_steps(errors: Numbers) -> Numbers:
    """The errors f64[n, k] around their levels between a few steps, by binary segmentation.

    A change of the law moves the errors once. Beside a stuck input they keep moving.
    """
    parts = [errors]
    for _ in range(STEPS_MAX):
        steps = [_find_step(part) for part in parts]
        best = int(np.argmax([gain for gain, _ in steps]))
        gain, row = steps[best]
        if not gain:
            break
        parts[best : best + 1] = np.split(parts[best], [row])
    return np.concatenate([part - part.mean(0) for part in parts])


def _find_step(errors: Numbers) -> tuple[float, int]:
    """The sum of squares that the best step explains, or 0 without one, and the row after it."""
    count = len(errors)
    if count < 2:
        return 0.0, 0
    before = np.arange(1, count)
    sums = (errors - errors.mean(0)).cumsum(0)[:-1]
    gains = np.square(sums).sum(1) * count / (before * (count - before))
    row = int(gains.argmax()) + 1
    height = errors[row:].mean(0) - errors[:row].mean(0)
    jump = errors[row:][:STEP_ROWS].mean(0) - errors[:row][-STEP_ROWS:].mean(0)
    is_sudden = jump @ height >= STEP_SHARE * (height @ height)
    return (float(gains.max()), row) if is_sudden else (0.0, 0)


def _keeps_moving(labels: Numbers) -> bool:
    """One event, or a program that corrects an answer, changes the label only once or twice."""
    changes = (labels[1:] != labels[:-1]).reshape(len(labels) - 1, -1).any(1)
    return bool(changes.sum() >= HOLDS_MIN)


def _find_held(rows: Dataset, place: int) -> tuple[Mask, Band] | None:
    """The rows that repeat a sound value after its inputs have moved on, and the others' band."""
    starts, ends = _odd_runs(rows.targets[:, place], HOLD_ROWS)
    is_logged = ~are_lessons(rows)[starts]  # a program that holds a setpoint means it
    starts = starts[is_logged]
    ends = ends[is_logged]
    is_held = np.zeros(len(rows), np.bool_)
    for start, end in zip(starts, ends, strict=True):
        is_held[start + 1 : end] = True
    if len(starts) < HOLDS_MIN or (~is_held).sum() < FIRST_ROWS:
        return None
    band = Band.fit(rows.take(spread(np.flatnonzero(~is_held))))
    begins_right = ~_are_wrong(band, place, rows.take(starts))
    turns_wrong = _are_wrong(band, place, rows.take((starts + ends) // 2))
    holds = (begins_right & turns_wrong).sum()
    return (is_held, band) if holds >= max(HOLDS_MIN, len(starts) / 2) else None


def _odd_runs(values: Numbers, times: int) -> tuple[IndexArray, IndexArray]:
    """The starts and ends of runs of `times` the usual length, except for rests and limits."""
    starts, lengths = runs(values)
    # Most runs of a live sensor have one row, and counting them is much faster than a median.
    usual = 1.0 if 2 * np.count_nonzero(lengths == 1) > len(lengths) else np.median(lengths)
    long = np.flatnonzero(lengths >= times * usual)
    long = long[values[starts[long]] != 0]
    _, kinds, counts = np.unique(values[starts[long]], return_inverse=True, return_counts=True)
    odd = long[counts[kinds] < HOLDS_MIN]
    return starts[odd], starts[odd] + lengths[odd]


def _are_wrong(band: Band, place: int, rows: Dataset) -> Mask:
    return np.abs(band.errors(rows)[:, place]) > FAR / 2


def _among(band: Band, place: int, held: Numbers, rows: Dataset) -> Mask:
    return np.isin(rows.targets[:, place], held) & _are_wrong(band, place, rows)


@define
class Run:
    """The newest rows of a column, in which its number is the same.

    since_s, newest_s: time of the first and the last row. None if rows have no times.
    rows: number of these rows. earlier: number of the rows before.
    changes: how often the number changed before.
    longest: most rows that had one number before, except for 0, which often means rest.
    numbers: some of those before, sorted, with the smallest and the largest.
    """

    value: float
    since_s: float | None
    newest_s: float | None
    rows: int = 0
    earlier: int = 0
    changes: int = 0
    longest: int = 0
    numbers: Numbers = Factory(lambda: np.zeros(0))

    def extend(self, values: Numbers, times: Numbers | None) -> None:
        """Add newer rows, f[n] without missing readings, n >= 1."""
        starts = np.flatnonzero(np.diff(values, prepend=np.asarray(self.value, values.dtype)) != 0)
        if starts.size:
            lasted = np.diff(np.concatenate([[-self.rows], starts]))
            past = np.unique(np.concatenate([self.numbers, [self.value], values[: starts[-1]]]))
            self.numbers = np.append(past[:-1][:CHANGES_MIN], past[-1])
            is_zero = np.concatenate([[self.value], values[starts[:-1]]]) == 0
            self.longest = max(self.longest, int(lasted[~is_zero].max(initial=0)))
            self.changes += starts.size
            self.earlier += self.rows + int(starts[-1])
            self.rows, self.value = 0, float(values[-1])
            self.since_s = None if times is None else float(times[starts[-1]])
            values = values[starts[-1] :]
        self.rows += len(values)
        self.newest_s = None if times is None else float(times[-1])

    @property
    def lasts(self) -> bool:
        """Whether the number has been the same for much longer than before."""
        usual = self.earlier / max(1, self.changes)
        least = max(ROWS_MIN, LONGEST_TIMES * self.longest, USUAL_TIMES * usual)
        # Rows without times can be sorted by a setting, which has few numbers.
        is_long = (
            len(self.numbers) > CHANGES_MIN if self.since_s is None else self.lasted_s >= DAY_S
        )
        return is_long and self.rows >= least and not self.rests

    @property
    def rests(self) -> bool:
        """Whether the number is 0 or at the edge of the range."""
        return self.value == 0 or not (
            self.numbers.size and self.numbers[0] < self.value < self.numbers[-1]
        )

    @property
    def lasted_s(self) -> float:
        """Seconds since the latest change. 0 if rows have no times."""
        return (self.newest_s or 0.0) - (self.since_s or 0.0)


class Runs:
    """The newest run of each column of a device."""

    def __init__(self, schema: Schema) -> None:
        self._schema = schema
        self._runs: dict[str, Run] = {}

    def read(self, timeline: Timeline, given: FileFormat, fresh: Mask | None = None) -> None:
        """Add the rows of a file.  fresh: which ones have not been read before; default: all."""
        columns = measured(timeline.table, self._schema, given)
        times = None if timeline.daily else timeline.times
        if fresh is not None and not fresh.all():
            columns = {name: values[fresh] for name, values in columns.items()}
            times = None if times is None else times[fresh]
        self.extend(columns, times)

    def extend(self, columns: Mapping[str, Numbers], times: Numbers | None) -> None:
        """Add newer rows.  columns: f[n] by name, NaN for missing readings.  times: seconds f64[n].

        Rows that are older than the newest one are ignored, as of files that come late.
        """
        for name, values in columns.items():
            there = ~np.isnan(values)
            run = self._runs.get(name)
            if run is not None and run.newest_s is not None and times is not None:
                there &= times > run.newest_s
            if not there.any():
                continue
            own = None if times is None else times[there]
            if run is None:
                first_s = None if own is None else float(own[0])
                run = self._runs[name] = Run(float(values[there][0]), first_s, first_s)
            run.extend(values[there], own)

    def stuck(self) -> dict[str, Run]:
        """The columns whose sensor seems to be stuck."""
        varying = {name: run for name, run in self._runs.items() if run.changes >= CHANGES_MIN}
        resting = sum(run.rests and run.rows >= ROWS_MIN for run in varying.values())
        is_off = 2 * resting >= len(varying)
        return {name: run for name, run in varying.items() if run.lasts and not is_off}

    def spans(self) -> tuple[tuple[str, str], ...]:
        """See `Dataset.stuck`."""
        return tuple((name, _span(run)) for name, run in self.stuck().items())


def _span(run: Run) -> str:
    if run.lasted_s >= 2 * HOUR_S:
        return describe_duration(run.lasted_s, ((WEEK_S, "weeks"), *WORDS))
    return "a day" if run.lasted_s else f"{run.rows:,} rows"


def measured(table: Table, schema: Schema, given: FileFormat) -> dict[str, Numbers]:
    """The cluster's columns of measured numbers f[n], NaN for missing readings, by name."""
    if len(schema.row_columns) > COLUMNS_MAX:
        return {}
    found = find_columns(table.names, schema, given) if schema.row_columns else {}
    rules = schema.named_rules
    by_name = {column.name: column for column in table.columns}
    columns = {
        name: by_name[own]
        for name, own in found.items()
        if own and name not in schema.increases and rules[name].kind == "number"
    }
    return {name: each.numbers() for name, each in columns.items() if each.kind == "numbers"}
