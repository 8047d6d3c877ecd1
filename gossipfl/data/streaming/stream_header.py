"""Finds the layout of rows that arrive one by one, from the first lines of their stream."""

import itertools
from collections.abc import Iterator, Sequence
from typing import Final

import attrs
import numpy as np
from attrs import frozen

from gossipfl.data.cells.content import is_reading
from gossipfl.data.cells.words import find_name
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.text.header import TITLES_MAX, find_layout
from gossipfl.data.readers.text.layout import HEAD_LINES, Cells, Layout, is_blank, split, split_line
from gossipfl.data.readers.text.records import all_names, find_reader
from gossipfl.data.readers.text.sections import names_in
from gossipfl.data.readers.text.unit_line import units_in_heading
from gossipfl.data.records.cells import Reader
from gossipfl.data.resampling.changes import find_roles
from gossipfl.data.table import Table, missing_columns
from gossipfl.errors import DataError

# A header and two rows.
SURE_LINES: Final = 3


@frozen
class Header:
    """layout: of the rows.  number: of the header's last line.  waiting: lines that were read after
    it.

    sure: whether the layout was derived from rows, not only from the header.
    """

    layout: Layout
    number: int
    waiting: tuple[str, ...] = ()
    records: Reader | None = None
    sure: bool = False

    def renamed(self, line: str) -> Header | None:
        """The header after a line that names the columns again, or None for other lines."""
        layout = self.layout
        if self.records is not None or not any(name and name in line for name in layout.names):
            return None
        names = names_in(split_line(line, layout.separator), layout.names)
        if not names:
            return None
        stated = dict(zip(layout.names, layout.units, strict=False))
        units = tuple(stated.get(name, "") for name in names)
        layout = attrs.evolve(layout, names=names, least=len(names), units=units)
        return attrs.evolve(self, layout=layout, waiting=())

    def cells(self, line: str, number: int) -> Cells | None:
        """The cells of a line, or None if it is not a row."""
        if is_blank(line):
            return None
        if self.records is not None:
            record = next(self.records([line], number), None)
            if record is None or not record[1]:
                return None
            known = {name: find_name(name, record[1]) for name in self.layout.names}
            return [record[1].get(known[name] or "", "") for name in self.layout.names]
        layout = self.layout
        return layout.fit(next(iter(split(layout.cut([line]), layout.separator)), []))


def find_header(
    lines: Iterator[str],
    ready: int,
    name: str,
    wanted: Sequence[str],
    given: FileFormat,
    target: str,
) -> tuple[Header, Iterator[str]]:
    """The header, and the lines after `Header.waiting`. See `stream_rows`. Raises DataError."""
    if given.header is not None and given.header > 1:
        skipped = sum(1 for _ in zip(range(given.header - 1), lines, strict=False))
        at_once = attrs.evolve(given, header=1)
        header, lines = find_header(lines, max(ready - skipped, 0), name, wanted, at_once, target)
        return attrs.evolve(header, number=header.number + skipped), lines
    waiting = list(itertools.islice(lines, min(ready, HEAD_LINES)))
    if sum(not is_blank(line) for line in waiting) < SURE_LINES:
        lines = itertools.chain(waiting, lines)
        return _read_header(lines, name, wanted, given, target), lines
    reader = find_reader(waiting, wanted, live=True)
    if reader is not None:
        _refuse_changes(name, all_names((row for _, row in reader(waiting, 1)), name), wanted)
        return Header(Layout(",", tuple(wanted), 1), 0, tuple(waiting), reader, sure=True), lines
    layout = find_layout(waiting, name, (target, *wanted), given)
    _refuse_changes(name, layout.names, wanted)
    layout = attrs.evolve(layout, units=units_in_heading(waiting, layout))
    rows = tuple(waiting[layout.first - 1 :])
    return Header(layout, layout.first - 1, rows, sure=True), lines


def _refuse_changes(name: str, names: Sequence[str], wanted: Sequence[str]) -> None:
    """Raises DataError for logs of changes, whose single rows are not complete examples."""
    if find_roles(names, None, wanted) is not None:
        raise DataError(
            f"{name}: each row has one value only; write them to a file, and predict from that"
        )


def _read_header(
    lines: Iterator[str], name: str, wanted: Sequence[str], given: FileFormat, target: str
) -> Header:
    """Reads up to the first line that names a required column. Raises DataError without one."""
    first: Header | None = None
    refused: DataError | None = None
    heading: list[str] = []
    for number, line in enumerate(itertools.islice(lines, TITLES_MAX), 1):
        heading.append(line)
        if is_blank(line) or line.strip().startswith("sep="):
            continue
        reader = find_reader([line], wanted, live=True)
        named = () if reader is None else all_names((row for _, row in reader([line], 1)), name)
        _refuse_changes(name, named, wanted)
        # A header such as "Time, GMT+01:00" looks like a pair.
        if named and (not wanted or any(find_name(each, named) for each in wanted)):
            return Header(Layout(",", tuple(wanted), number), number - 1, (line,), reader)
        if first is not None:
            cells = split_line(line, first.layout.separator)
            if len(cells) == first.layout.width and any(map(is_reading, cells)):
                break  # readings below these names, and not another title
        try:
            layout = find_layout([line], name, (target, *wanted), given)
        except DataError as error:  # a title, or the first of many readings
            if refused is not None:
                raise refused from None
            refused = error
            continue
        units = units_in_heading(heading, attrs.evolve(layout, header=number, first=number + 1))
        header = Header(attrs.evolve(layout, units=units), number)
        if layout.first == 1:  # the names are known from earlier files
            return attrs.evolve(header, number=number - 1, waiting=(line,))
        if not wanted or any(find_name(each, layout.names) is not None for each in wanted):
            return header
        if first is None or len(first.layout.names) == 1:  # such as a greeting
            first = header
    if first is None:
        raise refused or DataError(f"{name}: empty; its first line must name the columns")
    nothing = np.empty(0, np.int64)
    table = Table(source=name, columns=(), lines=nothing, header=first.layout.names)
    raise missing_columns(table, wanted, renamed=given.columns)
