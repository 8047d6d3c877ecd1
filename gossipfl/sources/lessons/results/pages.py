"""Reads the pages of an SQLite file without SQLite, which gives up at the first damaged one.

The format is specified at https://www.sqlite.org/fileformat2.html. Pages are numbered from 1.
Any byte can be wrong here, so callers check what they get.

Closing a file releases all locks that the process has on it, also those of SQLite. So no connection
may outlast a file that is opened for these functions.
"""

import struct
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any, Final, NamedTuple

# A lesson changes two pages, and has about 400 bytes. Larger pages would wear a card for nothing.
PAGE_BYTES: Final = 2048
MAGIC: Final = b"SQLite format 3\0"
# The first byte of a page. Overflow pages and the list of free pages begin with 0.
INDEX_BRANCH: Final = 2
TABLE_BRANCH: Final = 5
INDEX_LEAF: Final = 10
TABLE_LEAF: Final = 13
HEADER_BYTES: Final = {INDEX_BRANCH: 12, TABLE_BRANCH: 12, INDEX_LEAF: 8, TABLE_LEAF: 8}
_FILE_HEADER_BYTES: Final = 100
# By the type of a column in a record.
_INTEGER_BYTES: Final = {1: 1, 2: 2, 3: 3, 4: 4, 5: 6, 6: 8}
_CONSTANTS: Final = {0: None, 8: 0, 9: 1}
_FLOAT: Final = 7
_FIRST_BLOB: Final = 12
_ERRORS: Final = (IndexError, ValueError, struct.error)

# Returns the page with a number, or b"" if the file has none.
ReadPage = Callable[[int], bytes]


class Record(NamedTuple):
    """number: the rowid. An entry of an index has None, and the rowid as its last value."""

    number: int | None
    values: tuple[Any, ...]


def number_at(page: bytes, place: int, size: int = 4) -> int:
    return int.from_bytes(page[place : place + size])


def empty_database() -> bytes:
    """The only page of a database without tables."""
    # Two versions, the reserved bytes, three fixed fractions, the changes and the pages.
    header = MAGIC + struct.pack(">H6B2I", PAGE_BYTES, 1, 1, 0, 64, 32, 32, 0, 1)
    schema = struct.pack(">B3HB", TABLE_LEAF, 0, 0, PAGE_BYTES, 0)
    return (header.ljust(_FILE_HEADER_BYTES, b"\0") + schema).ljust(PAGE_BYTES, b"\0")


def has_sound_header(page: bytes) -> bool:
    """SQLite accepts other values in these fields, and then refuses or misplaces writes."""
    versions = page[18:20] in (b"\1\1", b"\2\2")
    is_utf8 = number_at(page, 56) in (0, 1)
    return page.startswith(MAGIC) and versions and is_utf8


def usable_bytes(header: bytes) -> int:
    """Of each page. Apple's build of SQLite reserves the last 12, and others none."""
    return PAGE_BYTES - 12 if number_at(header, 20, 1) == 12 else PAGE_BYTES


def cell_places(page: bytes) -> list[int]:
    """Where the cells of a page of a table or an index begin."""
    first = HEADER_BYTES[page[0]]
    count = min(number_at(page, 3, 2), (len(page) - first) // 2)
    return [*struct.unpack_from(f">{count}H", page, first)]


def children(page: bytes) -> list[int]:
    if page[0] not in (INDEX_BRANCH, TABLE_BRANCH):
        return []
    return [*(number_at(page, place) for place in cell_places(page)), number_at(page, 8)]


def read_free_pages(read: ReadPage) -> dict[int, int] | None:
    """The free pages, each with the number of its first bytes that list others.

    None if that list is damaged.
    """
    header = read(1)
    if not header.startswith(MAGIC):
        return None
    free: dict[int, int] = {}
    trunk = number_at(header, 32)
    while trunk:
        page = read(trunk)
        end = 8 + 4 * number_at(page, 4)
        if trunk in free or end > len(page):
            return None
        free.update({number_at(page, place): 0 for place in range(8, end, 4)})
        free[trunk] = end
        trunk = number_at(page, 0)
    return free if len(free) == number_at(header, 36) else None


def read_records(page: bytes, read: ReadPage) -> Iterator[tuple[int, Record]]:
    """The readable records of a page of a table or an index, each with its place."""
    if page[0] != TABLE_BRANCH:
        for place in cell_places(page):
            if record := read_record(page, place, read):
                yield place, record


def read_record(page: bytes, place: int, read: ReadPage) -> Record | None:
    with suppress(*_ERRORS):
        if page[0] == INDEX_BRANCH:
            place += 4
        size, place = _read_varint(page, place)
        number = None
        local_max = (len(page) - 12) * 64 // 255 - 23
        if page[0] == TABLE_LEAF:
            number, place = _read_varint(page, place)
            local_max = len(page) - 35
        if size <= local_max:
            return Record(number, _read_values(page[place : place + size]))
        return Record(number, _read_values(_read_long(page, place, size, local_max, read)))
    return None


def _read_long(page: bytes, place: int, size: int, local_max: int, read: ReadPage) -> bytes:
    local_min = (len(page) - 12) * 32 // 255 - 23
    local = local_min + (size - local_min) % (len(page) - 4)
    if local > local_max:
        local = local_min
    content = bytearray(page[place : place + local])
    following = number_at(page, place + local)
    seen = set()
    while len(content) < size and following not in seen:
        seen.add(following)
        overflow = read(following)
        content += overflow[4:]
        following = number_at(overflow, 0)
    return bytes(content[:size])


def _read_values(content: bytes) -> tuple[Any, ...]:
    header_end, place = _read_varint(content, 0)
    start = header_end
    values: list[Any] = []
    while place < header_end:
        kind, place = _read_varint(content, place)
        size = 0
        if kind >= _FIRST_BLOB:
            size = (kind - _FIRST_BLOB) // 2
            value = content[start : start + size]
            values.append(value.decode() if kind % 2 else value)
        elif kind == _FLOAT:
            size = 8
            values += struct.unpack_from(">d", content, start)
        elif kind in _INTEGER_BYTES:
            size = _INTEGER_BYTES[kind]
            values.append(int.from_bytes(content[start : start + size], signed=True))
        else:
            values.append(_CONSTANTS.get(kind))
        start += size
    if start != len(content):
        raise ValueError("the values do not fill the record")
    return tuple(values)


def _read_varint(content: bytes, place: int) -> tuple[int, int]:
    """The value, and the place after it. No number of a store needs the ninth byte."""
    value = 0
    for end in range(place, place + 8):
        byte = content[end]
        value = value << 7 | byte & 0x7F
        if byte < 0x80:
            return value, end + 1
    raise ValueError("the number is too long")
