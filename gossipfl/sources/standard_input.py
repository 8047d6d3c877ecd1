"""Reads text from standard input."""

import contextlib
import io
import os
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Final, TextIO, cast

from attrs import frozen

from gossipfl.common.encodings import encoding_of
from gossipfl.common.systems.streams import is_readable
from gossipfl.data.readers.text.encoding import FILE_BYTES_MAX
from gossipfl.errors import DataError

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

STANDARD_INPUT: Final = Path("-")
NAME: Final = "standard input"
LINE_MAX: Final = 4 * 1024 * 1024  # characters; limits the memory for a line without an end
_CHUNK: Final = 2**20
# After this many seconds without input, the program at the other end is assumed to send rows while
# it measures.
PAUSE_S: Final = 0.25
# Predictions start after this many seconds even if the input never pauses.
START_S: Final = 2.0
START_BYTES_MAX: Final = 64 * 2**20


@frozen
class Start:
    """The first part of standard input, and whether it was everything."""

    content: bytes
    ended: bool


def read_start(
    seconds: float = START_S, most: int = START_BYTES_MAX, earlier: Start | None = None
) -> Start:
    """Read until the first pause, for these seconds or bytes at most. Waits for the first bytes.

    earlier: a shorter start to continue.
    """
    if earlier is not None and earlier.ended:
        return earlier
    source = sys.stdin.buffer
    try:
        descriptor = source.fileno()
        parts = [earlier.content if earlier else os.read(descriptor, _CHUNK)]
    except io.UnsupportedOperation:  # not a file of the operating system
        content = source.read(START_BYTES_MAX)
        return Start(content, len(content) < START_BYTES_MAX)
    size = len(parts[0])
    until = time.monotonic() + seconds
    while parts[-1] and size < most and time.monotonic() < until:
        if not is_readable(descriptor, PAUSE_S):
            break
        parts.append(os.read(descriptor, _CHUNK))
        size += len(parts[-1])
    return Start(b"".join(parts), not parts[-1])


@contextlib.contextmanager
def typed_lines(start: Start, encoding: str | None) -> Iterator[tuple[Iterator[str], int]]:
    """All lines as they arrive, and how many are already available.

    encoding: None derives it from the start. Raises DataError while reading if a line has no end.
    """
    encoding = encoding or encoding_of(start.content)
    ready = start.content.decode(encoding, "replace").count("\n")
    source = io.BufferedReader(_Continued(start.content))
    yield _bounded(io.TextIOWrapper(source, encoding, errors="replace")), ready


class _Continued(io.RawIOBase):
    """Standard input, including the part that was read before."""

    def __init__(self, start: bytes) -> None:
        self._start = io.BytesIO(start)
        self._rest = cast(io.BufferedReader, sys.stdin.buffer)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: "WriteableBuffer") -> int:
        count = self._start.readinto(buffer)
        if not count:
            part = self._rest.read1(len(memoryview(buffer)))
            memoryview(buffer)[: len(part)] = part
            count = len(part)
        return count


@contextlib.contextmanager
def file_of(given: Path) -> Iterator[Path]:
    """This file, or a temporary one with all input for "-". Raises DataError."""
    if given != STANDARD_INPUT:
        yield given
        return
    with spooled() as copy:
        yield copy


@contextlib.contextmanager
def spooled(start: Start | None = None) -> Iterator[Path]:
    """A temporary file with all input, for readers that need two passes. Raises DataError.

    start: the part that was read before.
    """
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / NAME
        size = 0
        with path.open("wb") as file:
            if start is not None:
                file.write(start.content)
            while (start is None or not start.ended) and (chunk := sys.stdin.buffer.read(_CHUNK)):
                size += len(chunk)
                if size > FILE_BYTES_MAX:
                    raise DataError(f"{NAME}: above {FILE_BYTES_MAX >> 20} MiB; keep fewer rows")
                file.write(chunk)
        try:
            yield path
        except DataError as error:
            raise DataError(str(error).replace(str(path), NAME)) from None


def _bounded(stream: TextIO) -> Iterator[str]:
    while line := stream.readline(LINE_MAX):
        if len(line) == LINE_MAX:
            raise DataError(f"{NAME}: a line of {LINE_MAX} characters or more; is it a table?")
        yield line
