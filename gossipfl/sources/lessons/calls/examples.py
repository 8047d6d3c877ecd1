"""Makes the training examples of lessons, and finds those that have to wait for a definition."""

from collections.abc import Mapping, Sequence
from functools import lru_cache
from itertools import compress
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.common.listing import first_names
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.measures import with_units
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.blanks import blank_targets
from gossipfl.data.preprocessing.examples import WHOLE_ROWS, Examples, as_dataset, readings_needed
from gossipfl.data.preprocessing.filling import find_unknown_texts
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.preprocessing.named_rows import (
    MOMENT,
    SOURCE,
    Row,
    own_inputs,
    rows_needed,
    table_of,
)
from gossipfl.data.recipe import CLASS_ROWS_MIN
from gossipfl.data.results.matching import Key, Result, with_results
from gossipfl.data.sampling.origin import Arrival, arrival_of
from gossipfl.data.schema import Schema
from gossipfl.data.table import Table
from gossipfl.errors import NoKnownClass
from gossipfl.sources.lessons.calls.single import SingleLessons
from gossipfl.sources.lessons.calls.spelling import (
    format_of_readings,
    format_of_values,
    has_own_names,
)
from gossipfl.sources.source import Source
from gossipfl.sources.taught import Lack
from gossipfl.tasks.registry import task_of

# Sets of names whose meaning is remembered.
FORMS_MAX: Final = 16
_ADDED: Final = (
    f"The cluster adds it soon after {CLASS_ROWS_MIN} lessons have it. Under a protection, only "
    "`gossipfl cluster define --categories` does"
)


class LessonGroups:
    """Finds the lessons that can form one table: single rows that spell their names alike.

    A program can leave out other readings in each lesson. A table for each would be slow.
    """

    def __init__(self, schema: Schema, today: FileFormat) -> None:
        self._is_single = rows_needed(schema) == 1
        self._inputs = {*own_inputs(schema, today)}
        self._has_own_names = bool(today.columns)
        self._seen = {*self._inputs, MOMENT}
        self._variants: set[str] = set()  # other spellings of inputs

    def of(self, lesson: Result) -> object:
        """A value that is equal within a group."""
        if not self._is_single:
            return lesson.key
        row = lesson.readings[-1]
        if not self._seen.issuperset(row):
            new = row.keys() - self._seen
            self._seen |= new
            self._variants.update(x for x in new if any(map(Names([x]).find, self._inputs)))
        is_renamed = self._has_own_names or has_own_names(lesson.spellings)
        if is_renamed or not self._variants.isdisjoint(row):
            return frozenset(row), lesson.spellings
        return MOMENT in row, lesson.spellings


class LessonExamples:
    """Those of a source, while it has one format."""

    def __init__(self, source: Source, today: FileFormat) -> None:
        self.today = today
        self._schema = source.schema
        self._taught = source.taught
        self._means = source.means
        self._builder = task_of(source.schema).builder
        self._targets = source.written_targets
        self._readings_needed = lesson_readings_needed(source.schema)
        self._find_singles = lru_cache(FORMS_MAX)(self._open_singles)

    def _open_singles(self, keys: tuple[str, ...], spellings: tuple[str, ...]) -> SingleLessons:
        like = Result(0, 0, (), 0, readings=(dict.fromkeys(keys),), spellings=spellings)
        return SingleLessons(self._schema, self.today, self._targets, like)

    def join(self, lessons: Sequence[Result]) -> tuple[Arrival | None, dict[Key, Lack]]:
        """The usable ones are the fresh examples. See `LessonGroups`. Raises DataError."""
        first = lessons[0]
        if len(lessons) == 1:
            singles = self._find_singles(tuple(first.readings[-1]), first.spellings)
            if (made := singles.make_example(first, self._readings_needed)) is not None:
                example, gaps = made
                self._taught.note_gaps([first.since_s], [bool(gaps)])
                self._add_history(lessons, example.dataset.features, gaps)
                return example, {}
        examples, waiting = self._join_as_table(lessons)
        if waiting and self._schema.independent:
            return self._with_blanks(examples, lessons), waiting
        return examples, waiting

    def _add_history(
        self, lessons: Sequence[Result], rows: Float32Array, gaps: Mapping[str, Mask]
    ) -> None:
        """Only a lesson that states its time has any."""
        if self._means is not None:
            self._means.fill(rows, np.array([each.time_s for each in lessons], np.float64), gaps)

    def _with_blanks(self, examples: Arrival | None, lessons: Sequence[Result]) -> Arrival:
        """A fresh example for each lesson. Those that wait are blank."""
        schema = self._schema
        places = np.arange(len(lessons))
        times = np.array([lesson.since_s for lesson in lessons])
        table = Table(source=SOURCE, columns=(), lines=places)
        inputs = np.zeros((len(lessons), schema.inputs), np.float32)
        dataset = as_dataset(table, schema, inputs, blank_targets(schema, len(lessons)), ())
        timeline = Timeline(table, times, True, np.zeros(1, np.int64))
        arrival = arrival_of(Examples(dataset, timeline, places), WHOLE_ROWS)
        if examples is not None and (usable := examples.fresh()) is not None:
            assert usable.times is not None
            is_usable = np.isin(times, usable.times)
            dataset.features[is_usable] = usable.dataset.features
            dataset.targets[is_usable] = usable.dataset.targets
            # By these keys, the node remembers their sides.
            own, former = arrival.origin, usable.origin
            if own and former and own.keys is not None and former.keys is not None:
                own.keys[is_usable] = former.keys[former.ends]
        return arrival

    def _join_as_table(self, lessons: Sequence[Result]) -> tuple[Arrival | None, dict[Key, Lack]]:
        schema = self._schema
        given = format_of_readings(lessons[0], self.today)
        rules = own_inputs(schema, given)
        written = Names(set[str]().union(*(lesson.readings[-1] for lesson in lessons)))
        keys = [*filter(None, map(written.find, rules))]
        least = rows_needed(schema), self._readings_needed
        incomplete = (lesson for lesson in lessons if not _is_complete(lesson, keys, *least))
        waiting = {lesson.key: _lacking_readings(lesson, [*rules]) for lesson in incomplete}
        lessons = [lesson for lesson in lessons if lesson.key not in waiting]
        if not lessons:
            return None, waiting
        inputs = self._builder.inputs(table_of(_rows_of(lessons, schema), rules), given, None)
        inputs.values[:, schema.inputs - schema.history_width :] = 0  # a call's moment gives none
        has_gap = np.zeros(len(lessons), np.bool_)
        for flags in inputs.gaps.values():
            has_gap |= flags[-len(lessons) :]
        self._taught.note_gaps((lesson.since_s for lesson in lessons), has_gap.tolist())
        gaps = {name: flags[-len(lessons) :] for name, flags in inputs.gaps.items()}
        self._add_history(lessons, inputs.values[-len(lessons) :], gaps)
        # A new text would teach the inputs that stand for any text.
        for name, flags in find_unknown_texts(inputs.values, schema, inputs.gaps).items():
            lack = Lack(f"{given.own([name], schema)[0]} has a new text. {_ADDED}")
            waiting |= {lesson.key: lack for lesson in compress(lessons, flags[-len(lessons) :])}
        return self._add_targets(lessons, inputs.values[-len(lessons) :], waiting)

    def _add_targets(
        self, lessons: Sequence[Result], inputs: Float32Array, waiting: dict[Key, Lack]
    ) -> tuple[Arrival | None, dict[Key, Lack]]:
        schema = self._schema
        places = np.arange(len(lessons))
        of_values, names = format_of_values(lessons[0], self.today, self._targets)
        table = Table(source=SOURCE, columns=(), lines=places)
        table = with_results(table, names, lessons, places)
        table = table.replaced(with_units(table.columns, of_values))
        try:
            targets, is_known, _ = self._builder.targets(table, of_values)
        except NoKnownClass:
            return None, waiting | {x.key: unknown_value(x, schema) for x in lessons}
        for lesson in compress(lessons, ~is_known):
            waiting[lesson.key] = unknown_value(lesson, schema)
        is_usable = np.array([lesson.key not in waiting for lesson in lessons])
        dataset = as_dataset(table, schema, inputs, targets, ())
        times = np.array([lesson.since_s for lesson in lessons])
        timeline = Timeline(table, times, True, np.zeros(1, np.int64))
        return arrival_of(Examples(dataset, timeline, places), WHOLE_ROWS, is_usable), waiting


def _is_complete(lesson: Result, keys: Sequence[str], rows: int, readings: float) -> bool:
    absent = [*map(lesson.readings[-1].get, keys)].count(None)
    return len(lesson.readings) >= rows and len(keys) - absent >= readings


def _lacking_readings(lesson: Result, inputs: Sequence[str]) -> Lack:
    has = Names(key for key, cell in lesson.readings[-1].items() if cell is not None).find
    absent = [name for name in inputs if not has(name)]
    which = first_names(absent, 8) if absent else "those of earlier rows"
    return Lack(f"it lacks readings that this model needs: {which}")


def lesson_readings_needed(schema: Schema) -> float:
    """As in a file, but only a recipe says what replaces the readings that a lesson lacks."""
    return readings_needed(schema) if schema.recipe else len(schema.required_columns)


def _rows_of(lessons: Sequence[Result], schema: Schema) -> list[Row]:
    """A model can have got its clock after a lesson."""
    needed = rows_needed(schema)
    if needed == 1 and any(rule.kind == "clock" for rule in schema.rules):
        return [{MOMENT: lesson.since_s, **lesson.readings[-1]} for lesson in lessons]
    return [row for lesson in lessons for row in lesson.readings[-needed:]]


def unknown_value(lesson: Result, schema: Schema) -> Lack:
    cell = lesson.values[0]
    if cell is None or not schema.classes:
        return Lack("its value is no number")
    label = cell if isinstance(cell, str) else label_text(cell)
    return Lack(f"{label[:40]!r} is a new class. {_ADDED}", label)
