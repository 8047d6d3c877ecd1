"""Moves the files of releases 0.8 and 0.9 into a store.

One transaction adds the content of a file and its checksum. The file is deleted afterwards. If a
power cut leaves it, its checksum keeps it from undoing later changes.

Release 0.8 has kept lessons and ids among the results for times. The store of lessons takes these
before the other store deletes the files.
"""

import sqlite3
import zlib
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from gossipfl.common.files import read_present, sync_directory
from gossipfl.data.results.matching import Result
from gossipfl.errors import StateError
from gossipfl.sources.lessons.results.encoding import Codec
from gossipfl.sources.lessons.results.line_files import BYTES_MAX, count_lines, read_lines
from gossipfl.sources.lessons.results.names import spread_copies
from gossipfl.sources.lessons.results.repair import keep_line_file
from gossipfl.sources.lessons.results.tables import (
    HAS_KEY,
    count_changes,
    encode_key,
    put_requests,
    put_result,
    read_tally,
)


class LineFile(NamedTuple):
    """has_lessons: whether its entries with an id are wanted, or the others.

    is_shared: whether another store still needs it.
    """

    path: Path
    has_lessons: bool
    is_shared: bool = False


def import_files(db: sqlite3.Connection, codec: Codec, files: Sequence[LineFile]) -> list[str]:
    """Within a transaction. Returns warnings. Raises StateError.

    files: the oldest first.
    """
    warnings = []
    changes = read_tally(db).changes
    for file in files:
        content = read_present(file.path, BYTES_MAX)
        mark = file.path.name.encode(errors="replace").decode(), zlib.crc32(content)
        if db.execute("SELECT 1 FROM imported WHERE name = ? AND checksum = ?", mark).fetchone():
            continue
        entries, damaged = read_lines(content)
        entries = [entry for entry in entries if bool(entry.id) == file.has_lessons]
        if file.is_shared and changes:  # the store has the later word
            entries = [entry for entry in entries if not _is_known(db, entry)]
        _put_entries(db, codec, entries)
        db.execute("INSERT INTO imported VALUES(?, ?)", mark)
        if damaged and not file.is_shared:
            warnings.append(f"{file.path}: {damaged} damaged results are left out")
    spread_copies(db, changes, count_changes(db))
    return warnings


def _is_known(db: sqlite3.Connection, entry: Result) -> bool:
    query = f"SELECT 1 FROM results WHERE {HAS_KEY}"
    return db.execute(query, encode_key(entry.key)).fetchone() is not None


def _put_entries(db: sqlite3.Connection, codec: Codec, entries: Sequence[Result]) -> None:
    tally = read_tally(db)
    requests = []
    for entry in entries:
        if entry.readings and not entry.values:
            requests.append(entry)
        else:
            tally = put_result(db, codec, entry, tally)
    put_requests(db, codec, requests)


def delete_files(files: Sequence[LineFile]) -> None:
    """After the commit. A file with damaged lines is kept under another name."""
    for file in files:
        if not file.is_shared:
            with suppress(OSError, StateError):  # the next start tries again
                sound, damaged = count_lines(read_present(file.path, BYTES_MAX))
                if damaged:
                    keep_line_file(file.path, sound, damaged)
                else:
                    file.path.unlink()
            sync_directory(file.path.parent)
