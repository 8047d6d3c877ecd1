"""Locks that end with their process.

A `Lock` is a named object of the system, which exists while a process has it open. A lock file
would keep its folder from being renamed or erased, which commands do while they have the lock.
"""

import errno
import msvcrt
import os
from pathlib import Path
from typing import IO, Any, Final

import pywintypes
import win32api
import win32con
import win32event
import win32file
import winerror

from gossipfl.common.systems.windows.files import os_errors
from gossipfl.common.systems.windows.privacy import open_private

# The upper half of the offset of the locked byte. No program can read it, so it is beyond all data.
_FAR: Final = 1 << 30


def lock_open_file(file: IO[Any]) -> None:
    try:
        win32file.LockFile(msvcrt.get_osfhandle(file.fileno()), 0, _FAR, 1, 0)
    except pywintypes.error as error:
        if error.winerror == winerror.ERROR_LOCK_VIOLATION:
            raise _taken() from None
        with os_errors():
            raise


class Lock:
    def __init__(self, path: Path, *, is_folder: bool) -> None:
        if not is_folder:
            os.close(open_private(path, os.O_RDWR | os.O_CREAT))
        name = _name_of(path)
        try:
            with os_errors():
                handle = win32event.CreateMutex(None, False, name)
                is_taken = win32api.GetLastError() == winerror.ERROR_ALREADY_EXISTS
        except PermissionError:  # another user has it
            raise _taken() from None
        if is_taken:
            handle.Close()
            raise _taken()
        self._handle: int | None = handle.Detach()  # or it would end with this object

    def release(self) -> None:
        if self._handle is not None:
            win32api.CloseHandle(self._handle)
            self._handle = None


def is_locked(folder: Path) -> bool:
    try:
        win32event.OpenMutex(win32con.SYNCHRONIZE, False, _name_of(folder)).Close()
    except pywintypes.error as error:
        return bool(error.winerror == winerror.ERROR_ACCESS_DENIED)
    return True


def _name_of(path: Path) -> str:
    status = path.stat()
    volume = (
        status.st_dev & 0xFFFFFFFF
    )  # as in release 0.11, whose nodes have to find the same name
    return f"Global\\gossipfl-lock-{volume}-{status.st_ino}"


def _taken() -> BlockingIOError:
    return BlockingIOError(errno.EAGAIN, "another process has the lock")
