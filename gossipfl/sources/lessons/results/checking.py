"""Finds damage in a store, also where SQLite does not notice it."""

import sqlite3
from contextlib import closing
from pathlib import Path

from gossipfl.errors import StateError
from gossipfl.runtime.state.reading import Damaged, translated
from gossipfl.sources.lessons.results.database import create_tables
from gossipfl.sources.lessons.results.encoding import COLUMNS, Codec
from gossipfl.sources.lessons.results.log_file import read_log
from gossipfl.sources.lessons.results.names import are_names_sound
from gossipfl.sources.lessons.results.pages import PAGE_BYTES, has_sound_header


def check_files(path: Path) -> None:
    """Call it before SQLite opens them, which would discard a damaged log. Raises StateError."""
    try:
        with path.open("rb") as file:
            header = file.read(PAGE_BYTES)
        # A node in another process can be in the middle of a frame.
        is_damaged = read_log(path).is_damaged and read_log(path).is_damaged
    except FileNotFoundError:
        return
    except OSError as error:
        raise StateError(f"cannot read {path}: {error.strerror}") from None
    if is_damaged:
        raise Damaged(f"the write-ahead log of {path} is damaged")
    if not has_sound_header(header):
        raise Damaged(f"the header of {path} is damaged")


def check_content(db: sqlite3.Connection, path: Path) -> None:
    """It reads all rows. Raises StateError or Damaged."""
    try:
        db.execute("BEGIN")
        is_sound = _is_sound(db)
        db.execute("COMMIT")
    except sqlite3.Error as error:
        raise translated(path, error) from None
    except UnicodeError:  # SQLite's message quotes damaged bytes
        is_sound = False
    if not is_sound:
        raise Damaged(f"{path} is damaged")


def _is_sound(db: sqlite3.Connection) -> bool:
    with closing(sqlite3.connect(":memory:")) as empty:
        create_tables(empty)
        wanted = _read_schema(empty)
    schema = _read_schema(db)
    # A file of release 0.10 lacks some tables, and another program can have added some.
    if any(wanted.get(name, own) != own for name, own in schema.items()):
        return False
    # Unlike quick_check, this compares the indexes with the rows.
    if db.execute("PRAGMA integrity_check(1)").fetchone() != ("ok",):
        return False
    if not are_names_sound(db, has_copies="spare_names" in schema):
        return False
    codec = Codec()
    codec.follow(db)
    query = f"SELECT given_s, label, readings, arrival, corrections, {COLUMNS} FROM results"
    for row in db.execute(query):
        is_withdrawn = row[1:3] == (None, 0) and row[8] is None and isinstance(row[0], float)
        if not (is_withdrawn or codec.summarise(row[5:]) == row[:3]):
            return False
        if not (isinstance(row[3], int) and isinstance(row[4], int)):
            return False
    db.execute("SELECT name, checksum FROM imported LIMIT 0")
    dropped = db.execute("SELECT label, count, until_s FROM dropped")
    requests = db.execute(f"SELECT {COLUMNS} FROM requests")
    return all(is_sound_drop(*row) for row in dropped) and all(map(codec.summarise, requests))


def is_sound_drop(label: object, count: object, until_s: object) -> bool:
    """Such a row has no checksum. It only feeds a report, which has to show its time."""
    has_time = isinstance(until_s, float | int) and 0 <= until_s < 2**36
    return isinstance(label, bytes) and isinstance(count, int) and has_time


def _read_schema(db: sqlite3.Connection) -> dict[str, tuple[str, ...]]:
    rows = db.execute("SELECT name, type, tbl_name, sql FROM sqlite_master")
    return {row[0]: row[1:] for row in rows}
