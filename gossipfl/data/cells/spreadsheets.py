"""Keeps text as text when a spreadsheet opens a CSV file.

Spreadsheets run a cell that begins like a formula, also a label or a name that somebody else chose.
https://owasp.org/www-community/attacks/CSV_Injection
"""

import csv
import re
from collections.abc import Iterable
from typing import Final, TextIO

# The last four are the full-width forms of the first four.
_SIGNS: Final = "=+\\-@\uff1d\uff0b\uff0d\uff20"
# A spreadsheet whose decimal mark is a comma also begins a cell after a semicolon.
_START: Final = r"(^|[;\t\r\n])"
_FORMULA: Final = re.compile(rf"{_START}(?= *[{_SIGNS}])")
_MARKED: Final = re.compile(rf"{_START}'(?= *[{_SIGNS}])")
# Times (only to save the slower search), numbers, and dashes for missing readings.
_HARMLESS: Final = re.compile(
    r"\d[-\d.:TZ]*|[-+]?(\d+([.,]\d+)*|\.\d+)(e[-+]?\d+)? ?%?|-*", re.IGNORECASE
)


def as_text(cell: str) -> str:
    """The cell with an apostrophe before what a spreadsheet would run. Numbers are unchanged."""
    return cell if _HARMLESS.fullmatch(cell) else _FORMULA.sub(r"\1'", cell)


def without_marks(cell: str) -> str:
    """The reverse of `as_text`."""
    return _MARKED.sub(r"\1", cell) if "'" in cell else cell


def write_rows(file: TextIO, rows: Iterable[Iterable[object]]) -> None:
    """Write rows as CSV."""
    safe = ([as_text(cell) if isinstance(cell, str) else cell for cell in row] for row in rows)
    csv.writer(file, lineterminator="\n").writerows(safe)
