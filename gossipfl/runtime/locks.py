"""A lock for paths on which a turn of the event loop costs as much as the work."""

import trio


class QuickLock:
    """Like `trio.Lock` in `async with`, but other tasks run first only if it is taken."""

    def __init__(self) -> None:
        self._lock = trio.Lock()

    async def __aenter__(self) -> None:
        await trio.lowlevel.checkpoint_if_cancelled()
        try:
            self._lock.acquire_nowait()
        except trio.WouldBlock:
            await self._lock.acquire()

    async def __aexit__(self, *_: object) -> None:
        self._lock.release()
