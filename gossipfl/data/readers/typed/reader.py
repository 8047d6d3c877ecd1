"""Reads typed columns into a table, by the rules for text files.

Numbers and times are taken as they are. Texts can turn out to be numbers, times or missing.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import Any

import attrs
import numpy as np

from gossipfl.common.arrays import IndexArray
from gossipfl.data.cells.content import column_content, is_reading
from gossipfl.data.cells.counts import are_times
from gossipfl.data.cells.wallclock import are_daily, has_no_dates
from gossipfl.data.cells.words import Names, clean_text, distinct_names
from gossipfl.data.cleaning.identifiers import are_codes
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.builder import Builder, Kind, Wanted
from gossipfl.data.readers.text.headless import number_columns, takes_positions
from gossipfl.data.readers.text.kinds import find_kinds
from gossipfl.data.readers.text.layout import HEAD_LINES, Layout, notes_on_twins
from gossipfl.data.readers.text.precedents import find_mark
from gossipfl.data.readers.text.reader import (
    LineReader,
    choose,
    find_odd,
    find_readings,
    fit_selection,
)
from gossipfl.data.readers.text.row_filter import RowFilter, find_filter
from gossipfl.data.readers.text.unit_line import units_in
from gossipfl.data.readers.typed.cells import Cells, Numbers, Texts, Times
from gossipfl.data.readers.typed.rows import TypedRows
from gossipfl.data.table import Column, Table
from gossipfl.errors import DataError, TooFewRows


def read_typed(
    rows: TypedRows, selection: Selection, given: FileFormat, bytes_max: int | None = None
) -> Table:
    """See `read_text`. The lines of the table are the numbers of the rows, from 0.

    bytes_max: larger tables are refused before they are read. Raises DataError.
    """
    notes = _left_out(rows, selection)
    if not rows.names:
        raise TooFewRows(f"{rows.source}: has no column with numbers, times or texts; add some")
    reading = _Reading(rows, selection, given, bytes_max)
    words = set(reading.selection.words)
    while True:
        table = reading.table(words)
        wrong = find_odd(table.columns) - words
        if not wrong or reading.selection.names is not None:
            return attrs.evolve(table, notes=(*notes, *table.notes))
        words |= wrong


def _left_out(rows: TypedRows, selection: Selection) -> list[str]:
    """Notes on nested columns, while inputs are chosen. Raises DataError for selected ones."""
    selected = Names([*(selection.names or ()), *selection.apart])
    notes = []
    for name, kind in rows.nested:
        if selected.find(name):
            raise DataError(
                f"{rows.source}, column {name!r}: holds {kind}; convert it to numbers or text"
            )
        if selection.names is None:
            notes.append(f"{name}: holds {kind}, left out")
    return notes


class _Reading:
    """What the first rows show, and the columns that follow from it."""

    def __init__(
        self, rows: TypedRows, selection: Selection, given: FileFormat, bytes_max: int | None
    ) -> None:
        self._rows = rows
        self._given = given
        self._bytes_max = bytes_max
        self._check_size(columns=1)
        heads = [rows.cells(place, HEAD_LINES) for place in range(len(rows.names))]
        names = _find_names(rows, heads, selection)
        self.selection = fit_selection(selection, names)
        first_units = _units_in_first_row(heads, names)
        where = find_filter(names, given, rows.source)
        self._kept = self._find_kept(where, heads, has_unit_row=bool(first_units))
        self._is_whole = self._kept is None and rows.length <= HEAD_LINES
        if self._kept is not None and (first := self._kept[self._kept < HEAD_LINES]).size:
            heads = [head.take(first) for head in heads]
        self._heads = heads
        texts = (text for head in heads if isinstance(head, Texts) for text in head.distinct)
        decimal, is_sure, notes = find_mark([*filter(_has_digit, texts)], ",", given)
        notes += notes_on_twins(names)
        units = rows.units or first_units
        self._layout = Layout(",", names, 1, decimal, notes, is_sure=is_sure, units=units)
        self._kinds = self._find_kinds()

    def table(self, words: Collection[str]) -> Table:
        """words: names of columns that are read as words, whatever they contain."""
        rows = self._rows
        layout = self._layout
        wanted = choose(layout.names, self._kinds, self.selection, words)
        self._check_size(len(wanted))
        lines = np.arange(rows.length) if self._kept is None else self._kept
        parsed = [each for each in wanted if not self._is_converted_alone(each)]
        cells = (_for_builder(self._cells(each.place), each) for each in parsed)
        built, notes = self._build(parsed, lines, cells)
        by_place = {each.place: column for each, column in zip(parsed, built, strict=True)}
        columns = [
            by_place[each.place] if each.place in by_place else self._convert(each)
            for each in wanted
        ]
        reader = LineReader(
            source=rows.source,
            layout=layout,
            wanted=wanted,
            records=None,
            given=self._given,
            written_s=rows.written_s,
        )
        return reader.table(columns, lines, (*layout.notes, *notes))

    def _check_size(self, columns: int) -> None:
        if self._bytes_max is not None and 8 * self._rows.length * columns > self._bytes_max:
            size = self._bytes_max >> 20
            raise DataError(f"{self._rows.source}: above {size} MiB; keep fewer rows")

    def _find_kept(
        self, where: RowFilter, heads: Sequence[Cells], *, has_unit_row: bool
    ) -> IndexArray | None:
        """The rows that count, or None for all. Raises TooFewRows if `where` leaves none."""
        rows = self._rows
        is_kept = np.full(rows.length, self.selection.every_row)
        for place in range(len(heads)):  # rows without any cell are left out
            if is_kept.all():
                break
            is_kept |= ~rows.cells(place).is_empty
        if has_unit_row:
            is_kept[0] = False
        for place, name, allowed in where.wanted:
            texts = rows.cells(place).as_texts()
            keeps = RowFilter(((0, name, allowed),)).keeps
            is_kept &= np.array([keeps([text]) for text in (*texts.distinct, "")])[texts.codes]
        if where and not is_kept.any():
            raise where.no_rows(rows.source, _sample(heads))
        return None if is_kept.all() else np.flatnonzero(is_kept)

    def _find_kinds(self) -> list[Kind]:
        """Only texts, and numbers that can be times, need the rules for the cells of a file."""
        names = self._layout.names
        heads = self._heads
        selection = self.selection
        find = Names(distinct_names(names)).find
        readings = find_readings(names, selection)
        words = readings.intersection(map(find, selection.words))
        kinds: list[Kind] = []
        open_places = []
        for place, (name, head) in enumerate(zip(names, heads, strict=True)):
            if isinstance(head, Numbers):
                kinds.append("numbers")
                is_open = are_times(name, head.as_floats())
            elif isinstance(head, Times):
                is_blank = head.is_empty.all() and self._cells(place).is_empty.all()
                kinds.append("numbers" if is_blank else "times")
                is_open = False
            else:
                kinds.append("words")
                is_open = name not in words
            if is_open:
                open_places.append(place)
        clocks = [place for place, kind in enumerate(kinds) if kind == "times"]
        has_counts = any(kinds[place] == "numbers" for place in open_places)
        # Numbers count as times if they pass like a clock.
        places = sorted(open_places + clocks) if has_counts else open_places
        layout = attrs.evolve(self._layout, names=tuple(names[place] for place in places))
        sample = _sample([heads[place] for place in places])
        found = find_kinds(layout, sample, readings, self._rows.source)
        for lane, place in enumerate(places):
            if place in clocks:
                continue
            is_code = selection.names is None and are_codes([row[lane] for row in sample])
            kinds[place] = "words" if is_code else found[lane]
        return kinds

    def _cells(self, place: int) -> Cells:
        if self._is_whole:
            return self._heads[place]
        cells = self._rows.cells(place)
        return cells if self._kept is None else cells.take(self._kept)

    def _is_converted_alone(self, wanted: Wanted) -> bool:
        has_typed_times = wanted.kind == "times" and isinstance(self._heads[wanted.place], Times)
        return wanted.kind == "words" or has_typed_times

    def _convert(self, wanted: Wanted) -> Column:
        cells = self._cells(wanted.place)
        if wanted.kind == "words":
            return self._words(cells.as_texts(), wanted)
        if isinstance(cells, Times):
            return _times(cells, wanted, self._given)
        # Python values can have other types after the first rows.
        lines = np.arange(len(cells))
        return self._build([wanted], lines, [cells.as_texts().to_list()])[0][0]

    def _words(self, texts: Texts, wanted: Wanted) -> Column:
        """Each distinct text is cleaned once. Categories that no row has are left out."""
        is_used = np.zeros(len(texts.distinct) + 1, np.bool_)
        is_used[texts.codes] = True
        used = np.flatnonzero(is_used[:-1])
        (column,), _ = self._build([wanted], used, [[texts.distinct[at] for at in used.tolist()]])
        codes = np.full(len(is_used), -1, np.int32)
        codes[used] = column.values
        return attrs.evolve(column, values=codes[texts.codes])

    def _build(
        self, wanted: Sequence[Wanted], lines: IndexArray, cells: Iterable[Any]
    ) -> tuple[Sequence[Column], list[str]]:
        source = self._rows.source
        builder = Builder(source, self._layout, wanted, len(lines), self._given.date_order)
        builder.add_columns(lines, cells)
        columns, _, notes = builder.finish(ended=True)
        return columns, notes


def _find_names(rows: TypedRows, heads: Sequence[Cells], selection: Selection) -> tuple[str, ...]:
    """Columns that are only numbered are named by position, as in a file without a header."""
    wanted = selection.likely
    if not (rows.is_numbered and rows.length and takes_positions(wanted, is_new=selection.is_new)):
        return tuple(map(clean_text, rows.names))
    sample = _sample(heads)
    holds = [column_content(cells, ".") for cells in zip(*sample, strict=True)]
    return tuple(number_columns(sample, holds, wanted, rows.source))


def _for_builder(cells: Cells, wanted: Wanted) -> Any:
    if isinstance(cells, Numbers) and wanted.kind != "times":
        return cells.as_floats()
    return cells.as_texts().to_list()


def _times(cells: Times, wanted: Wanted, given: FileFormat) -> Column:
    seconds = cells.seconds
    return Column(
        name=wanted.name,
        kind="times",
        values=seconds,
        utc=cells.utc,
        zone_s=cells.zone_s,
        daily=are_daily(seconds),
        is_duration=wanted.is_reading and has_no_dates(seconds),
        day_first=next((order for order in given.date_order if order is not None), None),
    )


def _sample(heads: Sequence[Cells]) -> list[list[str]]:
    """The first rows as a text file would have them."""
    columns = [head.as_texts().to_list() for head in heads]
    return [list(row) for row in zip(*columns, strict=True)]


def _has_digit(text: str) -> bool:
    return any(map(str.isdigit, text))


def _units_in_first_row(heads: Sequence[Cells], names: Sequence[str]) -> tuple[str, ...]:
    """Libraries take a logger's line of units for a row of texts."""
    is_filled = (len(x) < 2 or not (isinstance(x, Texts) or x.is_empty[0]) for x in heads)
    if any(is_filled):
        return ()
    sample = _sample(heads)
    has_readings = len(sample) > 1 and any(map(is_reading, sample[1]))
    return units_in(sample[0], names) if has_readings else ()
