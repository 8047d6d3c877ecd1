"""Moves the lessons and results of releases 0.8 and 0.9 into the database of their store.

Those releases wrote files with a checksum and JSON in each line. One transaction adds the content
of a file and its checksum. The file is deleted afterwards. If a power cut leaves it, its checksum
keeps it from undoing later changes.

Release 0.8 kept lessons and ids among the results for times. The store of lessons takes these
before the other store deletes the files.
"""

import json
import sqlite3
import zlib
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from gossipfl.common.files import read_present, sync_directory
from gossipfl.data.preprocessing.named_rows import MOMENT
from gossipfl.data.results.matching import Key, Result
from gossipfl.errors import StateError

# Those releases shortened a file at a quarter of this.
BYTES_MAX: Final = 32 * 2**20
# They also gave a time to readings that came without one: that of the call.
ARRIVAL_S: Final = 1.0


class LineFile(NamedTuple):
    """A file that may exist, and the part of it that one store takes.

    has_lessons: whether its entries with an id are wanted, or the others.
    is_shared: whether another store still needs it.
    """

    path: Path
    has_lessons: bool
    is_shared: bool = False


def files_of_lessons(path: Path, timed: Path | None) -> list[LineFile]:
    """The files for a store of lessons, the oldest first. See `open_lessons` for the paths."""
    shared = () if timed is None else _paths(timed)
    return [
        *(LineFile(own, has_lessons=True, is_shared=True) for own in shared),
        *(LineFile(own, has_lessons=True) for own in _paths(path)),
    ]


def files_of_results(path: Path) -> list[LineFile]:
    """The files for a store of results for times."""
    return [LineFile(own, has_lessons=False) for own in _paths(path)]


def has_line_files(path: Path) -> bool:
    return any(own.exists() for own in _paths(path))


def _paths(path: Path) -> tuple[Path, Path]:
    """The file of the results, and that of the ids that wait."""
    return path, path.with_name(f"{path.name}.ids")


def import_files(
    db: sqlite3.Connection,
    files: Sequence[LineFile],
    *,
    is_stored: Callable[[Key], bool],
    put: Callable[[Sequence[Result]], None],
) -> list[str]:
    """Call it within a transaction of the store. Returns warnings. Raises StateError."""
    warnings = []
    had_results = db.execute("SELECT 1 FROM results LIMIT 1").fetchone() is not None
    for file in files:
        content = read_present(file.path, BYTES_MAX)
        mark = file.path.name.encode(errors="replace").decode(), zlib.crc32(content)
        if db.execute("SELECT 1 FROM imported WHERE name = ? AND checksum = ?", mark).fetchone():
            continue
        entries, damaged = _read_lines(content)
        entries = [entry for entry in entries if bool(entry.id) == file.has_lessons]
        if file.is_shared and had_results:  # those of the store are newer
            entries = [entry for entry in entries if not is_stored(entry.key)]
        put(entries)
        db.execute("INSERT INTO imported VALUES(?, ?)", mark)
        if damaged and not file.is_shared:
            warnings.append(f"{file.path}: {damaged} damaged results are left out")
    return warnings


def delete_files(files: Sequence[LineFile], set_aside: Callable[[Path, str], None]) -> None:
    """Call it after the commit. `set_aside` gets each file with damaged lines, and its problem."""
    for file in files:
        if file.is_shared:
            continue
        with suppress(OSError, StateError):  # the next start tries again
            sound, damaged = _count_lines(read_present(file.path, BYTES_MAX))
            if damaged:
                outcome = f"Of its lines, it has kept {sound:,} and lost {damaged:,}."
                set_aside(file.path, f"{file.path.name} was damaged. {outcome}")
            else:
                file.path.unlink()
        sync_directory(file.path.parent)


def _read_lines(content: bytes) -> tuple[list[Result], int]:
    """The last entry of each key, the newest last, and the number of damaged lines.

    A withdrawal has neither values nor readings.
    """
    results: dict[Key, Result] = {}
    damaged = 0
    for line in filter(None, content.split(b"\n")):
        result = _decode(line)
        if result is None:
            damaged += 1
            continue
        results.pop(result.key, None)
        results[result.key] = _with_stated_time(result)
    return [*results.values()], damaged


def _count_lines(content: bytes) -> tuple[int, int]:
    """The numbers of sound and of damaged lines."""
    lines = [*filter(None, content.split(b"\n"))]
    sound = sum(_decode(line) is not None for line in lines)
    return sound, len(lines) - sound


def _decode(line: bytes) -> Result | None:
    checksum, _, body = line.partition(b" ")
    with suppress(ValueError, TypeError):
        if int(checksum, 16) == zlib.crc32(body):
            since_s, until_s, values, given_s, units, name, rows, *later = json.loads(body)
            spellings = tuple(later[0]) if later else ()
            return Result(
                since_s, until_s, tuple(values), given_s, tuple(units), name, tuple(rows), spellings
            )
    return None


def _with_stated_time(result: Result) -> Result:
    time_s = result.readings[-1].get(MOMENT) if result.readings else None
    if isinstance(time_s, float | int) and abs(time_s - result.since_s) > ARRIVAL_S:
        return result._replace(time_s=time_s)
    return result
