"""Reads the database of a node, for the node itself and for other programs while it runs."""

import contextlib
import shutil
import sqlite3
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import msgpack

from gossipfl.errors import StateError
from gossipfl.protocol.gossip.link import LinkState
from gossipfl.runtime.state.disk import refusal
from gossipfl.runtime.state.memory_folder import MEMORY, find_folder
from gossipfl.runtime.state.migrations import FORMAT, OLDEST_FORMAT
from gossipfl.runtime.state.saved import (
    UNREADABLE,
    ModelCheckpoint,
    Row,
    Saved,
    decode_link,
    decode_model,
    decode_row,
    unpack_checked,
    with_checksum,
)

KEPT_PREFIX: Final = "kept-"
LOCK_ADVICE: Final = "close the other program that has it open, and try again"


class Damaged(StateError):
    """The content of the database is damaged."""


class NoRoom(StateError):
    """The disk lacks room for a change, although it may still take smaller ones."""


class OtherCluster(StateError):
    """The database belongs to another cluster."""


class UnknownFormat(StateError):
    """A later release has written the database."""


def check_store(path: Path) -> None:
    """Raises Damaged unless all content can be read. Changes nothing, also while a node runs."""
    with open_for_reading(path) as db:
        read_format(db, path)
        load(db, path)


def refuse_unknown_format(path: Path) -> None:
    """Raises UnknownFormat. Call it before any file beside this database changes."""
    try:
        with connecting(path, _existing(path), uri=True) as db:
            read_format(db, path)
    except UnknownFormat:
        raise
    except StateError:  # opening the store reports or repairs that
        return
    db.close()


def read_format(db: sqlite3.Connection, path: Path) -> int:
    """The number of the format, see `migrations/`. Raises UnknownFormat and sqlite3.Error."""
    number: int = db.execute("PRAGMA main.user_version").fetchone()[0] or FORMAT  # a new file has 0
    if not OLDEST_FORMAT <= number <= FORMAT:
        raise UnknownFormat(
            f"{path} was written by another version of gossipfl, in format {number}. This version "
            f"reads formats up to {FORMAT}: install the newer version, or choose another --state"
        )
    return number


def migrate(db: sqlite3.Connection, path: Path) -> None:
    """Brings a database to the present format, in one transaction. Raises StateError."""
    try:
        number = read_format(db, path)
        if number == FORMAT:
            return
        changes = _find_changes(db, path, number)
        with db:
            db.execute("BEGIN")
            for name, value in changes.items():
                db.execute("DELETE FROM meta WHERE key=?", (KEPT_PREFIX + name,))
                if value is not None:
                    row = KEPT_PREFIX + name, with_checksum(msgpack.packb(value))
                    db.execute("INSERT INTO meta VALUES(?, ?)", row)
            db.execute(f"PRAGMA main.user_version={FORMAT}")
    except sqlite3.Error as error:
        raise translated(path, error) from None


def _find_changes(db: sqlite3.Connection, path: Path, number: int) -> dict[str, Any]:
    # A node whose state is current never loads these.
    from gossipfl.runtime.state.migrations.manifests import find_manifest
    from gossipfl.runtime.state.migrations.steps import find_changes

    with _reading(path):
        saved = Saved(load_model(db), {}, [], _load_kept(db))
        owner = _load_owner(db)
    return find_changes(number, saved, find_manifest(path, owner, saved))


def read_model(path: Path, manifest_id: bytes) -> ModelCheckpoint | None:
    """The latest stored model. Changes nothing, also while a node runs.

    Raises StateError if the file belongs to another cluster, and Damaged if it is damaged.
    """
    with open_newest(path) as db, _reading(path):
        check_owner(db, path, manifest_id)
        return load_model(db)


def read_kept(path: Path, manifest_id: bytes, name: str) -> Any:
    """What a service has stored under its name, or None. See `read_model`."""
    with open_newest(path) as db, _reading(path):
        check_owner(db, path, manifest_id)
        return _load_kept(db).get(name)


def read_learnt(path: Path, manifest_id: bytes) -> Saved:
    """The model and all kept values, without the links. See `read_model`."""
    with open_newest(path) as db, _reading(path):
        check_owner(db, path, manifest_id)
        return Saved(load_model(db), {}, [], _load_kept(db))


@contextlib.contextmanager
def _reading(path: Path) -> Iterator[None]:
    try:
        yield
    except (sqlite3.DatabaseError, *UNREADABLE) as error:
        raise Damaged(f"{path}: {error}") from None


@contextlib.contextmanager
def connecting(path: Path, target: str | Path, **options: Any) -> Iterator[sqlite3.Connection]:
    """A connection to `target`, which stays open unless the block fails. Raises StateError."""
    try:
        db = sqlite3.connect(target, **options)
    except sqlite3.Error as error:
        raise translated(path, error) from None
    with closed_on_error(db, path):
        yield db


@contextlib.contextmanager
def closed_on_error(db: sqlite3.Connection, path: Path) -> Iterator[None]:
    """Turns the errors of SQLite into StateError."""
    with contextlib.ExitStack() as failure:
        failure.callback(db.close)
        try:
            yield
        except sqlite3.Error as error:
            raise translated(path, error) from None
        except UnicodeDecodeError:  # SQLite's message quotes damaged bytes
            raise Damaged(f"{path} is damaged") from None
        failure.pop_all()


@contextlib.contextmanager
def open_newest(path: Path) -> Iterator[sqlite3.Connection]:
    """The newest content of a database, in the present format. Changes no file.

    Raises StateError.
    """
    with _open_used(path) as db:
        with _reading(path):
            is_current = read_format(db, path) == FORMAT
        if is_current:
            yield db
            return
        with connecting(path, ":memory:") as copy:
            db.backup(copy)
            migrate(copy, path)
    with contextlib.closing(copy):
        yield copy


@contextlib.contextmanager
def _open_used(path: Path) -> Iterator[sqlite3.Connection]:
    """The database, or the newer one in memory that a node uses instead."""
    folder = find_folder(path.parent)
    if folder is not None and (folder / path.name).exists():
        with open_for_reading(folder / path.name) as db:
            with _reading(path):  # a node that starts adds this table when its copy is complete
                is_complete = db.execute("SELECT 1 FROM sqlite_master WHERE name='base'").fetchone()
            if is_complete:
                yield db
                return
    with open_for_reading(path) as db:
        yield db


@contextlib.contextmanager
def open_for_reading(path: Path) -> Iterator[sqlite3.Connection]:
    """The database, or a copy in memory if the disk refuses writes. Raises StateError."""
    try:
        db = _connect_for_reading(path)
    except StateError as error:
        if not path.exists() or not (isinstance(error, NoRoom) or refusal(path.parent)):
            raise
        db = copy_in_memory(path)
    with contextlib.closing(db):
        yield db


def _connect_for_reading(path: Path) -> sqlite3.Connection:
    with connecting(path, _existing(path), uri=True) as db:
        check(db, path)
    return db


def _existing(path: Path) -> str:
    """The URI with which SQLite opens a file, but never creates it."""
    # Not mode=ro, which could not delete the two files of the write-ahead log again.
    return f"{path.absolute().as_uri()}?mode=rw"


def copy_in_memory(path: Path) -> sqlite3.Connection:
    """A copy of the database in memory, empty if there is none.

    SQLite needs to write files even for reading, which a full disk refuses. Raises StateError or
    Damaged.
    """
    with connecting(path, ":memory:", check_same_thread=False) as memory:
        if path.exists():
            _copy(path, memory)
            check(memory, path)
    return memory


def _copy(path: Path, memory: sqlite3.Connection) -> None:
    # SQLite opens a copy of both files, which it can write, and merges the log.
    log = path.with_name(path.name + "-wal")
    for place in (MEMORY, None):
        with (
            contextlib.suppress(OSError, sqlite3.OperationalError),
            tempfile.TemporaryDirectory(prefix="gossipfl-", dir=place) as folder,
        ):
            for file in (path, log) if log.exists() else (path,):
                shutil.copy(file, folder)
            _back_up(sqlite3.connect(Path(folder) / path.name), memory)
            return
    # Without the write-ahead log, so the newest exchanges are missing. Those links re-sync.
    _back_up(sqlite3.connect(f"{path.absolute().as_uri()}?immutable=1", uri=True), memory)


def _back_up(source: sqlite3.Connection, target: sqlite3.Connection) -> None:
    with contextlib.closing(source):
        source.backup(target)


def check_owner(db: sqlite3.Connection, path: Path, manifest_id: bytes) -> None:
    """Raises OtherCluster if the database does not belong to this manifest."""
    with _reading(path):
        owner = _load_owner(db)
    if owner != manifest_id:
        raise OtherCluster(
            f"{path} contains a model of another cluster or definition; "
            f"give this cluster a state directory of its own (--state)"
        )


def _load_owner(db: sqlite3.Connection) -> bytes | None:
    """The id of the manifest to which the database belongs."""
    found = db.execute("SELECT value FROM meta WHERE key='manifest'").fetchone()
    return None if found is None else bytes(unpack_checked(found[0]))


def load(db: sqlite3.Connection, path: Path) -> Saved:
    """All stored content. Raises Damaged."""
    with _reading(path):
        links_position(db)
        return Saved(load_model(db), _load_links(db), _load_rows(db), _load_kept(db))


def links_position(db: sqlite3.Connection) -> int:
    """The journal position up to which the stored links are complete."""
    found = db.execute("SELECT value FROM meta WHERE key='links'").fetchone()
    return int(unpack_checked(found[0])) if found else 0


def _load_kept(db: sqlite3.Connection) -> dict[str, Any]:
    found = db.execute("SELECT key, value FROM meta WHERE key GLOB ?", (KEPT_PREFIX + "*",))
    return {key.removeprefix(KEPT_PREFIX): unpack_checked(value) for key, value in found}


def load_model(db: sqlite3.Connection) -> ModelCheckpoint | None:
    found = db.execute("SELECT position, body FROM model").fetchone()
    return decode_model(found[0], found[1], found[0]) if found else None


def _load_links(db: sqlite3.Connection) -> dict[bytes, tuple[int, LinkState]]:
    rows = db.execute("SELECT peer, position, body FROM links ORDER BY peer")
    return {peer: (position, decode_link(body, peer, position)) for peer, position, body in rows}


def _load_rows(db: sqlite3.Connection) -> list[Row]:
    rows = db.execute("SELECT id, peer, body FROM journal ORDER BY id")
    return [decode_row(*row) for row in rows]


def check(db: sqlite3.Connection, path: Path) -> None:
    """SQLite's own check. Raises StateError or Damaged."""
    try:
        (found,) = db.execute("PRAGMA quick_check(1)").fetchone()
    except sqlite3.Error as error:
        raise translated(path, error) from None
    if found != "ok":
        raise Damaged(f"{path} is damaged: {' '.join(found.split())}")


def translated(path: Path, error: sqlite3.Error) -> StateError:
    """The exception of gossipfl for an error of SQLite while opening.

    A plain OperationalError means that the names in the tables' definitions are damaged.
    """
    code = getattr(error, "sqlite_errorcode", sqlite3.SQLITE_ERROR)
    if is_locked(error):
        return StateError(f"cannot use {path}: {error}; {LOCK_ADVICE}")
    if isinstance(error, sqlite3.OperationalError) and code != sqlite3.SQLITE_ERROR:
        is_full = code in (sqlite3.SQLITE_FULL, sqlite3.SQLITE_IOERR_SHMSIZE)
        kind = NoRoom if is_full else StateError
        return kind(f"cannot use {path}: {error}; check its permissions and free space")
    return Damaged(f"{path}: {error}")


def is_locked(error: Exception) -> bool:
    """Whether another connection has kept its lock for too long."""
    return getattr(error, "sqlite_errorcode", 0) & 0xFF == sqlite3.SQLITE_BUSY
