"""Splits the lines of a text into cells."""

import csv
import sys
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

import attrs

from gossipfl.data.cells.content import Content
from gossipfl.data.cells.numbers import Decimal
from gossipfl.data.cells.words import distinct_names
from gossipfl.data.known_format import Doubt
from gossipfl.data.readers.text.encoding import LINE_BYTES_MAX
from gossipfl.data.readers.text.fixed import cut_fixed
from gossipfl.data.readers.text.row_filter import RowFilter

HEAD_LINES: Final = 200
_EMPTY: Final = " \t,;|\0\r\n\ufeff"
# Python's default limit refuses lines with many columns, which are a single cell while other
# separators are tried.
csv.field_size_limit(2 * LINE_BYTES_MAX)

Cells = list[str]
MARKS: Final[dict[Decimal, str]] = {".": "point", ",": "comma"}
_SEPARATORS: Final = {"\t": "tabs", " ": "blanks", ";": "semicolons", ",": "commas", "|": "bars"}


@attrs.frozen
class Layout:
    """The format of a table.

    separator: one character. A blank stands for one or more blanks.
    names: column names by position, "" for columns without one.
    first: number of the line with the first row, from 1.
    header: number of the line with the names, or 0 if no line has them.
    decimal: decimal mark, unless a column shows another one.
    notes: remarks for the user.
    least: smallest number of cells in a row. Empty cells after them can be missing.
    edges: start of each cell, if cells are aligned; see `cut`.
    is_sure: whether the decimal mark is certain.
    every_row: whether a row counts even if all its cells are empty.
    where: the rows to read.
    rate_hz: that the lines above the rows state, or 0.
    holds: what each column has in the first rows, or () if that is unknown.
    units: what a line beside the names states for each column, or () without such a line.
    """

    separator: str
    names: tuple[str, ...]
    first: int
    decimal: Decimal = "."
    notes: tuple[str, ...] = ()
    least: int = 0
    edges: tuple[int, ...] = ()
    is_sure: bool = True
    every_row: bool = False
    header: int = 0
    where: RowFilter = attrs.field(factory=RowFilter)
    rate_hz: float = 0.0
    holds: tuple[Content, ...] = ()
    units: tuple[str, ...] = ()

    @property
    def has_only_words(self) -> bool:
        """Such rows look like lines of units: L and m can be sizes."""
        return bool(self.holds) and not any(self.holds)

    @property
    def width(self) -> int:
        """Number of cells in a row."""
        return len(self.names)

    def describe(self, encoding: str) -> str:
        """How the file is understood, with the option for each part."""
        cells = (
            "aligned cells"
            if self.edges
            else f"{_SEPARATORS.get(self.separator, self.separator)} between cells"
        )
        names = f"names in line {self.header}" if self.header else "no line with names"
        return (
            f"read with {cells} (--separator), decimal {MARKS[self.decimal]}s (--decimal), {names} "
            f"(--header), as {encoding.upper()} (--encoding)"
        )

    def cut(self, lines: Iterable[str]) -> Iterable[str]:
        """The lines with separators between aligned cells."""
        return cut_fixed(lines, self.edges) if self.edges else lines

    def fit(self, cells: Cells) -> Cells | None:
        """A row with full width, or None if it has too many or too few cells."""
        if len(cells) > self.width and not any(c.strip().strip(";") for c in cells[self.width :]):
            return cells[: self.width]
        if (self.least or self.width) <= len(cells) <= self.width:
            return cells + [""] * (self.width - len(cells))
        return None


def notes_on_twins(names: Sequence[str]) -> tuple[str, ...]:
    """Notes on the first columns whose names came before."""
    if len(set(names)) == len(names):
        return ()
    again = [(a, b) for a, b in zip(names, distinct_names(names), strict=True) if a != b]
    return tuple(Doubt(f"another column named {a!r} is called {b!r}") for a, b in again[:3])


def head_lines(header: int | None) -> int:
    """The number of first lines that show a layout.  header: the line that --header names."""
    return min((header or 0) + HEAD_LINES, sys.maxsize)


def split(lines: Iterable[str], separator: str) -> Iterator[Cells]:
    """The cells of lines. A quoted cell can span several lines."""
    if separator == " ":
        return map(split_blanks, lines)
    return csv.reader(lines, delimiter=separator, skipinitialspace=True)


def split_line(line: str, separator: str) -> Cells:
    return next(split([line], separator), [])


def split_blanks(line: str) -> Cells:
    """Cells separated by one or more blanks. Quoted cells can contain blanks."""
    if '"' not in line:
        return line.split()
    line = " ".join(line.split())
    return next(csv.reader([line], delimiter=" "), [])


def split_plainly(lines: Sequence[str], separator: str) -> list[Cells]:
    """The cells of lines without quotes."""
    if separator == " ":
        return [line.split() for line in lines]
    return [line.strip("\r\n\0").split(separator) for line in lines]


def is_blank(line: str) -> bool:
    """Whether a line contains only separators."""
    return not line.strip(_EMPTY)
