"""Replaces a damaged store by its sound rows, and keeps the damaged files.

The new file is complete before any other changes. After a power cut, the next start goes on.
"""

import itertools
import os
import shutil
import sqlite3
from contextlib import closing, suppress
from pathlib import Path

from gossipfl.common.files import sync_directory, write_private
from gossipfl.common.inventory import note_written
from gossipfl.common.systems import system
from gossipfl.errors import StateError
from gossipfl.runtime.state.disk import REFUSALS
from gossipfl.runtime.state.reading import NoRoom, connecting
from gossipfl.sources.lessons.results.database import create_tables
from gossipfl.sources.lessons.results.log_file import log_path
from gossipfl.sources.lessons.results.salvage import Outcome, salvage
from gossipfl.sources.lessons.store_problems import DAMAGE_ADVICE, note_path


def repair(path: Path) -> str:
    """No connection may be open. Returns a warning. Raises StateError."""
    partial = _beside(path, ".repairing")
    try:
        write_private(partial, b"")
        with connecting(path, partial) as fresh, closing(fresh):
            fresh.execute("PRAGMA journal_mode=MEMORY")
            create_tables(fresh)
            problem = _describe(path, salvage(path, fresh))
        copy = _name_copy(path)
        write_private(note_path(copy), f"{problem}\n".encode())
        note_written(_beside(path, ".repaired"))
        system.replace(partial, _beside(path, ".repaired"))
    except OSError as error:
        raise _failure(path, error) from None
    finally:
        with suppress(OSError):
            partial.unlink()
    finish_repair(path)
    return f"{problem} {DAMAGE_ADVICE.format(copy=copy)}".removesuffix(".")


def finish_repair(path: Path) -> None:
    """Puts a repaired file in its place, if there is one. Raises StateError."""
    repaired = _beside(path, ".repaired")
    if not repaired.exists():
        return
    try:
        sync_directory(path.parent)
        if path.exists():
            copy = _name_copy(path)
            _keep(path, copy)
            if log_path(path).exists():
                note_written(log_path(copy))
                system.replace(log_path(path), log_path(copy))
        _beside(path, "-shm").unlink(missing_ok=True)
        _beside(path, "-journal").unlink(missing_ok=True)
        sync_directory(path.parent)
        system.replace(repaired, path)
        sync_directory(path.parent)
    except OSError as error:
        raise _failure(path, error) from None


def repair_in_memory(path: Path) -> tuple[sqlite3.Connection, str]:
    """For a disk without room. Also returns the problem. Raises StateError."""
    with connecting(path, ":memory:", check_same_thread=False) as fresh:
        create_tables(fresh)
        try:
            return fresh, _describe(path, salvage(path, fresh))
        except OSError as error:
            raise _failure(path, error) from None


def set_aside(path: Path, problem: str) -> None:
    """Renames a damaged file, and notes its problem. Raises OSError and StateError."""
    copy = _name_copy(path)
    write_private(note_path(copy), f"{problem}\n".encode())
    note_written(copy)
    system.replace(path, copy)


def _keep(path: Path, copy: Path) -> None:
    """The store never lacks its file, and a second name takes no room."""
    note_written(copy)
    try:
        os.link(path, copy)
    except FileExistsError:
        pass
    except OSError:  # the file system has no hard links
        shutil.copy(path, copy)
        with copy.open("r+b") as file:
            os.fsync(file.fileno())


def _name_copy(path: Path) -> Path:
    """The first name that no earlier damaged file has."""
    endings = itertools.chain([""], (f"-{number}" for number in itertools.count(2)))
    copies = (_beside(path, f".damaged{ending}") for ending in endings)
    return next(copy for copy in copies if _is_available(copy, path))


def _is_available(copy: Path, path: Path) -> bool:
    return copy.samefile(path) if copy.exists() else not log_path(copy).exists()


def _beside(path: Path, ending: str) -> Path:
    return path.with_name(path.name + ending)


def _describe(path: Path, outcome: Outcome) -> str:
    kind = "lessons" if path.name.startswith("lessons") else "results"
    lost = f"{outcome.lost:,}"
    if not outcome.is_exact:
        lost = f"an unknown number, at least {lost}" if outcome.lost else "an unknown number"
    return f"{path.name} was damaged. Of its {kind}, it has kept {outcome.kept:,} and lost {lost}."


def _failure(path: Path, error: OSError) -> StateError:
    kind = NoRoom if error.errno in REFUSALS else StateError
    return kind(f"cannot repair {path}: {error.strerror}")
