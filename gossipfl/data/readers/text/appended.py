"""Finds the complete lines of a text file while a logger writes it."""

import io
from pathlib import Path
from typing import Final

from attrs import frozen

from gossipfl.common.encodings import START_BYTES, narrow_encoding, unicode_form
from gossipfl.data.readers.text.encoding import CHUNK, LINE_BYTES_MAX, LineLimit
from gossipfl.data.readers.text.layout import Layout

# Largest number of bytes to read at a time. The rest is read later.
PART_BYTES: Final = 16 * 2**20
HEADER_BYTES_MAX: Final = 2**18
_CHUNK: Final = 65_536


@frozen
class LineEnds:
    """The line ends of a file.

    mark: bytes of a line end, which are as wide as a character.
    encoding: of the text after the first bytes, or None if they do not show it.
    """

    mark: bytes
    encoding: str | None = None

    def last_in(self, content: bytes) -> int:
        """The position after the last line end, or 0 without one."""
        place = len(content)
        while (place := content.rfind(self.mark, 0, place)) >= 0:
            if place % len(self.mark) == 0:
                return place + len(self.mark)
            place += len(self.mark) - 1
        return 0


def find_line_ends(path: Path) -> LineEnds:
    """The line ends, from the file's first lines. Raises OSError."""
    with path.open("rb") as file:
        start = file.read(START_BYTES)
    encoding = unicode_form(start)
    if encoding == "utf-8-sig":
        encoding = None
    elif encoding in ("utf-16", "utf-32"):  # only the file's first bytes show the byte order
        encoding += "-le" if start.startswith(b"\xff") else "-be"
    text = start.decode(encoding or "ascii", "replace")
    mark = "\r" if "\r" in text and "\n" not in text else "\n"
    return LineEnds(mark.encode(encoding or "ascii"), encoding)


def complete_size(path: Path, size: int) -> int:
    """How many of the first `size` bytes are complete lines. Raises OSError."""
    ends = find_line_ends(path)
    width = len(ends.mark)
    with path.open("rb") as file:
        stop = size - size % width
        while stop > 0:
            start = max(0, stop - _CHUNK)
            file.seek(start)
            found = ends.last_in(file.read(stop - start))
            if found:
                return start + found
            stop = start
    return 0


def size_of_lines(path: Path, count: int, size: int) -> int:
    """The bytes of this number of first lines, or `size` if that is less. Raises OSError."""
    if size <= count:
        return size
    mark = find_line_ends(path).mark
    with path.open("rb") as file:
        while file.tell() < size and (chunk := file.read(CHUNK)):
            if (found := chunk.count(mark)) >= count:
                return min(size, file.tell() - len(chunk.split(mark, count)[-1]))
            count -= found
    return size


def read_appended(
    path: Path, start: int, encoding: str | None, end: int | None = None
) -> tuple[list[str], int]:
    """The complete lines after the first `start` bytes, and the position after the last one.

    encoding: of the file, if a setting names it.  end: position at which to stop.
    Raises DataError for a long line, and OSError.
    """
    ends = find_line_ends(path)
    with path.open("rb") as file:
        file.seek(start)
        content = file.read(PART_BYTES if end is None else min(PART_BYTES, end - start))
    width = len(ends.mark)
    limit = LineLimit(path, width)
    code = (width > 1 and ends.encoding) or "latin-1"
    for place in range(0, len(content), CHUNK):
        limit.check(content[place : place + CHUNK].decode(code, "replace"))
    length = ends.last_in(content)
    complete = content[:length]
    encoding = ends.encoding or encoding or narrow_encoding(complete) or "utf-8"
    return list(io.TextIOWrapper(io.BytesIO(complete), encoding, "replace")), start + length


def read_header(path: Path) -> bytes:
    """The first line. Raises OSError."""
    with path.open("rb") as file:
        return file.readline(HEADER_BYTES_MAX)


def has_later_header(path: Path, layout: Layout, start: int = 0) -> bool:
    """Whether a line below the first row begins with the name of the first column.

    Such a header may name the columns in another order.  start: bytes that were searched before.
    """
    if not (name := layout.names[0]):
        return False
    ends = find_line_ends(path)
    lines = [ends.mark + text.encode(ends.encoding or "utf-8") for text in (name, f'"{name}')]
    with path.open("rb") as file:
        if not start:
            head = file.read(CHUNK)
            for _ in range(1, layout.first):
                start = head.find(ends.mark, start) + len(ends.mark)
        file.seek(max(0, start - len(lines[0])))
        # Not as a memory map: a logger can empty the file at any moment.
        text = b""
        while part := file.read(CHUNK):
            text = text[-len(lines[1]) :] + part
            if any(line in text for line in lines):
                return True
    return False


def bytes_above(path: Path, line: int | None) -> int:
    """The size of the lines before the one with this number, such as messages above a header."""
    if not line:
        return 0
    with path.open("rb") as file:
        for _ in range(line - 1):
            if not file.readline(LINE_BYTES_MAX):
                break
        return file.tell()
