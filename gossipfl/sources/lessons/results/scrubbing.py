"""Overwrites the unused bytes of a store's file, so that a withdrawn lesson leaves no trace.

`secure_delete` overwrites a row where it is. But when SQLite has moved rows between pages, it can
leave copies in the unused middle of a page. Files of release 0.10 also have rows on free pages.
VACUUM would remove both, but it writes the whole file twice and needs room for that.
"""

import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import BinaryIO

from gossipfl.sources.lessons.results.database import empty_log
from gossipfl.sources.lessons.results.log_file import log_path
from gossipfl.sources.lessons.results.pages import (
    HEADER_BYTES,
    TABLE_LEAF,
    cell_places,
    number_at,
    read_free_pages,
)


def scrub_and_close(db: sqlite3.Connection, path: Path, *, is_verified: bool) -> bool:
    """Returns whether it could: another program can keep the log in use, or the disk be full.

    db: the only connection of this process.
    is_verified: whether the list of free pages has just been checked. Only then it is trusted.
    """
    try:
        # The connection closes first, because closing the file releases its locks.
        with closing(db), path.open("r+b") as file, closing(db):
            empty_log(db)
            db.execute("PRAGMA busy_timeout=0")
            db.execute("BEGIN IMMEDIATE")  # no other program writes meanwhile
            if log_path(path).exists() and log_path(path).stat().st_size:
                return False
            (page_bytes,) = db.execute("PRAGMA page_size").fetchone()
            traces = [*_find_traces(file, page_bytes, is_verified)]
            for start, size in traces:
                file.seek(start)
                file.write(bytes(size))
            if traces:
                file.flush()
                os.fsync(file.fileno())
    except OSError, sqlite3.Error:
        return False
    return True


def _find_traces(file: BinaryIO, page_bytes: int, is_verified: bool) -> Iterator[tuple[int, int]]:
    """The start and the size of each unused stretch that has other bytes than 0."""

    def read(number: int) -> bytes:
        file.seek((number - 1) * page_bytes)
        return file.read(page_bytes)

    free = (read_free_pages(read) if is_verified else None) or {}
    number = 2
    while page := read(number):
        start = 0
        end = 0
        if number in free:
            start = free[number]
            end = page_bytes
        elif page[0] == TABLE_LEAF:
            start = HEADER_BYTES[TABLE_LEAF] + 2 * number_at(page, 3, 2)
            end = number_at(page, 5, 2)
        has_trace = any(page[start:end].strip(b"\0"))
        # A damaged header of a page must not make its rows look unused.
        if has_trace and (number in free or min(cell_places(page), default=page_bytes) >= end):
            yield (number - 1) * page_bytes + start, end - start
        number += 1
