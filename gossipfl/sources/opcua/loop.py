"""Runs the calls of asyncua in an asyncio loop of their own, and translates their errors."""

import asyncio
import logging
import socket
import threading
from collections.abc import AsyncIterator, Coroutine
from contextlib import asynccontextmanager, suppress
from typing import Any, Final

import trio
from asyncua import ua

from gossipfl.errors import PeerError, RemoteProtocolError, Unreachable

END_S: Final = 2.0

logging.getLogger("asyncua").addHandler(logging.NullHandler())


class Refused(PeerError):
    """The server answered with a bad status.  status: such as "BadTooManyOperations"."""

    def __init__(self, status: str) -> None:
        super().__init__(f"the server answers {status}; its log may say why")
        self.status = status


class Closed(Unreachable):
    """The server has closed the connection."""


class Loop:
    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop

    async def call[Result](self, call: Coroutine[Any, Any, Result]) -> Result:
        """Raises PeerError for any error, since asyncua raises all kinds for invalid messages."""
        done = trio.Event()
        token = trio.lowlevel.current_trio_token()

        def wake(_: object) -> None:
            with suppress(trio.RunFinishedError):
                token.run_sync_soon(done.set)

        future = asyncio.run_coroutine_threadsafe(call, self._loop)
        future.add_done_callback(wake)
        try:
            await done.wait()
        finally:
            future.cancel()
        error = ConnectionResetError() if future.cancelled() else future.exception()
        if error is not None:
            raise _translated(error) from None
        return future.result()


@asynccontextmanager
async def open_loop() -> AsyncIterator[Loop]:
    loop = asyncio.new_event_loop()
    # A lost connection also fails background tasks. The next call reports it.
    loop.set_exception_handler(lambda *_: None)
    end = asyncio.Event()

    def run() -> None:
        with asyncio.Runner(loop_factory=lambda: loop) as runner:
            runner.run(end.wait())

    thread = threading.Thread(target=run, name="opcua", daemon=True)
    thread.start()
    try:
        yield Loop(loop)
    finally:
        loop.call_soon_threadsafe(end.set)
        with trio.CancelScope(shield=True):
            await trio.to_thread.run_sync(thread.join, END_S)


def _translated(error: BaseException) -> PeerError:
    if isinstance(error, ua.UaStatusCodeError):
        return Refused(ua.StatusCode(error.code).name)
    if isinstance(error, socket.gaierror):
        return Unreachable("the host name is not known; check it, or use the IP address")
    if isinstance(error, TimeoutError):
        return Unreachable("no answer; check host, port and firewall, or add timeout=30")
    if isinstance(error, ConnectionError) and not isinstance(error, ConnectionRefusedError):
        return Closed("the server closed the connection; check that it runs and speaks OPC UA")
    if isinstance(error, OSError):
        return Unreachable("no connection; check host and port, and that the OPC UA server is on")
    return RemoteProtocolError(
        f"the server's answer is no valid OPC UA ({type(error).__name__}); check the port"
    )
