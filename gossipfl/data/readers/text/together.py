"""Reads many small text files of a folder as one text.

Guessing the layout of a daily file, and preparing its columns, takes much longer than its rows.
"""

import os
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import IndexArray
from gossipfl.data.cleaning.timeline import join_clock
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.endings import is_text
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.appended import read_header
from gossipfl.data.readers.text.reader import read_text
from gossipfl.data.table import Table
from gossipfl.errors import DataError

# Limits of one group. If one of its files is damaged, all are read one by one.
FILES_MAX: Final = 64
BYTES_MAX: Final = 4 * 2**20


def group_files(paths: Iterable[Path]) -> list[list[Path]]:
    """All files in their order. Successive text files with the same first line are in one group."""
    groups: list[list[Path]] = []
    former = b""
    room = 0
    for path in paths:
        header = b""
        with suppress(OSError):  # its reader reports it
            size = path.stat().st_size
            header = read_header(path) if is_text(path) else b""
        if not header or header != former or size > room or len(groups[-1]) == FILES_MAX:
            groups.append([])
            room = BYTES_MAX
        groups[-1].append(path)
        room -= size if header else 0
        former = header
    return groups


@contextmanager
def joined_copy(group: Sequence[Path]) -> Iterator[tuple[Path, IndexArray]]:
    """A temporary file with one header and all rows, and the last line of each file in it.

    Raises OSError, and DataError if a file ends within a line.
    """
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as folder:
        copy = Path(folder, group[-1].name)
        counts: list[int] = []
        with copy.open("wb") as file:
            for path in group:
                content = path.read_bytes()
                if not content.endswith(b"\n"):
                    raise DataError(f"{path}: the last line has no end")
                content = content.partition(b"\n")[2] if counts else content
                counts.append(content.count(b"\n"))
                file.write(content)
        os.utime(copy, (0, group[-1].stat().st_mtime))
        yield copy, np.cumsum(counts)


def read_together(group: Sequence[Path], selection: Selection, given: FileFormat) -> list[Table]:
    """The table of each file, or [] if any of them needs to be read alone."""
    with suppress(DataError, OSError), joined_copy(group) as (copy, last_lines), file_errors(copy):
        table = read_text(copy, selection, evolve(given, sample=""))
        # Such notes are about one of the files.
        if any("line" in note for note in table.notes) or not _continue_each_other(table):
            return []
        ends = np.searchsorted(table.lines, last_lines, "right")
        tables: list[Table] = []
        for path, start, end, above in zip(group, (0, *ends), ends, (1, *last_lines), strict=False):
            own = table.take(slice(start, end))
            # A file with another decimal mark has hardly any numbers here.
            if not len(own) or any(x.odd and x.missing.mean() > 0.5 for x in own.columns):
                return []
            if tables:  # odd cells count once
                own = own.replaced(evolve(x, odd=0) if x.odd else x for x in own.columns)
            tables.append(evolve(own, source=str(path), lines=own.lines - above + 1))
        return tables
    return []


def _continue_each_other(table: Table) -> bool:
    """Times that fall can be those of files with another order of day and month."""
    _, clock = join_clock(table) if len(table) else (table, None)
    return clock is None or not (clock.daily or (np.diff(clock.values) < 0).any())
