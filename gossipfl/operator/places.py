"""Finds the operator's directory that a device or a command means, and the nodes beside it."""

import os
import shlex
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossipfl.common.files import read_bytes, read_present, write_private
from gossipfl.common.paths import expand
from gossipfl.common.systems import system
from gossipfl.errors import ConfigError, StateError, Untrusted
from gossipfl.protocol.security.admission import Admission
from gossipfl.protocol.security.revocations import open_revocations
from gossipfl.protocol.security.signed import SIGNED_MAX
from gossipfl.runtime.state.home import CLUSTERS, IN_STATE, REMOVED, Home
from gossipfl.runtime.state.moving import ADMISSION, FORMER, stored_admission

# In the operator's directory: a folder with the path of each node's state on this computer.
NODES: Final = "nodes"
# There too: a folder with the time at which this computer has revoked another one's node, by key.
# It is hidden, because a backup can be restored on that other computer.
ENDED: Final = ".ended"
# In a state directory: the path of the operator's directory that a command has named.
INVITING: Final = "inviting"
PATH_BYTES_MAX: Final = 4096


def find_directory(home: Home, authority: bytes) -> Path | None:
    """The operator's directory of the cluster with this public key, if this device has it."""
    return next((each for each in _candidates(home) if is_directory_of(each, authority)), None)


def is_directory_of(directory: Path, authority: bytes) -> bool:
    """The revocation list identifies the cluster, so a node reads no key of another one."""
    try:
        open_revocations(read_bytes(directory / "revocations", SIGNED_MAX), authority=authority)
        return (directory / "authority.key").exists()
    except StateError, Untrusted, OSError:
        return False


def read_path(file: Path) -> Path | None:
    """The path that a file contains, or None without that file. Raises StateError."""
    content = read_present(file, PATH_BYTES_MAX)
    return Path(os.fsdecode(content)) if content and b"\0" not in content else None


def listed_states(directory: Path) -> list[Path]:
    """The state directories that an operator's directory lists. They may be gone."""
    states = [directory.absolute().parent] if directory.name == IN_STATE else []
    for entry in sorted((directory / NODES).glob("[0-9]*")):
        with suppress(StateError):
            if (state := read_path(entry)) is not None:
                states.append(state)
    return [*dict.fromkeys(states)]


def list_state(directory: Path, serial: int, state: Path) -> None:
    """Let the operator's commands find the node with this serial number. Raises StateError."""
    write_private(Home(directory / NODES).path / str(serial), bytes(state.absolute()))


def unlist_state(directory: Path, state: Path) -> None:
    """Forget the nodes that had this state directory."""
    for entry in (directory / NODES).glob("[0-9]*"):
        with suppress(StateError, OSError):
            if read_path(entry) == state.absolute():
                entry.unlink()


def admission_in(state: Path) -> Admission | None:
    """That of the device with this state directory, or None. It creates nothing there."""
    if not os.path.exists(state / ADMISSION) or not os.path.exists(state / "device.key"):
        return None
    return stored_admission(state / ADMISSION, Home(state).device_key())


def is_abandoned(directory: Path) -> bool:
    """Whether the nodes beside an operator's directory have all moved to other clusters."""
    with suppress(StateError):
        states = listed_states(directory)
        # Without a move, only a damaged directory would differ from its nodes.
        if any(os.path.exists(state / FORMER) for state in states):
            admissions = [*filter(None, map(admission_in, states))]
            is_used = any(is_directory_of(directory, each.authority) for each in admissions)
            return bool(admissions) and not is_used
    return False


def _candidates(home: Home) -> Iterator[Path]:
    yield home.path / IN_STATE  # first, because the state directory may have moved
    for file in (home.path / INVITING, home.own_cluster):
        with suppress(StateError):
            if (noted := read_path(file)) is not None:
                yield noted
    with suppress(ConfigError, OSError):  # this user has no home directory, or no cluster
        yield from sorted(each for each in expand(CLUSTERS).iterdir() if REMOVED not in each.name)


def known_clusters() -> list[Path]:
    """The directories of all clusters in the standard folder, by name, without removed ones."""
    try:
        keys = list(expand(CLUSTERS).glob("*/authority.key"))
    except ConfigError, OSError:  # this user has no home directory
        keys = []
    found = sorted(key.parent for key in keys if REMOVED not in key.parent.name)
    return found or _running_clusters()


def suits_usual_place(state: Path) -> bool:
    """Whether the cluster of the device with this state directory belongs in the standard folder.

    Services often cannot write there. A container loses it, but keeps the volume with the state.
    """
    try:
        folder = expand(CLUSTERS)
        nearest = next(each for each in (folder, *folder.parents) if os.path.exists(each))
        is_writable = nearest.is_dir() and os.access(nearest, os.W_OK | os.X_OK)
        return is_writable and nearest.stat().st_dev == state.stat().st_dev
    except ConfigError, OSError:
        return False


def _running_clusters() -> list[Path]:
    """The clusters in the state directories of this user's running nodes."""
    try:
        sockets = system.local_sockets()
    except OSError:
        return []
    found = set()
    for state in (path.parent for path in sockets if path.name == "status.sock"):
        with suppress(OSError):
            # Any user can choose the path of a socket, and put links there.
            paths = state, Path(state, IN_STATE), Path(state, IN_STATE, "authority.key")
            is_ours = all(system.owner_of(each, follows=False) == system.user() for each in paths)
            if is_ours and not suits_usual_place(state):
                found.add(Path(state, IN_STATE))
    return sorted(found)


def find_cluster(name: str | None, action: str = "run this") -> Path:
    """The directory of the named cluster, or of the only one. Raises ConfigError.

    action: what the user wants to do, such as "invite".
    """
    if name is not None:
        is_path = os.sep in name or "/" in name or name.startswith("~")
        return expand(Path(name)) if is_path else expand(CLUSTERS) / name
    known = known_clusters()
    if not known:
        raise ConfigError(
            f"this computer has no cluster's signing key: {action} on the device that made the "
            "cluster, as the user of its node, once that has started. Or bring the key here with "
            "`gossipfl cluster restore FILE`, or name its folder with --cluster"
        )
    if len(known) > 1:
        names = ", ".join(path.name for path in known)
        raise ConfigError(f"select a cluster with --cluster (known here: {names})")
    return unless_abandoned(known[0])


def unless_abandoned(directory: Path) -> Path:
    """A cluster that the device has left has to be named. Raises ConfigError."""
    if is_abandoned(directory):
        raise ConfigError(
            f"this device is in another cluster now, and {directory} has the key of its former "
            "one: run this command where the present key is. For the former cluster, add"
            f"{cluster_flag(directory)}"
        )
    return directory


def cluster_flag(directory: Path) -> str:
    """The flag with which a command finds this cluster again; empty if it is the only one."""
    known = known_clusters()
    if known == [directory] and not is_abandoned(directory):
        return ""
    name = str(directory)
    if directory in known and directory.name != IN_STATE:
        name = directory.name
    elif os.sep not in name:
        # without a separator it would be taken for the name of a known cluster
        name = os.path.join(os.curdir, name)
    return f" --cluster {shlex.quote(name)}"
