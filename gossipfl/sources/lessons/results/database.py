"""The SQLite file of a store: its tables and its settings.

results   The lessons, or the results for times. A withdrawn one stays for a while, without a body.
requests  The readings that were asked with an id, and wait for their result.
names     See `Codec`. The table spare_names has copies.
dropped   What the store has dropped at its limit, for each class.
imported  The files of earlier releases that the tables contain.

The check for damage compares the text of each table's definition, so that text must not change.
So `results` keeps the columns corrections and digest, which nothing reads.
"""

import sqlite3
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossipfl.common.files import write_private
from gossipfl.common.systems import system
from gossipfl.errors import StateError
from gossipfl.runtime.state.reading import Damaged, closed_on_error, connecting, copy_in_memory
from gossipfl.sources.lessons.results.names import add_missing_copies
from gossipfl.sources.lessons.results.pages import PAGE_BYTES, empty_database

VERSION: Final = 1
CACHE_KB: Final = 512
# Milliseconds for which a call waits for another program's lock.
BUSY_MS: Final = 5000
_TABLES: Final = f"""
CREATE TABLE IF NOT EXISTS results(
    number INTEGER PRIMARY KEY,     -- of its latest change. All changes of a store are counted.
    arrival INTEGER NOT NULL,       -- the number that it had when it was first stored
    corrections INTEGER NOT NULL,   -- how often its values were changed or withdrawn since
    given_s REAL NOT NULL,
    label BLOB,                     -- its first value. NULL once it is withdrawn.
    readings INTEGER NOT NULL,      -- their number
    digest BLOB,                    -- see `digest_of`. It outlasts a withdrawal.
    id BLOB NOT NULL, until_s REAL NOT NULL, since_s REAL NOT NULL, body BLOB, checksum INTEGER,
    UNIQUE(id, until_s, since_s));
CREATE TABLE IF NOT EXISTS requests(
    number INTEGER PRIMARY KEY,
    id BLOB NOT NULL, until_s REAL NOT NULL, since_s REAL NOT NULL, body BLOB, checksum INTEGER,
    UNIQUE(id, until_s, since_s));
CREATE TABLE IF NOT EXISTS names(number INTEGER PRIMARY KEY, name BLOB, checksum INTEGER);
CREATE TABLE IF NOT EXISTS dropped(label BLOB UNIQUE, count INTEGER, until_s REAL);
CREATE TABLE IF NOT EXISTS imported(name TEXT, checksum INTEGER);
PRAGMA user_version={VERSION};
"""
# Files of release 0.10 lack these. The index tells lost withdrawals from lost results.
_PROTECTION: Final = """
CREATE TABLE IF NOT EXISTS spare_names(number INTEGER, name BLOB, checksum INTEGER, filler BLOB);
CREATE INDEX IF NOT EXISTS withdrawn ON results(number) WHERE body IS NULL;
"""


def open_file(path: Path) -> sqlite3.Connection:
    """Creates a missing file. Each commit is on the disk when it returns. Raises StateError."""
    if not path.exists():
        # SQLite would let all users read it. A power cut would leave 0 bytes, which mean damage.
        write_private(path, empty_database(), replace=False)
    # Calls come from worker threads, but only one at a time.
    with connecting(path, path, check_same_thread=False, timeout=BUSY_MS / 1000) as db:
        # A write-ahead log needs memory that all its users share, so it fails over a network.
        db.execute(f"PRAGMA journal_mode={'TRUNCATE' if system.is_remote(path.parent) else 'WAL'}")
        db.execute("PRAGMA synchronous=FULL")
        db.execute(f"PRAGMA cache_size=-{CACHE_KB}")
        db.execute("PRAGMA secure_delete=ON")
        _prepare(db, path)
    return db


def open_copy(path: Path) -> sqlite3.Connection:
    """A copy in memory, for a disk that refuses writes. Raises StateError."""
    db = copy_in_memory(path)
    with closed_on_error(db, path):
        _prepare(db, path)
    return db


def _prepare(db: sqlite3.Connection, path: Path) -> None:
    (version,) = db.execute("PRAGMA user_version").fetchone()
    if not version:
        create_tables(db)
    elif ((version ^ VERSION) & 0xFFFFFFFF).bit_count() == 1:  # later versions avoid such numbers
        raise Damaged(f"the header of {path} is damaged")
    elif version != VERSION:
        raise StateError(f"{path} was written by a later version of gossipfl: install that one")


def create_tables(db: sqlite3.Connection) -> None:
    db.execute(f"PRAGMA page_size={PAGE_BYTES}")
    db.executescript(f"BEGIN IMMEDIATE; {_TABLES} {_PROTECTION} COMMIT;")


def protect(db: sqlite3.Connection) -> None:
    """Adds what a file of release 0.10 lacks. It writes nothing to others."""
    db.executescript(f"BEGIN; {_PROTECTION} COMMIT;")
    with db:
        add_missing_copies(db)


def empty_log(db: sqlite3.Connection) -> None:
    """Moves the write-ahead log into the file, unless another program uses it or room is short."""
    with suppress(sqlite3.Error):
        db.execute("PRAGMA busy_timeout=0")
        db.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
    db.execute(f"PRAGMA busy_timeout={BUSY_MS}")
