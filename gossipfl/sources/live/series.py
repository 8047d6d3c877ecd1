"""Reads the days of a recording for training as one series, so that examples reach across days.

A forecast needs more than a week of rows for one example. To the reader, each new day is a log
that has been rotated.
"""

from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Final

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.format import FileFormat
from gossipfl.data.quality.checks.stuck import Runs
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.text.appended import read_header
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.store.examples import GrowingFile
from gossipfl.errors import DataError
from gossipfl.sources.folder import GROWING_SCANS, GROWN_SHARE
from gossipfl.tasks.registry import task_of

# Files before a changed one that are read again with it, as the context of its examples.
CONTEXT_FILES: Final = 32
# Of finished files whose examples are made in one step.
TOGETHER_BYTES: Final = 2_000_000


class DaySeries:
    """Rows can be read twice. Training recognises them by their times.

    unknown: by file, the rows with each label that is no class.  refused: names of invalid files.
    oldest_s, newest_s: Unix time of the first and the last row that were read.
    """

    def __init__(self, folder: Path, builder: ExampleBuilder, runs: Runs) -> None:
        self._folder = folder
        self._builder = builder
        self._runs = runs
        self._sizes: dict[str, int] = {}  # bytes that have been read of each file
        self._reader: GrowingFile | None = None
        self._used: object = None
        self._next: dict[str, str] = {}  # the file after each one
        self._waiting_bytes = 0
        self._scans = 0
        self._header = b""
        self.unknown: dict[str, Counter[str]] = {}
        self.refused: set[str] = set()
        self.oldest_s: float | None = None
        self.newest_s: float | None = None

    def pass_over(self, sizes: Mapping[str, int]) -> None:
        """These files have lost rows, and have no new ones."""
        self._sizes |= {name: size for name, size in sizes.items() if name in self._sizes}

    def due(self, sizes: Mapping[str, int]) -> list[str]:
        """The files to read now, in this order.  sizes: of all present ones."""
        for name in self._sizes.keys() - sizes.keys():
            del self._sizes[name]
            self.unknown.pop(name, None)
            self.refused.discard(name)
        names = sorted(sizes)
        self._next = dict(pairwise(names))
        changed = [name for name in names if sizes[name] != self._sizes.get(name)]
        if not changed:
            return []
        reader = self._reader
        first = changed[0]
        if reader is not None and first == reader.path.name and self._can_go_on(reader):
            self._scans += 1
            grown = sizes[first] - reader.cursor.mark.size
            is_enough = grown >= GROWN_SHARE * sum(self._sizes.values())
            return changed if changed[1:] or is_enough or self._scans >= GROWING_SCANS else []
        if reader is None or first > reader.path.name:
            return names[names.index(first) :]
        self._reader = None  # history has filled a gap, or a sensor has added a column
        return names[max(0, names.index(first) - CONTEXT_FILES) :]

    def _can_go_on(self, reader: GrowingFile) -> bool:
        """Whether the file still begins with what has been read.

        After a quick restart, the recorder completes the row that it wrote at the stop. That row
        stays as it was read, because it is not worth reading weeks again.
        """
        cursor = reader.cursor
        path = reader.path
        if cursor.mark.is_at(path):
            return True
        with suppress(OSError):
            mark = cursor.mark.after_rewritten_row(path)
            if mark is not None and read_header(path) == self._header:
                cursor.mark = mark
                return True
        return False

    def _may_wait(self, path: Path) -> bool:
        """Whether to make its examples with those of the next file.

        Each time, a forecast goes through two months of earlier rows.
        """
        following = self._next.get(path.name)
        is_alone = task_of(self._builder.schema).answers_each_row
        if is_alone or following is None or following not in self._next:
            return False
        with file_errors(path):
            self._waiting_bytes += path.stat().st_size
        is_same = _read_header(self._folder / following) == self._header
        return is_same and self._waiting_bytes < TOGETHER_BYTES

    def skip(self, name: str) -> None:
        """Instead of `read`, for a file that lacks columns."""
        self._reader = None
        with file_errors(self._folder / name):
            self._sizes[name] = (self._folder / name).stat().st_size

    def read(self, name: str, given: FileFormat, used: object) -> tuple[Arrival | None, FileFormat]:
        """The new examples, and the format with what the file has shown.

        used: the cluster's columns that the file has. Raises DataError, once for each file.
        """
        path = self._folder / name
        reader = self._reader
        self._scans = 0
        before = self._header
        self._header = _read_header(path)
        is_continued = False
        if reader is None or used != self._used:
            reader = GrowingFile(path, self._builder, given, self._runs)
        elif reader.path != path:
            # Hundreds of days take six times as long if each is examined.
            is_continued = before == self._header and reader.continue_in(path, len(before))
            if not is_continued:
                reader.restart(path)
        self._reader = reader
        self._used = used
        reader.format = given
        try:
            arrival = None
            if is_continued and self._may_wait(path):
                reader.read_ahead()
            else:
                arrival = reader.read_on()
                self._waiting_bytes = 0
            self._sizes[name] = reader.cursor.mark.size
        except DataError:
            self.skip(name)
            if is_continued:  # alone it can be valid, and an error names the right line
                return self.read(name, given, used)
            if name in self.refused:
                return None, given
            self.refused.add(name)
            raise
        self.refused.discard(name)
        self.unknown[name] = reader.report.unknown.copy()
        known = self.oldest_s, self.newest_s, reader.report.oldest_s, reader.report.newest_s
        times = [each for each in known if each is not None]
        self.oldest_s, self.newest_s = min(times, default=None), max(times, default=None)
        return arrival, reader.format


def _read_header(path: Path) -> bytes:
    with file_errors(path):
        return read_header(path)
