"""Makes one table of lessons, with the cluster's names and one unit for each column."""

import csv
import io
import math
import re
from collections import Counter
from collections.abc import Container, Iterable, Sequence
from functools import lru_cache
from typing import Final, NamedTuple, Self

import numpy as np

from gossipfl.common.vocabulary.ids import names_row_number
from gossipfl.common.vocabulary.names import name_key, without_unit
from gossipfl.data.cells.times import read_clock
from gossipfl.data.cells.units import suggested_unit, unit_of_name
from gossipfl.data.cells.words import find_name, is_missing
from gossipfl.data.cleaning.measures import change_to, with_units
from gossipfl.data.cleaning.sparse import stray_columns
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.preprocessing.named_rows import table_of
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.results.matching import Cell, Result
from gossipfl.data.table import Table, number_column
from gossipfl.errors import DataError
from gossipfl.sources.lessons.calls.spelling import format_of_readings, format_of_values

SOURCE: Final = "the lessons"
# The newest lessons that definitions and charts see, and their columns.
ROWS_MAX: Final = 5000
COLUMNS_MAX: Final = 1024
# Names that are counted at a time. Passing phones, for example, bring new ones without end.
COUNTED_MAX: Final = 16 * COLUMNS_MAX
# In a column with this share of numbers, texts are failed readings.
NUMBERS_SHARE: Final = 0.8
# Sets of names whose meaning is remembered.
PLANS_MAX: Final = 64
_DATE: Final = re.compile(r"\d{4}-\d\d-\d\d(?:$|[T ]\d\d:)")
Cells = dict[str, Cell]


class _Lane(NamedTuple):
    heading: str
    factor: float
    shift: float
    codes: Sequence[float]
    labels: dict[str, str]
    reads_clocks: bool = True

    def convert(self, cell: Cell) -> Cell:
        if isinstance(cell, str):
            cell = self.labels.get(cell, cell)
            if is_missing(cell):
                return None
        try:
            number = float(cell)  # type: ignore[arg-type]
        except ValueError, TypeError:
            can_be_clock = self.reads_clocks and isinstance(cell, str)
            clock = read_clock(str(cell), unit_of_name(self.heading)) if can_be_clock else None
            return cell if clock is None else clock
        is_valid = math.isfinite(number) and number not in self.codes
        return number * self.factor + self.shift if is_valid else None


class LessonRows:
    """A column has the unit of its given heading, or else that of its first lesson."""

    def __init__(
        self,
        today: FileFormat,
        targets: Sequence[str],
        headings: Iterable[str] = (),
        texts: Container[str] = (),
    ) -> None:
        """texts: the headings of categories, in which "7:30" is no number."""
        self._texts = texts
        self._today = today
        self._targets = targets
        headings = [*headings]
        self._twins = _find_twins(headings)
        self._headings = {self._identify(heading): heading for heading in headings}
        self._plans: dict[object, list[_Lane | None]] = {}
        self._lanes: dict[FileFormat, dict[str, _Lane | None]] = {}
        self._reserved: Container[str] | None = None

    def _identify(self, name: str) -> str:
        identity = _identity(name)
        return f"={name}" if identity in self._twins else identity

    def reserve(self, lessons: Iterable[Result]) -> Self:
        """Keep the columns for the most frequent names of these lessons, and not for the first."""
        counts = Counter[str]()
        for lesson in lessons:
            counts.update(lesson.readings[-1].keys())
            if len(counts) > COUNTED_MAX:
                counts = Counter(dict(counts.most_common(COLUMNS_MAX)))
        self._reserved = dict(counts.most_common(COLUMNS_MAX - len(self._targets)))
        return self

    def convert(self, lessons: Sequence[Result]) -> list[Cells]:
        """The newest row of each lesson with its values, by the headings."""
        plans = self._plans
        rows = []
        for lesson in lessons:
            readings = lesson.readings[-1]
            form = tuple(readings), lesson.spellings
            if form not in plans:
                if len(plans) >= PLANS_MAX:
                    plans.clear()
                plans[form] = self._plan(lesson)
            pairs = zip(plans[form], (*readings.values(), *lesson.values), strict=False)
            rows.append({lane.heading: lane.convert(cell) for lane, cell in pairs if lane})
        return rows

    def _plan(self, lesson: Result) -> list[_Lane | None]:
        twins = _find_twins(lesson.readings[-1])
        if not twins <= self._twins or sum(map(len, self._lanes.values())) > 2 * COLUMNS_MAX:
            self._lanes = {}
        self._twins |= twins
        given, written = format_of_values(lesson, self._today, self._targets)
        targets = [self._lane(key, given, dict(given.labels)) for key in written]
        targets = [lane and lane._replace(reads_clocks=False) for lane in targets]
        given = format_of_readings(lesson, self._today)
        lanes = self._lanes.setdefault(given, {})
        for key in lesson.readings[-1]:
            if key not in lanes and (self._reserved is None or key in self._reserved):
                lanes[key] = self._lane(key, given, {})
        return [*map(lanes.get, lesson.readings[-1]), *targets]

    def _lane(self, key: str, given: FileFormat, labels: dict[str, str]) -> _Lane | None:
        if not key.strip() or any(find_name(name, [key]) for name in given.left_out):
            return None
        name = next((name for name, own in given.columns if find_name(own, [key])), key)
        (column,) = with_units([number_column(key, np.zeros(1))], given)
        identity = self._identify(name)
        if identity not in self._headings:
            if len(self._headings) >= COLUMNS_MAX:
                return None
            unit = "" if given.converts(name) else column.measured_in
            self._headings[identity] = heading_of(name, unit)
        heading = self._headings[identity]
        try:
            (factor, shift), _ = change_to(column, heading, "", given, SOURCE)
        except DataError:  # it is of another quantity
            return None
        codes = given.codes([key]).get(key, ())
        return _Lane(heading, factor, shift, codes, labels, heading not in self._texts)


@lru_cache(maxsize=COLUMNS_MAX)
def _identity(name: str) -> str:
    return name_key(without_unit(name) if suggested_unit(name) else name)


def _find_twins(names: Iterable[str]) -> set[str]:
    """The identities that several of one row's names have, such as a pressure p and a power P."""
    counts = Counter(map(_identity, names))
    return {identity for identity, count in counts.items() if count > 1}


def heading_of(name: str, unit: str) -> str:
    return f"{name} [{unit}]" if unit and not unit_of_name(name) else name


def headings_of(rows: Sequence[Cells]) -> list[str]:
    return [*dict.fromkeys(heading for row in rows for heading in row)]


def as_table(rows: Sequence[Cells]) -> Table:
    """It has no times, because lessons come without a step. Dates would pass for categories."""
    rows = [dict(row) for row in rows]
    headings = headings_of(rows)
    dates = set()
    for heading in headings:
        present = [row for row in rows if row.get(heading) is not None]
        with_text = [row for row in present if isinstance(row[heading], str)]
        if with_text and all(is_date(row[heading]) for row in present):
            dates.add(heading)
        elif len(present) - len(with_text) >= NUMBERS_SHARE * len(present):
            for row in with_text:
                row[heading] = None
    headings = [heading for heading in headings if heading not in dates]
    return table_of(rows, dict.fromkeys(headings, ColumnRule()))


def further_inputs(lessons: Table, targets: Sequence[str]) -> list[str]:
    """The numbers that are inputs of lessons, although a file would not have them as inputs.

    A reading that is constant in the first lessons will change later. One that counts up is a
    sweep, as from `range`. As in a file, a stray column is no input.
    """
    strays = stray_columns(lessons, targets)
    found = []
    for column in lessons.columns:
        name = column.name
        if column.kind != "numbers" or name in strays or find_name(name, targets):
            continue
        numbers = column.numbers()
        is_constant = np.nanmin(numbers) == np.nanmax(numbers)
        is_swept = numbers[0] in (0, 1) and (np.diff(numbers) == 1).all()
        if is_constant or (is_swept and not names_row_number(name)):
            found.append(name)
    return found


def is_date(cell: Cell) -> bool:
    return isinstance(cell, str) and bool(_DATE.match(cell))


def as_csv(lines: Iterable[Iterable[Cell]]) -> bytes:
    text = io.StringIO()
    csv.writer(text, lineterminator="\n").writerows([map(_text_of, line) for line in lines])
    return text.getvalue().encode(errors="replace")


def _text_of(cell: Cell) -> str:
    if isinstance(cell, float):
        return label_text(cell) if cell.is_integer() else repr(cell)
    return cell or ""
