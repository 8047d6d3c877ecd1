"""Asks for a backup once other devices depend on the signing key."""

from pathlib import Path
from typing import Final

from gossipfl.errors import StateError
from gossipfl.operator.directory import Operator
from gossipfl.operator.places import cluster_flag

# An empty file in the operator's directory: a backup was made of it, or it came from one.
BACKED_UP: Final = "backed-up"


def advise_backup(directory: Path) -> str | None:
    """What the owner should do, or None."""
    try:
        if (directory / BACKED_UP).exists() or len(Operator(directory).devices) < 2:
            return None
    except StateError, OSError:  # the node reports a damaged directory
        return None
    return (
        "only this device has the cluster's signing key: run "
        f"`gossipfl cluster backup{cluster_flag(directory)}`, and keep the file elsewhere"
    )
