"""Opens the database of a store when it is needed: migrated, repaired, or as a copy in memory."""

import math
import shutil
import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Final

from gossipfl.common.systems import system
from gossipfl.errors import StateError
from gossipfl.runtime.state.disk import refusal
from gossipfl.runtime.state.migrations.lesson_lines import LineFile, delete_files, import_files
from gossipfl.runtime.state.reading import Damaged, NoRoom, closed_on_error
from gossipfl.sources.lessons.results import tables
from gossipfl.sources.lessons.results.checking import check_content, check_files
from gossipfl.sources.lessons.results.database import empty_log, open_copy, open_file, protect
from gossipfl.sources.lessons.results.encoding import Codec
from gossipfl.sources.lessons.results.log_file import log_path
from gossipfl.sources.lessons.results.names import spread_copies
from gossipfl.sources.lessons.results.repair import (
    finish_repair,
    repair,
    repair_in_memory,
    set_aside,
)
from gossipfl.sources.lessons.results.scrubbing import scrub_and_close
from gossipfl.sources.lessons.results.shared_file import shared_file
from gossipfl.sources.lessons.store_problems import note_lack_of_room

# Bytes that a move or a repair leaves for the other files of the node.
RESERVE_BYTES: Final = 500_000
# A move never needs more than this multiple of the former files. With less, it is measured first.
GROWTH_MAX: Final = 8


class Connection:
    """All methods block, and raise StateError. Threads take turns."""

    def __init__(
        self,
        path: Path,
        former: Sequence[LineFile],
        *,
        repairs: bool,
        before_migration: Callable[[], None] | None = None,
    ) -> None:
        """former: the files of earlier releases that can exist, the oldest first.

        repairs: whether it checks the file, and replaces a damaged one. Only writers do.
        """
        self.path = path
        self._former = former
        self._former_paths = {file.path for file in former}
        self._repairs = repairs
        self._before_migration = before_migration
        self._file = shared_file(path)
        self._closed_as: tuple[int, ...] | None = None  # the stamp of a checked file
        self.is_suspect = False

    @property
    def codec(self) -> Codec:
        """Valid within `reading` and `writing`."""
        return self._file.codec

    @property
    def has_traces(self) -> bool:
        """Whether the last `scrub` could not finish."""
        return self._file.has_traces

    @property
    def exists(self) -> bool:
        is_open = self._file.db is not None and self in self._file.users
        return is_open or self.path.exists() or bool(self._find_former())

    def _find_former(self) -> list[LineFile]:
        return [file for file in self._former if file.path.exists()]

    def count_repairs(self) -> int:
        return self._file.repairs

    def take_warnings(self) -> list[str]:
        """For the owner."""
        with self._file.lock:
            warnings = self._file.warnings
            self._file.warnings = []
        return warnings

    def suspect(self) -> None:
        """A row is damaged. The next transaction of a writer checks the file."""
        self.is_suspect = True
        self._file.is_checked = False

    @contextmanager
    def reading(self) -> Iterator[sqlite3.Connection]:
        """One transaction. It also works if the disk refuses writes."""
        with self._file.lock:
            if not self._is_ready():
                try:
                    self._open()
                except Damaged:
                    raise
                except StateError as error:
                    if not (isinstance(error, NoRoom) or refusal(self.path.parent)):
                        raise
                    self._open_copy()
                    self._report_room()
            with self._file.transaction("BEGIN") as db:
                yield db

    @contextmanager
    def writing(self) -> Iterator[sqlite3.Connection]:
        """One transaction, which is on the disk when the block has ended."""
        with self._file.lock:
            if not self._is_ready() or self._file.is_copy:
                self._open()
            with self._file.transaction("BEGIN IMMEDIATE") as db:
                yield db
            self._file.leave_deleted_log()

    def empty_log(self) -> None:
        """It raises nothing."""
        with self._file.lock:
            if self._file.db is not None:
                empty_log(self._file.db)

    def scrub(self, *, is_verified: bool = False) -> None:
        """Overwrites what withdrawn results have left. If it cannot, `close` tries again."""
        file = self._file
        with file.lock:
            file.has_traces = True
            if file.db is not None and not file.is_copy:
                file.has_traces = not scrub_and_close(file.db, self.path, is_verified=is_verified)
                file.disconnect()

    def close(self) -> None:
        """The next transaction opens it again."""
        file = self._file
        with file.lock:
            file.users.discard(self)
            if file.users:
                return
            if file.has_traces:
                with suppress(StateError):
                    self._connect()
                    self.scrub()
            is_sound = file.is_checked and not (file.is_copy or file.has_traces)
            file.disconnect()
            file.is_checked = False
            if is_sound:
                self._closed_as = _stamp(self.path)

    def _is_ready(self) -> bool:
        file = self._file
        file.join(self)
        file.leave_deleted_log()
        # A job reads its stores, closes them, and opens them again when it runs.
        if self._closed_as is not None and not file.is_copy:
            file.is_checked |= self._closed_as == _stamp(self.path)
        self._closed_as = None
        needs_check = self._repairs and not file.is_checked
        return file.db is not None and not needs_check and self._former_paths <= file.taken

    def _open(self) -> None:
        file = self._file
        former = self._find_former()
        if self._before_migration is not None and former:
            self._before_migration()
        self._require_room(former)
        is_new = not self.path.exists()
        try:
            if self._repairs and not file.is_checked:
                self._check()
            self._connect()
            self._take(former)
        except StateError as error:
            if is_new and (isinstance(error, NoRoom) or refusal(self.path.parent)):
                with suppress(OSError):
                    for ending in "-wal", "-shm", "":
                        self.path.with_name(self.path.name + ending).unlink(missing_ok=True)
            raise
        if former:
            self.empty_log()
            delete_files(former, set_aside)
        file.room_needed = 0
        note_lack_of_room(file.path, "")

    def _connect(self) -> sqlite3.Connection:
        file = self._file
        if file.db is None or file.is_copy:
            if not file.is_checked:
                check_files(self.path)
            file.use(open_file(self.path), is_copy=False)
        assert file.db is not None
        return file.db

    def _check(self) -> None:
        file = self._file
        file.disconnect()
        self.is_suspect = False
        finish_repair(self.path)
        try:
            check_content(self._connect(), self.path)
        except StateError as error:
            file.disconnect()
            if not isinstance(error, Damaged):
                raise
            file.warnings.append(repair(self.path))
            file.repairs += 1
        self._connect()
        self._protect()
        # A kill can have come between a withdrawal and its scrubbing.
        self.scrub(is_verified=True)
        file.is_checked = True

    def _protect(self) -> None:
        db = self._file.db
        assert db is not None
        try:
            with closed_on_error(db, self.path):
                protect(db)
        except StateError:
            self._file.disconnect()
            raise

    def _require_room(self, former: Sequence[LineFile]) -> None:
        """A move that fails would fill the disk until then, and other programs would fail too."""
        file = self._file
        if not (former or file.is_copy):
            return
        free = _free_bytes(self.path)
        if former and free < GROWTH_MAX * _size(*(x.path for x in former)) + RESERVE_BYTES:
            self._open_copy()
        if file.is_copy and free < file.room_needed:
            raise NoRoom(f"{self._describe_room()}, and the disk has {free / 1e6:.1f} MB")
        if file.is_copy:
            if reason := refusal(self.path.parent):
                raise NoRoom(f"cannot write {self.path}: {reason}")
            file.is_checked = False

    def _open_copy(self) -> None:
        file = self._file
        if not file.is_copy or (self._repairs and not file.is_checked):
            file.disconnect()
            file.room_needed = 0
            file.damage = ""
            file.use(self._read_copy(), is_copy=True)
            file.is_checked = self._repairs
            self.is_suspect = False
            self._protect()
        if not self._former_paths <= file.taken:
            before = self._copy_bytes()
            self._take(self._find_former())
            if growth := self._copy_bytes() - before:
                # The new rows are in the log first, and then in the file too.
                needed = math.ceil(2.05 * growth)
                file.room_needed = max(file.room_needed, RESERVE_BYTES) + needed

    def _read_copy(self) -> sqlite3.Connection:
        file = self._file
        try:
            check_files(self.path)
            db = open_copy(self.path)
            if self._repairs:
                with closed_on_error(db, self.path):
                    check_content(db, self.path)
        except Damaged:
            if not self._repairs:
                raise
            db, file.damage = repair_in_memory(self.path)
            file.room_needed = _size(self.path, log_path(self.path)) + RESERVE_BYTES
            file.repairs += 1
        return db

    def _copy_bytes(self) -> int:
        with self._file.transaction("BEGIN") as db:
            (count,) = db.execute("PRAGMA page_count").fetchone()
            (size,) = db.execute("PRAGMA page_size").fetchone()
        return int(count * size)

    def _describe_room(self) -> str:
        purpose = "its repair" if self._file.damage else "what an earlier release has stored"
        needed_mb = math.ceil(self._file.room_needed / 1e5) / 10
        return f"{self.path.name} needs {needed_mb:.1f} MB of free space for {purpose}"

    def _report_room(self) -> None:
        file = self._file
        if file.room_needed:
            note_lack_of_room(file.path, f"{file.damage} {self._describe_room()}.".lstrip())

    def _take(self, former: Sequence[LineFile]) -> None:
        file = self._file
        if former:
            self._protect()
            with file.transaction("BEGIN IMMEDIATE") as db:
                changes = tables.count_changes(db)
                is_stored = partial(tables.has_key, db)
                put = partial(tables.put_entries, db, file.codec)
                warnings = import_files(db, former, is_stored=is_stored, put=put)
                spread_copies(db, changes, tables.count_changes(db))
            file.warnings += [each for each in warnings if each not in file.warnings]
        file.taken |= self._former_paths


def _stamp(path: Path) -> tuple[int, ...] | None:
    """It changes with each write. None if the file is missing, or its log has content."""
    try:
        status = path.stat()
        changed_ns = system.changed_ns(path)
    except OSError:
        return None
    if _size(log_path(path)):
        return None
    return status.st_ino, status.st_size, status.st_mtime_ns, changed_ns


def _size(*paths: Path) -> int:
    total = 0
    for path in paths:
        with suppress(OSError):
            total += path.stat().st_size
    return total


def _free_bytes(path: Path) -> float:
    try:
        return shutil.disk_usage(path.parent).free
    except OSError:  # the attempt tells
        return math.inf
