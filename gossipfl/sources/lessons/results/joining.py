"""Makes the training examples that a log would give if it had the results in its cells."""

import math
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Final

import numpy as np
from attrs import Factory, define, evolve

from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.common.time_units import DAY_S
from gossipfl.data.builder import CONTEXT_ROWS
from gossipfl.data.cleaning.measures import with_units
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.cursors.files import Stamp, data_files, rotated_logs
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.blanks import are_blank
from gossipfl.data.preprocessing.examples import WHOLE_ROWS, Examples
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.recorded import is_recorded
from gossipfl.data.results.lesson_time import lesson_time
from gossipfl.data.results.matching import (
    Key,
    Result,
    find_owners,
    find_rows,
    step_of,
    with_results,
)
from gossipfl.data.row_keys import mixed
from gossipfl.data.sampling.origin import Arrival, arrival_of
from gossipfl.data.sources import load
from gossipfl.data.store.ends import Ends
from gossipfl.data.table import Table
from gossipfl.errors import DataError, TooFewRows
from gossipfl.sources.lessons.calls.examples import LessonExamples, LessonGroups, unknown_value
from gossipfl.sources.lessons.result_values import is_new_class
from gossipfl.sources.lessons.results.store import Overflow
from gossipfl.sources.source import Source
from gossipfl.sources.taught import Lack
from gossipfl.tasks.registry import task_of

# Changes the keys of joined rows. Otherwise the reader of the log would take its own for repeated.
_SALT: Final = np.uint64(0x726573756C7473)
# Returns all results that count from one Unix time to another, the latest last.
FindPresent = Callable[[float, float], Sequence[Result]]


@define
class Joined:
    """parts: the Unix times of examples to replace, and those that take their place, if any.

    additions: the examples of new lessons, which replace none.
    rows: the number of usable rows of each result.  reason: why rows could not be used.
    unfit: the same for each result with an id.
    waiting: the lessons that only a later definition can learn. Each counts as a row.
    overflows: what has left a full store for them.
    left_out: why a check leaves out examples, by their Unix times.
    overruled: the results whose rows all have other values from later ones.
    """

    parts: list[tuple[Float64Array, Arrival | None]] = Factory(list)
    additions: list[Arrival] = Factory(list)
    rows: Counter[Key] = Factory(Counter)
    reason: str = ""
    unfit: dict[Key, str] = Factory(dict)
    waiting: dict[Key, Lack] = Factory(dict)
    overflows: list[Overflow] = Factory(list)
    left_out: dict[float, str] = Factory(dict)
    overruled: set[Key] = Factory(set)

    def extend(self, other: Joined) -> None:
        self.parts += other.parts
        self.additions += other.additions
        self.rows.update(other.rows)
        self.reason = other.reason or self.reason
        self.unfit |= other.unfit
        self.waiting |= other.waiting
        self.overflows += other.overflows
        self.overruled |= other.overruled


class Joiner:
    """Reads only those files of a source, and those ends of them, that can have the rows."""

    def __init__(self, source: Source) -> None:
        self._source = source
        self._schema = source.schema
        builder = task_of(source.schema).builder
        self._builder = builder.keeping_blanks(has_labels=True).following(source.means)
        self._ends = Ends()
        self._lessons: LessonExamples | None = None
        self._spans: dict[Path, tuple[Stamp, float, float]] = {}

    def logs(self) -> dict[Path, Stamp]:
        """The files with readings, also rotated ones."""
        source = self._source
        if not source.has_log:
            return {}
        logs = {}
        with suppress(DataError, OSError):  # the folder watcher reports it
            for name, paths in rotated_logs(source.path).items():
                if source.single in (None, name) and name not in source.result_files:
                    logs.update({path: Stamp.of(path.stat()) for path in paths})
            logs.update(data_files(source.recording))
        return {path: stamp for path, stamp in logs.items() if path.name not in source.result_files}

    def join_lessons(self, lessons: Sequence[Result], *, are_new: bool = True) -> Joined:
        """Their examples.  are_new: whether the node has no rows of them."""
        joined = Joined()
        if not lessons:
            return joined
        self._source.note_texts(lessons)
        self._source.note_codes(lessons)
        given = self._source.own_format
        if self._lessons is None or self._lessons.today != given:
            self._lessons = LessonExamples(self._source, given)
        for group in self._group(lessons, given):
            try:
                examples, waiting = self._lessons.join(group)
            except DataError as error:
                joined.unfit |= {lesson.key: str(error) for lesson in group}
                continue
            arrival = None if examples is None else self._salted(examples)
            if self._schema.independent:
                self._source.taught.note_marks(group)
            if arrival is not None:
                arrival = self._with_times(arrival, group, given)
            if not are_new:
                joined.parts.append((np.array([lesson.since_s for lesson in group]), arrival))
            elif arrival is not None:
                joined.additions.append(arrival)
            joined.rows.update(lesson.key for lesson in group)
            joined.waiting |= waiting
        return joined

    def _with_times(
        self, arrival: Arrival, lessons: Sequence[Result], given: FileFormat
    ) -> Arrival:
        dated = {
            lesson.since_s: time_s
            for lesson in lessons
            if (time_s := lesson_time(lesson, given.zone)) != lesson.since_s
        }
        if dated:
            self._source.taught.note_dated(dated)
            arrival = evolve(arrival, lesson_times=_look_up(arrival, dated))
        if self._source.has_days:
            stated = {x.since_s: x.time_s for x in lessons if x.time_s is not None}
            arrival = evolve(arrival, budget_times=_look_up(arrival, stated))
        return arrival

    def _group(self, lessons: Sequence[Result], given: FileFormat) -> Iterable[Sequence[Result]]:
        if len(lessons) == 1:
            return [lessons]
        group_of = LessonGroups(self._schema, given).of
        groups: dict[object, list[Result]] = {}
        for lesson in lessons:
            groups.setdefault(group_of(lesson), []).append(lesson)
        return groups.values()

    def join_timed(self, changed: Sequence[Result], find_present: FindPresent) -> Joined:
        """The examples of the rows that changed results are for, or were for. It blocks."""
        joined = Joined()
        if not changed:
            return joined
        given = self._source.own_format
        for timeline, times in self._read_logs(changed, given):
            try:
                self._join_log(timeline, times, changed, find_present, given, joined)
            except DataError as error:
                joined.reason = str(error)
        return joined

    def _labelled(
        self, table: Table, results: Sequence[Result], owners: IndexArray, given: FileFormat
    ) -> Table:
        table = with_results(table, self._source.written_targets, results, owners)
        return table.replaced(with_units(table.columns, given))

    def _join_log(
        self,
        timeline: Timeline,
        times: Float64Array,
        changed: Sequence[Result],
        find_present: FindPresent,
        given: FileFormat,
        joined: Joined,
    ) -> None:
        is_touched = find_owners(times, changed) >= 0
        if not is_touched.any():
            return
        # A window with a touched row can have its target in another one.
        near = times[is_touched] if self._schema.windowing == WHOLE_ROWS else times
        reach_s = step_of(times)
        present = find_present(near[0] - reach_s, near[-1] + reach_s)
        owners = find_owners(times, present)
        table = self._labelled(timeline.table, present, owners, given)
        self._note_new_classes(changed, present, owners, joined)
        joined.overruled.update(find_overruled(times, changed, present, owners))
        arrival = None
        with suppress(TooFewRows):  # the only results were withdrawn
            examples = self._builder.examples(evolve(timeline, table=table), given)
            is_fresh = np.isin(examples.timeline.table.lines, table.lines[is_touched])
            if len(examples.timeline.table) == len(table):  # rows of a grid can share a line
                is_fresh = is_touched
            arrival = self._examples_with(examples, is_fresh)
        horizon = self._schema.windowing.horizon
        ends = np.flatnonzero(is_touched[horizon:])
        joined.parts.append((times[ends], arrival))
        moments = None if arrival is None else arrival.unix_times(given.zone)
        if arrival is not None and moments is not None:
            moments = moments[~are_blank(arrival.dataset)]
            is_used = np.roll(np.isin(times, moments), horizon)
            used_before = np.append(0, np.cumsum(is_used))
            for result, first, end in zip(changed, *find_rows(times, changed), strict=True):
                joined.rows[result.key] += int(used_before[end] - used_before[first])

    def _note_new_classes(
        self,
        changed: Sequence[Result],
        present: Sequence[Result],
        owners: IndexArray,
        joined: Joined,
    ) -> None:
        """The rows of such results wait for another definition."""
        # Lines of files have no `given_s`. Their reader counts them.
        keys = {result.key for result in changed if result.given_s and self._schema.classes}
        counts = np.bincount(owners[owners >= 0], minlength=len(present))
        for result, rows in zip(present, counts.tolist(), strict=True):
            if rows and result.key in keys and is_new_class(result.values[0], self._source):
                joined.rows[result.key] += rows
                lack = unknown_value(result, self._schema)
                joined.waiting[result.key] = lack._replace(rows=joined.rows[result.key])

    def _examples_with(self, examples: Examples, is_fresh: Mask) -> Arrival | None:
        windowing = self._schema.windowing
        if windowing != WHOLE_ROWS:
            return self._salted(arrival_of(examples, windowing, is_fresh))
        # The node remembers all rows of an arrival, so it gets no others.
        chosen = np.flatnonzero(is_fresh[examples.rows])
        if not chosen.size:
            return None
        is_kept = np.isin(np.arange(len(is_fresh)), examples.rows[chosen])
        timeline = examples.timeline.take(is_kept)
        own = Examples(examples.dataset.take(chosen), timeline, np.arange(len(chosen)))
        return self._salted(arrival_of(own, windowing))

    def _salted(self, arrival: Arrival) -> Arrival | None:
        """Its fresh examples. A random place in the series holds out a share of single ones."""
        origin = arrival.origin
        assert origin is not None
        assert origin.keys is not None
        assert origin.times is not None
        keys = mixed(origin.keys ^ _SALT)
        # Under privacy, no cell may decide the side of a row.
        drawn = mixed(origin.times[:1].view(np.uint64)) if self._schema.independent else keys
        salted = evolve(arrival, origin=evolve(origin, keys=keys, start=int(drawn[0]) >> 32))
        return salted if origin.fresh.all() else salted.fresh()

    def _read_logs(
        self, results: Sequence[Result], given: FileFormat
    ) -> Iterator[tuple[Timeline, Float64Array]]:
        since = np.array([result.since_s for result in results])
        until = np.array([result.until_s for result in results])
        logs = self.logs()
        self._spans = {
            path: span for path, span in self._spans.items() if logs.get(path) == span[0]
        }
        for path, stamp in logs.items():
            first_s, last_s = self._span_of(path)
            if ((until >= first_s) & (since <= last_s)).any():
                with suppress(DataError), file_errors(path):  # the folder watcher reports it
                    yield from self._read_log(path, stamp, float(since.min()), given)

    def _span_of(self, path: Path) -> tuple[float, float]:
        if path in self._spans:
            return self._spans[path][1:]
        if self._source.is_live and is_recorded(path.name):
            with suppress(ValueError):
                day_s = datetime.fromisoformat(f"{path.name[4:14]}T00Z").timestamp()
                return day_s - DAY_S, day_s + 2 * DAY_S
        return -math.inf, math.inf

    def _read_log(
        self, path: Path, stamp: Stamp, since_s: float, given: FileFormat
    ) -> Iterator[tuple[Timeline, Float64Array]]:
        """Yields its rows from before this time on, if they have dates."""
        builder = self._builder
        windowing = self._schema.windowing
        selection = builder.selection(given)
        earlier = CONTEXT_ROWS if self._schema.history_s else windowing.rows + 1
        if windowing.stride == 1:  # otherwise windows are counted from the first row
            for table in self._ends.read(path, builder, given, selection):
                timeline = builder.arranged(table, given)
                times = timeline.unix_times(given.zone)
                if times is not None and np.searchsorted(times, since_s) > earlier:
                    yield timeline, times
                    return
        timeline = builder.arranged(load(path, selection, given, self._schema.grid)[0], given)
        times = timeline.unix_times(given.zone)
        if times is None:
            self._spans[path] = stamp, math.inf, -math.inf
            return
        step_s = step_of(times)
        self._spans[path] = stamp, times[0] - step_s, times[-1] + step_s
        yield timeline, times


def find_overruled(
    times: Float64Array, changed: Sequence[Result], present: Sequence[Result], owners: IndexArray
) -> Iterator[Key]:
    """The changed results whose rows all have other values.  owners: see `find_owners`."""
    for result, first, end in zip(changed, *find_rows(times, changed), strict=True):
        values = (present[owner].values for owner in owners[first:end] if owner >= 0)
        if end > first and result.values not in values:
            yield result.key


def _look_up(arrival: Arrival, times: Mapping[float, float]) -> Float64Array:
    """The time of each example.  times: by the moments of their calls."""
    assert arrival.times is not None
    return np.array([times.get(moment, moment) for moment in arrival.times.tolist()])
