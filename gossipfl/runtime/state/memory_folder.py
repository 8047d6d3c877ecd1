"""Folders in memory where a running node has its database and newest rows, and the links to them.

The links are in the state directory, and `name` is that of a link. Memory keeps a folder when the
process is killed, and loses it when the device restarts.

Containers can share this memory although each has its own state directory at the same path. So a
node locks its folder, and a path says something about a folder only if it is on the same mount.

A folder is used only if it belongs to the process's user, or to the owner of the link or of the
state directory.
"""

import contextlib
import hashlib
import os
import shutil
import tempfile
import time
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Final

from gossipfl.common.systems import IS_LINUX, system
from gossipfl.errors import StateError

LINK: Final = "working"
# Linux has this file system in memory everywhere.
MEMORY: Final = Path("/dev/shm")
PREFIX: Final = "gossipfl-state-"
UNFINISHED: Final = "gossipfl-new-"
# Seconds without a change after which an unlocked folder of another container is abandoned.
UNCHANGED_S: Final = 7 * 86_400.0
# File in the folder with mount, inode and path of the state directory. Folders of releases up to
# 0.5 have the path in a file `home` instead.
_OWNER: Final = "owner"
# Each folder of a node has one of these files.
_MARKS: Final = (_OWNER, "home", ".unfinished")
_MOUNTS: Final = Path("/proc/self/mountinfo")
_DIGITS: Final = 16
# The locks of this process, by folder.
_locks: dict[Path, system.Lock] = {}


def make_folder(home: Path, room: int, name: str = LINK) -> Path:
    """A new folder with a link to it.

    room: bytes that must be free. Raises StateError without them, and if links are impossible.
    """
    if not IS_LINUX:
        raise StateError("a folder in memory needs Linux")
    _remove_abandoned(name)
    if (home / name).exists() and not is_memory_folder(home / name):
        raise StateError(f"gossipfl has not made {home / name}, but needs that name: rename it")
    folder = None
    try:
        if shutil.disk_usage(MEMORY).free < room:
            raise StateError(f"{MEMORY} has less than {room:,} free bytes")
        folder = Path(tempfile.mkdtemp(prefix=UNFINISHED, dir=MEMORY))
        owner = _mount_of(home), _inode_of(home), os.fsencode(home.resolve())
        (folder / _OWNER).write_bytes(b"\0".join(owner))
        named = MEMORY / (_prefix(home, name) + folder.name.removeprefix(UNFINISHED))
        link = home / name
        _release(link.resolve())
        link.unlink(missing_ok=True)
        link.symlink_to(named)
        # Last, because another process removes folders with this name to which no link leads.
        folder = folder.rename(named)
    except OSError as error:
        if folder is not None:
            shutil.rmtree(folder, ignore_errors=True)
        raise StateError(f"cannot use {MEMORY}: {error.strerror}") from None
    hold(folder)
    return folder


def make_on_disk(link: Path) -> None:
    """A folder in place of the link, for systems without files in memory. Raises OSError."""
    if is_memory_folder(link) or not link.exists():
        link.unlink(missing_ok=True)
    system.make_private_folder(link)
    (link / _OWNER).touch()


def is_memory_folder(path: Path) -> bool:
    """Whether it is a link that a node has made, or a folder that stands for such a link."""
    if path.is_symlink():
        return path.readlink().name.startswith(_family(path.name))
    has_name = path.name == LINK or path.name.partition("-")[0] == "latest"
    return has_name and any(os.path.isfile(path / mark) for mark in _MARKS)


def hold(folder: Path) -> None:
    """Marks a folder as used, until it is removed or this process ends."""
    folder = folder.resolve()
    _release(folder)
    with contextlib.suppress(OSError):  # another process holds it, which protects it too
        _locks[folder] = system.Lock(folder, is_folder=True)


def find_folder(home: Path, name: str = LINK) -> Path | None:
    """The folder of a node that runs in this state directory, or was killed there.

    In a copy of the state directory, it can be a folder instead of a link.
    """
    link = home / name
    try:
        if link.is_symlink() and _is_copied(home, name):
            return None  # the node of the original may be running
        # After a restart of the device, another user could make a folder with the same name.
        # The node's user need not own the state directory, as with root in a container.
        trusted = system.owner_of(link, follows=False), system.owner_of(home), system.user()
        is_own = system.owner_of(link) in trusted
    except OSError:
        return None
    return link if is_own and link.is_dir() and is_memory_folder(link) else None


def remove_folder(home: Path, name: str = LINK) -> None:
    """Removes the link first, so that half of a folder is never found."""
    link = home / name
    with contextlib.suppress(OSError):
        if not is_memory_folder(link):
            return
        if not link.is_symlink():
            shutil.rmtree(link)
            return
        folder = find_folder(home, name)
        target = None if folder is None else folder.resolve()
        link.unlink()
        if target is not None:
            _release(target)
            with _locked(target):  # a copy of the state directory has the link of the original
                shutil.rmtree(target)


def _is_copied(home: Path, name: str) -> bool:
    """Whether the link was made in another state directory. Raises OSError."""
    link = home / name
    if not Path(os.readlink(link)).name.startswith(_prefix(home, name)):
        return True
    mount, inode, _ = _owner_of(link)
    # One difference proves nothing. A sandboxed service sees its directory on a mount of its own,
    # and some file systems renumber their inodes.
    return bool(inode) and inode != _inode_of(home) and mount != _mount_of(home)


def _owner_of(folder: Path) -> tuple[bytes, bytes, bytes]:
    """Mount, inode and path of its state directory, or empty ones. Raises OSError."""
    try:
        mount, _, rest = (folder / _OWNER).read_bytes().partition(b"\0")
    except FileNotFoundError:
        return b"", b"", b""
    inode, _, path = rest.rpartition(b"\0")
    return mount, inode, path


def _inode_of(path: Path) -> bytes:
    status = path.stat()
    return b"%d %d" % (status.st_dev, status.st_ino)


@contextlib.contextmanager
def _locked(folder: Path) -> Iterator[None]:
    """Raises OSError if the folder is in use."""
    lock = system.Lock(folder, is_folder=True)
    try:
        yield
    finally:
        lock.release()


def _release(folder: Path) -> None:
    if folder in _locks:
        _locks.pop(folder).release()


def _mount_of(path: Path) -> bytes:
    """Device, root and mount point of the mount with this path, which need not exist."""
    own = os.fsencode(path.resolve()) + b"/"
    found = b""
    longest = 0
    with contextlib.suppress(OSError):
        for line in _MOUNTS.read_bytes().splitlines():
            device, root, point = line.split(b" ")[2:5]
            start = point.replace(rb"\040", b" ").rstrip(b"/") + b"/"
            if own.startswith(start) and len(start) >= longest:  # a later mount hides the others
                found = b" ".join((device, root, point))
                longest = len(start)
    return found


def _family(name: str) -> str:
    """The prefix of the folders for this link. PREFIX is reserved for those of LINK."""
    return PREFIX if name == LINK else f"gossipfl-{name}-"


def _prefix(home: Path, name: str) -> str:
    digest = hashlib.sha256(os.fsencode(home.resolve())).hexdigest()
    return f"{_family(name)}{digest[:_DIGITS]}-"


@cache
def _remove_abandoned(name: str = LINK) -> None:
    """Frees memory of killed nodes whose state directories were deleted since. Runs once."""
    for folder in MEMORY.glob(f"{_family(name)}{'[0-9a-f]' * _DIGITS}-*"):
        with contextlib.suppress(OSError):  # of another user, or in use
            if _is_abandoned(folder, name):
                with _locked(folder):
                    shutil.rmtree(folder, ignore_errors=True)


def _is_abandoned(folder: Path, name: str) -> bool:
    """Raises OSError."""
    mount, _, path = _owner_of(folder)
    home = Path(os.fsdecode(path or (folder / "home").read_bytes()))
    with contextlib.suppress(OSError):  # the link is gone
        if folder.samefile(home / name):
            return False
    if mount and mount == _mount_of(home):
        return True
    changed_s = max(each.lstat().st_mtime for each in (folder, *folder.iterdir()))
    return time.time() - changed_s > UNCHANGED_S
