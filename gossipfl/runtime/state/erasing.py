"""Erases what a state directory has of keys and rows.

It goes by the names that gossipfl gives, because the owner can have other files in the directory.
"""

import math
import shutil
from collections.abc import Collection, Iterator
from contextlib import suppress
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final

from gossipfl.cluster.privacy.ledger import REPORTS, Account, Entry
from gossipfl.common.files import read_present, sync_directory, write_private
from gossipfl.errors import StateError
from gossipfl.runtime.state.definition import EARLIER
from gossipfl.runtime.state.home import LABEL_FILES, WORDS_FILE, Home
from gossipfl.runtime.state.memory_folder import LINK, remove_folder
from gossipfl.runtime.state.moving import (
    ADMISSION,
    ARRIVING,
    FILES,
    FORMER,
    INVITER,
    JOINING,
    LEAVING,
    POINTERS,
    file_errors,
)
from gossipfl.runtime.state.privacy_ledger import read_account
from gossipfl.runtime.state.protections import FILE_MAX, PROMISED
from gossipfl.runtime.state.settings_file import NAME, find_settings_file

# The course under which the ledger has the sum of all steps before an erasure.
ERASED: Final = "erased"
# Each machine has its own, with a hyphen and its name behind.
OF_MACHINES: Final = (
    *("split", "format", "windows", "regions", "maintenance", "alarm-columns", "latest"),
)
# The membership goes first, so that no node starts with half of its files.
NAMES: Final = (
    *(ARRIVING, f".{ARRIVING}", LEAVING, ADMISSION, JOINING, "enrolment", FORMER, EARLIER),
    *(*FILES, *POINTERS, INVITER, "device.key", "state.db.*", LINK),
    *(*LABEL_FILES, "labels.damaged", WORDS_FILE, "recording", "event-pictures", "privacy.rows"),
    *OF_MACHINES,
    *(f"{name}-*" for name in OF_MACHINES),
    *("events.jsonl", "events.jsonl.1", "clock", "sent", "stamp", "rotate", "kernels"),
    *("knocks", "used-invitations", "unanswered", ".invited.join"),
    *("status.sock", ".*." + "[0-9a-f]" * 8),
)
# Only in the directory of a gateway.
OF_GATEWAY: Final = ("devices", "seat", "taken")


def erase(home: Home, spared: Collection[Path] = ()) -> None:
    """The caller has the lock. Repeating the call completes it. Raises StateError.

    It keeps what protects the rows in the owner's files: the spent privacy budget, and the names
    of their protections.
    spared: the owner's files, which stay also under a name of gossipfl.
    """
    _reduce_ledger(home)
    own = [path.resolve() for path in spared]
    with file_errors(home.path):
        for path in _present(home):
            if not any(each.is_relative_to(path.resolve()) for each in own):
                _remove(path)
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
    marks = "lock", "device.key", ADMISSION
    has_mark = any((home.path / name).exists() for name in marks)
    return has_mark or is_gateway(home) or not any(_present(home))


def linked_elsewhere(home: Home) -> list[Path]:
    """The targets of the owner's links, such as for recordings on another disk. They stay."""
    links = [path for path in _present(home) if path.is_symlink() and not _leads_to_memory(path)]
    return [path.resolve() for path in links if path.exists()]


def is_gateway(home: Home) -> bool:
    """Whether it is the directory of a gateway, which has a folder for each chip."""
    devices = home.path / OF_GATEWAY[0]
    chips = [
        path.parent for name in ("enrolment", "device.key") for path in devices.glob(f"*/{name}")
    ]
    return bool(chips) or (home.path / "seat" / "device.key").exists()


def _present(home: Home) -> Iterator[Path]:
    paths = sorted(home.path.iterdir())
    for pattern in (*OF_GATEWAY, *NAMES) if is_gateway(home) else NAMES:
        yield from (path for path in paths if fnmatchcase(path.name, pattern))


def _leads_to_memory(link: Path) -> bool:
    return link.name == LINK or link.name.startswith("latest")


def _remove(path: Path) -> None:
    """Also the folders in memory to which links lead, but no other target of a link."""
    if path.is_symlink():
        if _leads_to_memory(path):
            remove_folder(path.parent, path.name)
        path.unlink(missing_ok=True)
    elif path.is_dir():
        for link in list(path.rglob(LINK)):
            remove_folder(link.parent)
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def _is_unspent(home: Home) -> bool:
    with suppress(StateError):
        return not read_account(home).entries
    return False


def _reduce_ledger(home: Home) -> None:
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
