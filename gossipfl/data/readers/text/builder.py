"""Builds the columns of a table from blocks of lines.

Most blocks are regular, and NumPy reads them at once. Others are read cell by cell.
"""

import csv
import operator
from collections.abc import Collection, Iterable, Sequence
from itertools import compress
from typing import Any, Final, Literal

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.data.cells.day_first import DayFirst
from gossipfl.data.cells.numbers import OFFSET_MIN, NumberParser, SwitchParser
from gossipfl.data.cells.wallclock import has_no_dates
from gossipfl.data.cells.words import clean_text
from gossipfl.data.known_format import Doubt
from gossipfl.data.readers.text.collectors import Collector, Counts, Numbers, Times, Words
from gossipfl.data.readers.text.layout import Cells, Layout, is_blank, split_blanks, split_plainly
from gossipfl.data.readers.text.remarks import is_remark
from gossipfl.data.readers.text.sections import NAMES_MAX, HeaderChanged, names_in
from gossipfl.data.readers.text.unit_line import clear_units_in, units_in
from gossipfl.data.table import Column
from gossipfl.errors import DataError

# "counts" are numbers that stand for times, such as seconds since 1970.
Kind = Literal["numbers", "counts", "times", "words"]
WORD_LENGTH: Final = 48  # longer cells are read one by one
FIELDS_MAX: Final = 1000  # with more cells per row, NumPy is very slow, unless all are numbers
# Up to this share of rows with another width are accidents of a logger. Beyond it, the layout is
# wrong.
BROKEN_SHARE: Final = 0.1


@attrs.frozen
class Wanted:
    """A column to read.

    place: index of its cell in each row.
    apart: whether it is stored separately from the other numbers, which can then become inputs
    without a copy.
    exact: whether numbers are stored in float64.
    whole: whether 1.512 is 1512 here, even with points as decimal marks.
    is_reading: whether an option or a model names it, so that times without a date are durations.
    can_switch: whether on and off count as 1 and 0 among its numbers.
    """

    place: int
    name: str
    kind: Kind
    apart: bool = False
    exact: bool = False
    whole: bool = False
    is_reading: bool = False
    can_switch: bool = False


class Builder:
    """Receives blocks of lines, and finally returns the columns."""

    def __init__(
        self,
        source: str,
        layout: Layout,
        wanted: Sequence[Wanted],
        rows: int,
        day_first: DayFirst,
        earlier: int = 0,
    ) -> None:
        """rows: approximate number of rows to come.  earlier: number of rows of the file that were
        read before.
        """
        self.broken = 0
        self._behind = 0  # broken lines and messages since the last row
        self._remarks = 0
        self._first_remark = 0  # its line number
        self._first_broken: tuple[int, int] | None = None
        self._source = source
        self._layout = layout
        self._wanted = wanted
        self._day_first = day_first
        self._earlier = earlier
        names = [name for name in layout.names if name and len(layout.names) <= NAMES_MAX]
        self._titles = frozenset([*names, *(f" {name}" for name in names)])
        beside = [each.place for each in wanted if each.kind == "numbers" and not each.apart]
        lanes = {place: lane for lane, place in enumerate(beside)}
        self._matrix = np.empty((max(rows, 16), len(beside)), np.float32)
        self._collectors = [self._collector(each, lanes.get(each.place)) for each in wanted]
        self._lines: list[NDArray[np.int32]] = []
        self._count = 0

    def _collector(self, wanted: Wanted, lane: int | None) -> "Collector":
        if wanted.kind == "words":
            return Words()
        if wanted.kind == "times":
            return Times()
        if wanted.kind == "counts":
            return Counts(NumberParser(self._layout.decimal))
        offset = 0.0 if wanted.exact else None
        parser = (SwitchParser if wanted.can_switch else NumberParser)(self._layout.decimal)
        return Numbers(lane, parser, offset, wanted.exact, wanted.whole)

    def add_lines(self, lines: list[str], number: int, *, quoted: bool) -> None:
        """Add a block of lines.  number: line number of the first.

        Raises csv.Error if a quoted cell continues after the block, and HeaderChanged.
        """
        separator = self._layout.separator
        # NumPy would keep a quote that follows a blank.
        has_padded_quotes = quoted and separator != " " and f'{separator} "' in "".join(lines)
        is_simple = self._layout.decimal == "." and not (self._layout.where or has_padded_quotes)
        block = self._at_once(lines, quoted) if is_simple else None
        if block is not None:
            self._behind = 0
            is_plain = block.dtype.names is None
            columns = [
                block[:, wanted.place] if is_plain else block[str(wanted.place)]
                for wanted in self._wanted
            ]
            self.add_columns(np.arange(number, number + len(lines)), columns)
        elif quoted and separator == " ":
            self.add_rows(range(number, number + len(lines)), list(map(split_blanks, lines)))
        elif quoted:
            reader = csv.reader(lines, delimiter=separator, skipinitialspace=True, strict=True)
            numbers = []
            rows = []
            for cells in reader:
                numbers.append(number + reader.line_num - 1)
                rows.append(cells)
            self._check_headers(rows)
            self.add_rows(numbers, rows)
        else:
            cut = split_plainly(lines, separator)
            if self._layout.width == 1:  # an empty cell would have quotes
                cut = [list(filter(None, cells)) for cells in cut]
            self._check_headers(cut)
            self.add_rows(range(number, number + len(lines)), cut)

    def add_columns(self, numbers: NDArray[np.int64], columns: Iterable[Any]) -> None:
        """Add the cells of each wanted column, as texts or as numbers f64[n]."""
        self._note_lines(numbers)
        for cells, collector in zip(columns, self._collectors, strict=True):
            self._put(collector, cells)
        self._count += len(numbers)

    def _check_headers(self, rows: Sequence[Cells]) -> None:
        """Raises HeaderChanged if a line names the columns in another way, or has other units."""
        names = self._layout.names
        units = self._layout.units
        # A repeated header can have ended the previous block.
        may_have_units = bool(units)
        has_titles = not all(map(self._titles.isdisjoint, rows))
        above: Cells = []
        for cells in rows if has_titles else rows[:1]:
            found = names_in(cells, names) if has_titles else ()
            if found not in ((), names):
                raise HeaderChanged
            if units and found and clear_units_in(above, names) not in ((), units):
                raise HeaderChanged
            above = cells
            if may_have_units and not found and units_in(cells, names) not in ((), units):
                raise HeaderChanged
            may_have_units = bool(found) and not self._layout.has_only_words

    def _at_once(self, lines: list[str], quoted: bool) -> NDArray[Any] | None:
        """All cells of a block, or None if any cell needs special treatment."""
        if is_blank(lines[0]):  # NumPy warns about blocks that begin with a blank line
            return None
        kinds = {e.place: "words" if e.whole else e.kind for e in self._wanted}
        formats = {None: "U1", "numbers": "f8", "counts": "f8"}
        fields = [
            (str(place), formats.get(kinds.get(place), f"U{WORD_LENGTH}"))
            for place in range(self._layout.width)
        ]
        plain = all(form == "f8" for _, form in fields)
        if not plain and len(fields) > FIELDS_MAX:
            return None
        try:
            block: NDArray[Any] = np.loadtxt(
                lines,
                np.float64 if plain else np.dtype(fields),
                comments=None,
                delimiter=None if self._layout.separator == " " else self._layout.separator,
                quotechar='"' if quoted else None,
                ndmin=2 if plain else 1,
            )
        except ValueError:
            return None
        if len(block) != len(lines) or (plain and block.shape[1] != self._layout.width):
            return None
        texts = [name for name, form in fields if form == f"U{WORD_LENGTH}"]
        if any((np.strings.str_len(block[name]) == WORD_LENGTH).any() for name in texts):
            return None
        # Columns of numbers refuse a repeated header. Without any, it would become a row.
        if texts and not any(form == "f8" for _, form in fields):
            titles = [self._layout.names[int(texts[-1])], *self._titles]
            if np.isin(block[texts[-1]], titles).any():
                return None
        return block

    def add_rows(self, numbers: Sequence[int], rows: Sequence[Cells]) -> None:
        if not self._are_regular(rows):
            kept = []
            for number, cells in zip(numbers, rows, strict=True):
                if row := self._mended(cells, number):
                    kept.append((number, row))
                    self._behind = 0
            numbers = [number for number, _ in kept]
            rows = [row for _, row in kept]
        elif rows:
            self._behind = 0
        if self._layout.where:
            is_kept = list(map(self._layout.where.keeps, rows))
            numbers = list(compress(numbers, is_kept))
            rows = list(compress(rows, is_kept))
        if not rows:
            return
        self._note_lines(np.array(numbers, np.int64))
        beside = self._put_beside(rows)
        columns = list(zip(*rows, strict=True))
        for wanted, collector in zip(self._wanted, self._collectors, strict=True):
            if collector not in beside:
                self._put(collector, columns[wanted.place])
        self._count += len(rows)

    def _put_beside(self, rows: Sequence[Cells]) -> Collection["Collector"]:
        """Add all adjacent numbers of long rows at once. Returns the columns that are complete.

        One column at a time would take minutes. If any cell needs special treatment, no column is
        complete.
        """
        is_plain = self._layout.decimal == "." and not any(each.whole for each in self._wanted)
        if self._matrix.shape[1] <= FIELDS_MAX or not is_plain:
            return ()
        numbers = {
            c: None for c in self._collectors if isinstance(c, Numbers) and c.lane is not None
        }
        pairs = zip(self._wanted, self._collectors, strict=True)
        pick = operator.itemgetter(*(wanted.place for wanted, each in pairs if each in numbers))
        try:
            block = np.array([[*map(float, pick(cells))] for cells in rows])
        except ValueError:
            return ()
        plain = np.abs(block).max() < OFFSET_MIN and not any("_" in "".join(row) for row in rows)
        if not plain or any(each.offset for each in numbers):
            return ()
        self._matrix[self._count : self._count + len(rows)] = block
        for each in numbers:
            each.offset = 0.0
        return numbers

    def _are_regular(self, rows: Sequence[Cells]) -> bool:
        """Whether all rows have full width, and none is blank, a message or a repeated header."""
        width = self._layout.width
        name = self._layout.names[-1]
        if not all(map(width.__eq__, map(len, rows))):
            return False
        worded = (cells for cells in rows if not cells[0][:1].isdigit())
        if any(is_remark(cells, self._layout) for cells in worded):
            return False
        return all(map(any, rows)) and not any(cells[-1] == name for cells in rows)

    def _mended(self, cells: Cells, number: int) -> Cells:
        """A row with full width, or [] for blank lines, repeated headers, messages and damage."""
        if not any(cell.strip(" \r\n\0") for cell in cells):
            return cells if self._layout.every_row and len(cells) == self._layout.width else []
        row = self._layout.fit(cells)
        if row is not None and not is_row(row, self._layout.names):
            return []
        if is_remark(row or cells, self._layout):
            self.note_remark(number)
            self._behind += 1
            return []
        if row is None:
            self.note_broken(number, len(cells))
        return row or []

    def note_remark(self, number: int) -> None:
        """Count a line as a message between the rows."""
        self._remarks += 1
        self._first_remark = self._first_remark or number

    def note_broken(self, number: int, cells: int) -> None:
        """Count a line as unreadable."""
        self.broken += 1
        self._behind += 1
        self._first_broken = self._first_broken or (number, cells)

    def _note_lines(self, lines: NDArray[np.int64]) -> None:
        self._lines.append(lines.astype(np.int32))  # needs half the memory; files have fewer lines
        needed = self._count + len(lines)
        if needed > len(self._matrix) and self._matrix.shape[1]:
            grown = np.empty((needed + needed // 3, self._matrix.shape[1]), np.float32)
            grown[: self._count] = self._matrix[: self._count]
            self._matrix = grown

    def _put(self, collector: "Collector", cells: Any) -> None:
        if isinstance(collector, Numbers):
            if isinstance(cells, np.ndarray) and cells.dtype.kind == "U":
                cells = cells.tolist()
            place = slice(self._count, self._count + len(cells))
            lane = None if collector.lane is None else self._matrix[place, collector.lane]
            collector.put(cells, lane)
        else:
            collector.put(cells)

    def finish(self, *, ended: bool) -> tuple[tuple[Column, ...], NDArray[np.int64], list[str]]:
        """The columns, line numbers, and notes for the user. Raises DataError.

        ended: whether the last line has a line end.
        """
        notes = self._left_out_notes(ended)
        matrix = self._matrix[: self._count]
        columns = []
        for wanted, collector in zip(self._wanted, self._collectors, strict=True):
            where = f"{self._source}, column {wanted.name!r}"
            column = collector.column(wanted.name, where, matrix, self._day_first)
            if wanted.is_reading and column.kind == "times" and has_no_dates(column.values):
                column = attrs.evolve(column, is_duration=True)
            columns.append(column)
            parser = collector.parser if isinstance(collector, Numbers) else None
            if parser is not None and parser.unit and parser.bare:
                note = f"{parser.bare.strip()[:20]} is taken for {parser.unit}, like other cells"
                notes.append(Doubt(f"{wanted.name}: {note}; write the unit into all cells"))
        return tuple(columns), np.concatenate([np.empty(0, np.int64), *self._lines]), notes

    def _left_out_notes(self, ended: bool) -> list[str]:
        count = self.broken + self._remarks
        if count == self._behind == 1 and not ended:
            return ["the last line is cut off and left out"]
        if 0 < count == self._behind < self._earlier + self._count:
            last = "last line has" if count == 1 else f"last {count:,} lines have"
            return [f"left out: the {last} other columns"]
        notes = self._broken_notes()
        if self._remarks:
            lines = "1 message" if self._remarks == 1 else f"{self._remarks:,} messages"
            notes.append(f"left out: {lines} between the rows, from line {self._first_remark} on")
        return notes

    def _broken_notes(self) -> list[str]:
        if self._first_broken is None:
            return []
        line, cells = self._first_broken
        if self.broken > BROKEN_SHARE * (self._earlier + self._count + self.broken):
            reason = (
                f"{cells} cells, but {self._layout.width} columns; quote text that holds separators"
            )
            if not cells:
                reason = "damaged, like many others; write the file again"
            raise DataError(f"{self._source}, line {line}: {reason}")
        lines = "1 line is" if self.broken == 1 else f"{self.broken:,} lines are"
        return [f"{lines} damaged or of other columns, and left out; the first is line {line}"]


def is_row(cells: Cells, names: Sequence[str]) -> bool:
    """Whether the cells are a row and not a repeated header, which loggers write after a restart.

    The first name is not compared, because a comment mark may have been removed from it.
    """
    if len(cells) != len(names):
        return False
    if not any(names) or cells[-1].strip() != names[-1]:
        return True
    return [clean_text(cell) for cell in cells[1:]] != list(names[1:])
