"""Builds the columns of a table from blocks of lines.

A block is split into columns, and each column is converted as a whole. Only the lines and cells
that are odd go through the rules for single ones. A very small block, such as a streamed row, is
not searched for them: all its lines and cells count as odd.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import Any, Final, Literal

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import IndexArray, Mask
from gossipfl.data.cells.day_first import DayFirst
from gossipfl.data.cells.numbers import NumberParser, SwitchParser
from gossipfl.data.cells.wallclock import has_no_dates
from gossipfl.data.known_format import Doubt
from gossipfl.data.readers.text.collectors import (
    Collector,
    Counts,
    Numbers,
    PlainColumn,
    Times,
    Words,
)
from gossipfl.data.readers.text.grids import Grid, ListGrid, TextGrid
from gossipfl.data.readers.text.layout import Cells, Layout
from gossipfl.data.readers.text.objects import ObjectGrid
from gossipfl.data.readers.text.remarks import is_remark
from gossipfl.data.readers.text.screening import Screen, is_row
from gossipfl.data.readers.text.splitting import Rows, StrayQuote, split_block, split_singly
from gossipfl.data.table import Column
from gossipfl.errors import DataError

# "counts" are numbers that stand for times, such as seconds since 1970.
Kind = Literal["numbers", "counts", "times", "words"]
# Up to this share of rows with another width are accidents of a logger. Beyond it, the layout is
# wrong.
BROKEN_SHARE: Final = 0.1
# The search for odd lines and cells takes as long as the rules for this many single cells.
SEARCHED_MIN: Final = 256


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
        beside = [each for each in wanted if each.kind == "numbers" and not each.apart]
        lanes = {each: lane for lane, each in enumerate(beside)}
        self._matrix = np.empty((max(rows, 16), len(beside)), np.float32)
        self._collectors = [self._collector(each, lanes.get(each)) for each in wanted]
        pairs = [(w.place, each) for w, each in zip(wanted, self._collectors, strict=True)]
        self._textual = [(p, each) for p, each in pairs if isinstance(each, Words | Times)]
        numerical = [(p, each) for p, each in pairs if isinstance(each, Numbers | Counts)]
        # Those of the matrix come first.
        self._numerical = sorted(numerical, key=lambda pair: not _has_lane(pair[1]))
        self._number_places = [place for place, _ in self._numerical]
        # For which of them plain numbers go into the matrix unchanged, and which had one but 0.
        self._is_direct = np.zeros(len(numerical), np.bool_)
        self._has_reading = np.zeros(len(numerical), np.bool_)
        self._lines: list[NDArray[np.int32]] = []
        self._count = 0

    @cached_property
    def _screen(self) -> Screen:
        """Typed columns need none."""
        return Screen(self._layout)

    def _collector(self, wanted: Wanted, lane: int | None) -> Collector:
        if wanted.kind == "words":
            return Words()
        if wanted.kind == "times":
            return Times()
        if wanted.kind == "counts":
            return Counts(NumberParser(self._layout.decimal))
        offset = 0.0 if wanted.exact else None
        parser = (SwitchParser if wanted.can_switch else NumberParser)(self._layout.decimal)
        return Numbers(lane, parser, offset, wanted.exact, wanted.whole)

    def add_lines(
        self, lines: list[str], following: Iterator[str], number: int, *, quoted: bool
    ) -> None:
        """Add a block of lines; see `split_block`. Raises HeaderChanged."""
        try:
            rows = split_block(lines, following, number, self._layout, quoted=quoted)
        except StrayQuote:
            rows = split_singly(lines, number, self._layout.separator)
            self._add_split(rows, may_have_headers=False)
        else:
            self._add_split(rows, may_have_headers=True)

    def add_rows(self, numbers: Sequence[int], rows: Sequence[Cells]) -> None:
        """Add rows of any width, with their line numbers."""
        if sum(map(len, rows)) < SEARCHED_MIN:
            self._add_unsearched(np.array(numbers, np.int64), rows)
        else:
            self._add_split(Rows.of(numbers, rows), may_have_headers=False)

    def add_columns(self, numbers: NDArray[np.int64], columns: Iterable[Any]) -> None:
        """Add the cells of each wanted column, as texts or as numbers f64[n]."""
        self._note_lines(numbers)
        for cells, collector in zip(columns, self._collectors, strict=True):
            self._put(collector, cells, slice(self._count, self._count + len(numbers)))
        self._count += len(numbers)

    def _add_split(self, rows: Rows, *, may_have_headers: bool) -> None:
        screen = self._screen
        if len(rows.cells) < SEARCHED_MIN:
            lists = rows.tolist()
            if may_have_headers:
                screen.check_headers(lists)
            self._add_unsearched(rows.lines, lists)
            return
        columns = rows.columns(self._layout.width)
        is_suspect = screen.suspects(rows, columns)
        if may_have_headers:
            screen.check_headers(screen.near_headers(rows, is_suspect))
        are_full = (rows.widths == self._layout.width).all()
        if are_full and screen.are_regular(rows.lists(np.flatnonzero(is_suspect))):
            is_suspect[:] = False
        else:
            is_suspect |= screen.may_be_remarks(columns)
        suspects = rows.lists(np.flatnonzero(is_suspect))
        self._add_grid(rows.lines, TextGrid(columns), is_suspect, suspects)

    def _add_unsearched(self, numbers: IndexArray, rows: Sequence[Cells]) -> None:
        is_regular = self._screen.are_regular(rows)
        is_suspect = np.full(len(rows), not is_regular)
        self._add_grid(numbers, ListGrid(rows), is_suspect, () if is_regular else rows)

    def add_objects(self, numbers: Sequence[int], grid: ObjectGrid) -> None:
        """Add JSON objects, with their line numbers."""
        is_suspect, suspects = grid.suspects()
        if self._screen.are_regular(suspects):
            is_suspect[:] = False
            suspects = []
        self._add_grid(np.array(numbers, np.int64), grid, is_suspect, suspects)

    def _add_grid(
        self, numbers: IndexArray, grid: Grid, is_suspect: Mask, suspects: Sequence[Cells]
    ) -> None:
        """Add a block with its line numbers.

        is_suspect: which lines can be something else than a row.  suspects: their cells.
        """
        is_kept = ~is_suspect
        previous = -1
        for place, cells in zip(is_suspect.nonzero()[0].tolist(), suspects, strict=True):
            if place > previous + 1:  # there are rows between them
                self._behind = 0
            previous = place
            if self._is_row(cells, int(numbers[place])):
                is_kept[place] = True
                self._behind = 0
        if len(numbers) > previous + 1:
            self._behind = 0
        if self._layout.where:
            is_kept &= self._layout.where.keeps_all(grid.texts, len(numbers))
        kept = np.count_nonzero(is_kept)
        if not kept:
            return
        if kept < len(numbers):
            numbers = numbers[is_kept]
            grid = grid.take(is_kept)
        self._note_lines(numbers)
        self._put_numbers(grid, slice(self._count, self._count + len(numbers)))
        for place, collector in self._textual:
            collector.put(grid.texts(place))
        self._count += len(numbers)

    def _put_numbers(self, grid: Grid, rows: slice) -> None:
        """All columns are converted together, because a table can have very many of them."""
        decimal = self._layout.decimal
        values, is_odd = grid.numbers(self._number_places, decimal)
        self._matrix[rows] = values[: self._matrix.shape[1]].T
        has_reading = (np.abs(values) > 0).any(axis=1)
        is_first_reading = has_reading & ~self._has_reading
        self._has_reading |= has_reading
        needs_collector = is_odd.any(axis=1) | is_first_reading | ~self._is_direct
        for index in needs_collector.nonzero()[0].tolist():
            place, collector = self._numerical[index]
            parsed = PlainColumn(grid, place, decimal, values[index], is_odd[index])
            self._put(collector, parsed, rows)
            self._is_direct[index] = isinstance(collector, Numbers) and collector.is_direct(decimal)

    def _is_row(self, cells: Cells, number: int) -> bool:
        """False for blank lines, repeated headers, messages and damage, which are counted."""
        if not any(cell.strip(" \r\n\0") for cell in cells):
            return self._layout.every_row and len(cells) == self._layout.width
        row = self._layout.fit(cells)
        if row is not None and not is_row(row, self._layout.names):
            return False
        if is_remark(row or cells, self._layout):
            self.note_remark(number)
            self._behind += 1
            return False
        if row is None:
            self.note_broken(number, len(cells))
        return row is not None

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
        if needed > len(self._matrix):
            grown = np.empty((needed + needed // 3, self._matrix.shape[1]), np.float32)
            grown[: self._count] = self._matrix[: self._count]
            self._matrix = grown

    def _put(self, collector: Collector, cells: Any, rows: slice) -> None:
        if isinstance(collector, Numbers):
            if isinstance(cells, np.ndarray) and cells.dtype.kind == "U":
                cells = cells.tolist()
            lane = None if collector.lane is None else self._matrix[rows, collector.lane]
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
            if isinstance(collector, Counts) and collector.note:
                notes.append(Doubt(f"{wanted.name}: {collector.note}"))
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


def _has_lane(collector: Collector) -> bool:
    return isinstance(collector, Numbers) and collector.lane is not None
