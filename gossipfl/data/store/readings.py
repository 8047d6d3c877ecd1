"""Reads every row that is added to the data of a node, once and soon.

Training reads new rows only when there are enough, and needs complete examples. Alarms need each
reading as it was written. Rows are new by their place in a file, so no clock can hide them.
"""

import math
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any, Final, Protocol

import attrs
import numpy as np

from gossipfl.common.files import read_start
from gossipfl.common.local_time import timestamp
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cleaning.timeline import is_reversed, order
from gossipfl.data.cleaning.wide import lengthen
from gossipfl.data.cursors.cursor import HISTORY_BYTES, PART_ROWS, Query, Rows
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

# Bytes that contain some rows.
FEW_BYTES: Final = 4096
_LEADING_TIME: Final = re.compile(r".*\n(\d{4}-\d\d-\d\d[T ]\d\d:[-+\d:.Z]+)[,;\t|]")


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

        for cursor in self.due(partial(self._first_s, query, now_s)):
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

    def _first_s(self, query: Query, now_s: float, path: Path) -> float:
        with suppress(DataError, OSError):
            if is_text(path):
                if (first_s := _leading_time_s(path, query.given)) is not None:
                    return first_s
                size = complete_size(path, FEW_BYTES)
                table, _ = begin_text(path, query.selection, query.given, size=size)
                table = lengthen(table, query.selection.target, query.selection.names)
                times = order(table).unix_times(query.given.zone)
                return now_s if times is None else float(np.fmin.reduce(times, initial=math.inf))
        return math.inf


def _leading_time_s(path: Path, given: FileFormat) -> float | None:
    """The Unix time with which the first row begins, if it is ISO 8601. That spares a table."""
    start = read_start(path, FEW_BYTES, DataError).decode("latin-1")
    with suppress(ValueError, OverflowError):
        if leading := _LEADING_TIME.match(start):
            moment = datetime.fromisoformat(leading[1])
            return timestamp(moment, given.zone)
    return None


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
