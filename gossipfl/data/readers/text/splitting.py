"""Splits a block of lines into cells, all lines at once."""

import csv
from collections.abc import Iterator, Sequence
from itertools import chain, islice, pairwise
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import IndexArray, Mask
from gossipfl.data.cells.text_array import LINE_END, Bytes, Offsets, TextArray, byte_set, encoded
from gossipfl.data.readers.text.layout import Cells, Layout, split_blanks, split_plainly

# Largest number of lines in a quoted cell.
CELL_LINES_MAX: Final = 1000
_QUOTE: Final = ord('"')
# Where `str.split` splits ASCII.
_IS_SPACE: Final = byte_set(b" \t\n\v\f\r\x1c\x1d\x1e\x1f")


@frozen(eq=False)
class Rows:
    """Rows of any width.

    cells: those of all rows, in order.  ends: for each row, the index behind its last cell.
    lines: the line number of each row.
    """

    cells: TextArray
    ends: Offsets
    lines: IndexArray

    @classmethod
    def of(cls, lines: Sequence[int], rows: Sequence[Cells]) -> Rows:
        ends = np.cumsum([*map(len, rows)], dtype=np.intp)
        return cls(TextArray.of([*chain.from_iterable(rows)]), ends, np.array(lines, np.int64))

    def __len__(self) -> int:
        return len(self.ends)

    @property
    def widths(self) -> Offsets:
        widths = self.ends.copy()
        widths[1:] -= self.ends[:-1]
        return widths

    def tolist(self) -> list[Cells]:
        cells = self.cells.tolist()
        return [cells[start:end] for start, end in pairwise([0, *self.ends.tolist()])]

    def lists(self, places: Offsets) -> list[Cells]:
        """The cells of some rows."""
        widths = self.widths[places]
        ends = np.cumsum(widths)
        indices = np.repeat(self.ends[places] - ends, widths)
        cells = self.cells[indices + np.arange(len(indices))]
        return Rows(cells, ends, self.lines[places]).tolist()

    def columns(self, width: int) -> TextArray:
        """[width, n]. Longer rows are cut, and shorter ones get empty cells."""
        widths = self.widths
        if (widths == width).all():
            return self.cells.reshape(len(self), width).transposed()
        places = np.arange(width)[:, None]
        indices = np.where(places < widths, self.ends - widths + places, -1)
        starts = np.append(self.cells.starts, 0)
        ends = np.append(self.cells.ends, 0)
        return TextArray(self.cells.data, starts, ends)[indices]

    def only(self, is_kept: Mask) -> Rows:
        """The same rows with only these cells."""
        counts = np.concatenate([[0], np.cumsum(is_kept)])
        return Rows(self.cells[is_kept], counts[self.ends], self.lines)


class StrayQuote(Exception):
    """A quote is not closed, or text follows it within its cell."""


def split_block(
    lines: list[str], following: Iterator[str], number: int, layout: Layout, *, quoted: bool
) -> Rows:
    """The rows in these lines.  number: line number of the first.

    If a quoted cell continues after them, its further lines move from `following` to `lines`.
    Raises StrayQuote.
    """
    separator = layout.separator
    numbers = range(number, number + len(lines))
    text = "".join(lines)
    has_quotes = quoted and '"' in text
    if separator == " ":
        if has_quotes or not text.isascii():
            return Rows.of(numbers, [*map(split_blanks if quoted else str.split, lines)])
        rows = _split(text, numbers, separator) or Rows.of(numbers, split_plainly(lines, separator))
        return rows.only(rows.cells.lengths > 0)
    if quoted:
        return _split_quoted(text, numbers, separator) or _parse(lines, following, number, layout)
    rows = _split(text, numbers, separator) or Rows.of(numbers, split_plainly(lines, separator))
    # In a single column, an empty cell would have quotes.
    return rows.only(rows.cells.lengths > 0) if layout.width == 1 else rows


def _split(text: str, numbers: range, separator: str, *, has_quotes: bool = False) -> Rows | None:
    """Cells with their quotes, or None if the lines have other ends than a single line feed."""
    if "\r" in text or "\0" in text or not separator.isascii():
        return None
    data = encoded(text if text.endswith("\n") else f"{text}\n")
    is_end = _are_separators(data, separator)
    if has_quotes:
        is_end &= ~np.logical_xor.accumulate(data == _QUOTE)
    cells = TextArray.between(data, np.flatnonzero(is_end))
    ends = np.flatnonzero(data.take(cells.ends) == LINE_END) + 1
    if len(ends) != len(numbers):
        return None
    return Rows(cells, ends, np.arange(numbers.start, numbers.stop, dtype=np.int64))


def _are_separators(data: Bytes, separator: str) -> Mask:
    if separator == " ":
        return _IS_SPACE.take(data)
    found: Mask = (data == ord(separator)) | (data == LINE_END)
    return found


def _split_quoted(text: str, numbers: range, separator: str) -> Rows | None:
    """The rows as `csv` reads them, or None unless all quotes enclose a cell within one line."""
    rows = _split(text, numbers, separator, has_quotes='"' in text)
    if rows is None:
        return None
    cells = rows.cells.without_leading_blanks()
    first = cells.byte(0)
    is_quoted = (first == _QUOTE) & (cells.last_byte() == _QUOTE)
    quotes = np.count_nonzero(cells.data == _QUOTE)
    if quotes != 2 * np.count_nonzero(is_quoted) or (first == ord(" ")).any():
        return None
    unquoted = TextArray(cells.data, cells.starts + is_quoted, cells.ends - is_quoted)
    # An empty line has no cell.
    lonely = rows.ends[rows.widths == 1] - 1
    is_kept = np.ones(len(cells), np.bool_)
    is_kept[lonely] = rows.cells[lonely].lengths > 0
    rows = Rows(unquoted, rows.ends, rows.lines)
    return rows if is_kept.all() else rows.only(is_kept)


def _parse(lines: list[str], following: Iterator[str], number: int, layout: Layout) -> Rows:
    """Rows with quotes or line ends within their cells. Each line is parsed once."""
    count = len(lines)

    def further_lines() -> Iterator[str]:
        for line in islice(following, CELL_LINES_MAX):
            lines.append(line)
            yield line

    further = further_lines()
    source = chain(lines.copy(), further)
    reader = csv.reader(source, delimiter=layout.separator, skipinitialspace=True, strict=True)
    numbers = []
    rows = []
    try:
        for cells in reader:
            numbers.append(number + reader.line_num - 1)
            rows.append(cells)
            if reader.line_num >= count:
                break
    except csv.Error:
        # A cell of several lines can span the end of the block, so the next lines are in doubt too.
        for _ in further:
            pass
        raise StrayQuote from None
    return Rows.of(numbers, rows)


def split_singly(lines: Sequence[str], number: int, separator: str) -> Rows:
    """A row for each line, so that a stray quote affects no other line."""
    paired = [line.replace('"', "") if line.count('"') % 2 else line for line in lines]
    numbers = range(number, number + len(lines))
    rows = _split_quoted("".join(paired), numbers, separator)
    return rows or Rows.of(numbers, [_parse_line(line, separator) for line in paired])


def _parse_line(line: str, separator: str) -> Cells:
    try:
        return next(csv.reader([line], delimiter=separator, skipinitialspace=True, strict=True))
    except csv.Error:
        return split_plainly([line.replace('"', "")], separator)[0]
