"""Reads the days of a recording for training as one series, so that examples reach across days.

A forecast needs more than a week of rows for one example. To the reader, each new day is a log
that has been rotated.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from itertools import takewhile
from pathlib import Path
from typing import Final

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.format import FileFormat
from gossipfl.data.quality.checks.stuck import Runs
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.text.appended import read_header
from gossipfl.data.readers.text.together import FILES_MAX, group_files, joined_copy
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.store.examples import GrowingFile
from gossipfl.errors import DataError
from gossipfl.sources.folder import GROWING_SCANS, GROWN_SHARE

# Files before a changed one that are read again with it, as the context of its examples.
CONTEXT_FILES: Final = 32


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
        self._finished: list[str] = []  # all but the last two files
        self._scans = 0
        self._header = b""
        self._ahead: set[str] = set()  # due files that were read with an earlier one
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
        self._finished = names[:-2]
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

    def skip(self, name: str) -> None:
        """Instead of `read`, for a file that lacks columns."""
        self._reader = None
        with file_errors(self._folder / name):
            self._sizes[name] = (self._folder / name).stat().st_size

    def read(
        self, name: str, given: FileFormat, used: object, is_usable: Callable[[str], bool]
    ) -> tuple[Arrival | None, FileFormat]:
        """The new examples, and the format with what the file has shown.

        Finished days are read together, because each time a forecast goes through two months of
        earlier rows.

        used: the cluster's columns that the file has.  is_usable: of a later file.
        Raises DataError, once for each file.
        """
        if name in self._ahead:
            self._ahead.remove(name)
            return None, given
        self._scans = 0
        if used != self._used:
            self._reader = None
        self._used = used
        path = self._folder / name
        is_begun = self._reader is not None and self._reader.path == path
        # Under privacy, no row may decide how the others are read.
        if name in self._finished and not (is_begun or self._builder.schema.independent):
            later = [x for x in self._finished if x > name][:FILES_MAX]
            group, *_ = group_files(self._folder / x for x in (name, *later))
            group = [path, *takewhile(lambda each: is_usable(each.name), group[1:])]
            # After an error they are read one by one, so that it names the right file and line.
            self._finished = self._finished[self._finished.index(group[-1].name) + 1 :]
            with suppress(DataError, OSError), joined_copy(group) as (copy, _):
                sizes = {each.name: each.stat().st_size for each in group}
                found = self._read(copy, given, [*sizes])
                self._sizes |= sizes
                self._ahead = sizes.keys() - {name}
                return found
        try:
            return self._read(path, given, [name])
        except DataError:
            self.skip(name)
            if name in self.refused:
                return None, given
            self.refused.add(name)
            raise

    def _read(
        self, path: Path, given: FileFormat, names: Sequence[str]
    ) -> tuple[Arrival | None, FileFormat]:
        """names: of the files whose rows it has."""
        with file_errors(path):
            self._header = read_header(path)
        reader = self._reader or GrowingFile(path, self._builder, given, self._runs)
        self._reader = None
        if reader.path != path:
            reader.restart(path)
        reader.format = given
        arrival = reader.read_on()
        self._reader = reader
        self._sizes[path.name] = reader.cursor.mark.size
        self.refused.difference_update(names)
        self.unknown |= {name: Counter() for name in names}
        self.unknown[path.name] = reader.report.unknown.copy()
        known = self.oldest_s, self.newest_s, reader.report.oldest_s, reader.report.newest_s
        times = [each for each in known if each is not None]
        self.oldest_s, self.newest_s = min(times, default=None), max(times, default=None)
        return arrival, reader.format
