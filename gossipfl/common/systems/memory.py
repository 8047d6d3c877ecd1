"""Free memory, peak memory of this process, and how it returns memory to the system."""

import contextlib
import ctypes
import gc
import linecache
import os
import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Final

from gossipfl.common.systems import IS_LINUX

STATUS: Final = Path("/proc/self/status")
# Files with the limit of a container and the memory that it uses, in versions 2 and 1 of cgroups.
GROUPS: Final = Path("/sys/fs/cgroup")
LIMITS: Final = (
    ("memory.max", "memory.current"),
    ("memory/memory.limit_in_bytes", "memory/memory.usage_in_bytes"),
)
# Parameters of mallopt(3), and the lengths in bytes from which blocks are mapped.
_TRIM_THRESHOLD: Final = -1
_TOP_PAD: Final = -2
_MMAP_THRESHOLD: Final = -3
_ARENA_MAX: Final = -8
LARGE_BLOCK: Final = 1_000_000
MEDIUM_BLOCK: Final = 65_536
# Bytes that stay free at the end of the heap. Without them, each temporary array is mapped anew.
SPARE: Final = 2_000_000
KEPT_BLOCK: Final = 16_000_000
_SET_THP_DISABLE: Final = 41  # of prctl(2)


@cache
def return_large_blocks() -> None:
    """Let this process return freed blocks of LARGE_BLOCK bytes to the system at once.

    glibc normally keeps them once some were freed. With vectors of 4 MB, a node would need half as
    much memory again. Smaller models are faster without this. Other C libraries are not changed.
    """
    _call("mallopt", _MMAP_THRESHOLD, LARGE_BLOCK)


def keep_free_blocks() -> None:
    """Let this process use freed blocks of up to KEPT_BLOCK bytes again, for a short command.

    The temporary arrays of a long table would otherwise be mapped anew at each step, which takes a
    sixth of the time.
    """
    _call("mallopt", _MMAP_THRESHOLD, KEPT_BLOCK)
    _call("mallopt", _TRIM_THRESHOLD, 2 * KEPT_BLOCK)


def share_free_blocks() -> None:
    """Let all threads that start from now on use one heap.

    Each would keep the free blocks of its largest task, which is 1 to 2 MB in all on a plain node.
    """
    _call("mallopt", _ARENA_MAX, 1)


def return_medium_blocks() -> None:
    """The same from MEDIUM_BLOCK bytes on, for a node with several tasks or machines.

    Their rows are read in turns, so blocks that stay would lie between those that are freed.
    """
    return_large_blocks()  # later calls then change nothing
    share_free_blocks()
    _call("mallopt", _MMAP_THRESHOLD, MEDIUM_BLOCK)
    _call("mallopt", _TOP_PAD, SPARE)
    # NumPy asks for pages of 2 MB, which make the unwritten parts of arrays resident.
    _call("prctl", _SET_THP_DISABLE, 1, 0, 0, 0)


def return_unused() -> None:
    """Return what has been freed so far to the system, such as a former agent with its rows."""
    linecache.clearcache()  # the sources of modules that were loaded after the start
    gc.collect()
    return_freed()


def return_freed() -> None:
    """The quick part of `return_unused`, without a search for cycles."""
    _call("malloc_trim", 0)


def _call(function: str, *arguments: int) -> None:
    """Calls a function of Linux's C library, if it has one of this name."""
    if IS_LINUX:
        with contextlib.suppress(OSError, AttributeError):
            getattr(ctypes.CDLL(None), function)(*arguments)


def memory_bytes(groups: Path = GROUPS) -> int:
    """All memory of this device or container, or 0 if the system does not say."""
    if sys.platform == "win32":
        import psutil

        return int(psutil.virtual_memory().total)
    sizes = []
    with contextlib.suppress(ValueError, OSError):
        sizes.append(max(0, os.sysconf("SC_PHYS_PAGES")) * os.sysconf("SC_PAGE_SIZE"))
    for limit, _ in LIMITS:
        with contextlib.suppress(OSError, ValueError):
            sizes.append(int((groups / limit).read_text()))
    return min(sizes, default=0)


def free_bytes() -> int:
    """0 if the system does not say. macOS names only its whole memory, of which a part counts."""
    if sys.platform == "win32":
        import psutil

        return int(psutil.virtual_memory().available)
    for name, share in (("SC_AVPHYS_PAGES", 1.0), ("SC_PHYS_PAGES", 0.125)):
        with contextlib.suppress(ValueError, OSError):
            pages = os.sysconf(name)
            if pages >= 0:
                return int(share * pages * os.sysconf("SC_PAGE_SIZE"))
    return 0


def container_free_bytes(groups: Path = GROUPS) -> Iterator[int]:
    """What each limit of this container leaves."""
    for limit, used in LIMITS:
        with contextlib.suppress(OSError, ValueError):  # the text `max` means no limit
            yield int((groups / limit).read_text()) - int((groups / used).read_text())


def peak_bytes() -> int:
    """Peak resident memory since the program started.

    Uses the kernel's own counter where it exists, because getrusage includes the memory of the
    process that forked this one.
    """
    if sys.platform == "win32":
        import psutil

        return int(psutil.Process().memory_info().peak_wset)
    try:
        lines = STATUS.read_text("ascii").splitlines()
    except OSError:
        import resource

        unit_bytes = 1 if sys.platform == "darwin" else 1024
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * unit_bytes
    marks = (line.split() for line in lines if line.startswith("VmHWM:"))
    return next((int(words[1]) * 1024 for words in marks), 0)
