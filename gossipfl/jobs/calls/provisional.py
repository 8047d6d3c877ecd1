"""Answers from the stored lessons alone, as long as a device has no model."""

import math
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, quantiles
from gossipfl.data.preprocessing.conversion import NUMBER_MAX
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.preprocessing.named_rows import MOMENT
from gossipfl.data.results.lesson_time import lesson_time
from gossipfl.data.results.matching import Cell, Result
from gossipfl.errors import StateError
from gossipfl.jobs.calls.limits import Document
from gossipfl.jobs.calls.requests import Question
from gossipfl.jobs.context import JobContext
from gossipfl.learning.quick.layer import CLASSES_MAX, WINDOW, QuickLayer
from gossipfl.learning.quick.lessons import Lessons
from gossipfl.sources.lessons.results.store import ResultStore

# A number or a switch is one column, and so is each text of a reading.
COLUMNS_MAX: Final = 256

Column = tuple[str, str | None]


class Provisional:
    """has_classes: whether numbers are classes too."""

    def __init__(
        self, context: JobContext, store: ResultStore, *, has_classes: bool = False
    ) -> None:
        self._run_blocking = context.run_blocking
        self._zone = context.config.format.zone
        self._store = store
        self._has_classes = has_classes
        self._known: tuple[int, _Guesser | None] = -1, None

    async def complete(self, asked: Sequence[tuple[Document, Question]]) -> None:
        """Write the value or the class of the first target into these replies, if there is one."""
        rows = [question.rows[-1] for _, question in asked]
        with suppress(StateError):  # `learn` reports a broken store
            answers = await self._run_blocking(self._answer, rows) if rows else []
            for (reply, _), answer in zip(asked, answers, strict=True):
                if answer is not None:
                    reply["provisional"] = answer

    def _answer(self, rows: Sequence[Mapping[str, object]]) -> list[Cell]:
        changes, guesser = self._known
        if changes != (present := self._store.count_changes()):
            only_label = None if guesser is None else guesser.only_label
            if only_label is None or not self._store.has_only_label(only_label, changes):
                guesser = self._fit()
            self._known = present, guesser
        return [None] * len(rows) if guesser is None else guesser.answer(rows)

    def _fit(self) -> _Guesser | None:
        stored = [result for part in self._store.read_parts(WINDOW) for result in part]
        lessons = [x for x in stored if x.readings and x.values[0] is not None]
        lessons.sort(key=lambda lesson: lesson_time(lesson, self._zone))
        return _Guesser(lessons, has_classes=self._has_classes) if lessons else None


class _Guesser:
    """The quick layer on a constant: the median value, or equal odds for all classes.

    only_label: that of all lessons, or None if they differ. More such lessons change no answer.
    """

    def __init__(self, lessons: Sequence[Result], *, has_classes: bool) -> None:
        distinct = {lesson.values[0] for lesson in lessons}
        self.only_label = distinct.pop() if len(distinct) == 1 else None
        self._classes: list[str] = []
        values = [_number(lesson.values[0]) for lesson in lessons]
        if has_classes or any(map(math.isnan, values)):
            labels = [_as_class(lesson.values[0]) for lesson in lessons]
            self._classes = [*dict.fromkeys(reversed(labels))][:CLASSES_MAX]
            targets = np.equal.outer(np.array(labels, object), self._classes).astype(np.float64)
            self._constant = np.zeros(len(self._classes))
        else:
            targets = np.array(values)[:, None]
            self._constant = quantiles(targets[:, 0], [0.5])
        self._floor = 0.0 if targets.min() >= 0 else -math.inf

        rows = [lesson.readings[-1] for lesson in lessons]
        self._columns = _columns_of(rows)
        cells = self._read_cells(rows)
        self._means = np.nansum(cells, axis=0) / np.maximum(np.isfinite(cells).sum(0), 1)
        table = Lessons.of(np.arange(len(rows), dtype=np.float64), self._filled(cells), targets)
        layer = QuickLayer(self._constants, has_classes=len(self._classes) > 1, has_model=False)
        layer.restart(table.take(targets.any(1)) if self._classes else table, {})
        self._correction = None if layer.outlook is None else layer.outlook.correction(0)

    def answer(self, rows: Sequence[Mapping[str, object]]) -> list[Cell]:
        readings = self._filled(self._read_cells(rows))
        outputs = self._constants(readings)
        if self._correction is not None:
            outputs += self._correction.outputs(readings)
        if self._classes:
            return [self._classes[code] for code in outputs.argmax(1)]
        return [float(f"{max(value, self._floor):.7g}") for value in outputs[:, 0]]

    def _constants(self, readings: Float32Array) -> Float64Array:
        return np.tile(self._constant, (len(readings), 1))

    def _read_cells(self, rows: Sequence[Mapping[str, object]]) -> Float64Array:
        cells = [[_input(row.get(name), text) for name, text in self._columns] for row in rows]
        return np.array(cells, np.float64).reshape(len(rows), len(self._columns))

    def _filled(self, cells: Float64Array) -> Float32Array:
        return np.where(np.isnan(cells), self._means, cells).astype(np.float32)


def _columns_of(rows: Sequence[Mapping[str, Cell]]) -> list[Column]:
    """The numbers come first, because texts can be as many as the rows."""
    columns = {
        (name, cell if isinstance(cell, str) and math.isnan(_number(cell)) else None): None
        for row in reversed(rows)
        for name, cell in row.items()
        if name != MOMENT
    }
    return sorted(columns, key=lambda column: column[1] is not None)[:COLUMNS_MAX] or [("", None)]


def _input(cell: object, text: str | None) -> float:
    """NaN for a missing reading."""
    if text is None:
        return _number(cell)
    return float(cell == text) if isinstance(cell, str) else math.nan


def _number(cell: object) -> float:
    """Also from a text, as a definition would read it. NaN if it is none."""
    with suppress(ValueError, OverflowError):
        if isinstance(cell, str | int | float) and abs(number := float(cell)) <= NUMBER_MAX:
            return number
    return math.nan


def _as_class(value: Cell) -> str:
    return label_text(value) if isinstance(value, int | float) else str(value)
