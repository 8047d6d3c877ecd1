"""Distinguishes numbers, times and words in cells."""

import contextlib
import math
import re
from collections.abc import Sequence
from typing import Final, Literal

from gossipfl.data.cells.moments import STAMP, are_stamps, is_time
from gossipfl.data.cells.numbers import Decimal, parse_plain
from gossipfl.data.cells.words import is_missing

# The content of nearly all cells of a column; "" for columns of words.
Content = Literal["number", "time", ""]

# Smallest share of numbers in a column of numbers. The others can be repeated headers.
CONTENT_SHARE: Final = 0.6
# About this number of cells of a longer row are looked at.
ROW_CELLS: Final = 500
_WITH_UNIT: Final = re.compile(r"[-+−]?\d[\d.,]*\s?[^\s\d]{1,4}")


def sample_cells[T](cells: Sequence[T]) -> Sequence[T]:
    """A sample of the cells of a long row, large enough to recognise its content."""
    return cells[:: 1 + len(cells) // ROW_CELLS]


def is_plain(cell: str) -> bool:
    """Whether Python can parse a cell as a number."""
    try:
        float(cell)
    except ValueError:
        return False
    return True


def column_content(column: Sequence[str], decimal: Decimal) -> Content:
    """The content of a column, if it consists almost only of numbers or of times."""
    if all(map(is_plain, column)) and all(map(math.isfinite, map(float, column))):
        return "number"
    if are_stamps(column):
        return "time"
    known = {cell: content_of(cell, decimal) for cell in set(column)}
    contents = [known[cell] for cell in column]
    readings = len(contents) - contents.count("")
    if not readings:
        return ""
    filled = sum(not is_missing(cell) for cell in column)
    if readings < CONTENT_SHARE * filled:
        return ""
    return "time" if 2 * contents.count("time") > readings else "number"


def is_row_below(cells: Sequence[str], holds: Sequence[Content], decimal: Decimal) -> bool:
    """Whether a line has readings in the same columns as the others.

    False if no column has readings.
    """
    sample = sample_cells(list(zip(cells, holds, strict=False)))
    pairs = [(cell, expected) for cell, expected in sample if expected]
    for cell, expected in pairs:
        if expected == "time" and not is_missing(cell) and not content_of(cell, decimal):
            return False  # a word where the times are
    return any(content_of(cell, decimal) == expected for cell, expected in pairs)


def is_reading(cell: str) -> bool:
    """Whether a cell contains a number or a time."""
    return bool(content_of(cell, "."))


def content_of(cell: str, decimal: Decimal) -> Content:
    """What a cell contains. A number can have a unit, and a word or a gap has no content."""
    with contextlib.suppress(ValueError):
        return "" if math.isnan(float(cell)) else "number"
    if STAMP.fullmatch(cell):
        return "time"
    cell = cell.rstrip(";")
    if is_missing(cell):
        return ""
    try:
        return "" if math.isnan(parse_plain(cell, decimal)) else "number"
    except ValueError:
        if is_time(cell):
            return "time"
        return "number" if _WITH_UNIT.fullmatch(cell) else ""
