"""Stores the labels of a device.

No neighbour can replace what people have said. So the labels are apart from the database, in two
copies with a checksum.
"""

import zlib
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import attrs
import msgpack

from gossipfl.common.files import read_bytes, write_private
from gossipfl.common.inventory import note_written
from gossipfl.errors import StateError
from gossipfl.monitoring.teaching.book import Book, KeptLabel
from gossipfl.runtime.state.home import LABEL_FILES
from gossipfl.runtime.state.written import is_written
from gossipfl.tasks.teaching.labels import Label

FILE_MAX: Final = 32 * 1024 * 1024
_CHECKSUM_BYTES: Final = 4


def read_book(directory: Path) -> tuple[Book, str]:
    """The labels in a state directory, and the name of the file if all its copies are damaged."""
    paths = [path for name in LABEL_FILES if (path := directory / name).is_file()]
    for path in paths:
        with suppress(StateError, ValueError, TypeError, KeyError):
            return _decode(read_bytes(path, FILE_MAX)), ""
    if not paths:
        return Book(), ""
    aside = paths[0].with_name(f"{LABEL_FILES[0]}.damaged")
    with suppress(OSError):
        if is_written(paths[0]):
            note_written(aside)
        for path in reversed(paths):
            path.replace(aside)
    return Book(), str(aside)


def write_book(directory: Path, book: Book) -> None:
    """Returns when the labels are on the disk. Raises StateError."""
    body = msgpack.packb(attrs.asdict(book))
    first, second = (directory / name for name in LABEL_FILES)
    try:
        write_private(first, [_checksum(body), body])
    except StateError as error:
        raise StateError(f"no label was changed: {error}; check the disk, and try again") from None
    with suppress(StateError):
        write_private(second, [_checksum(body), body])


def _checksum(body: bytes) -> bytes:
    return zlib.crc32(body).to_bytes(_CHECKSUM_BYTES)


def _decode(content: bytes) -> Book:
    body = content[_CHECKSUM_BYTES:]
    if content[:_CHECKSUM_BYTES] != _checksum(body):
        raise ValueError("wrong checksum")
    plain: dict[str, Any] = msgpack.unpackb(body, use_list=False)
    entries = tuple(
        KeptLabel(**each | {"label": Label(**each["label"])}) for each in plain["entries"]
    )
    taken_back = tuple(Label(**each) for each in plain["taken_back"])
    fields: dict[str, Any] = plain | {"entries": entries, "taken_back": taken_back}
    return Book(**fields)
