"""Keeps a cursor in each of the newest files of a folder, through rotations and restarts."""

from collections.abc import Iterator
from contextlib import suppress
from itertools import takewhile
from pathlib import Path
from typing import Any, Final

from gossipfl.common.systems import system
from gossipfl.data.cursors.cursor import HISTORY_BYTES, Cursor, Query
from gossipfl.data.cursors.files import Mark, Stamp, data_files, size_of
from gossipfl.data.cursors.rotated import rotated
from gossipfl.data.readers.common_format import in_time_order
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.readers.text.together import group_files, joined_copy
from gossipfl.errors import DataError

# Of files that were not read before, the newest ones are read, up to this number and HISTORY_BYTES.
FILES_MAX: Final = 400
# Files that are continued where they ended. Others are read again if they change.
FOLLOWED_MAX: Final = 32
# Each such file checks the order of the others. It divides no number of files in a day or a week.
SAMPLE_STEP: Final = 13


class Follower:
    """written: Unix times at which the newest files were last changed, in ascending order.

    stores_rows: whether `encode` may have the first and the last rows of each file.
    """

    stores_rows = True

    def __init__(self, data: Path, stored: Any = None) -> None:
        """data: a file or a folder.  stored: what `encode` returned in an earlier run."""
        self._data = data
        self._stamps: dict[Path, Stamp] | None = None
        self._cursors: dict[str, Cursor] = {}  # by file name, the latest last
        self._missing: set[str] = set()  # names of those whose files were searched in vain
        self._read_ns = 0  # files that have not changed since then were read in an earlier run
        self.written: list[float] = []
        with suppress(ValueError, TypeError):  # nothing is stored, or another form
            self._cursors = {name: Cursor(data, Mark(*mark)) for name, mark in stored[1]}
            self._read_ns = int(stored[0])

    def encode(self) -> tuple[Any, ...]:
        """Plain values, for the next start."""
        marks = {name: cursor.mark for name, cursor in self._cursors.items()}
        if not self.stores_rows:
            marks = {name: mark.without_readings() for name, mark in marks.items()}
        return self._read_ns, [(name, mark.encode()) for name, mark in marks.items()]

    def due(self, query: Query) -> Iterator[Cursor]:
        """The cursors of files that have changed. Read each before asking for the next.

        Rotated files come first. The others are sorted by the times of their first rows,
        because copies of files have lost the times of their changes.
        """
        try:
            changed = self._find_changed()
        except DataError, OSError:  # the only file can have been rotated
            changed = []
            self._stamps = self._stamps and {}
        yield from self._lend_rotated(changed)
        if len(changed) > 1:
            sample = {*changed[::SAMPLE_STEP], *changed[-FOLLOWED_MAX:]}
            changed = in_time_order(changed, sample, query.selection, query.given)
        # These would lose their cursors at once.
        older = [*takewhile(lambda path: path.name not in self._cursors, changed[:-FOLLOWED_MAX])]
        for group in [*group_files(older), *([path] for path in changed[len(older) :])]:
            with suppress(DataError, OSError):
                if len(group) > 1:
                    with joined_copy(group) as (copy, _):
                        yield Cursor(copy)
                    continue
            for path in group:
                cursor = self._cursors.get(path.name) or Cursor(path)
                cursor.path = path
                yield from self._lend(cursor, path.name)
        self._cursors = dict(list(self._cursors.items())[-FOLLOWED_MAX:])

    def _lend(self, cursor: Cursor, name: str) -> Iterator[Cursor]:
        """name: in the folder, or the absolute path of a link's former target."""
        before = cursor.mark
        yield cursor
        if cursor.mark != before:
            self._cursors.pop(name, None)
        if cursor.mark.size:
            self._cursors[name] = cursor

    def _find_changed(self) -> list[Path]:
        files = [each for each in data_files(self._data) if not is_npz(each[0])]
        before = self._stamps
        self._stamps = dict(files)
        changed = [(path, stamp) for path, stamp in files if (before or {}).get(path) != stamp]
        # A file that is moved here keeps its time of change, but not this one.
        touched = {path: system.changed_ns(path) for path, _ in changed}
        if before is None:
            changed = [
                (path, stamp)
                for path, stamp in changed
                if touched[path] > self._read_ns or path.name in self._cursors
            ]
        if touched:
            self._read_ns = max(touched.values())
            self.written = [stamp.changed_ns / 1e9 for _, stamp in files[-FOLLOWED_MAX:]]
        found = []
        left = HISTORY_BYTES
        for path, stamp in reversed(changed[-FILES_MAX:]):
            is_followed = path.name in self._cursors
            if left > 0 or is_followed:
                found.append(path)
            left -= 0 if is_followed else stamp.size
        return found[::-1]

    def _lend_rotated(self, changed: list[Path]) -> Iterator[Cursor]:
        """The cursors of files that have another name now. Those of lost files are removed.

        A logger writes to its renamed file until it opens the new one, so that is followed too.
        """
        folder = self._data if self._data.is_dir() else self._data.parent
        replaced = []
        listed = self._stamps or {}
        if changed:
            self._missing.clear()
        for name, cursor in list(self._cursors.items()):
            path = folder / name
            size = size_of(folder / name)
            has_grown = path not in listed and size not in (None, cursor.mark.size)
            if not (has_grown or path in changed or (size is None and name not in self._missing)):
                continue
            if not cursor.mark.is_at(path):
                replaced.append((name, self._cursors.pop(name)))
            elif has_grown:
                cursor.path = path
                yield from self._lend(cursor, name)
        for former_name, cursor in replaced:
            path = folder / former_name
            with rotated(cursor.mark, path) as found:
                if found is not None:
                    cursor.path = found
                    name = found.name if found.parent == folder else str(found)
                    yield from self._lend(cursor, name)
                elif not changed and not path.exists():  # it may be about to be written again
                    self._cursors.setdefault(former_name, cursor)
                    self._missing.add(former_name)
            if found is not None and found.parent != folder and not found.exists():
                self._cursors.pop(str(found), None)  # it was only unpacked
