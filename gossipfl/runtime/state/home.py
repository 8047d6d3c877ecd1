"""The state directory of a device: key, admission and database, private to its user."""

import contextlib
import os
import shutil
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from gossipfl.common.files import read_bytes, sync_directory, write_private
from gossipfl.common.inventory import note_written
from gossipfl.common.older_files import is_private
from gossipfl.common.systems import system
from gossipfl.errors import DirectoryBusy, StateError
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.runtime.state.disk import REFUSALS
from gossipfl.runtime.state.written import TEMPORARY, begin_inventory, is_written

# The usual folder for the operator's directories.
CLUSTERS: Final = Path("~/.gossipfl/clusters")
GATEWAY: Final = Path("~/.gossipfl/gateway")
SEED: Final = Path("~/.gossipfl/seed")
# Folder of a state directory for the cluster of a device alone; see `suits_usual_place`.
IN_STATE: Final = "cluster"
# Part of the name of an operator's directory that was put aside.
REMOVED: Final = ".removed-"
# Age in seconds after which no process writes a temporary file of `write_private` any more.
ABANDONED_S: Final = 60.0
# The own labels, in two copies, and the signed words of all members.
LABEL_FILES: Final = ("labels", "labels.copy")
WORDS_FILE: Final = "words"
FORMAT_FILE: Final = "format"
# The draft that the device has run before its first admission.
UNADMITTED: Final = "unadmitted"


class Home:
    """Paths and files of a state directory, which is created on first use."""

    def __init__(self, path: Path) -> None:
        """Raises StateError if the directory is unusable, or if other users can read it."""
        self.path = path
        try:
            new = [each for each in (path, *path.parents) if not each.exists()]
            system.make_private_folder(path, parents=True, exist_ok=True)
            for each in new:
                sync_directory(each.parent)
        except OSError as error:
            raise StateError(
                f"cannot create {path}: {error.strerror}; choose another directory"
            ) from None
        with contextlib.suppress(OSError):  # made by `mkdir -p`, for an earlier log
            if [each.name for each in path.iterdir()] == ["recording"]:
                system.close_to_others(path)
        refuse_open_to_others(path)
        rights = os.R_OK | os.X_OK | (0 if system.is_read_only(path) else os.W_OK)
        if not os.access(path, rights):
            raise StateError(
                f"cannot write in {path}: check its owner, or choose another directory"
            )
        self._locks: list[system.Lock] = []
        self.database = path / "state.db"  # model, links and journal
        self.status_socket = path / "status.sock"
        self.events = path / "events.jsonl"
        self.split = path / "split"  # the validation rows
        self.format = path / FORMAT_FILE  # of this device's data files
        self.ledger = path / "privacy.ledger"  # account of the private steps
        self.used_rows = path / "privacy.rows"  # which rows took part in which course
        self.protections = path / "protections"  # those of its cluster, if there were ever any
        self.own_cluster = path / "own-cluster"  # the path of the cluster that the device created
        self.admission = path / "admission.join"  # encrypted for this device's key
        self.unadmitted = path / UNADMITTED
        self.revocations = path / "revocations"  # the newest signed lists
        self.archive = path / "archive"  # the certificates of all members
        self.jobs = path / "jobs"  # one folder for each further job
        # The operator stores these three here, so that this node adopts and spreads them.
        self.release = path / "release"
        self.groups = path / "groups"  # a release too, but a course must not overwrite it
        self.definition = path / "definition"
        # The newest definition has its own file, so that a wrong copy cannot replace it.
        self.adopted_definition = path / "definition.adopted"

    def of_job(self, manifest_id: bytes) -> Path:
        """Folder with `database`, `split` and `format` of a further job."""
        return self.jobs / manifest_id.hex()

    def device_key(self) -> DeviceKey:
        """This device's key, which is created here on first use and never leaves the device."""
        path = self.path / "device.key"
        if not path.exists():
            begin_inventory(self.path)
            write_private(path, DeviceKey.generate().secret, replace=False)
        refuse_open_to_others(path)
        secret = read_bytes(path)
        if len(secret) != 32:
            raise StateError(
                f"{path} is damaged: restore a copy, or delete it and let the operator admit the "
                "new key"
            )
        return DeviceKey(secret)

    def lock(self) -> None:
        """Reserves the directory until this process ends.

        Locks the directory and a file in it, because NFS can lock only files, and a full disk
        accepts no new one. Raises StateError if another process has it.
        """
        self._claim(self.path, is_folder=True)
        error = self._claim(self.path / "lock", is_folder=False)
        # A full disk accepts no new file. Then the lock of the directory is enough.
        if error is not None and not (self._locks and error.errno in REFUSALS):
            self.unlock()
            raise StateError(
                f"cannot lock {self.path / 'lock'}: {error.strerror}; choose a directory on a "
                "local disk to which you can write"
            )
        has_device = (self.path / "device.key").exists()
        if has_device:
            begin_inventory(self.path)
            note_written(self.path / "lock")
        _remove_temporary(self.path, has_device=has_device)

    def _claim(self, path: Path, *, is_folder: bool) -> OSError | None:
        """Locks a file or directory; returns the error if that fails.

        Raises StateError if another process has it.
        """
        try:
            self._locks.append(system.Lock(path, is_folder=is_folder))
        except BlockingIOError:
            self.unlock()
            raise DirectoryBusy(
                f"another gossipfl runs in {self.path}; stop it or choose another directory"
            ) from None
        except OSError as error:
            return error
        return None

    @contextlib.contextmanager
    def locked(self) -> Iterator[None]:
        """Holds the lock for a block. Raises StateError."""
        self.lock()
        try:
            yield
        finally:
            self.unlock()

    def unlock(self) -> None:
        """Releases the directory, if it is locked."""
        while self._locks:
            self._locks.pop().release()

    def free_bytes(self) -> int:
        return shutil.disk_usage(self.path).free


def is_locked(directory: Path) -> bool:
    """Whether a node runs in this state directory, also if it does not answer yet."""
    try:
        return system.is_locked(directory)
    except OSError:
        return False


def _remove_temporary(directory: Path, *, has_device: bool) -> None:
    """Removes temporary files of killed processes, since they can contain secrets."""
    is_own = is_written if has_device else is_private  # a cluster's directory has no inventory
    with contextlib.suppress(OSError):
        for path in directory.iterdir():
            is_temporary = TEMPORARY.fullmatch(path.name) and is_own(path)
            if is_temporary and time.time() - path.stat().st_mtime > ABANDONED_S:
                path.unlink()


def refuse_open_to_others(path: Path) -> None:
    """Raises StateError, with a remedy, if other users can access `path`."""
    try:
        is_open = not system.is_private(path)
    except OSError as error:
        raise StateError(f"cannot read {path}: {error.strerror}") from None
    if is_open:
        raise StateError(f"{path} is open to other users: {system.command_to_protect(path)}")
