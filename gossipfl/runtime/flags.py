"""Events that can end a block. `wait_for_any` starts a task for each, which costs as much as
training a small model.
"""

from collections.abc import Iterator
from contextlib import contextmanager

import trio


class Flag:
    """A `trio.Event` for `until_set`.  scopes: of the blocks that it ends."""

    def __init__(self) -> None:
        self.scopes: list[trio.CancelScope] = []
        self._event = trio.Event()

    def is_set(self) -> bool:
        return self._event.is_set()

    def set(self) -> None:
        self._event.set()
        for scope in self.scopes:
            scope.cancel()

    async def wait(self) -> None:
        await self._event.wait()


@contextmanager
def until_set(*flags: Flag) -> Iterator[None]:
    """Cancel the block as soon as one of these flags is set."""
    with trio.CancelScope() as scope:
        for flag in flags:
            flag.scopes.append(scope)
            if flag.is_set():
                scope.cancel()
        try:
            yield
        finally:
            for flag in flags:
                flag.scopes.remove(scope)
