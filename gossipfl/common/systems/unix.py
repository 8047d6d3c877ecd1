"""Private files, locks and the local socket on Linux and macOS. Failures raise OSError."""

import fcntl
import os
import re
import sys
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any, Final

from gossipfl.common.systems.forks import note_folder_of_parent, postponing_forks, withhold

if TYPE_CHECKING:
    import socket

    import trio

ADMINISTRATOR: Final = 0
REPLACES_OPEN_FILES: Final = True
# Folders of all users, for sockets that cannot be at their usual path.
SHARED_FOLDERS: Final = ("/tmp", "/dev/shm")
# Bytes. Unix limits paths of sockets to 108 bytes or less.
SOCKET_PATH_MAX: Final = 100
_LISTS_LOCKS: Final = sys.platform == "linux"
# Linux returns its list of locks in pages. If a lock ends between two pages, a line is skipped.
# So a lock counts as absent only if this many reads of the list lack it.
_LOCK_LIST_READS: Final = 5
# Seconds for which `is_locked` can hold a lock, on systems that do not list them.
_PROBE_S: Final = 0.2
_CPUINFO_BYTES = 8192
# Lines of /proc/cpuinfo on x86 and on ARM that identify the instruction set.
_PROCESSOR_KEYS = {
    *("vendor_id", "cpu family", "model", "flags"),
    *("CPU implementer", "CPU architecture", "CPU variant", "CPU part", "Features"),
}
_MOUNTS: Final = Path("/proc/self/mountinfo")
# Names that Linux gives to file systems on other computers.
_REMOTE: Final = frozenset(
    ("9p", "afs", "ceph", "cifs", "fuse.glusterfs", "fuse.sshfs", "nfs", "nfs4", "smb3")
)


def machine_kind() -> list[str]:
    """Names of the system and of its kind of processor."""
    names = os.uname()
    return [names.sysname, names.machine, *_processor()]


def _processor() -> list[str]:
    """Lines that identify the kind of processor; the first kilobytes cover the first core."""
    try:
        with open("/proc/cpuinfo", errors="replace") as file:
            lines = file.read(_CPUINFO_BYTES).splitlines()
    except OSError:
        return []
    return sorted({line for line in lines if _key(line) in _PROCESSOR_KEYS})


def _key(line: str) -> str:
    return line.partition("\t")[0].strip(" :")


def prepare_output() -> None:
    """Selects the encoding of standard output and error. Here the locale does."""


def user() -> int:
    """The user of this process, to be compared with `owner_of`."""
    return os.geteuid()


def owner_of(path: Path, *, follows: bool = True) -> int:
    """follows: for a link, return the owner of its target."""
    return (path.stat() if follows else path.lstat()).st_uid


def make_private_folder(path: Path, *, parents: bool = False, exist_ok: bool = False) -> None:
    path.mkdir(mode=0o700, parents=parents, exist_ok=exist_ok)


def close_to_others(folder: Path) -> None:
    folder.chmod(0o700)


def open_private(path: Path, flags: int) -> int:
    """Like `os.open`. Only this user can read a file that it creates."""
    return os.open(path, flags, 0o600)


def is_private(path: Path, *, follows: bool = True) -> bool:
    return not (path.stat() if follows else path.lstat()).st_mode & 0o077


def command_to_protect(path: Path) -> str:
    """What the user types to make a file or folder private."""
    return f"chmod {'700' if path.is_dir() else '600'} {path}"


def replace(fresh: Path, path: Path) -> None:
    """Renames a file, also over one that another program is reading."""
    fresh.replace(path)


def remove(path: Path) -> None:
    """Deletes a file if it exists, also while another program is reading it."""
    path.unlink(missing_ok=True)


def changed_ns(path: Path) -> int:
    """Unix time at which a file was last written, moved or restored."""
    return path.stat().st_ctime_ns


def sync_file(path: Path) -> None:
    with path.open("rb") as file:
        os.fsync(file.fileno())


def sync_folder(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def is_read_only(folder: Path) -> bool:
    return bool(os.statvfs(folder).f_flag & os.ST_RDONLY)


def is_remote(directory: Path) -> bool:
    """Whether the file system is on another computer. False if the system does not tell."""
    try:
        device = os.stat(directory).st_dev
        lines = _MOUNTS.read_text("utf-8", "replace").splitlines()
    except OSError:
        return False
    number = f"{os.major(device)}:{os.minor(device)}"
    # See proc(5): the device is the third field, and the type follows a hyphen.
    found = [line.partition(" - ")[2].split() for line in lines if line.split()[2:3] == [number]]
    return any(fields[:1] and fields[0] in _REMOTE for fields in found)


def lock_open_file(file: IO[Any]) -> None:
    """Locks it until it is closed. Raises BlockingIOError if it is locked already."""
    fcntl.flock(withhold(file), fcntl.LOCK_EX | fcntl.LOCK_NB)


class Lock:
    """Reserves a folder, or a file that it creates, until `release` or the end of this process.

    Raises BlockingIOError if that is locked already.
    """

    def __init__(self, path: Path, *, is_folder: bool) -> None:
        flags = os.O_RDONLY | os.O_DIRECTORY if is_folder else os.O_RDWR | os.O_CREAT
        self.folder = path.resolve() if is_folder else None
        with postponing_forks():
            self._descriptor = open_private(path, flags)
            _held.add(self)
        try:
            self._take()
        except OSError:
            self.release()
            raise

    def _take(self) -> None:
        deadline_s = time.monotonic() + _PROBE_S
        while not _LISTS_LOCKS and time.monotonic() < deadline_s:
            with suppress(BlockingIOError):
                fcntl.flock(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return
            time.sleep(_PROBE_S / 10)
        fcntl.flock(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def release(self) -> None:
        with postponing_forks():
            if self in _held:
                _held.remove(self)
                os.close(self._descriptor)


_held: set[Lock] = set()


def _release_all() -> None:
    """A forked process can outlive the node, and would keep its locks."""
    for lock in tuple(_held):
        if lock.folder is not None:
            note_folder_of_parent(lock.folder)
        lock.release()


os.register_at_fork(after_in_child=_release_all)


def is_locked(folder: Path) -> bool:
    """Whether it has a `Lock`. The question does not stop a process that takes one now."""
    if _LISTS_LOCKS:
        inode = folder.stat().st_ino
        lists = (Path("/proc/locks").read_text("ascii") for _ in range(_LOCK_LIST_READS))
        lines = (line for locks in lists for line in locks.splitlines())
        return any(" FLOCK " in line and f":{inode} " in line for line in lines)
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    finally:
        os.close(descriptor)
    return False


async def listen_locally(
    path: Path, backlog: int
) -> tuple["trio.SocketListener", Callable[["trio.SocketStream"], Awaitable[bool]]]:
    """A listener at a new path in a private folder, and the check that each client has to pass."""
    import trio

    async def admit(_: trio.SocketStream) -> bool:
        return True  # the system has checked its right to enter the folder

    with postponing_forks():
        listening = withhold(trio.socket.socket(trio.socket.AF_UNIX, trio.socket.SOCK_STREAM))
    try:
        await listening.bind(str(path))
        listening.listen(backlog)
    except BaseException:
        listening.close()
        raise
    return trio.SocketListener(listening), admit


async def connect_locally(path: Path) -> "trio.SocketStream":
    import trio

    return await trio.open_unix_socket(str(path))


def connect_blocking(path: Path, timeout_s: float) -> "socket.socket":
    """For threads without a trio loop. Raises BlockingIOError while the backlog is full."""
    import socket

    link = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        link.settimeout(timeout_s)
        link.connect(str(path))
    except BaseException:
        link.close()
        raise
    return link


def is_local_socket(path: Path) -> bool:
    return path.is_socket()


def local_sockets() -> list[Path]:
    """Those of all running programs. Only Linux lists them."""
    table = Path("/proc/net/unix").read_text(errors="surrogateescape")
    return [Path(name) for name in re.findall(r" (/.*)$", table, re.MULTILINE)]
