"""Replaces inotify for nodes in one process. A user has too few instances of it for 200 nodes."""

import os
from collections.abc import Collection
from pathlib import Path
from typing import Final
from weakref import WeakSet

IN_MODIFY: Final = 0x2


class Watch:
    """Its user closes the descriptor, and then drops the object."""

    are_misplaced = False

    def __init__(self, paths: Collection[Path]) -> None:
        self.paths = paths
        self.descriptor = os.eventfd(0, os.EFD_NONBLOCK)

    def take_events(self) -> int:
        try:
            os.eventfd_read(self.descriptor)
        except BlockingIOError:
            return 0
        return IN_MODIFY


class Watches:
    """They report only the writes of which they are told."""

    def __init__(self) -> None:
        self._open = WeakSet[Watch]()

    def open(self, paths: Collection[Path]) -> Watch:
        watch = Watch(paths)
        self._open.add(watch)
        return watch

    def report_write(self, file: Path) -> None:
        for watch in self._open:
            if file in watch.paths:
                os.eventfd_write(watch.descriptor, 1)
