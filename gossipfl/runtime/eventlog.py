"""Writes events as JSON lines to a file of limited size, outside of the event loop."""

import json
from collections import deque
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

import trio

from gossipfl.common.files import keep_namesake
from gossipfl.common.inventory import note_written
from gossipfl.common.systems import system
from gossipfl.runtime.observer import Event

if TYPE_CHECKING:
    from gossipfl.runtime.environment import RunBlocking

# Events in memory. If more arrive before the next write, the oldest are dropped.
WAITING_MAX: Final = 10_000
# Seconds between two writes. Fewer writes spare flash cards.
FLUSH_S: Final = 5.0
# Events of every round. They wait for another event, or for this number of seconds.
FREQUENT: Final = frozenset(("round", "central.round"))
FREQUENT_S: Final = 900.0
FILE_BYTES_MAX: Final = 8 * 1024 * 1024


class EventLog:
    """A sink of the observer.

    When the file is full, it is renamed to `.1` and a new one begins.
    """

    def __init__(self, path: Path, run_blocking: "RunBlocking") -> None:
        self._path = path
        self._run_blocking = run_blocking
        self._waiting: deque[Event] = deque(maxlen=WAITING_MAX)
        self._has_events = trio.Event()

    def __call__(self, event: Event) -> None:
        self._waiting.append(event)
        if event.get("event") not in FREQUENT:
            self._has_events.set()

    async def run(self) -> None:
        """Writes until cancelled, and then writes the remaining events."""
        try:
            while True:
                with trio.move_on_after(FREQUENT_S):
                    await self._has_events.wait()
                await self._flush()
                await trio.sleep(FLUSH_S)
        finally:
            with trio.move_on_after(1, shield=True):
                await self._flush()

    async def sync(self) -> None:
        """Writes the waiting events now, so that they outlast a power cut."""
        await self._flush()
        await self._run_blocking(self._sync)

    def _sync(self) -> None:
        with suppress(OSError):
            system.sync_file(self._path)

    async def _flush(self) -> None:
        if self._waiting:
            self._has_events = trio.Event()
            lines = "".join(json.dumps(event) + "\n" for event in self._waiting)
            self._waiting.clear()
            await self._run_blocking(self._append, lines)

    def _append(self, lines: str) -> None:
        keep_namesake(self._path)
        try:
            with self._path.open("a+b", buffering=0) as file:
                if not file.tell():
                    note_written(self._path)
                is_full = file.tell() > FILE_BYTES_MAX
                if not is_full:
                    # After a power cut, half a line must not spoil the next event.
                    file.seek(max(0, file.tell() - 1))
                    last = file.read(1)
                    file.write((lines if last in (b"", b"\n") else "\n" + lines).encode())
            if is_full:
                keep_namesake(former_log(self._path))
                note_written(former_log(self._path))
                system.replace(self._path, former_log(self._path))
                self._append(lines)
        except OSError:
            # A full disk must not stop the node. The journal reports it.
            return


def former_log(path: Path) -> Path:
    """The full log that the present one has replaced."""
    return path.with_name(path.name + ".1")
