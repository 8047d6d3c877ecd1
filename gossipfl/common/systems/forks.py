"""Keeps a node's sockets and locked files out of the children that its program forks.

A child has no thread that would close them. It would keep ports in use and connections open, also
after the node's end.

A child inherits none of SQLite's locks, but SQLite's memory of them. Other programs would not see
that it uses those databases, and could delete the log with its writes. So it runs no node there.

It also inherits the locks of threads that it lacks, and would wait for them for ever. So a fork
waits until no other thread of this package imports a module.
"""

import os
import sys
import threading
import time
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from types import FrameType
from typing import Final, Protocol, runtime_checkable
from weakref import WeakKeyDictionary

from gossipfl.errors import StateError

# Seconds for which `postponing_forks` can delay one. Its block may wait for a name server.
PATIENCE_S: Final = 2.0
LOOK_S: Final = 0.001
# This module holds a lock of the whole process while it runs other code.
_IMPORTER: Final = "importlib._bootstrap"


@runtime_checkable
class _File(Protocol):
    def fileno(self) -> int: ...


# Descriptor and identity. A file forgets its descriptor shortly before the system closes it.
_withheld: Final = WeakKeyDictionary[_File, tuple[int, os.stat_result]]()
_postponing_threads: Final[list[int]] = []
_changed = threading.Condition()
_folders_of_parent: Final[set[Path]] = set()


def note_folder_of_parent(folder: Path) -> None:
    """folder: a resolved path, which was locked when this process was forked."""
    _folders_of_parent.add(folder)


def refuse_folder_of_parent(folder: Path) -> None:
    """Raises StateError if this process was forked while a node ran in this state directory."""
    if folder.resolve() in _folders_of_parent:
        raise StateError(
            f"this process was forked while a node ran in {folder}, so a node here could lose "
            "data: start the node after the fork, or stop it before"
        )


def withhold[T](resource: T) -> T:
    """Later children get /dev/null instead of this file, socket, or trio stream or listener."""
    file = getattr(resource, "socket", resource)
    if hasattr(os, "fork") and isinstance(file, _File):
        _withheld[file] = file.fileno(), os.fstat(file.fileno())
    return resource


@contextmanager
def postponing_forks() -> Iterator[None]:
    """Other threads fork after this block, so never between opening a socket and `withhold`."""
    thread = threading.get_ident()
    with _changed:
        _postponing_threads.append(thread)
    try:
        yield
    finally:
        with _changed:
            with suppress(ValueError):  # this thread has forked in the block
                _postponing_threads.remove(thread)
            _changed.notify_all()


def _before_fork() -> None:
    _changed.acquire()
    _changed.wait_for(lambda: {*_postponing_threads} <= {threading.get_ident()}, PATIENCE_S)
    end_s = time.monotonic() + PATIENCE_S
    while any(map(_holds_lock, _other_threads())) and time.monotonic() < end_s:
        time.sleep(LOOK_S)


def _other_threads() -> list[FrameType]:
    frames = sys._current_frames()
    return [frame for thread, frame in frames.items() if thread != threading.get_ident()]


def _holds_lock(innermost: FrameType) -> bool:
    frames = [frame for frame, _ in traceback.walk_stack(innermost)]
    modules = {str(frame.f_globals.get("__name__")) for frame in frames}
    if not any(name.startswith("gossipfl.") for name in modules):
        return False
    return _IMPORTER in modules


def _in_parent() -> None:
    _changed.release()


def _in_child() -> None:
    global _changed
    _changed = threading.Condition()
    _postponing_threads.clear()
    # The numbers stay taken. Otherwise the objects would later close other files of the child.
    with open(os.devnull, "r+b", buffering=0) as nothing:
        for file, (descriptor, identity) in [*_withheld.items()]:
            if _is_open(file, descriptor, identity):
                os.dup2(nothing.fileno(), descriptor, inheritable=False)
    _withheld.clear()


def _is_open(file: _File, descriptor: int, identity: os.stat_result) -> bool:
    """After the file's end, its descriptor can belong to one of the program."""
    if not identity.st_ino:  # sockets on macOS
        return file.fileno() == descriptor
    try:
        return os.path.samestat(os.fstat(descriptor), identity)
    except OSError:
        return False


if hasattr(os, "fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_in_parent, after_in_child=_in_child)
