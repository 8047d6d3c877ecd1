"""Scans a text file for its encoding, its quotes and overlong lines."""

import codecs
import io
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Final, TextIO

from attrs import frozen

from gossipfl.common.encodings import START_BYTES, WINDOWS, narrow_encoding, unicode_form
from gossipfl.errors import DataError

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

FILE_BYTES_MAX: Final = 512 * 2**20
LINE_BYTES_MAX: Final = 4 * 2**20
CHUNK: Final = 2**20


@frozen
class TextFile:
    """A file after one pass over its bytes.

    size: in bytes. Bytes after them are ignored.
    quoted: whether it contains quotes, within which separators and line ends are text.
    ended: whether the last line has a line end. If not, it can be incomplete.
    doubt: a remark for the user about the encoding, or "".
    """

    path: Path
    size: int
    encoding: str
    quoted: bool
    ended: bool
    doubt: str = ""

    def open(self) -> TextIO:
        """Open the file as text, with any kind of line end. Raises OSError."""
        errors = "strict" if self.encoding.startswith("utf-16") else "replace"
        file = self.path.open("rb", buffering=0)
        start = io.BufferedReader(_Start(file, self.size), min(CHUNK, self.size + 1))
        return io.TextIOWrapper(start, self.encoding, errors, newline=None)


class _Start(io.RawIOBase):
    """The first bytes of a file, treated as a whole file."""

    def __init__(self, file: io.FileIO, size: int) -> None:
        self._file = file
        self._left = size

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: "WriteableBuffer") -> int:
        count = self._file.readinto(memoryview(buffer)[: self._left])
        self._left -= count
        return count

    def close(self) -> None:
        self._file.close()
        super().close()


def scan_file(path: Path, encoding: str | None = None, size: int | None = None) -> TextFile:
    """size: number of bytes to read. Default: all.

    Raises DataError for files that are too large or not text, and OSError.
    """
    size = path.stat().st_size if size is None else size
    if size > FILE_BYTES_MAX:
        raise DataError(f"{path}: above {FILE_BYTES_MAX >> 20} MiB; keep fewer rows")
    with path.open("rb") as file:
        start = file.read(START_BYTES)
    marked = unicode_form(start)
    if marked is not None:
        limit = LineLimit(path, {"utf-16": 2, "utf-32": 4}.get(marked[:6], 1))
        text = TextFile(path, size, marked, quoted=True, ended=True)
        with text.open() as characters:
            while part := characters.read(CHUNK):
                limit.check(part)
        return text
    guessed = None
    is_damaged = False
    quoted = False
    last = b""
    decoder = codecs.getincrementaldecoder("utf-8")("replace")
    for chunk in _chunks(path, size):
        quoted = quoted or b'"' in chunk
        last = chunk
        guessed = guessed or narrow_encoding(chunk)
        if guessed == "utf-8":
            is_damaged = is_damaged or "\ufffd" in decoder.decode(chunk)
    ended = last.rstrip(b"\0").endswith((b"\n", b"\r")) or not last
    doubt = ""
    if encoding is None and guessed == WINDOWS:
        doubt = f"not UTF-8 text, so it is read as {WINDOWS}; --encoding sets another encoding"
    elif encoding is None and is_damaged:
        doubt = "some bytes are no UTF-8 text"
    return TextFile(path, size, encoding or guessed or "utf-8", quoted, ended, doubt)


class LineLimit:
    """Refuses long lines in successive parts of a text."""

    def __init__(self, path: Path, char_bytes: int = 1) -> None:
        self._path = path
        self._char_bytes = char_bytes
        self._length = 0  # of the last line so far

    def check(self, part: str) -> None:
        """part: at most 1 MiB, so that no line within it is too long. Raises DataError."""
        first = min(
            (place for mark in "\r\n" if (place := part.find(mark)) >= 0), default=len(part)
        )
        if self._char_bytes * (self._length + first) > LINE_BYTES_MAX:
            raise DataError(
                f"{self._path}: a line of more than {LINE_BYTES_MAX >> 20} MiB; is it a text file?"
            )
        last = max(part.rfind("\r"), part.rfind("\n"))
        self._length = (self._length if last < 0 else 0) + len(part) - last - 1


def _chunks(path: Path, size: int) -> Iterator[bytes]:
    """The first `size` bytes of a file, in blocks. Raises DataError for a long line."""
    limit = LineLimit(path)
    with _Start(path.open("rb", buffering=0), size) as file:
        while chunk := file.read(CHUNK):
            limit.check(chunk.decode("latin-1"))  # a character for each byte
            yield chunk
