"""Turns a result into a row of the store, and back. Rows refer to their names by number."""

import sqlite3
import struct
import zlib
from collections.abc import Iterable, Sequence
from functools import partial
from typing import Any, Final

import msgpack

from gossipfl.data.results.matching import Cell, Result
from gossipfl.sources.lessons.results.names import add_name

# Further names are written into each row that has them.
NAMES_MAX: Final = 10_000
# The columns of `Codec.encode` and `Codec.decode`.
COLUMNS: Final = "id, until_s, since_s, body, checksum"
# A caller's JSON can have half of a surrogate pair.
_ERRORS: Final = "surrogatepass"
_TIMES: Final = struct.Struct("<dd")

pack = partial(msgpack.packb, unicode_errors=_ERRORS)
unpack = partial(msgpack.unpackb, use_list=False, unicode_errors=_ERRORS)


def encode_text(text: str) -> bytes:
    return text.encode(errors=_ERRORS)


def decode_text(content: bytes) -> str:
    return content.decode(errors=_ERRORS)


def decode_label(content: bytes) -> Cell:
    """None if it is damaged."""
    try:
        cell = unpack(content)
    except ValueError, TypeError:
        return None
    return cell if isinstance(cell, float | str) else None


class _Names(dict[int | str, str]):
    def __missing__(self, key: int | str) -> str:
        if isinstance(key, int):
            raise KeyError(key)
        return key


class Codec:
    """It has the table `names`, with the names of readings and the spellings of lessons."""

    def __init__(self) -> None:
        self._names = _Names()
        self._numbers: dict[str, int] = {}
        self._last = 0
        self._form: tuple[tuple[int | str, ...], list[str]] = (), []  # of the latest row
        # `pack` makes a new packer for each call, and each start checks all rows.
        self._pack = msgpack.Packer(unicode_errors=_ERRORS).pack

    def follow(self, db: sqlite3.Connection) -> None:
        """Read the names that were added since the last call."""
        query = "SELECT number, name, checksum FROM names WHERE number > ? ORDER BY number"
        for number, content, checksum in db.execute(query, (self._last,)):
            self._last = number
            if isinstance(content, bytes) and zlib.crc32(content) == checksum:
                self._note(number, decode_text(content))

    def _note(self, number: int, name: str) -> None:
        self._names[number] = name
        self._numbers[name] = number

    def _number(self, name: str, db: sqlite3.Connection) -> int | str:
        if self._last >= NAMES_MAX:
            return name
        self._last += 1
        add_name(db, self._last, encode_text(name))
        self._note(self._last, name)
        return self._last

    def _shorten(self, names: Iterable[str], db: sqlite3.Connection) -> list[int | str]:
        return [self._numbers.get(name) or self._number(name, db) for name in names]

    def encode(self, result: Result, db: sqlite3.Connection) -> tuple[Any, ...]:
        """It can add names. So if the transaction fails, this codec must not be used again."""
        rows = [(self._shorten(row, db), [*row.values()]) for row in result.readings]
        spellings = self._shorten(result.spellings, db)
        fields = result.values, result.given_s, result.units, rows, spellings, result.time_s
        further = result.as_given, result.date_s, result.was_asked
        body = pack(fields if further == ((), None, False) else fields + further)
        name = encode_text(result.id)
        checksum = _checksum(name, result.until_s, result.since_s, body)
        return name, result.until_s, result.since_s, body, checksum

    def summarise(self, row: Sequence[Any]) -> tuple[float, bytes | None, int] | None:
        """The columns given_s, label and readings, or None if `decode` would give None."""
        name, until_s, since_s, body, checksum = row
        try:
            if _checksum(name, until_s, since_s, body) != checksum:
                return None
        except TypeError, struct.error:
            return None
        values, given_s, _, rows, numbers, *_ = unpack(body)
        count = 0
        for keys, _ in rows:
            if not self._has_names(keys):
                return None
            count += len(keys)
        if not self._has_names(numbers):
            return None
        return given_s, self._pack(values[0]) if values else None, count

    def _has_names(self, keys: tuple[int | str, ...]) -> bool:
        known = self._names.keys()
        return known >= {*keys} or all(key in known or isinstance(key, str) for key in keys)

    def _names_of(self, keys: tuple[int | str, ...]) -> list[str]:
        """Successive rows mostly have the same ones. Raises KeyError."""
        if keys != self._form[0]:
            self._form = keys, [self._names[key] for key in keys]
        return self._form[1]

    def decode(self, row: Sequence[Any]) -> Result | None:
        """None if the row is damaged."""
        name, until_s, since_s, body, checksum = row
        try:
            if _checksum(name, until_s, since_s, body) != checksum:
                return None
            values, given_s, units, rows, numbers, time_s, *further = unpack(body)
            readings = [dict(zip(self._names_of(keys), cells, strict=True)) for keys, cells in rows]
            spellings = tuple(map(self._names.__getitem__, numbers))
        except KeyError, TypeError, struct.error:
            return None
        return Result(
            since_s,
            until_s,
            values,
            given_s,
            units,
            decode_text(name),
            (*readings,),
            spellings,
            time_s,
            *further[:3],
        )


def _checksum(name: bytes, until_s: float, since_s: float, body: bytes) -> int:
    # SQLite does not keep the sign of a zero.
    return zlib.crc32(body, zlib.crc32(name + _TIMES.pack(until_s + 0.0, since_s + 0.0)))
