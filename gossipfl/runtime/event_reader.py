"""Reads the event log of a node, also while the node writes it."""

import json
import os
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, BinaryIO, Final

from gossipfl.errors import StateError
from gossipfl.runtime.eventlog import former_log

# Longest line that is read, so that a damaged file without line ends needs little memory.
LINE_BYTES_MAX: Final = 64 * 1024
# Later times are damage. Python's calendar ends at 2.5e11.
_TIME_MAX_S: Final = 1e11


class EventReader:
    """The events of a log, oldest first, and then those that the node adds.

    It changes nothing. Damaged lines, such as the last one after a power cut, are left out.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        # The file that was read last, and the bytes that were read. The node renames a full log,
        # so its name can change.
        self._inode: int | None = None
        self._offset = 0

    def read(self) -> Iterator[dict[str, Any]]:
        """The events since the last call.

        Raises StateError if there is no log, or if this user cannot read it.
        """
        exists = False
        for path in (former_log(self._path), self._path):
            try:
                with path.open("rb") as file:
                    exists = True
                    yield from self._continue(file, is_former=path != self._path)
            except FileNotFoundError:
                continue
            except OSError as error:
                raise StateError(f"cannot read {path}: {error.strerror}") from None
        if not exists:
            raise StateError(
                f"no node has run in {self._path.parent}, which has no event log. Name the "
                "directory of a node with --state"
            )

    def _continue(self, file: BinaryIO, *, is_former: bool) -> Iterator[dict[str, Any]]:
        inode = os.fstat(file.fileno()).st_ino
        if inode == self._inode:
            file.seek(self._offset)
        elif is_former and self._inode is not None:
            return  # it was read before
        yield from _events(file)
        self._offset = file.tell()
        self._inode = inode


def _events(file: BinaryIO) -> Iterator[dict[str, Any]]:
    start = file.tell()
    while line := file.readline(LINE_BYTES_MAX):
        if not line.endswith(b"\n") and len(line) < LINE_BYTES_MAX:
            file.seek(start)  # the node has not written the rest
            return
        start += len(line)
        event = _decode(line)
        if event is not None:
            yield event


def _decode(line: bytes) -> dict[str, Any] | None:
    try:
        event = json.loads(line)
        if isinstance(event["event"], str) and 0 <= event["time_s"] < _TIME_MAX_S:
            return dict(event)
    except ValueError, TypeError, KeyError, RecursionError:
        pass
    return None


def day_of(time_s: float) -> str:
    """The local day of an event, as notes are grouped."""
    return time.strftime("%Y-%m-%d", time.localtime(time_s))
