"""A connection to an MQTT broker: received packets, and a queue of packets to send."""

import ssl
from collections import deque
from collections.abc import Callable
from typing import Final

import trio

from gossipfl.errors import PeerError, Unreachable
from gossipfl.protocol.devices.mqtt import (
    PING,
    Packet,
    PacketReader,
    Published,
    Subscribed,
    subscribe,
)

# Seconds. The broker closes the connection if it receives nothing for 1.5 times this period.
KEEP_ALIVE_S: Final = 60
# Packets in the send queue. `post` waits while it is full, so a broker that reads nothing cannot
# make the gateway buffer without limit.
WAITING_MAX: Final = 64
READ_BYTES: Final = 16_384
# OpenSSL's X509_V_ERR_HOSTNAME_MISMATCH and X509_V_ERR_IP_ADDRESS_MISMATCH.
_WRONG_NAME: Final = (62, 64)
# Its X509_V_ERR_CERT_NOT_YET_VALID and X509_V_ERR_CERT_HAS_EXPIRED.
_WRONG_TIME: Final = (9, 10)


class NotTrusted(PeerError):
    """The broker's certificate is not valid for this client."""

    def __init__(self, cause: ssl.SSLCertVerificationError) -> None:
        reason = cause.verify_message.rstrip(".")
        super().__init__(f"the broker's certificate is not valid: {reason}")
        self._code = cause.verify_code

    def remedy(self, for_name: str, for_authority: str) -> str:
        """The advice that fits the fault. The arguments name the caller's own options."""
        if self._code in _WRONG_NAME:
            return for_name
        if self._code in _WRONG_TIME:
            return "check the clock of this device, or renew the certificate"
        return for_authority


class BrokerSession:
    """stream: connected to the broker; `run` closes it at its end.
    packet_bytes_max: longer packets are skipped.
    refused: patterns of `subscribe` that the broker has not permitted.
    """

    def __init__(self, stream: trio.abc.Stream, packet_bytes_max: int) -> None:
        self.stream = stream
        self._reader = PacketReader(packet_bytes_max)
        self._packets = deque[Packet]()
        self._received_any = False
        self.refused = list[str]()
        self._unanswered = dict[int, str]()
        # One task writes the queue. A caller of `post` can be cancelled by its timeout, and half a
        # packet would make the rest of the stream unreadable.
        self._outgoing, self._queue = trio.open_memory_channel[bytes](WAITING_MAX)

    @property
    def is_waiting(self) -> bool:
        """Whether a subscription has no reply yet."""
        return bool(self._unanswered)

    @property
    def skipped(self) -> int:
        """The number of packets that were too long."""
        return self._reader.skipped

    async def send(self, content: bytes) -> None:
        """Sends at once; only before `run`. Raises the same exceptions as `receive`."""
        try:
            await self.stream.send_all(content)
        except trio.BrokenResourceError as error:
            raise _reason(error) from None

    async def receive(self) -> Packet:
        """The next packet.

        Raises Unreachable, NotTrusted, or RemoteProtocolError if the bytes are not MQTT.
        """
        while not self._packets:
            try:
                content = await self.stream.receive_some(READ_BYTES)
            except trio.BrokenResourceError as error:
                raise _reason(error) from None
            if not content:
                raise Unreachable("the broker closed the connection")
            self._received_any = True
            self._packets.extend(self._reader.feed(bytes(content)))
        return self._packets.popleft()

    async def subscribe_first(self, pattern: str, handle: Callable[[Published], None]) -> bool:
        """Subscribes before `run`, and returns whether the broker permits it.

        `handle` gets the messages that precede the reply. Raises the same exceptions as `receive`.
        """
        await self.send(subscribe(pattern))
        while not isinstance(packet := await self.receive(), Subscribed):
            if isinstance(packet, Published):
                handle(packet)
        return packet.granted

    async def post(self, content: bytes) -> None:
        """Queues a packet; only during `run`.

        Waits while the queue is full. Raises Unreachable after `run` has ended.
        """
        try:
            await self._outgoing.send(content)
        except trio.BrokenResourceError, trio.ClosedResourceError:
            raise Unreachable("the connection to the MQTT broker was lost") from None

    async def subscribe(self, pattern: str) -> None:
        """Like `post`, for a subscription. It does not wait for the reply."""
        packet_id = max(self._unanswered, default=0) + 1
        self._unanswered[packet_id] = pattern
        await self.post(subscribe(pattern, packet_id))

    def _note(self, reply: Subscribed) -> None:
        pattern = self._unanswered.pop(reply.packet_id, None)
        if pattern is not None and not reply.granted:
            self.refused.append(pattern)

    async def run(self, handle: Callable[[Published], None]) -> PeerError:
        """Receives and sends until the connection ends; returns the reason.

        `handle` gets each message.
        """
        lost = list[PeerError]()
        try:
            async with self._outgoing, self._queue, trio.open_nursery() as nursery:
                nursery.start_soon(self._write)
                nursery.start_soon(self._probe)
                while True:
                    packet = self._packets.popleft() if self._packets else await self.receive()
                    if isinstance(packet, Published):
                        handle(packet)
                    elif isinstance(packet, Subscribed):
                        self._note(packet)
        except* PeerError as group:
            lost += [error for error in group.exceptions if isinstance(error, PeerError)]
        finally:
            await trio.aclose_forcefully(self.stream)
        return lost[0]

    async def _write(self) -> None:
        async for content in self._queue:
            await self.send(content)

    async def _probe(self) -> None:
        """Sends pings. TCP alone reports a vanished broker only after minutes, or never."""
        while True:
            self._received_any = False
            await self.post(PING)
            await trio.sleep(KEEP_ALIVE_S / 2)
            if not self._received_any:
                raise Unreachable(f"the broker sent nothing for {KEEP_ALIVE_S // 2} s")


def _reason(error: trio.BrokenResourceError) -> PeerError:
    cause = error.__cause__
    if isinstance(cause, ssl.SSLCertVerificationError):
        return NotTrusted(cause)
    if isinstance(cause, ssl.SSLError):
        return Unreachable(f"TLS with the broker failed: {cause.reason}")
    return Unreachable("the connection to the broker broke off")
