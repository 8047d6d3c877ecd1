"""Decides which files of a state directory gossipfl has written, and deletes only those.

Each folder has an inventory; see `common/inventory.py`. `write_private` lists its files there, and
all other writers call `note_written`.
"""

import os
import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossipfl.common.files import read_present, rename_to_kept, write_private
from gossipfl.common.inventory import (
    CHANGING,
    INVENTORY,
    Fingerprint,
    encode_entries,
    read_inventory,
)
from gossipfl.common.machine_names import name_key
from gossipfl.common.older_files import is_older_name, is_private, recognise
from gossipfl.common.systems import system
from gossipfl.common.systems.links import is_link, remove_link
from gossipfl.errors import StateError
from gossipfl.runtime.state import memory_folder
from gossipfl.runtime.state.settings_file import NAME, SECRETS, find_settings_file

# The temporary file of `write_private`.
TEMPORARY: Final = re.compile(r"\.(.+)\.[0-9a-f]{8}")
# Owners copy these files of gossipfl into a state directory, so their content counts too.
COPIED: Final = (
    *("device.key", "admission.join", "state.db"),
    *("revocations", "release", "groups", "definition"),
)
# Entries of deleted files that an inventory can have. Rewriting it for each would wear the card.
STALE_MAX: Final = 100
_NAME_BYTES_MAX: Final = 4096
# SQLite makes and deletes these beside each database.
_BESIDE_DATABASE: Final = re.compile(r"(.+\.db)-(?:wal|shm|journal)")
# Has the folders of `linked_files.py`.
LINKED: Final = "rows-of-files"
# The folders that gossipfl makes. Others are not entered, since they can be the owner's copies.
_FOLDERS: Final = (
    *("former", "arriving", ".arriving", "leaving", "earlier", "jobs", "kernels"),
    *("recording", "event-pictures", "devices", "seat", "taken", "rows-of-calls", LINKED),
)


def begin_inventory(folder: Path) -> None:
    """Gives a folder an inventory, unless it has one. It lists the files of earlier releases."""
    with CHANGING, suppress(OSError, StateError):  # a node also runs on a full disk
        if not (folder / INVENTORY).exists():
            older = {path.name: entry for path in folder.iterdir() if (entry := recognise(path))}
            write_private(folder / INVENTORY, encode_entries(older), replace=False)


def shorten_inventory(folder: Path) -> None:
    """Drops the entries of deleted files. No other process may write in the folder."""
    with CHANGING, suppress(OSError, StateError):
        entries = read_inventory(folder) or {}
        present = {name: entry for name, entry in entries.items() if (folder / name).exists()}
        if len(entries) - len(present) > STALE_MAX:
            write_private(folder / INVENTORY, encode_entries(present))


def is_written(path: Path) -> bool:
    """Whether gossipfl has written this file. Raises OSError."""
    return _is_written(path, read_inventory(path.parent))


def written_files(folder: Path) -> list[Path]:
    """The files of gossipfl directly in a folder, without its inventory. Raises OSError."""
    entries = read_inventory(folder)
    return [path for path in sorted(folder.glob("*")) if _is_written(path, entries)]


def _is_written(path: Path, entries: Mapping[str, Fingerprint] | None) -> bool:
    name = path.name
    if name == INVENTORY:
        return False
    if name in (NAME, SECRETS):
        return find_settings_file(path.parent, name) is not None
    if name == "status.sock":
        return system.is_local_socket(path)
    if beside := _BESIDE_DATABASE.fullmatch(name):
        return beside[1] in ("state.db", *(entries or ())) and path.is_file()
    if temporary := TEMPORARY.fullmatch(name):
        final = temporary[1]
        is_known = final in (INVENTORY, NAME, SECRETS, *(entries or ())) or is_older_name(final)
        return is_known and path.is_file() and is_private(path)
    if entries and name in entries:
        return entries[name].fits(path)
    return (entries is None or name in COPIED) and recognise(path) is not None


def own_folders(folder: Path) -> Iterator[Path]:
    """The folders directly in this one in which gossipfl writes. Some can be the owner's links."""
    return (path for path in sorted(folder.iterdir()) if path.is_dir() and _is_own_folder(path))


def _is_own_folder(path: Path) -> bool:
    if (path.parent / "lock").exists():  # a state directory can have any name
        return path.name in _FOLDERS
    match path.parent.name:
        case "devices":
            return True
        case "jobs" | "rows-of-files":
            return re.fullmatch("[0-9a-f]+", path.name) is not None
        case "recording":
            return _is_of_machine(path)
    return path.name in _FOLDERS


def _is_of_machine(folder: Path) -> bool:
    """A machine's recording names that machine. The owner's copy of one has another name."""
    with suppress(StateError):
        if machine := read_present(folder / ".machine", _NAME_BYTES_MAX):
            return name_key(machine.decode(errors="replace")) == name_key(folder.name)
    return not os.path.exists(folder / ".columns")


def delete_written(folder: Path, spared: Collection[Path] = ()) -> None:
    """Deletes the files of gossipfl in and below a folder. Raises OSError.

    Repeating the call completes it.  spared: resolved paths of files that stay in any case.
    """
    for path in list(folder.iterdir()):
        if memory_folder.is_memory_folder(path):
            memory_folder.remove_folder(folder, path.name)
        elif folder.parent.name == LINKED and is_link(path):
            remove_link(path)
    for path in own_folders(folder):
        delete_folder(path, spared)
    # Hidden files go last, because older days are recognised by them.
    for path in reversed(written_files(folder)):
        if path.resolve() not in spared:
            path.unlink(missing_ok=True)
    if any(map(recognise, folder.iterdir())):
        # Without an inventory, the owner's file would pass for one of an earlier release.
        with suppress(StateError):
            write_private(folder / INVENTORY, b"")
    else:
        (folder / INVENTORY).unlink(missing_ok=True)


def delete_folder(folder: Path, spared: Collection[Path] = ()) -> None:
    """The same, and removes the folder if it is then empty. It follows no link."""
    if folder.is_dir() and not folder.is_symlink():
        delete_written(folder, spared)
        with suppress(OSError):  # it has the owner's files, or is a mount point
            folder.rmdir()


def vacate(folder: Path) -> None:
    """Frees the name of a folder. The owner's files are then in NAME.kept-1. Raises OSError."""
    delete_folder(folder)
    if folder.exists():
        rename_to_kept(folder)
