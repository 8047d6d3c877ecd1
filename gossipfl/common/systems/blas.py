"""Keeps the matrix products of a node that runs inside a program on one core.

They are small. With more threads, OpenBLAS lets all of them spin after each one, on the cores that
the program needs. Commands set OPENBLAS_NUM_THREADS instead, which a library must not.
"""

import os
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from importlib import import_module
from typing import Final, NamedTuple

# NumPy's wheels rename the functions. Distributions do not.
_NAMES: Final = (
    "scipy_openblas_{}_num_threads64_",
    "scipy_openblas_{}_num_threads",
    "openblas_{}_num_threads",
)


class Threads(NamedTuple):
    get: Callable[[], int]
    set: Callable[[int], object]


@cache
def find_threads() -> Threads | None:
    """None if NumPy has another library, or if the system does not show it, as Windows."""
    import ctypes

    with suppress(ImportError, OSError):
        library = ctypes.CDLL(import_module("numpy._core._multiarray_umath").__file__)
        for name in _NAMES:
            with suppress(AttributeError):
                return Threads(library[name.format("get")], library[name.format("set")])
    return None


class _OneThread:
    """OpenBLAS has one number for the whole process, so the program gets its own back at once."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._users = 0
        self._former = 1
        self._threads: Threads | None = None

    def __enter__(self) -> None:
        with self._lock:
            self._users += 1
            if self._users == 1:
                self._threads = None if "OPENBLAS_NUM_THREADS" in os.environ else find_threads()
                if self._threads is not None:
                    self._former = self._threads.get()
                    self._threads.set(1)

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._users -= 1
            # The program can have chosen another number meanwhile.
            if not self._users and self._threads is not None and self._threads.get() == 1:
                self._threads.set(self._former)


ONE_BLAS_THREAD: Final = _OneThread()
