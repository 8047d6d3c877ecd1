"""Links between two members that cannot reach each other, relayed by a seed to which both are
linked.

A relayed link carries frames like any other. The two ends do the usual handshake on it, so the seed
sees only encrypted frames. If frames arrive faster than they are read, some are dropped. Encrypted
links tolerate this.
"""

import re
from collections.abc import Awaitable, Callable
from typing import Final

import trio

from gossipfl.errors import Unreachable
from gossipfl.transports.base import (
    Handler,
    Link,
    Reception,
    Traffic,
    Transport,
    check_frame,
)

WAITING_MAX: Final = 16
RELAYED_MAX: Final = 8
_ADDRESS: Final = re.compile(r"([0-9a-f]{16})\.([0-9a-f]{16})\.relay:[0-9]{1,5}")

Put = Callable[[bytes], bool]
Drain = Callable[[], Awaitable[None]]
Dial = Callable[[bytes, bytes], Awaitable[Link]]


def relay_address(member: bytes, seed: bytes) -> str:
    """The address of a member through a seed, from both ids."""
    return f"{member.hex()}.{seed.hex()}.relay:1"


def parse_relay_address(address: str) -> tuple[bytes, bytes] | None:
    """The ids (member, seed) in a relay address; None for other addresses."""
    found = _ADDRESS.fullmatch(address)
    return (bytes.fromhex(found[1]), bytes.fromhex(found[2])) if found else None


class RelayLink(Link):
    """One end of a relayed link.

    traffic: always zero, because the bytes are counted on the link to the seed.
    """

    def __init__(self, peer: str, put: Put, drain: Drain, closed: Callable[[], None]) -> None:
        """put, drain: send frames to the seed, like the methods of a Link. closed: called once
        when this end closes the link.
        """
        self.peer = peer
        self.traffic = Traffic()
        self._put = put
        self._drain = drain
        self._closed = closed
        self._ended: str | None = None
        self._coming, self._arrived = trio.open_memory_channel[bytes](WAITING_MAX)

    def put(self, frame: bytes) -> bool:
        check_frame(frame)
        if self._ended is not None:
            raise Unreachable(self._ended)
        return self._put(frame)

    async def drain(self) -> None:
        await self._drain()

    async def receive(self) -> bytes:
        try:
            return await self._arrived.receive()
        except trio.EndOfChannel, trio.ClosedResourceError:
            raise Unreachable(self._ended or f"{self.peer} is gone") from None

    def arrive(self, frame: bytes) -> bool:
        """A frame arrived from the seed. Returns False if it was dropped."""
        try:
            self._coming.send_nowait(frame)
        except trio.WouldBlock, trio.BrokenResourceError, trio.ClosedResourceError:
            return False
        return True

    def end(self, reason: str) -> None:
        """The seed has ended the link. Frames that have arrived can still be read."""
        if self._ended is None:
            self._ended = reason
            self._coming.close()

    async def aclose(self) -> None:
        if self._ended is None:
            self.end("closed here")
            self._closed()
        self._arrived.close()
        await trio.lowlevel.checkpoint()


class RelayTransport(Transport):
    """Adds relay addresses to another transport.

    through: opens a link from (member, seed). It is set when the node is linked to seeds.
    """

    def __init__(self, direct: Transport) -> None:
        self._direct = direct
        self._reception = Reception(RELAYED_MAX)
        self._on_link: Handler | None = None
        self.through: Dial | None = None

    async def dial(self, address: str) -> Link:
        named = parse_relay_address(address)
        if named is None:
            return await self._direct.dial(address)
        if self.through is None:
            raise Unreachable(f"{address}: this node has no link to a seed")
        return await self.through(*named)

    async def serve(
        self, on_link: Handler, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        self._on_link = on_link
        await self._direct.serve(on_link, task_status=task_status)

    async def host(self, link: Link) -> None:
        """Handle a link that another member has opened through a seed, like any accepted link."""
        if self._on_link is not None:
            await self._reception.host(link, self._on_link)
