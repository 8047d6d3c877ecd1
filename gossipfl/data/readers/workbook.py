"""Reads a sheet of a workbook, as if its program had saved it as CSV."""

import csv
import tempfile
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Final
from xml.etree.ElementTree import ParseError

import attrs

from gossipfl.data.cells.words import Names
from gossipfl.data.format import FileFormat
from gossipfl.data.readers import excel, opendocument
from gossipfl.data.readers.npz_archive import DAMAGE
from gossipfl.data.readers.packed import read_copy
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.encoding import FILE_BYTES_MAX
from gossipfl.data.readers.text.layout import HEAD_LINES, Cells
from gossipfl.data.table import Table
from gossipfl.errors import DataError

# What openpyxl and XML parsers raise for damaged workbooks.
_DAMAGE: Final = (*DAMAGE, ParseError, AttributeError, LookupError, TypeError)


def read_workbook(path: Path, selection: Selection, given: FileFormat) -> Table:
    """See `read_text`. Raises DataError and OSError."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as folder:
        text, note = write_sheet(path, Path(folder), selection.likely, given.sheet)
        given = attrs.evolve(given, separator=",", encoding="utf-8", decimal=".")
        return attrs.evolve(read_copy(text, path, selection, given, note), written="")


@attrs.frozen
class _Sheet:
    """A sheet that was written to a text file."""

    name: str
    text: Path
    is_named: bool  # whether it has the likely names
    rows: int


def write_sheet(
    path: Path, folder: Path, likely: Collection[str], wanted: str | None = None
) -> tuple[Path, str]:
    """Write the sheet with the table to a CSV file in `folder`, with one line per row.

    wanted: its name. Otherwise, of several sheets, it is the longest one that has the likely names,
    if any has them. Returns the file, and a remark if there was a choice, or "". Raises DataError.
    """
    read = opendocument.read_sheets if path.suffix.lower() == ".ods" else excel.read_sheets
    try:
        sheets = enumerate(read(path, FILE_BYTES_MAX))
        written = (_write(name, rows, folder / str(at), likely) for at, (name, rows) in sheets)
        found = [sheet for sheet in written if sheet.rows]
    except OverflowError:
        raise DataError(f"{path}: above {FILE_BYTES_MAX >> 20} MiB; keep fewer rows") from None
    except _DAMAGE:
        raise DataError(f"{path}: a damaged workbook; save it again, or as CSV") from None
    if not found:
        raise DataError(f"{path}: no sheet with a table")
    if wanted is not None:
        find = {sheet.name: sheet for sheet in found}
        if wanted not in find:
            names = ", ".join(map(repr, find))
            raise DataError(f"{path}: no sheet {wanted!r} with a table; there are {names}")
        return find[wanted].text, ""
    chosen = max(found, key=lambda sheet: (sheet.is_named, sheet.rows))
    if len(found) == 1:
        return chosen.text, ""
    return chosen.text, f"read from the sheet {chosen.name!r}; --sheet names another one"


def _write(name: str, rows: Iterator[Cells], text: Path, likely: Collection[str]) -> _Sheet:
    """Raises OverflowError if the text is too large."""
    is_named = False
    count = 0
    blank = 0
    width = 0
    size = 0
    with text.open("w", encoding="utf-8", newline="") as file:
        lines = csv.writer(file, lineterminator="\n")
        for place, cells in enumerate(rows):
            while cells and not cells[-1]:
                del cells[-1]
            if not cells:
                blank += 1
                continue
            # Lines have the numbers of rows, and cells for all columns, as in exported CSV files.
            # A short row would look damaged.
            empty = [""] * width if width > 1 else []
            size += sum(lines.writerow(empty) for _ in range(blank))
            count, blank, width = count + 1, 0, max(width, len(cells))
            size += lines.writerow(cells + [""] * (width - len(cells)))
            if size > FILE_BYTES_MAX:
                raise OverflowError
            if likely and place < HEAD_LINES:
                known = Names(cells)
                is_named |= all(known.find(each) is not None for each in likely)
    return _Sheet(name, text, is_named, count)
