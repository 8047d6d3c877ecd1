"""Adds links through web servers to another transport."""

from collections.abc import Sequence
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

import trio

from gossipfl.transports.base import LINKS_MAX, Handler, Link, Transport
from gossipfl.transports.web.address import parse_web_address

if TYPE_CHECKING:
    from gossipfl.transports.web.client import WebClient


class WebTransport(Transport):
    """Opens `wss://` and `ws://` addresses itself, and passes all others to `direct`.

    HTTP and TLS are imported on first use, which saves memory on nodes that do not need them.
    """

    def __init__(
        self,
        direct: Transport,
        listen: str | None = None,
        authority: Path | None = None,
        links_max: int = LINKS_MAX,
    ) -> None:
        """listen: `host:port` to which web servers forward links. links_max: maximum number of
        these.
        authority: PEM file with the authorities to trust instead of the system's.
        Raises ConfigError if the file contains none.
        """
        self._direct = direct
        self._listen = listen
        self._links_max = links_max
        self._authority = authority
        if authority is not None:
            _ = self._client

    @cached_property
    def _client(self) -> "WebClient":
        from gossipfl.transports.web.client import WebClient

        return WebClient(self._authority)

    def listeners(self) -> Sequence[trio.socket.SocketType]:
        return self._direct.listeners()

    async def dial(self, address: str) -> Link:
        named = parse_web_address(address)
        if named is None:
            return await self._direct.dial(address)
        return await self._client.dial(address, named)

    async def serve(
        self, on_link: Handler, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        """See Transport.serve. `task_status` gets the address of `direct`."""
        async with trio.open_nursery() as nursery:
            if self._listen is not None:
                from gossipfl.transports.web.server import WebServer

                server = WebServer(self._listen, self._links_max)
                await nursery.start(server.serve, on_link)
            await self._direct.serve(on_link, task_status=task_status)
