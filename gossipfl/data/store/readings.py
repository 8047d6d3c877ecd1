"""Reads every row that is added to the data of a node, once and soon.

Training reads new rows only when there are enough, and needs complete examples. Alarms need each
reading as it was written. Rows are new by their place in a file, so no clock can hide them.
"""

from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final, Protocol

import attrs

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cleaning.timeline import is_reversed
from gossipfl.data.cursors.cursor import HISTORY_BYTES, Query, Rows
from gossipfl.data.cursors.files import data_files, relatives
from gossipfl.data.cursors.follower import FOLLOWED_MAX, Follower
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.endings import is_npz, is_text
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.one_file import load_one
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.appended import complete_size
from gossipfl.data.readers.text.reader import begin_text
from gossipfl.data.streaming.signals import Measure, SignalReader, Signals, measures_of
from gossipfl.errors import DataError

# Rows of a file that is no text, whose signals are made at a time.
PART_ROWS: Final = 2**15


class Tailing(Protocol):
    """Gives alarms the new readings of a source; see `Tail`."""

    written: list[float]

    def read(self, now_s: float) -> Iterator[Signals]: ...

    def encode(self) -> tuple[Any, ...]: ...


class Tail(Follower):
    """The readings of a file, or of the files of a folder. All methods block."""

    def __init__(
        self, data: Path, columns: SignalReader, find_format: Callable[[], FileFormat], stored: Any
    ) -> None:
        super().__init__(data, stored)
        self._columns = columns
        self._find_format = find_format

    def read(self, now_s: float) -> Iterator[Signals]:
        """The rows that have arrived since the last call, the oldest file first.

        now_s: Unix time. What cannot be read is left out, because training reports it.
        """
        columns = self._columns
        given = self._find_format()
        selection = columns.selection(given)
        query = Query(selection, given, partial(columns.records_changes, given=given))

        def signals(rows: Rows) -> Signals:
            table = rows.table
            first_line = rows.first_line
            return columns.read(table, given, now_s, holds=rows.is_log, first_line=first_line)

        for cursor in self.due(query):
            with suppress(DataError), file_errors(cursor.path):
                if is_text(cursor.path):
                    is_appended = cursor.mark.size > 0
                    for each in cursor.read_parts(query, signals, now_s):
                        yield attrs.evolve(each, is_appended=is_appended)
                else:
                    table = load_one(cursor.path, selection, given)
                    is_log = query.is_log(table)
                    # The signals of all rows would take several times the memory of the table.
                    step = len(table) if is_reversed(table) else PART_ROWS
                    for start in range(0, max(1, len(table)), step):
                        yield signals(Rows(table.take(slice(start, start + step)), 0, is_log))


def find_measures(data: Path, builder: ExampleBuilder, given: FileFormat) -> dict[str, Measure]:
    """The columns of the newest files that can have a limit. Blocks.

    Rotated files count too, because the present one can be empty when a node starts.
    """
    found: dict[str, Measure] = {}
    try:
        paths = [path for path, _ in reversed(data_files(data)) if not is_npz(path)]
        if not data.is_dir():
            paths += relatives(data, data.name)
    except DataError:
        return found
    known = builder.input_selection(given)
    left = HISTORY_BYTES
    selection = Selection(target=known.target)
    likely = (known.target or "", *(known.names or ()))
    for path in paths[:FOLLOWED_MAX]:
        with suppress(DataError), file_errors(path):
            size = path.stat().st_size
            if is_text(path):
                end = size if size <= left else complete_size(path, left)
                table, _ = begin_text(path, selection, given, likely, end)
            else:
                table = load_one(path, selection, given)
            for name, measure in measures_of(table, builder, given).items():
                newer = found.setdefault(name, measure)
                found[name] = attrs.evolve(newer, states=(*{*newer.states, *measure.states},))
            left -= size
        if left <= 0:
            break
    return found
