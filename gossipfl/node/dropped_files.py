"""Passes on files that the operator copies into the state directory of a running node."""

from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Final

from attrs import define

from gossipfl.common.files import read_bytes
from gossipfl.data.cursors.files import Stamp
from gossipfl.errors import PeerError, StateError
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.file_watch import FileWatch
from gossipfl.runtime.observer import Observer

INTERVAL_S: Final = 10.0


@define(eq=False)
class DroppedFile:
    """A file that can appear or change at any time.

    limit: maximum length.
    take: uses the content. It raises PeerError or StateError if that is refused.
    stamp: of the newest content that was passed on.
    """

    path: Path
    limit: int
    take: Callable[[bytes], Awaitable[None]]
    stamp: Stamp | None = None

    async def look(self, run_blocking: RunBlocking) -> str:
        """Pass on new content. Returns why it was refused, or ""."""
        known = self.stamp
        try:
            self.stamp = Stamp.of(self.path.stat())
        except OSError:
            self.stamp = None
        try:
            if self.stamp not in (known, None):
                await self.take(await run_blocking(read_bytes, self.path, self.limit))
        except (PeerError, StateError) as error:
            return str(error)
        return ""


async def watch_dropped(
    files: Sequence[DroppedFile],
    run_blocking: RunBlocking,
    observer: Observer,
    *,
    has_events: bool = False,
) -> None:
    """Run until cancelled.  has_events: see `Environment.watches_files`."""
    paths = [file.path for file in files] if has_events else []
    with FileWatch(paths, INTERVAL_S) as watch:
        while True:
            await watch.wait()
            for file in files:
                if reason := await file.look(run_blocking):
                    observer.emit(f"{file.path.name}.refused", reason=reason)
