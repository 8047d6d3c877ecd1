"""Accepts links over WebSocket, forwarded by a web server that handles TLS."""

from contextlib import suppress
from functools import partial
from typing import Final

import trio

from gossipfl.common.systems.forks import withhold
from gossipfl.errors import Unreachable
from gossipfl.transports.address import format_address, parse_address
from gossipfl.transports.base import Handler, Link, Reception, Traffic
from gossipfl.transports.tcp import TcpStream, listen, local_host
from gossipfl.transports.web.websocket import WebSocketLink

# Seconds for the HTTP request. Web servers forward it only when it is complete.
REQUEST_S: Final = 5.0
# Proxies close idle connections, most after 60 s, some after 50 s. With this interval, a link is
# never idle for more than 40 s.
PING_S: Final = 20.0
# Name for logs. The address of the connection is that of the web server, not of the peer.
PEER: Final = "a peer behind the web server"


class WebServer:
    """Accepts links on one address.

    links_max: maximum number of links, including those whose HTTP request has not arrived.
    """

    def __init__(self, address: str, links_max: int) -> None:
        self._place = parse_address(address)
        self._reception = Reception(links_max)

    async def serve(
        self, on_link: Handler, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        listeners = await listen(*self._place, "--listen-web")

        async def accept(connection: trio.SocketStream) -> None:
            stream = TcpStream(withhold(connection))
            local = local_host(connection)
            link = WebSocketLink(stream, PEER, local, Traffic(), dialled=False)
            await self._reception.host(link, partial(_serve, link, on_link))

        task_status.started(format_address(*listeners[0].socket.getsockname()[:2]))
        await trio.serve_listeners(accept, listeners)


async def _serve(web: WebSocketLink, on_link: Handler, link: Link) -> None:
    with trio.fail_after(REQUEST_S):
        await web.accept()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(keep_in_use, web)
        await on_link(link)
        nursery.cancel_scope.cancel()


async def keep_in_use(link: WebSocketLink) -> None:
    """Send pings on an idle link until it ends."""
    with suppress(Unreachable):  # the receiving task raises it too
        while True:
            await trio.sleep(PING_S)
            link.ping()
