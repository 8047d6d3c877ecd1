"""A member that breaks the protocol: its certificate is valid, and the test sends its frames."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Any

import trio

from gossipfl.errors import Unreachable
from gossipfl.protocol.wire.generation import marked_instance
from gossipfl.protocol.wire.messages import Hello, Message, Wish, decode, encode
from gossipfl.transports.base import Link
from gossipfl.transports.secure import SecureLink, secure_accept, secure_dial
from tests.simulation.cluster import Cluster
from tests.simulation.device import Device
from tests.simulation.readings import clouds

Secure = SecureLink[Any]


class Insider:
    """A device with a certificate and the cluster key, but without an agent."""

    def __init__(self, cluster: Cluster, name: str = "insider") -> None:
        self.device: Device = cluster.admit(name, clouds(cluster.rng, 4))
        self.served = 0
        self._transport = cluster.network.transport(self.device.address)
        instance = marked_instance(b"abc", self.device.credentials().certificate.public_key)
        self._hello = Hello(cluster.manifest.id, instance, 0, 2**32 - 1, Wish.LINK.value)

    @asynccontextmanager
    async def dial(self, target: Device) -> AsyncIterator[Secure]:
        """Yield an encrypted link on which no hello has been sent."""
        async with await self._transport.dial(target.address) as link:
            yield await secure_dial(link, self.device.credentials().for_handshake())

    @asynccontextmanager
    async def connect(self, target: Device) -> AsyncIterator[Secure]:
        """Yield a link on which both ends have sent their hello."""
        async with self.dial(target) as link:
            await self.greet(link)
            yield link

    async def greet(self, link: Secure) -> None:
        await link.send(encode(self._hello))
        assert isinstance(decode(await link.receive()), Hello)

    async def serve(
        self, frame: bytes, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        """On every incoming link, send a hello and this frame, then wait for the end of the
        link.
        """

        async def on_link(link: Link) -> None:
            self.served += 1
            secure = await secure_accept(link, self.device.credentials().for_handshake())
            await self.greet(secure)
            await secure.send(frame)
            await read_to_end(secure)

        await self._transport.serve(on_link, task_status=task_status)


async def send_all(link: Link, frames: list[bytes]) -> None:
    """Send all frames, or as many as the node accepts."""
    with suppress(Unreachable):
        for frame in frames:
            await link.send(frame)


async def read_to_end(link: Secure) -> list[Message]:
    """Return all messages that arrive until the node closes the link."""
    messages: list[Message] = []
    while True:
        try:
            messages.append(decode(await link.receive()))
        except Unreachable:
            return messages
