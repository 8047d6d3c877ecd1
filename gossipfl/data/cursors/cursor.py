"""A position in a text file, from which each new row is read once.

The first rows show the layout, with which later lines are parsed. The whole file is read again
while it has too few rows for that, and when its header changes. A line counts once it has its end.
"""

from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from attrs import Factory, define, frozen

from gossipfl.data.cleaning.timeline import is_reversed
from gossipfl.data.cursors.files import Mark, is_still
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.appended import (
    bytes_above,
    complete_size,
    has_later_header,
    read_appended,
)
from gossipfl.data.readers.text.encoding import scan_file
from gossipfl.data.readers.text.layout import HEAD_LINES
from gossipfl.data.readers.text.reader import LineReader, begin_text
from gossipfl.data.readers.text.sections import HeaderChanged
from gossipfl.data.table import Table
from gossipfl.errors import DataError

# Bytes at the start of a large file that show its layout.
HEAD_BYTES: Final = 2**16
# Bytes of history that `read_parts` begins with. That is more than a week of a row each second.
HISTORY_BYTES: Final = 32 * 2**20
# Bytes of one such part. Each part has a fixed cost for every column.
PART_BYTES: Final = 2**21
# The lines before it that are read again for comparison.
EARLIER_LINES = 30
EARLIER_BYTES = 2**14
# Attempts to read the lines around invalid ones, in one part.
ATTEMPTS_MAX: Final = 256


@frozen
class Query:
    """What to read.  is_log: whether the first rows of a file are those of a log of changes."""

    selection: Selection
    given: FileFormat
    is_log: Callable[[Table], bool] = lambda _: False


@frozen(eq=False)
class Rows:
    """Rows as they are written.

    first_line: rows above it were returned before.  is_log: see `Query`.
    is_start: whether the table begins with the first row of its file.
    """

    table: Table
    first_line: int
    is_log: bool
    is_start: bool = False


@define(eq=False)
class Cursor:
    """Its methods block, and raise DataError and OSError.

    mark: of the part that has been read. It is all that a restart has to keep.
    reader: for the next lines, or None if the first rows have to be read for that.
    """

    path: Path
    mark: Mark = Factory(Mark)
    reader: LineReader | None = None
    is_log: bool = False

    @property
    def knows_layout(self) -> bool:
        """With few rows, the types of the columns are uncertain."""
        return self.reader is not None and self.reader.rows >= HEAD_LINES

    @property
    def line(self) -> int:
        """The number of the next line."""
        return 0 if self.reader is None else self.reader.line

    def seek(self, size: int) -> None:
        """Continue after the last complete line in the first `size` bytes."""
        self.mark = Mark.of(self.path, complete_size(self.path, size))

    def read_start(self, query: Query, size: int, end: int = 0) -> Rows:
        """The rows in the first `size` bytes, also a last one without its line end.

        end: all rows up to here are read instead, if they cannot follow in parts.
        """
        table, reader = begin_text(self.path, query.selection, query.given, size=size)
        if size < end and (is_reversed(table) or has_later_header(self.path, reader.layout)):
            del table
            return self.read_start(query, end)
        start = self.mark.size
        first_line = reader.line
        if size > start:
            first_line = 0
            if start:
                with scan_file(self.path, query.given.encoding, start).open() as lines:
                    first_line = 1 + sum(1 for _ in lines)
            self.mark = Mark.of(self.path, size)
        self.is_log = query.is_log(table)
        self.reader = reader
        return Rows(table, first_line, self.is_log, is_start=True)

    def read(self, query: Query, most: int | None = None) -> Rows:
        """The new rows. After an invalid line, the cursor stays where it was.

        most: bytes, if the layout is known.
        """
        if self.knows_layout:
            with suppress(HeaderChanged):
                return self.read_on(most)
        size = complete_size(self.path, self.path.stat().st_size)
        return self.read_start(query, max(size, self.mark.size))

    def read_on(self, most: int | None = None) -> Rows:
        """The next lines, with the known layout. Also raises HeaderChanged."""
        assert self.reader is not None
        path = self.path
        start = self.mark.size
        first_line = self.line
        lines, end = read_appended(path, start, self.reader.given.encoding, most and start + most)
        if lines and complete_size(path, start) < start:
            del lines[0]  # the rest of a line that was read without its end
        table, self.reader = self.reader.read_appended(lines)
        self.mark = Mark.of(path, end)
        return Rows(table, first_line, self.is_log)

    def read_parts[T](
        self, query: Query, convert: Callable[[Rows], T], now_s: float
    ) -> Iterator[T]:
        """The new rows in parts of bounded size, without the lines that are invalid.

        convert: also finds lines invalid, by raising DataError.  now_s: see `is_still`.
        """
        status = self.path.stat()
        start = self.mark.size
        end = complete_size(self.path, status.st_size)
        if end <= start:
            return
        if self.reader is None or (not self.knows_layout and start < HEAD_BYTES):
            is_export = not start and is_still(status.st_mtime_ns, now_s)  # may lack its last end
            try:
                yield from map(convert, self._enter(query, status.st_size if is_export else end))
            except DataError:
                if self.reader is None:
                    self.mark = Mark()  # so that it is read whole when it is corrected
                    raise
        if not start and end - self.mark.size > HISTORY_BYTES:
            self.seek(end - HISTORY_BYTES)
        while (start := self.mark.size) < end:
            try:
                yield from self._read_part(convert)
            except HeaderChanged:
                self.seek(start)
                yield convert(self.read_start(query, end))
            if self.mark.size <= start:  # the file was emptied meanwhile
                return

    def _enter(self, query: Query, end: int) -> Iterator[Rows]:
        """Read the first rows, or all up to `end` if later ones need more than their layout."""
        path = self.path
        start = self.mark.size
        head_bytes = HEAD_BYTES + bytes_above(path, query.given.header)
        size = (end > 2 * head_bytes and complete_size(path, head_bytes)) or end
        rows = self.read_start(query, size, end)
        size = self.mark.size
        self.seek(self.mark.size)  # a line without its end is read again when it has one
        if size > start and (start or end - size <= HISTORY_BYTES):
            yield rows

    def _read_part[T](self, convert: Callable[[Rows], T]) -> Iterator[T]:
        assert self.reader is not None
        path = self.path
        start = self.mark.size
        reader = self.reader
        encoding = reader.given.encoding
        earlier = list[str]()
        lines, end = read_appended(path, start, encoding, start + PART_BYTES)
        if not lines:  # a line is longer than a part
            lines, end = read_appended(path, start, encoding)
        if self.knows_layout:
            before = complete_size(path, start - EARLIER_BYTES)
            earlier = read_appended(path, before, encoding, start)[0][-EARLIER_LINES:]
        self.mark, waiting = Mark.of(path, end), [(earlier, lines)]
        for _ in range(ATTEMPTS_MAX):
            if not waiting:
                return
            earlier, lines = waiting.pop()
            try:
                table, _ = reader.read_appended([*earlier, *lines])
                yield convert(Rows(table, reader.line + len(earlier), self.is_log))
            except (DataError, HeaderChanged) as error:
                if earlier:
                    waiting.append(([], lines))
                elif isinstance(error, HeaderChanged):
                    raise
                elif half := len(lines) // 2:  # one invalid line must not hide the others
                    waiting += [([], lines[half:]), ([], lines[:half])]
