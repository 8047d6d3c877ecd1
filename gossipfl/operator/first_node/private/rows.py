"""Brings tables and lessons into one form, in which each cell stands for itself."""

import json
from collections.abc import Collection, Mapping, Sequence
from enum import IntEnum

import numpy as np
from attrs import evolve, frozen
from numpy.typing import NDArray

from gossipfl.cluster.privacy.batches.present import find_repetitions
from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.common.vocabulary.ids import names_identifier, names_row_number
from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.cells.units import conversion, stated_unit, unit_of_name
from gossipfl.data.cells.words import FLAGS, find_name
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import label_text, labels_of
from gossipfl.data.results.matching import Cell, Result
from gossipfl.data.schema_inference.opening import header_columns
from gossipfl.data.table import Column
from gossipfl.sources.lessons.calls.rows import LessonRows


class Form(IntEnum):
    """Of one cell. WHOLE numbers can be classes, and a VALUE cannot."""

    MISSING = 0
    VALUE = 1
    WHOLE = 2
    SWITCH = 3
    TEXT = 4


@frozen(eq=False)
class Cells:
    """One column. Only its name and its unit are public.

    forms: integers [n].  numbers: f64[n], with NaN for all other cells.
    texts: of each cell, or "". Empty unless they may become classes or categories.
    """

    name: str
    unit: str
    forms: NDArray[np.signedinteger]
    numbers: Float64Array
    texts: Sequence[str] = ()

    @property
    def is_index(self) -> bool:
        """Whether its name is that of an identifier or a row number."""
        name = self.name
        return names_identifier(name) or (names_row_number(name) and not name.isdecimal())

    def have(self, *forms: Form) -> Mask:
        return np.isin(self.forms, forms)

    def take(self, kept: Mask) -> Cells:
        if kept.all():  # a copy of a long log would not fit a small board
            return self
        texts = [text for text, is_kept in zip(self.texts, kept, strict=False) if is_kept]
        return evolve(self, forms=self.forms[kept], numbers=self.numbers[kept], texts=texts)

    def only(self, kept: Mask) -> Cells:
        """The other cells become blank, and keep their places."""
        texts = [text if is_kept else "" for text, is_kept in zip(self.texts, kept, strict=False)]
        forms = np.where(kept, self.forms, Form.MISSING)
        return evolve(self, forms=forms, numbers=np.where(kept, self.numbers, np.nan), texts=texts)

    def relabelled(self, meant: Mapping[str, str]) -> Cells:
        """meant: the pairs of --labels."""
        return evolve(self, texts=[meant.get(text, text) for text in self.texts])


def times_of(timeline: Timeline) -> Float64Array:
    """f64[n]: seconds as in the file, or NaN."""
    times = timeline.written_times
    return np.full(len(timeline.table), np.nan) if times is None else times


def cells_of_table(timeline: Timeline, disclosed: Collection[str]) -> list[Cells]:
    """disclosed: the columns whose texts are needed."""
    columns = header_columns(timeline.table)
    return [
        cells_of(column, has_texts=bool(find_name(column.name, disclosed))) for column in columns
    ]


def cells_of(column: Column, *, has_texts: bool) -> Cells:
    numbers = column.numbers()
    forms = _forms_of_numbers(numbers)
    if column.kind == "words":
        of_words = np.array([*map(_form_of_text, column.words), Form.MISSING])
        forms = np.where(np.isnan(numbers), of_words[column.values], forms)
    texts = []
    if has_texts:
        labels, places = labels_of(column)
        texts = [labels[place] if place >= 0 else "" for place in places]
    return Cells(
        column.name, stated_unit(column.measured_in), forms.astype(np.int8), numbers, texts
    )


def _forms_of_numbers(numbers: Float64Array) -> IndexArray:
    forms = np.where(numbers == np.floor(numbers), Form.WHOLE, Form.VALUE)
    return np.where(np.isnan(numbers), Form.MISSING, forms)


def _form_of_text(text: str) -> Form:
    return Form.SWITCH if name_key(text) in FLAGS else Form.TEXT


def find_repeated(target: Cells, inputs: Sequence[Cells], lines: IndexArray) -> Mask:
    """bool[n]: see `find_repetitions`.  lines: their numbers, which begin again in each file."""
    columns = [target, *(column for column in inputs if not column.is_index)]
    cells = np.nan_to_num(np.column_stack([column.numbers for column in columns]))
    files = np.cumsum(np.diff(lines, prepend=0) <= 0, dtype=np.float64)
    return find_repetitions(cells[:, 1:].astype(np.float32), cells[:, :1], files)


def in_common(first: Sequence[Cells], second: Sequence[Cells]) -> list[Cells]:
    """The rows of two machines, with the columns that both have, in the units of the first."""
    by_name = {column.name: column for column in second}
    common = []
    for column in first:
        other = by_name.get(find_name(column.name, by_name) or "")
        change = conversion(other.unit, column.unit) if other else None
        if other is None or change is None:
            continue
        factor, shift = change
        forms = np.concatenate([column.forms, other.forms])
        numbers = np.concatenate([column.numbers, other.numbers * factor + shift])
        texts = [*column.texts, *other.texts]
        common.append(evolve(column, forms=forms, numbers=numbers, texts=texts))
    return common


class Lessons:
    """Those of all machines, each with the format of its machine. They have no header."""

    def __init__(
        self, parts: Sequence[tuple[FileFormat, Sequence[Result]]], targets: Sequence[str]
    ):
        self._parts = parts
        self._targets = targets
        self._all = [lesson for _, lessons in parts for lesson in lessons]
        stated = (x.since_s if x.time_s is None else x.time_s for x in self._all)
        self.times: Float64Array = np.fromiter(stated, np.float64)

    def headers(self) -> list[str]:
        """The names and units of each lesson's keys, as JSON."""
        headers = []
        for given, lessons in self._parts:
            known: dict[object, str] = {}
            for lesson in lessons:
                form = tuple(lesson.readings[-1]), lesson.spellings
                if form not in known:
                    (row,) = LessonRows(given, self._targets).convert([lesson])
                    known[form] = json.dumps([*row])
                headers.append(known[form])
        return headers

    def cells(self, header: Sequence[str]) -> list[Cells]:
        rows = []
        for given, lessons in self._parts:
            rows += LessonRows(given, self._targets, header).convert(lessons)
        # Numbers can be classes only if they came as texts, as from `csv.DictReader`.
        is_value = np.array([not isinstance(x.values[0], str) for x in self._all], np.bool_)
        columns = []
        for name in header:
            column = _cells_of_key(name, [row.get(name) for row in rows])
            if find_name(name, self._targets):
                column.forms[is_value & column.have(Form.WHOLE)] = Form.VALUE
            columns.append(column)
        return columns


def _cells_of_key(name: str, cells: Sequence[Cell]) -> Cells:
    numbers = np.array([cell if isinstance(cell, float) else np.nan for cell in cells])
    forms = _forms_of_numbers(numbers)
    for place, cell in enumerate(cells):
        if isinstance(cell, str):
            forms[place] = _form_of_text(cell)
    texts = [label_text(cell) if isinstance(cell, float) else cell or "" for cell in cells]
    return Cells(name, unit_of_name(name), forms, numbers, texts)
