"""Erases the keys and rows that gossipfl has written into a state directory."""

import math
import os
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossipfl.cluster.privacy.ledger import REPORTS, Account, Entry
from gossipfl.common.files import read_present, sync_directory, write_private
from gossipfl.common.inventory import INVENTORY
from gossipfl.common.older_files import is_older_name
from gossipfl.errors import StateError
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import (
    ADMISSION,
    ARRIVING,
    LEAVING,
    file_errors,
)
from gossipfl.runtime.state.privacy_ledger import read_account
from gossipfl.runtime.state.protections import FILE_MAX, PROMISED
from gossipfl.runtime.state.settings_file import NAME, find_settings_file
from gossipfl.runtime.state.written import delete_folder, delete_written, own_folders

# The course under which the ledger has the sum of all steps before an erasure.
ERASED: Final = "erased"


def erase(home: Home, spared: Collection[Path] = ()) -> None:
    """The caller has the lock. Repeating the call completes it. Raises StateError.

    It keeps what protects the rows in the owner's files: the spent privacy budget, and the names
    of their protections.
    spared: the owner's files, which stay even if gossipfl has written them.
    """
    reduce_ledger(home)
    later = home.ledger, home.protections, home.path / PROMISED, home.path / NAME
    kept = {path.resolve() for path in (*spared, *later)}
    for folder in filter(Path.is_dir, spared):
        if folder.resolve().is_relative_to(home.path.resolve() / "recording"):
            kept.update(folder.resolve().rglob("*"))
    with file_errors(home.path):
        # The membership goes first, so that no node starts with half of its files.
        for name in (ARRIVING, LEAVING):
            delete_folder(home.path / name, kept)
        home.admission.unlink(missing_ok=True)
        delete_written(home.path, kept)
        # A ledger may only be missing without a database.
        if _is_unspent(home):
            home.ledger.unlink(missing_ok=True)
        if not read_present(home.protections, FILE_MAX):
            home.protections.unlink(missing_ok=True)
            (home.path / PROMISED).unlink(missing_ok=True)
        # Last, because it names the owner's files.
        if find_settings_file(home.path):
            (home.path / NAME).unlink()
        (home.path / "lock").unlink(missing_ok=True)
    sync_directory(home.path)


def may_have_device(home: Home) -> bool:
    """False for a directory of the owner, whose files can have names such as "archive".

    Ask before taking the lock, whose file shows that gossipfl has worked here.
    """
    marks = "lock", "device.key", ADMISSION, INVENTORY
    has_mark = any((home.path / name).exists() for name in marks)
    names = [path.name for path in home.path.iterdir()]
    has_namesakes = any(map(is_older_name, names)) or any(own_folders(home.path))
    return has_mark or is_gateway(home) or not has_namesakes


def remaining_paths(folder: Path) -> Iterator[Path]:
    """What an erasure has left. For a link, such as to recordings on another disk, its target."""
    entered = set(own_folders(folder))
    for path in sorted(folder.iterdir()):
        if path.is_symlink():
            yield Path(os.path.realpath(path))
        elif path in entered:
            yield from remaining_paths(path)
        elif path.name != INVENTORY:
            yield path


def is_gateway(home: Home) -> bool:
    """Whether it is the directory of a gateway, which has a folder for each chip."""
    devices = home.path / "devices"
    chips = [
        path.parent for name in ("enrolment", "device.key") for path in devices.glob(f"*/{name}")
    ]
    return bool(chips) or (home.path / "seat" / "device.key").exists()


def _is_unspent(home: Home) -> bool:
    with suppress(StateError):
        return not read_account(home).entries
    return False


def reduce_ledger(home: Home) -> None:
    """Keeps only the sum of all steps. It counts for every row, since a new key divides the rows
    anew into those that train and those that report.
    """
    try:
        entries = read_account(home).entries
    except StateError:  # a damaged one keeps private steps from starting
        return
    if entries and [entry.course for entry in entries] != [ERASED, REPORTS]:
        spent = math.fsum(entry.spent for entry in entries)
        reduced = Account([Entry(ERASED, 1, spent), Entry(REPORTS, 1, spent)])
        write_private(home.ledger, reduced.encode())
