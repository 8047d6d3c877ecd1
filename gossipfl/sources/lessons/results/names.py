"""Keeps further copies of the names, because one lost name would make all lessons unreadable.

Files of release 0.10 have only the table `names`, whose checksums omit the numbers.
"""

import sqlite3
import zlib
from collections.abc import Iterable, Sequence
from typing import Any, Final

from gossipfl.sources.lessons.results.pages import PAGE_BYTES

# A store gets another copy after this many changes, and each time that these have doubled.
# So the later half of a growing file always has one.
COPY_AFTER: Final = 32
# It fits only into an empty page. With more bytes, its end would go to an overflow page instead.
_FILLER_BYTES: Final = PAGE_BYTES - 56
_INSERT: Final = "INSERT INTO spare_names VALUES(?, ?, ?, NULL)"


def add_name(db: sqlite3.Connection, number: int, name: bytes) -> None:
    db.execute("INSERT INTO names VALUES(?, ?, ?)", (number, name, zlib.crc32(name)))
    db.execute(_INSERT, (number, name, _checksum(number, name)))


def add_missing_copies(db: sqlite3.Connection) -> None:
    """Of the names that release 0.10 has stored."""
    query = "SELECT number, name FROM names EXCEPT SELECT number, name FROM spare_names"
    _copy(db, db.execute(query).fetchall())


def spread_copies(db: sqlite3.Connection, former_changes: int, changes: int) -> None:
    """A card loses neighbouring pages together, so a growing file gets copies at its end."""
    if _count_copies(changes) > _count_copies(former_changes):
        db.execute("INSERT INTO spare_names(filler) VALUES(zeroblob(?))", (_FILLER_BYTES,))
        rows = db.execute("SELECT number, name, checksum FROM spare_names").fetchall()
        _copy(db, {row[:2]: None for row in rows if _is_sound_copy(*row)})


def _count_copies(changes: int) -> int:
    return (changes // COPY_AFTER).bit_length()


def _copy(db: sqlite3.Connection, names: Iterable[tuple[int, bytes]]) -> None:
    db.executemany(_INSERT, [(number, name, _checksum(number, name)) for number, name in names])


def are_names_sound(db: sqlite3.Connection, *, has_copies: bool) -> bool:
    rows = db.execute("SELECT number, name, checksum FROM names").fetchall()
    query = "SELECT number, name, checksum FROM spare_names WHERE filler IS NULL"
    copies = db.execute(query).fetchall() if has_copies else []
    if not all(isinstance(name, bytes) and zlib.crc32(name) == crc for _, name, crc in rows):
        return False
    names = {row[:2] for row in rows}
    return all(_is_sound_copy(*copy) and copy[:2] in names for copy in copies)


def recover_names(
    rows: Iterable[Sequence[Any]], copies: Iterable[Sequence[Any]]
) -> dict[int, bytes]:
    """The names that are certain.  rows, copies: a number, a name and a checksum each."""
    candidates: dict[int, set[bytes]] = {}
    names = {copy[0]: copy[1] for copy in copies if _is_sound_copy(*copy)}
    copied = {*names.values()}
    for number, content, checksum in rows:
        name = None if number in names else _corrected(content, checksum)
        if name is not None and name not in copied:
            candidates.setdefault(number, set()).add(name)
    return names | {number: own.pop() for number, own in candidates.items() if len(own) == 1}


def _corrected(name: bytes, checksum: int) -> bytes | None:
    """CRC-32 identifies a single wrong bit. That saves a store that has no copies yet."""
    if (zlib.crc32(name) ^ checksum).bit_count() <= 1:
        return name
    trial = bytearray(name)
    for place in range(len(trial)):
        for bit in range(8):
            trial[place] = name[place] ^ 1 << bit
            if zlib.crc32(trial) == checksum:
                return bytes(trial)
        trial[place] = name[place]
    return None


def _is_sound_copy(number: object, name: object, checksum: object) -> bool:
    is_typed = isinstance(number, int) and isinstance(name, bytes)
    return is_typed and _checksum(number, name) == checksum  # type: ignore[arg-type]


def _checksum(number: int, name: bytes) -> int:
    return zlib.crc32(b"%d %b" % (number, name))
