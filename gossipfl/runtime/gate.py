"""Holds requests back while a node replaces the agent that serves them."""

from collections.abc import Awaitable, Callable
from typing import Final

import trio

# Makes a call when an agent can serve it, and returns its reply.
WhenReady = Callable[[Callable[[], Awaitable[object]]], Awaitable[object]]
# Seconds that a request waits for the next agent. Local clients give up after a minute.
WAIT_S: Final = 50.0


class Gate:
    """It begins closed."""

    def __init__(self) -> None:
        self._opened = trio.Event()
        self._served: dict[trio.CancelScope, trio.Event] = {}

    @property
    def is_open(self) -> bool:
        return self._opened.is_set()

    def open(self) -> None:
        self._opened.set()

    async def close(self, patience_s: float = 0.0) -> None:
        """Returns when no request is being served. Those that take longer are cancelled."""
        if self._opened.is_set():
            self._opened = trio.Event()
        for scope in self._served:
            scope.deadline = trio.current_time() + patience_s
        for ended in [*self._served.values()]:
            await ended.wait()

    async def serve[T](self, request: Callable[[], Awaitable[T]], refusal: T) -> T:
        """The result of the request, or the refusal if the gate stays closed or cancels it."""
        with trio.CancelScope() as scope:
            if not self._opened.is_set():  # most requests are spared the timer
                scope.deadline = trio.current_time() + WAIT_S
                while not self._opened.is_set():
                    await self._opened.wait()
                scope.deadline = float("inf")
            self._served[scope] = trio.Event()
            try:
                return await request()
            finally:
                self._served.pop(scope).set()
        return refusal
