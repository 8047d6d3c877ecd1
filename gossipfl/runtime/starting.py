"""Settings of Python's garbage collector for processes that run long."""

import atexit
import gc
import linecache
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from importlib.util import find_spec
from pathlib import Path
from typing import Final

# New objects between two searches for reference cycles, about 1 MB. With 700, which is Python's
# default, long-lived records would be searched far too often.
GC_THRESHOLD: Final = 10_000


_NEVER: Final = 1 << 30
_USUAL: Final = gc.get_threshold()[1:]


@contextmanager
def undisturbed_start() -> Iterator[None]:
    """Searches only new objects for cycles in this block, and excludes its objects afterwards.

    A start creates several hundred thousand objects that stay, such as modules, classes and
    kernels. Searching them repeatedly costs much of a node's start, and later delays every frame.
    """
    gc.set_threshold(GC_THRESHOLD, _NEVER, _NEVER)
    try:
        yield
    finally:
        gc.collect(0)  # or the newest cycles would stay, too
        gc.freeze()
        gc.set_threshold(GC_THRESHOLD, *_USUAL)


@contextmanager
def lasting_imports() -> Iterator[None]:
    """Searches only new objects for cycles in this block, and excludes its objects afterwards.

    Nearly all objects of imports stay. But attrs builds each class with slots twice, and the
    first copies are several MB of cycles.
    """
    thresholds = gc.get_threshold()
    gc.set_threshold(GC_THRESHOLD, _NEVER, _NEVER)
    try:
        yield
    finally:
        forget_sources()
        gc.collect(0)
        gc.freeze()
        gc.set_threshold(*thresholds)


def spare_collections() -> None:
    """Lets a program search for cycles rarely, and not at its exit, which frees them anyway."""
    gc.set_threshold(GC_THRESHOLD)
    atexit.register(gc.freeze)


def forget_sources() -> None:
    """Free the source text of the methods that `attrs` has generated, which is 1 MB.

    Only tracebacks show it.
    """
    linecache.clearcache()


def keep_kernels_in(state: Path) -> None:
    """Add a place for compiled kernels, for services without another writable one.

    Must be called before kernels are imported.
    """
    from gossipfl.kernels.toolchain import cache

    cache.add_place(state / "kernels")


def look_for_numba() -> None:
    """With an empty cache, try Numba in another process. In this one it would keep 60 MB.

    Must be called before kernels are imported. If it fails, they find the reason.
    """
    from gossipfl.kernels.toolchain import NO_COMPILER, cache, packaged

    if packaged.level() or cache.is_filled() or os.environ.get(NO_COMPILER) or not sys.executable:
        return
    import subprocess

    command = sys.executable, "-P", "-c", "import numba"
    variables = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    with suppress(ImportError, OSError, subprocess.CalledProcessError):
        if find_spec("numba") is not None:
            subprocess.run(command, env=variables, input=b"", capture_output=True, check=True)
            cache.can_be_filled = True
