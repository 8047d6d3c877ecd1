"""A database in memory, which takes all writes and so spares flash cards.

It survives a killed process, but no power cut. It is saved to the disk, with a sync, when a `Save`
arrives, after items that neighbours cannot give back, and at the end. After a crash, `recovery.py`
saves the rest.
"""

import contextlib
import secrets
import sqlite3
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final

from gossipfl.common.files import write_private
from gossipfl.errors import StateError
from gossipfl.protocol.gossip.link import Resynced
from gossipfl.runtime.state.memory_folder import make_folder, remove_folder
from gossipfl.runtime.state.recovery import RUNNING, TABLES, copy_tables, forget_running, mark
from gossipfl.runtime.state.saved import Item, Kept, Row, has_to_last
from gossipfl.runtime.state.store import CACHE_KB, Store, backup_path, writing

# Memory that must be free: a multiple of the database, and at least this number of bytes.
ROOM: Final = 4
ROOM_MIN: Final = 16_000_000
# Seconds between two renewals of the model's backup.
BACKUP_S: Final = 86_400.0
# The most journal rows for `write_at_once`.
ROWS_AT_ONCE: Final = 8
# Milliseconds for which any other write waits for a reader. It is Python's default.
BUSY_MS: Final = 5000
# After a power cut, links have to be re-synced in any case, because the neighbours have gone on.
_WITHOUT_LINKS: Final = ("meta", "audit", "model")


class WorkingStore(Store):
    """A store in memory that saves its content to a database on the disk."""

    def __init__(self, path: Path, manifest_id: bytes) -> None:
        """path: the database on the disk. Raises StateError if the memory cannot be used."""
        self._disk = path
        self._in_memory = True
        self._waits = True
        folder = make_folder(path.parent, max(ROOM * path.stat().st_size, ROOM_MIN))
        try:
            super().__init__(folder / path.name, manifest_id)
            self._copy_disk()
        except (StateError, sqlite3.Error) as error:
            remove_folder(path.parent)
            raise StateError(str(error)) from None

    def _copy_disk(self) -> None:
        self._db.execute("PRAGMA journal_mode=TRUNCATE")  # needs less memory
        self._db.execute("ATTACH ? AS disk", (str(self._disk),))
        self._db.execute("PRAGMA disk.synchronous=FULL")
        self._db.execute(f"PRAGMA disk.cache_size=-{CACHE_KB}")
        with self._db:
            copy_tables(self._db, "disk", "main", TABLES)
            self._db.execute("CREATE TABLE base(model BLOB)")
        # Always another value, so that the save has something to sync, and with it all before.
        super().write([Kept(RUNNING, secrets.randbits(32))])
        self._save(("meta",))

    def write(self, items: Sequence[Item]) -> None:
        """As `Store.write`. Afterwards the disk has all items that cannot wait for a `Save`."""
        self._wait_for_readers(True)
        try:
            super().write(items)
        except StateError:
            if not self._in_memory:
                raise
            self._begin_again()
            super().write(items)
        if self._in_memory and any(map(has_to_last, items)):
            try:
                self._save(_WITHOUT_LINKS)
            except StateError:  # a `Save` alone has not touched the memory so far
                self._begin_again()

    def write_at_once(self, items: Sequence[Item]) -> bool:
        """The rows of a few exchanges."""
        if not self._in_memory or len(items) > ROWS_AT_ONCE or not all(map(_is_short, items)):
            return False
        try:
            self._wait_for_readers(False)
            super().write(items)
        except StateError:  # `write` waits, or finds other memory
            return False
        return True

    def _wait_for_readers(self, waits: bool) -> None:
        if waits != self._waits:
            with writing(self._path):
                self._db.execute(f"PRAGMA busy_timeout={BUSY_MS if waits else 0}")
            self._waits = waits

    def close(self) -> None:
        """Saves everything. If the disk refuses that, the next start does it."""
        is_saved = False
        with contextlib.suppress(StateError):
            if self._in_memory:
                self._wait_for_readers(True)
                self._save_all()
                is_saved = True
        super().close()
        if is_saved:
            remove_folder(self._disk.parent)

    def _save(self, tables: Iterable[str]) -> None:
        """Copies these tables to the disk. Raises StateError."""
        with writing(self._disk):
            with self._db:  # first, so that `recover` knows the disk's content before and after
                marks = {(mark(self._db, name),) for name in ("disk", "main")}
                self._db.execute("DELETE FROM base")
                self._db.executemany("INSERT INTO base VALUES(?)", marks)
            with self._db:
                copy_tables(self._db, "main", "disk", tables)
            self._renew_backup()

    def _save_all(self) -> None:
        """Copies everything to the disk, so that this copy can be deleted. Raises StateError."""
        with writing(self._disk):
            with self._db:
                copy_tables(self._db, "main", "disk", TABLES)
                forget_running(self._db, "disk")
            self._renew_backup()

    def _begin_again(self) -> None:
        """Saves everything, and continues in other memory, or on the disk without enough of it.

        Some systems delete a user's files in memory at the logout. Raises StateError.
        """
        self._save_all()
        self._db.close()
        remove_folder(self._disk.parent)
        is_synced = self._outlasts_power_cuts
        self._outlasts_power_cuts = False
        try:
            WorkingStore.__init__(self, self._disk, self._manifest_id)
        except StateError:
            self._in_memory = False
            self._path = self._disk
            self._db = self._open()
        if is_synced:
            self.outlast_power_cuts()

    def _back_up(self, items: Sequence[Item]) -> None:
        """The backup belongs to what is on the disk."""
        if not self._in_memory:
            super()._back_up(items)

    def _renew_backup(self) -> None:
        backup = backup_path(self._disk)
        with contextlib.suppress(OSError):
            if 0 <= time.time() - backup.stat().st_mtime < BACKUP_S:
                return
        content = self._make_backup()
        if content is not None:
            write_private(backup, content)


def _is_short(item: Item) -> bool:
    return isinstance(item, Row) and not isinstance(item.record, Resynced)
