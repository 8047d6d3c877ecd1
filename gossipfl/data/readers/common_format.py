"""Finds the format that the text files of a folder have in common, and their order.

A file for a day can leave open whether 1.512 is 1512, or whether 3/4/2026 is in April. The files
of other days show it.
"""

import contextlib
import re
from collections.abc import Iterable, Sequence
from datetime import datetime
from pathlib import Path
from typing import Final

from gossipfl.common.files import read_start
from gossipfl.common.local_time import timestamp
from gossipfl.data.cleaning.recent import closer_order, is_symmetric
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.cleaning.wide import lengthen
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import KnownFormat
from gossipfl.data.readers.endings import is_text
from gossipfl.data.readers.one_file import load_one
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.appended import complete_size
from gossipfl.data.readers.text.reader import begin_text
from gossipfl.data.table import Column, Table
from gossipfl.errors import DataError

# Bytes of a file that usually show its format.
PART_BYTES: Final = 64 * 1024
FILES_MAX: Final = 100
SET_CLOCK: Final = "2001"
_LEADING_TIME: Final = re.compile(r".*\n(\d{4}-\d\d-\d\d[T ]\d\d:[-+\d:.Z]+)[,;\t|]")


def load_head(path: Path, selection: Selection, given: FileFormat) -> Table:
    """The first rows of a text file, or all of another one. Raises DataError and OSError."""
    if not is_text(path):
        return load_one(path, selection, given)
    return begin_text(path, selection, given, size=complete_size(path, PART_BYTES))[0]


def with_common_format(
    files: Iterable[Path], selection: Selection, given: FileFormat
) -> FileFormat:
    """The settings, and what the first lines of these files show together.

    Stops at a file that leaves nothing open. Files that cannot be read are left out.
    """
    days: list[Column] = []
    for path in [path for path in files if is_text(path)][:FILES_MAX]:
        with contextlib.suppress(DataError, OSError):
            size = min(path.stat().st_size, complete_size(path, PART_BYTES) or PART_BYTES)
            table, reader = begin_text(path, selection, given, size=size)
            given = given.after(table.known)
            dates = [column for column in table.columns if column.open_date]
            days += dates
            if reader.layout.is_sure and not dates and not any(map(is_symmetric, table.columns)):
                break
    return given.after(KnownFormat(day_first=closer_order(days)))


def in_time_order(
    paths: Sequence[Path], sample: set[Path], selection: Selection, given: FileFormat
) -> list[Path]:
    """Sorts files by their first dates, unless the sample is in order. Undated files stay."""
    for checked in ([path for path in paths if path in sample], paths):
        times = {x: time_s for x in checked if (time_s := _first_s(x, selection, given))}
        dated = sorted(times, key=times.__getitem__)
        if dated == [*times]:
            break
    replacements = dict(zip(times, dated, strict=True))
    return [replacements.get(path, path) for path in paths]


def _first_s(path: Path, selection: Selection, given: FileFormat) -> float | None:
    with contextlib.suppress(DataError, OSError):
        if is_text(path) and (first_s := _leading_time_s(path, given)) is not None:
            return first_s
        table = load_head(path, selection, given)
        return order(lengthen(table, selection.target, selection.names)).oldest_s(given.zone)
    return None


def _leading_time_s(path: Path, given: FileFormat) -> float | None:
    """The Unix time with which the first row begins, if it is ISO 8601. That spares a table."""
    start = read_start(path, PART_BYTES, DataError).decode("latin-1")
    with contextlib.suppress(ValueError, OverflowError):
        # A clock that was not set says nothing about the other rows.
        if (leading := _LEADING_TIME.match(start)) and leading[1] > SET_CLOCK:
            return timestamp(datetime.fromisoformat(leading[1]), given.zone)
    return None
