"""The database of a node: one SQLite file that survives a crash at any moment.

Each exchange adds a small journal row, which is written before the reply is sent. The whole model
is written every few seconds, and the anchors every few minutes. Each of them contains the position
of the journal up to which it is complete, and loading replays the later rows.

The write-ahead log is synced only for items that have to last, which reduces wear on flash cards.
So a killed process loses nothing, but a power cut can lose the newest rows. Both ends of a link
then notice different digests and re-sync.

A write-ahead log cannot work on file systems of other computers, such as NFS, so these get a
rollback journal. A large model is written in parts, because SQLite would copy a single value
several times.
"""

import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import msgpack

from gossipfl.common.files import write_private
from gossipfl.common.inventory import note_written
from gossipfl.common.systems import system
from gossipfl.errors import StateError
from gossipfl.runtime.state.audit_table import TABLE, note_rounds
from gossipfl.runtime.state.disk import FULL, refusal
from gossipfl.runtime.state.memory_folder import remove_folder
from gossipfl.runtime.state.reading import (
    KEPT_PREFIX,
    LOCK_ADVICE,
    Damaged,
    NoRoom,
    UnknownFormat,
    check,
    check_owner,
    closed_on_error,
    connecting,
    copy_in_memory,
    is_locked,
    links_position,
    load,
    migrate,
    read_format,
    translated,
)
from gossipfl.runtime.state.recovery import overwriting, recover
from gossipfl.runtime.state.saved import (
    UNREADABLE,
    Item,
    Kept,
    LinksCheckpoint,
    ModelCheckpoint,
    Parts,
    Row,
    Saved,
    encode_link,
    encode_model,
    encode_row,
    has_to_last,
    move_model,
    with_checksum,
)

# The system caches the files, too. With the default, each of them would take 2 MB.
CACHE_KB: Final = 128
PAGE_BYTES: Final = 4096
# Larger models are written in parts.
WHOLE_BYTES_MAX: Final = 100_000
_TABLES: Final = """
CREATE TABLE IF NOT EXISTS meta(key TEXT PRIMARY KEY, value BLOB NOT NULL);
CREATE TABLE IF NOT EXISTS journal(id INTEGER PRIMARY KEY, peer BLOB NOT NULL, body BLOB NOT NULL);
CREATE TABLE IF NOT EXISTS model(id INTEGER PRIMARY KEY CHECK (id = 1),
                                 position INTEGER NOT NULL, body BLOB NOT NULL);
CREATE TABLE IF NOT EXISTS links(peer BLOB PRIMARY KEY,
                                 position INTEGER NOT NULL, body BLOB NOT NULL);
"""


class Store:
    """The open database.

    All methods block, and only one thread may use them at a time.

    refused: why the disk refused writes when the store was opened. The content is then a copy in
        memory, until a call of `write` succeeds.
    """

    _page_bytes = PAGE_BYTES

    def __init__(self, path: Path, manifest_id: bytes) -> None:
        """Raises StateError if the file belongs to another cluster or is not writable."""
        self.refused = ""
        self._knows_model = False
        self._path = path
        self._manifest_id = manifest_id
        self._outlasts_power_cuts = self._is_synced = False
        try:
            self._db = self._open()
        except StateError as error:
            self._db = self._open_copy(error)

    def load(self) -> Saved:
        """All stored content. Raises Damaged."""
        return load(self._db, self._path)

    def recover(self) -> None:
        """Adds what a killed process has left in memory."""
        recover(self._db, self._path)
        if not self.refused:
            remove_folder(self._path.parent)

    def migrate(self) -> None:
        """Brings the content to the present format. Call it after `recover`. Raises StateError."""
        try:
            migrate(self._db, self._path)
        except StateError as error:
            self._db.close()
            self._db = self._open_copy(error)
            migrate(self._db, self._path)

    def write(self, items: Sequence[Item]) -> None:
        """Stores all items in one transaction.

        Raises StateError if the disk refuses them. The same items can then be written again.
        """
        if self.refused:
            self._open_again()
        with writing(self._path):
            self._sync_commits(self._outlasts_power_cuts or any(map(has_to_last, items)))
            with self._db:
                # These two are cached. Python would parse its own anew for each row.
                self._db.execute("BEGIN")
                for item in items:
                    self._write_one(item)
                self._db.execute("COMMIT")
            self._back_up(items)

    def write_at_once(self, items: Sequence[Item]) -> bool:
        """Stores the items if that waits for neither a disk nor a reader. Returns if it did."""
        return False

    def outlast_power_cuts(self) -> None:
        """Syncs every later commit, so that it also survives a power cut.

        This wears flash cards, so only stores with counters that must not repeat use it.
        """
        self._outlasts_power_cuts = True
        self._sync_commits(True)

    def close(self) -> None:
        """Moves the write-ahead log into the database."""
        self._db.close()

    def _sync_commits(self, is_synced: bool) -> None:
        """With FULL, SQLite syncs the log before a commit returns, and the folder of a new log."""
        if is_synced != self._is_synced:
            self._db.execute(f"PRAGMA main.synchronous={'FULL' if is_synced else 'NORMAL'}")
            self._is_synced = is_synced

    def _open(self) -> sqlite3.Connection:
        self._is_synced = False
        return self._prepared(_connect(self._path, self._page_bytes))

    def _open_copy(self, error: StateError) -> sqlite3.Connection:
        """A copy in memory, if the disk's refusal has caused this error. Otherwise raises it."""
        if isinstance(error, Damaged | UnknownFormat):
            raise error
        self.refused = refusal(self._path.parent)
        # The failed attempt can have deleted the log, which frees enough for the probe.
        if not self.refused and isinstance(error, NoRoom):
            self.refused = FULL
        if not self.refused:
            raise error
        return self._prepared(copy_in_memory(self._path))

    def _open_again(self) -> None:
        reason = refusal(self._path.parent)
        if reason:
            raise StateError(f"cannot write {self._path}: {reason}")
        db = self._open()
        with closed_on_error(db, self._path):
            migrate(db, self._path)
        self._db.close()
        self._db = db
        self.refused = ""

    def _prepared(self, db: sqlite3.Connection) -> sqlite3.Connection:
        """Creates missing tables, and checks format and owner."""
        try:
            with db:
                number = read_format(db, self._path)
                db.executescript(_TABLES + TABLE)
                db.execute(f"PRAGMA user_version={number}")
                owner = with_checksum(msgpack.packb(self._manifest_id))
                db.execute("INSERT OR IGNORE INTO meta VALUES('manifest', ?)", (owner,))
            check_owner(db, self._path, self._manifest_id)
        except sqlite3.Error as error:
            db.close()
            raise translated(self._path, error) from None
        except StateError:
            db.close()
            raise
        return db

    def _write_one(self, item: Item) -> None:
        # REPLACE, because a batch is written again if it failed late, such as in the backup.
        if isinstance(item, Row):
            row = (item.position, item.peer, encode_row(item))
            self._db.execute("INSERT OR REPLACE INTO journal VALUES(?,?,?)", row)
        elif isinstance(item, ModelCheckpoint):
            self._write_model(item)
        elif isinstance(item, Kept):
            self._write_meta(KEPT_PREFIX + item.name, item.value)
        elif isinstance(item, LinksCheckpoint):
            self._write_links(item)
        if not isinstance(item, Row):
            self._forget_old_rows()

    def _write_model(self, item: ModelCheckpoint) -> None:
        """A large one goes in parts. SQLite would copy a single value of 20 MB several times."""
        parts = encode_model(item, item.position)
        if item.trail is not None:
            note_rounds(self._db, item.trail, parts, is_known=self._knows_model)
        size = sum(map(len, parts))
        if size <= WHOLE_BYTES_MAX:
            row = item.position, b"".join(parts)
            self._db.execute(f"INSERT INTO model VALUES(1,?,?) {overwriting('model')}", row)
            return
        self._db.execute(
            "INSERT OR REPLACE INTO model VALUES(1,?,zeroblob(?))", (item.position, size)
        )
        with self._db.blobopen("model", "body", 1) as body:
            for part in parts:
                body.write(part)

    def _back_up(self, items: Sequence[Item]) -> None:
        """Renews the backup with the links, every few minutes, to spare flash cards."""
        has_links = any(isinstance(item, LinksCheckpoint) for item in items)
        if has_links and (backup := self._make_backup()) is not None:
            # `write_private` syncs the new file first, so a power cut cannot lose both.
            write_private(backup_path(self._path), backup)

    def _make_backup(self) -> Parts | None:
        """The content of the backup file, or None before the first model."""
        found = self._db.execute("SELECT position FROM model").fetchone()
        if found is None:
            return None
        with self._db.blobopen("model", "body", 1, readonly=True) as body:
            return move_model(body.read(), found, (self._manifest_id,))

    def _write_meta(self, key: str, value: object) -> None:
        blob = with_checksum(msgpack.packb(value))
        self._db.execute(f"INSERT INTO meta VALUES(?, ?) {overwriting('meta')}", (key, blob))

    def _write_links(self, item: LinksCheckpoint) -> None:
        self._db.execute("DELETE FROM links")
        rows = (  # encoded one at a time, because a seed has an anchor for each client
            (peer, item.position, encode_link(link, peer, item.position))
            for peer, link in item.links.items()
        )
        self._db.executemany("INSERT INTO links VALUES(?,?,?)", rows)
        self._write_meta("links", item.position)

    def _forget_old_rows(self) -> None:
        """Deletes rows that both the model and the links contain."""
        (model,) = self._db.execute("SELECT coalesce(max(position), 0) FROM model").fetchone()
        needed = min(model, links_position(self._db))
        self._db.execute("DELETE FROM journal WHERE id <= ?", (needed,))


class ModelStore(Store):
    """The store of a large model, which gets no links and no journal rows.

    They would fill the memory or wear out the disk. So links re-sync after each start, as all do
    after a power cut.
    """

    _page_bytes = 65_536  # each page costs several system calls

    def write(self, items: Sequence[Item]) -> None:
        super().write(items)
        self._knows_model |= any(isinstance(item, ModelCheckpoint) and item.trail for item in items)

    def _open(self) -> sqlite3.Connection:
        db = super()._open()
        db.execute("PRAGMA cache_spill=ON")  # otherwise a commit holds the whole model in memory
        return db


def _connect(path: Path, page_bytes: int = PAGE_BYTES) -> sqlite3.Connection:
    note_written(path)
    # Calls come from worker threads, but only one at a time.
    with connecting(path, path, check_same_thread=False) as db:
        db.execute(f"PRAGMA page_size={page_bytes}")  # only a new file takes it
        # WAL with NORMAL syncs only when the log is merged into the database, not for each commit.
        # It needs memory that all users of the file share, so it does not work over a network.
        db.execute(f"PRAGMA journal_mode={'TRUNCATE' if system.is_remote(path.parent) else 'WAL'}")
        db.execute("PRAGMA synchronous=NORMAL")
        db.execute(f"PRAGMA cache_size=-{CACHE_KB}")
        db.execute("PRAGMA cache_spill=OFF")  # a page is still written once for each commit
        # Some systems overwrite deleted content, which would double what the disk gets.
        db.execute("PRAGMA secure_delete=FAST")
        check(db, path)
    return db


def backup_path(path: Path) -> Path:
    return path.with_name(path.name + ".backup")


@contextmanager
def writing(path: Path) -> Iterator[None]:
    """Raises StateError if the block cannot write this database."""
    try:
        yield
    except (sqlite3.Error, *UNREADABLE) as error:
        advice = LOCK_ADVICE if is_locked(error) else "free some space"
        raise StateError(f"cannot write {path}: {error}; {advice}") from None
