"""Warns of a state directory that a reboot empties, as on a read-only memory card."""

import os
from collections.abc import Container
from pathlib import Path
from typing import TYPE_CHECKING, Final

from gossipfl.common.systems.storage import is_in_memory

if TYPE_CHECKING:
    from gossipfl.runtime.observer import Observer

PROBLEM: Final = (
    "the state directory is in memory (tmpfs, or an overlay on it), so a reboot undoes all changes "
    "to its key, model, lessons and privacy ledger"
)
ADVICE: Final = "put it on a writable disk or partition, and name it with --state"


def needs_warning(state: Path) -> bool:
    """Demos, swarms and tests run in the temporary folder, which is not meant to last."""
    return is_in_memory(state) and not _is_temporary(state)


def describe_volatile(events: Container[str]) -> str:
    """For the status of a program with these events. Empty if its state lasts."""
    return f"{PROBLEM}; {ADVICE}" if "state.volatile" in events else ""


def warn_if_volatile(state: Path, observer: "Observer") -> None:
    if needs_warning(state):
        observer.emit("state.volatile", directory=str(state), problem=PROBLEM, advice=ADVICE)


def _is_temporary(state: Path) -> bool:
    """A file system that is mounted inside the temporary folder is no part of it."""
    # tempfile.gettempdir() falls back to the present folder, which can be a container's volume.
    folders = filter(None, ("/tmp", os.environ.get("TMPDIR")))
    temporary = {Path(os.path.realpath(folder)) for folder in folders}
    real = Path(os.path.realpath(state))
    for folder in (real, *real.parents):
        if folder in temporary:
            return True
        if os.path.ismount(folder):
            return False
    return False
