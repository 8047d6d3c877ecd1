"""Brings a database that was in memory back to the disk after the process was killed."""

import contextlib
import sqlite3
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from gossipfl.errors import StateError
from gossipfl.runtime.state.memory_folder import find_folder, remove_folder
from gossipfl.runtime.state.reading import KEPT_PREFIX, check_store

# Name of an item that the disk has while a node runs, and after a power cut.
RUNNING: Final = "running"
# Key and content of each table. A change of any column changes the content, by its checksum.
TABLES: Final = {
    "meta": ("key", "value"),
    "audit": ("number", "body"),
    "model": ("id", "body"),
    "links": ("peer", "body"),
    "journal": ("id", "body"),
}
_FURTHER_COLUMNS: Final = {"journal": ("peer",), "model": ("position",), "links": ("position",)}


def recover(db: sqlite3.Connection, path: Path) -> None:
    """Adds what a killed process has left in memory to its database, which has this path."""
    folder = find_folder(path.parent)
    if folder is None:
        return
    copy = folder / path.name
    with contextlib.suppress(StateError, sqlite3.Error):  # a copy of half a folder
        check_store(copy)
        db.execute("ATTACH ? AS copy", (str(copy),))
        try:
            # Another mark: the database was replaced or used by an earlier release meanwhile.
            if (mark(db, "main"),) in db.execute("SELECT model FROM copy.base").fetchall():
                (number,) = db.execute("PRAGMA copy.user_version").fetchone()
                with db:
                    copy_tables(db, "copy", "main", TABLES)
                    forget_running(db, "main")
                    db.execute(f"PRAGMA main.user_version={number}")  # the format of these tables
        finally:
            db.execute("DETACH copy")


def settle(path: Path) -> None:
    """Calls `recover`, for programs that copy or move the database. Raises StateError."""
    if find_folder(path.parent) is None:
        return
    try:
        with contextlib.closing(sqlite3.connect(path)) as db:
            recover(db, path)
    except sqlite3.Error as error:
        raise StateError(f"cannot use {path}: {error}") from None
    remove_folder(path.parent)


def copy_tables(db: sqlite3.Connection, source: str, target: str, tables: Iterable[str]) -> None:
    """Makes tables of `target` equal to those of `source`. Writes only rows that differ."""
    for table in tables:
        key, content = TABLES[table]
        new = f"{source}.{table}"
        old = f"{target}.{table}"
        db.execute(f"DELETE FROM {old} WHERE {key} NOT IN (SELECT {key} FROM {new})")
        changed = db.execute(
            f"SELECT new.{key} FROM {new} AS new LEFT JOIN {old} AS old USING ({key}) "
            f"WHERE new.{content} IS NOT old.{content}"
        ).fetchall()
        copy = f"INSERT INTO {old} SELECT * FROM {new} WHERE {key}=? {overwriting(table)}"
        db.executemany(copy, changed)


def overwriting(table: str) -> str:
    """Ends an INSERT. Unlike REPLACE, it writes only the pages that change, if the size stays."""
    key, content = TABLES[table]
    columns = [content, *_FURTHER_COLUMNS.get(table, ())]
    changes = ", ".join(f"{column}=excluded.{column}" for column in columns)
    return f"ON CONFLICT({key}) DO UPDATE SET {changes}"


def mark(db: sqlite3.Connection, name: str) -> bytes:
    """The cluster and the model in this database, as a short text that differs from others."""
    found = db.execute(
        f"SELECT CAST(value AS BLOB) FROM {name}.meta WHERE key='manifest' "
        f"UNION ALL SELECT CAST(substr(body, 1, 16) AS BLOB) FROM {name}.model"
    )
    return b"".join(part for (part,) in found)


def forget_running(db: sqlite3.Connection, name: str) -> None:
    """Removes `RUNNING` from this database, which then has everything."""
    db.execute(f"DELETE FROM {name}.meta WHERE key=?", (KEPT_PREFIX + RUNNING,))
