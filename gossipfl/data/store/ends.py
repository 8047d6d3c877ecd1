"""Reads the last rows of a large text file without those before them."""

from collections.abc import Iterator
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Final

from attrs import evolve

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cleaning.timeline import is_reversed
from gossipfl.data.cursors.cursor import HEAD_BYTES, Cursor, Query
from gossipfl.data.cursors.files import Mark
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.endings import is_text
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.appended import (
    PART_BYTES,
    bytes_above,
    complete_size,
    has_later_header,
)
from gossipfl.data.readers.text.sections import HeaderChanged
from gossipfl.data.sources import is_log, merged
from gossipfl.data.table import Table

# Further bytes for logs of changes, where the newest value of a sensor can be further up.
LOG_BYTES: Final = 2**20
# Multiples to read if an end has too few rows, as for a month of rows every ten seconds. With 14
# for logs and 240 for tables, it is nearly PART_BYTES. Instead of more, the whole file is read.
PARTS: Final = (1, 8, 14, 64, 240)


class Ends:
    """While a file only grows, its first rows are read once, and each part is searched once."""

    def __init__(self) -> None:
        self._head = Cursor(Path())
        self._searched = Mark()
        self._asked: object = None
        self._row_bytes = 0.0
        self._is_regular = False  # whether it has one header, and its newest row last
        self.next_bytes = 0

    def read(
        self,
        path: Path,
        builder: ExampleBuilder,
        given: FileFormat,
        selection: Selection | None = None,
    ) -> Iterator[Table]:
        """Ever longer ends with the inputs of a model, as long as they save reading all rows.

        With each, `next_bytes` is the size of the following one, or 0 if that is the whole file.
        selection: other columns than the inputs. Raises DataError and OSError.
        """
        size = path.stat().st_size if path.is_file() and is_text(path) else 0
        selection = selection or builder.input_selection(given)
        grid = builder.schema.grid
        query = Query(selection, given, lambda table: is_log(table, selection, grid))
        head_bytes = HEAD_BYTES + (bytes_above(path, given.header) if size else 0)
        if size <= 2 * head_bytes or not self._examine(path, query, size, head_bytes):
            return
        head = self._head
        rows = builder.schema.windowing.length
        least = HEAD_BYTES + int(rows * self._row_bytes) + LOG_BYTES * head.is_log
        sizes = [parts * least for parts in PARTS if head_bytes + parts * least < size]
        with suppress(HeaderChanged):
            for wanted, following in pairwise([*sizes, size if len(sizes) == len(PARTS) else 0]):
                if wanted > PART_BYTES:
                    return
                cursor = evolve(head)
                self.next_bytes = following
                cursor.seek(path.stat().st_size - wanted)
                yield merged(cursor.read_on().table, selection, grid)[0]

    def _examine(self, path: Path, query: Query, size: int, head_bytes: int) -> bool:
        """Whether the layout of the first rows holds for the last ones."""
        asked = path, query.selection, query.given
        if asked != self._asked or not self._searched.is_at(path):
            head = Cursor(path)
            table = head.read_start(query, complete_size(path, head_bytes)).table
            self._searched = Mark()
            self._asked = asked
            self._head = head
            self._row_bytes = head.mark.size / max(1, len(table))
            self._is_regular = not is_reversed(table)
        assert self._head.reader is not None
        layout = self._head.reader.layout
        start = self._searched.size
        self._is_regular = self._is_regular and not has_later_header(path, layout, start)
        self._searched = Mark.of(path, size)
        return self._is_regular
