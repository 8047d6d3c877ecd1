"""Detects the encoding of text files."""

import codecs
import io
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Final, TextIO

from attrs import frozen

from gossipfl.common.encodings import marked_encoding
from gossipfl.errors import DataError

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

FILE_BYTES_MAX: Final = 512 * 2**20
LINE_BYTES_MAX: Final = 4 * 2**20
CHUNK: Final = 2**20
# The encoding of Windows programs without Unicode. It has a character for nearly every byte.
FALLBACK: Final = "cp1252"


@frozen
class TextFile:
    """A file after one pass over its bytes.

    size: in bytes. Bytes after them are ignored.
    quoted: whether it contains quotes, within which separators and line ends are text.
    ended: whether the last line has a line end. If not, it can be incomplete.
    lines: number of line ends, or 0 if they were not counted.
    doubt: a remark for the user about the encoding, or "".
    """

    path: Path
    size: int
    encoding: str
    quoted: bool
    ended: bool
    lines: int = 0
    doubt: str = ""

    def open(self) -> TextIO:
        """Open the file as text, with any kind of line end. Raises OSError."""
        errors = "strict" if self.encoding.startswith("utf-16") else "replace"
        start = io.BufferedReader(_Start(self.path, self.size), min(CHUNK, self.size + 1))
        return io.TextIOWrapper(start, self.encoding, errors, newline=None)


class _Start(io.RawIOBase):
    """The first bytes of a file, treated as a whole file."""

    def __init__(self, path: Path, size: int) -> None:
        self._file = path.open("rb", buffering=0)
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
        start = file.read(4096)
    marked = marked_encoding(start) or utf16_byte_order(start)
    if marked is not None:
        limit = LineLimit(path, {"utf-16": 2, "utf-32": 4}.get(marked[:6], 1))
        text = TextFile(path, size, marked, quoted=True, ended=True)
        with text.open() as characters:
            while part := characters.read(CHUNK):
                limit.check(part)
        return text
    valid = True
    accented = False
    quoted = False
    last = b""
    lines = 0
    decoder = codecs.getincrementaldecoder("utf-8")()
    for chunk in _chunks(path, size):
        quoted = quoted or b'"' in chunk
        last = chunk
        lines = lines + chunk.count(b"\n")
        if valid and not (chunk.isascii() and not decoder.getstate()[0]):
            try:
                accented = not decoder.decode(chunk).isascii() or accented
            except UnicodeDecodeError:
                accented = accented or is_mostly_utf8(chunk)
                valid = False
    ended = last.rstrip(b"\0").endswith((b"\n", b"\r")) or not last
    if encoding is not None or valid:
        return TextFile(path, size, encoding or "utf-8", quoted, ended, lines)
    if accented:  # mostly UTF-8, with a few damaged bytes
        return TextFile(path, size, "utf-8", quoted, ended, lines, "some bytes are no UTF-8 text")
    doubt = f"not UTF-8 text, so it is read as {FALLBACK}; --encoding sets another encoding"
    return TextFile(path, size, FALLBACK, quoted, ended, lines, doubt)


def encoding_of(start: bytes) -> str:
    """The encoding of a text that begins with these bytes."""
    marked = marked_encoding(start) or utf16_byte_order(start)
    if marked is not None:
        return marked
    try:
        codecs.getincrementaldecoder("utf-8")().decode(start)
    except UnicodeDecodeError:
        return "utf-8" if is_mostly_utf8(start) else FALLBACK
    return "utf-8"


def is_mostly_utf8(chunk: bytes) -> bool:
    """Whether most non-ASCII characters are valid UTF-8, so that the others are damage."""
    text = chunk.decode("utf-8", "replace")
    lost = text.count("\ufffd")
    return len(text) - len(text.encode("ascii", "ignore")) > 2 * lost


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
    with _Start(path, size) as file:
        while chunk := file.read(CHUNK):
            limit.check(chunk.decode("latin-1"))  # a character for each byte
            yield chunk


def utf16_byte_order(start: bytes) -> str | None:
    """The byte order of UTF-16 without its mark: every other byte of plain letters is 0."""
    if len(start) < 8:
        return None
    even = start[: len(start) // 2 * 2 : 2]
    odd = start[1::2]
    for zeros, letters, name in ((odd, even, "utf-16-le"), (even, odd, "utf-16-be")):
        if zeros.count(0) > 0.7 * len(zeros) and letters.count(0) < 0.1 * len(letters):
            return name
    return None
