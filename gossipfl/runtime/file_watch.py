"""Pauses between looks at files, which grow while Linux reports no change (inotify)."""

import ctypes
import math
import os
import struct
from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final, Self

import trio
from attrs import frozen

from gossipfl.common.systems import IS_LINUX
from gossipfl.common.trickle import Trickle
from gossipfl.runtime.environment import run_in_thread
from gossipfl.runtime.service import Run, wait_for_any

# Some changes have no event, so the looks never end.
LONGEST_S: Final = 600.0
# A watch begins at most once in this many intervals. Files that are often replaced are polled.
RETRY_INTERVALS: Final = 30
# From inotify.h: IN_MOVED_TO and IN_CREATE. Then also IN_MODIFY, IN_ATTRIB, IN_CLOSE_WRITE,
# IN_MOVED_FROM, IN_DELETE, IN_DELETE_SELF and IN_MOVE_SELF.
_ARRIVALS: Final = 0x180
_CHANGES: Final = 0xFCE
# IN_MOVE_SELF and IN_MASK_ADD, for the folders above a place.
_MOVES: Final = 0x20000800
# IN_MODIFY and IN_CLOSE_WRITE, after which a watch stays valid.
_WRITES: Final = 0xA
# `struct inotify_event`: watch, bits, and the length of the name that follows.
_EVENT: Final = struct.Struct("=iI4xI")
_READ_BYTES: Final = 16384
# File systems that no other computer changes, from magic.h: ext4, F2FS, Btrfs, XFS, UBIFS, FAT,
# tmpfs and overlay.
_LOCAL: Final = frozenset(
    (0xEF53, 0xF2F52010, 0x9123683E, 0x58465342, 0x24051905, 0x4D44, 0x01021994, 0x794C7630)
)
_STATFS_WORDS: Final = 64


@frozen
class _Watches:
    """descriptor: readable after an event.

    awaited: the names of the missing paths, by the watch of their folder.
    identities: of the watched places; see `_identity`.
    """

    descriptor: int
    awaited: dict[int, set[bytes]]
    identities: dict[bytes, tuple[int, int] | None]

    def take_events(self) -> int:
        """The bits of all events since the last call, without those about other files."""
        found = 0
        with suppress(BlockingIOError):
            events = os.read(self.descriptor, _READ_BYTES)  # any others keep it readable
            start = 0
            while start < len(events):
                watch, bits, length = _EVENT.unpack_from(events, start)
                start += _EVENT.size + length
                name = events[start - length : start].rstrip(b"\0")
                if not name or watch not in self.awaited or name in self.awaited[watch]:
                    found |= bits
        return found

    @property
    def are_misplaced(self) -> bool:
        return any(_identity(place) != known for place, known in self.identities.items())


class FileWatch:
    """Paces the looks at some files or folders, which need not exist. Use it in a `with` block.

    Without paths, and wherever a change could go unreported, each pause is `interval_s`.

    is_urgent: whether to compare sizes and times of the files in each interval of a long pause.
    That finds changes without an event, such as through a new hard link or a mount.
    """

    def __init__(
        self, paths: Iterable[Path], interval_s: float, *, is_urgent: bool = False
    ) -> None:
        self._is_urgent = is_urgent
        self._stamps: set[tuple[int, ...]] = set()  # from before the last look
        self._paths = tuple(paths)
        self._trickle = Trickle(interval_s, max(interval_s, LONGEST_S))
        self._watches: _Watches | None = None
        self._retry_s = -math.inf

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._close()

    def _close(self) -> None:
        self._trickle.reset()
        if self._watches is not None:
            os.close(self._watches.descriptor)
            self._watches = None

    async def wait(self, *wakers: Run, is_busy: bool = False, within_s: float = math.inf) -> None:
        """Wait at least for the interval, and at most that long after a change.

        wakers: each ends a long pause when it returns.
        is_busy: whether the next look is needed even without a change.
        within_s: seconds after which it is needed.
        """
        interval_s = self._trickle.shortest_s
        earliest_s = trio.current_time() + interval_s
        if is_busy:
            self._trickle.reset()
        elif self._watches is None:  # the next look finds what has changed before the watch began
            await self._open()
        else:
            self._trickle.double()
            if self._is_urgent:
                wakers = (*wakers, self._wait_for_other_stamps)
            with trio.move_on_after(max(0.0, min(self._trickle.pause_s, within_s))):
                await wait_for_any(self._wait_for_change, *wakers)
        await trio.sleep_until(earliest_s)
        self._take_change()  # the next look sees it
        if self._watches is not None and self._watches.are_misplaced:
            self._close()
        if self._is_urgent and self._watches is not None:
            self._stamps = _read_stamps(self._paths)

    async def _wait_for_other_stamps(self) -> None:
        while True:
            await trio.sleep(self._trickle.shortest_s)
            # Watched files are local. A thread would double the wake-ups.
            if _read_stamps(self._paths) != self._stamps:
                return

    async def _open(self) -> None:
        if self._paths and trio.current_time() >= self._retry_s:
            self._watches = await run_in_thread(_open_watches, self._paths)  # a mount can hang
            self._retry_s = trio.current_time() + RETRY_INTERVALS * self._trickle.shortest_s

    async def _wait_for_change(self) -> None:
        while self._watches is not None and not self._take_change():
            await trio.lowlevel.wait_readable(self._watches.descriptor)
        await trio.sleep(self._trickle.shortest_s / 2)  # lets the writer finish

    def _take_change(self) -> bool:
        events = 0 if self._watches is None else self._watches.take_events()
        if events & ~_WRITES:  # the path can lead to another file now
            self._close()
        elif events:
            self._trickle.reset()
        return bool(events)


def _read_stamps(paths: Iterable[Path]) -> set[tuple[int, ...]]:
    """Device, inode, size and change time of these files, and of the files in these folders."""
    files: list[Path] = []
    for path in paths:
        with suppress(OSError):
            files += path.iterdir() if path.is_dir() else [path]
    stamps: set[tuple[int, ...]] = set()
    for file in files:
        with suppress(OSError):
            status = file.stat()
            stamps.add((status.st_dev, status.st_ino, status.st_size, status.st_ctime_ns))
    return stamps


def _open_watches(paths: tuple[Path, ...]) -> _Watches | None:
    """None unless each change of the paths is certain to be reported."""
    if not IS_LINUX:
        return None
    with suppress(OSError):
        places = {path: os.fsencode(path if path.exists() else path.parent) for path in paths}
        if all(map(_is_local, places.values())) and all(map(_is_plain, paths)):
            return _add_watches(places)
    return None


def _add_watches(places: dict[Path, bytes]) -> _Watches | None:
    """None if the user's limit of watches is reached.  places: each path, or its folder."""
    descriptor: int = _libc().inotify_init1(os.O_CLOEXEC | os.O_NONBLOCK)
    if descriptor < 0:
        return None
    watches = _Watches(descriptor, {}, {place: _identity(place) for place in places.values()})
    for path, place in places.items():
        is_missing = place != os.fsencode(path)
        watch = _libc().inotify_add_watch(descriptor, place, _ARRIVALS if is_missing else _CHANGES)
        if watch < 0:
            os.close(descriptor)
            return None
        if is_missing:
            watches.awaited.setdefault(watch, set()).add(os.fsencode(path.name))
    for folder in {each for path in places for each in path.absolute().parents}:
        _libc().inotify_add_watch(descriptor, os.fsencode(folder), _MOVES)  # or else `_identity`
    return watches


def _identity(place: bytes) -> tuple[int, int] | None:
    """Device and inode. No event reports a mount, or the move of a folder that is not readable."""
    try:
        status = os.stat(place)
    except OSError:
        return None
    return status.st_dev, status.st_ino


def _is_local(place: bytes) -> bool:
    statfs = (ctypes.c_ulong * _STATFS_WORDS)()  # its first field is the type
    return _libc().statfs(place, statfs) == 0 and statfs[0] in _LOCAL


def _is_plain(path: Path) -> bool:
    """No event reports a change inside a subfolder, or the new target of a link."""
    if any(part.is_symlink() for part in (path, *path.parents)):
        return False
    if not path.is_dir():
        return True
    device = path.stat().st_dev
    with os.scandir(path) as entries:
        return all(_is_only_here(entry, device) for entry in entries)


def _is_only_here(entry: os.DirEntry[str], device: int) -> bool:
    """A folder gets no event for writes through another hard link, or to a mounted file."""
    status = entry.stat(follow_symlinks=False)
    return entry.is_file(follow_symlinks=False) and status.st_nlink == 1 and status.st_dev == device


@cache
def _libc() -> ctypes.CDLL:
    return ctypes.CDLL(None)
