"""Places machine code in memory. No page is writable and executable at the same time.

Some services forbid making written memory executable (systemd's MemoryDenyWriteExecute, or
PR_SET_MDWE). They may still map an executable file. There the code is written to a file without a
name, and that file is mapped.
"""

import contextlib
import ctypes
import errno
import mmap
import os
import sys
import tempfile
from collections.abc import Callable, Iterator
from functools import cache

from gossipfl.kernels.toolchain.cache import folder

_DENIED = (errno.EPERM, errno.EACCES)
_MAP_FIXED = 0x10
_CLOSE_ON_EXEC = 1
if sys.platform != "win32":  # where LLVM loads all code
    _WRITTEN, _RUN = mmap.PROT_READ | mmap.PROT_WRITE, mmap.PROT_READ | mmap.PROT_EXEC
    _PRIVATE, _ANONYMOUS = mmap.MAP_PRIVATE, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS
NO_CODE = (
    "this service denies executable memory (MemoryDenyWriteExecute), and no executable file can be "
    "mapped instead"
)
NO_COMPILING = (
    "Numba cannot compile in a service that denies executable memory (MemoryDenyWriteExecute): "
    "install a wheel with machine code, or start the node once without that restriction"
)
declined: list[str] = []
"""Why this process uses no compiled code, see `decline`."""
mapped: list[int] = []
"""Addresses of code that was mapped from a file, because written memory may not be executed."""


def place(size: int, image_at: Callable[[int], bytes]) -> int:
    """Place an image, which depends on its address, in executable memory. Returns the address.

    size: the largest size of the image in bytes. Raises OSError. The memory is never released,
    because a thread may still run the code when Python ends.
    """
    library = ctypes.CDLL(None, use_errno=True)
    start = _map(library, None, size, _WRITTEN, _ANONYMOUS, -1)
    image = image_at(start)
    ctypes.memmove(start, image, len(image))
    if library.mprotect(ctypes.c_void_p(start), ctypes.c_size_t(size), _RUN):
        if ctypes.get_errno() not in _DENIED:
            raise OSError(ctypes.get_errno(), "no memory for compiled code: mprotect")
        _map_file(library, start, image)
    return start


def _map(library: ctypes.CDLL, at: int | None, size: int, rights: int, kind: int, file: int) -> int:
    library.mmap.restype = ctypes.c_void_p
    where = ctypes.c_void_p(at), ctypes.c_size_t(size)
    start: int = library.mmap(*where, rights, kind, file, ctypes.c_long(0))
    if start == ctypes.c_void_p(-1).value:
        raise OSError(ctypes.get_errno(), "no memory for compiled code: mmap")
    return start


def _map_file(library: ctypes.CDLL, start: int, image: bytes) -> None:
    """Replace the memory at `start` by a mapped file with the image."""
    for make in (_in_memory, _on_disk):
        with contextlib.suppress(OSError), make() as file:
            os.write(file, image)
            _map(library, start, len(image), _RUN, _PRIVATE | _MAP_FIXED, file)
            mapped.append(start)
            return
    raise OSError(errno.EPERM, NO_CODE)


@contextlib.contextmanager
def _in_memory() -> Iterator[int]:
    # Not `os.memfd_create`: Pythons that are built for old systems, such as conda's, lack it.
    library = ctypes.CDLL(None, use_errno=True)
    try:
        file = library.memfd_create(b"gossipfl", _CLOSE_ON_EXEC)
    except AttributeError:
        raise OSError(errno.ENOSYS, "memfd_create") from None
    if file < 0:
        raise OSError(ctypes.get_errno(), "memfd_create")
    try:
        yield file
    finally:
        os.close(file)


@contextlib.contextmanager
def _on_disk() -> Iterator[int]:
    """In the folder of the kernel cache, because its file system is seldom mounted `noexec`."""
    with tempfile.TemporaryFile(dir=folder(), buffering=0) as file:
        yield file.fileno()


def decline(reason: str) -> None:
    """Run without compiled code, which saves 40 MB.

    For programs that do not train. Must be called before kernels are imported.
    """
    declined.append(reason)


@cache
def obstacle() -> str:
    """The reason why this process cannot execute compiled code, or an empty string."""
    if declined:
        return declined[0]
    if sys.platform != "linux":
        return ""
    try:
        place(mmap.PAGESIZE, lambda _: b"\0")
    except OSError as error:
        return error.strerror or str(error)
    return ""
