"""Keeps results in a file that grows by lines, each with a checksum.

A power cut or a damaged block loses only the lines that it touches.
"""

import json
import os
import zlib
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossipfl.common.files import read_present, write_private
from gossipfl.data.results.matching import Key, Result
from gossipfl.errors import StateError

# The file is written anew at twice this size, with the newest results that fit into it.
KEPT_BYTES: Final = 4 * 2**20
_READ_BYTES_MAX: Final = 8 * KEPT_BYTES


class ResultStore:
    """All methods block, and raise StateError."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def read(self) -> tuple[dict[Key, Result], int]:
        """The results, the newest last, and the number of damaged lines."""
        results: dict[Key, Result] = {}
        damaged = 0
        for line in filter(None, read_present(self.path, _READ_BYTES_MAX).split(b"\n")):
            result = _decode(line)
            if result is None:
                damaged += 1
                continue
            results.pop(result.key, None)
            if result.values or result.readings:
                results[result.key] = result
        return results, damaged

    def append(self, results: Sequence[Result]) -> bool:
        """Returns when they are on the disk, and says whether older ones may have been dropped.

        A result without values and readings withdraws the one with its key.
        """
        lines = b"".join(map(_encode, results))
        if not self.path.exists():
            write_private(self.path, lines)
            return False
        try:
            with self.path.open("ab") as file:
                file.write(lines)
                file.flush()
                os.fsync(file.fileno())
                is_full = file.tell() > 2 * KEPT_BYTES
        except OSError as error:
            raise StateError(f"cannot write {self.path}: {error.strerror}") from None
        if is_full:
            self.replace(self.read()[0].values())
        return is_full

    def replace(self, results: Iterable[Result]) -> None:
        """Write the file anew."""
        lines = b"".join(map(_encode, results))[-KEPT_BYTES:]
        write_private(self.path, lines[lines.find(b"\n") :])


def _encode(result: Result) -> bytes:
    """It begins with the line break, which separates it from a torn line."""
    fields = result if result.spellings else result[:-1]  # as release 0.8 reads them
    body = json.dumps(fields, separators=(",", ":")).encode()
    return b"\n%08x %s" % (zlib.crc32(body), body)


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
