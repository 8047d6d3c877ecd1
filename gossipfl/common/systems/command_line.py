"""Changes what the list of processes shows of this process."""

import ctypes
import os
import sys
from collections.abc import Sequence
from contextlib import suppress

from gossipfl.common.systems import IS_LINUX, IS_WINDOWS


def overwrite_arguments(shown: Sequence[bytes]) -> None:
    """Replace each word of `sys.argv[1:]` in that list by one of the same length.

    The system reads them from this process's memory. Python keeps copies, which do not change.
    Windows needs nothing, because it shows arguments only to their user and to administrators.
    """
    if IS_WINDOWS:
        return
    given = [*map(os.fsencode, sys.argv[1:])]
    with suppress(AttributeError, ValueError):  # another C library
        address = _first_argument()
        interpreter = sys.orig_argv[: -len(given)]
        for _ in interpreter:
            address += len(ctypes.string_at(address)) + 1
        for old, new in zip(given, shown, strict=True):
            if ctypes.string_at(address) != old:  # a program has changed `sys.argv`
                return
            ctypes.memmove(address, new, len(old))
            address += len(old) + 1


def _first_argument() -> int:
    """The address of C's `argv[0]`. The other arguments follow it, each after a zero byte."""
    library = ctypes.CDLL(None)
    if IS_LINUX:
        return ctypes.c_size_t.in_dll(library, "program_invocation_name").value
    library._NSGetArgv.restype = ctypes.POINTER(ctypes.POINTER(ctypes.c_size_t))
    return int(library._NSGetArgv()[0][0])
