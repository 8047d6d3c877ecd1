"""The interface to the network: links carry frames, transports create links.

Callers set the time limits with `trio.fail_after`, so there are none here. Errors of sockets and of
trio's streams are translated here: PeerError is a fault of the peer, ConfigError one of this node's
settings.
"""

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext

import trio
from attrs import define

from gossipfl.errors import LocalProtocolError, PeerError

FRAME_MAX = 65535
PREFIX_BYTES = 2
# Headers of IPv4 and TCP in each packet, with the usual time stamps, and what a packet holds.
HEADER_BYTES = 52
PACKET_BYTES = 1400
LINKS_MAX = 64


@define
class Traffic:
    """Bytes and frames of one link. Length prefixes are counted, IP and TCP headers are not."""

    sent_bytes: int = 0
    received_bytes: int = 0
    sent_frames: int = 0
    received_frames: int = 0

    @property
    def line_bytes(self) -> int:
        """Approximate bytes on the line in one direction, with the headers of packets.

        Each frame begins a packet. A received answer is acknowledged by a packet of its own, and a
        request by the packet with its answer.
        """
        packets = self.sent_frames + self.sent_bytes // PACKET_BYTES
        acknowledgements = self.received_frames // 2 + self.received_bytes // (2 * PACKET_BYTES)
        return self.sent_bytes + HEADER_BYTES * (packets + acknowledgements)


class Link(trio.abc.AsyncResource):
    """Carries whole frames of 1 to FRAME_MAX bytes in both directions to one peer.

    Several tasks may send at the same time, but only one may receive.
    peer: the peer's address for logs. It is not authenticated.
    local: the address of this device that the link depends on, or empty.
    traffic: counters, updated continuously.
    socket: the TCP socket below it, if there is one.
    has_heartbeat: whether it sends packets while it carries no frames.
    """

    peer: str
    local: str = ""
    traffic: Traffic
    socket: trio.socket.SocketType | None = None
    has_heartbeat: bool = False

    @abstractmethod
    def put(self, frame: bytes) -> bool:
        """Queue a frame. Returns whether all queued frames have been sent.

        If not, the caller must await `drain`, because nothing else limits the queue.
        Raises Unreachable if the link is known to have ended.
        """

    @abstractmethod
    async def drain(self) -> None:
        """Wait until all queued frames have been sent. Raises Unreachable. Cancelling it loses
        nothing.
        """

    async def send(self, frame: bytes) -> None:
        """Send a frame, and wait until it has been sent. Raises Unreachable."""
        if not self.put(frame):
            await self.drain()

    def collecting(self) -> AbstractAsyncContextManager[None]:
        """Short frames of this block can share a packet, which saves its headers.

        They leave at the end of the block, or before `receive` waits. If the block raises, they
        can be lost. Raises Unreachable.
        """
        return nullcontext()

    @abstractmethod
    async def receive(self) -> bytes:
        """Wait for the next frame.

        Raises Unreachable if the link has ended, also if the peer closed it regularly. Raises
        RemoteProtocolError for an invalid frame, after which the link cannot be used. Cancelling it
        loses nothing.
        """


Handler = Callable[[Link], Awaitable[None]]


class Transport(ABC):
    """A way to reach peers."""

    @abstractmethod
    async def dial(self, address: str) -> Link:
        """Open a link to `address`. Raises Unreachable, or ConfigError if it is not a valid
        address.
        """

    @abstractmethod
    async def serve(
        self, on_link: Handler, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        """Accept links until cancelled. `task_status` gets the address on which it listens.

        Each accepted link is closed when its `on_link` returns. A PeerError or a timeout
        (trio.TooSlowError) in `on_link` ends only that link. Any other exception is a bug and ends
        the program.
        """

    def listeners(self) -> Sequence[trio.socket.SocketType]:
        """The sockets on which `serve` accepts links from other devices."""
        return ()


class Reception:
    """Manages accepted links: limits their number, handles their faults, and closes them."""

    def __init__(self, links_max: int = LINKS_MAX) -> None:
        self._links_max = links_max
        self._open = 0

    async def host(self, link: Link, on_link: Handler) -> None:
        """Run `on_link`, then close the link. Above the limit it is closed at once, so that the
        peer can try another node.
        """
        async with link:
            if self._open >= self._links_max:
                return
            self._open += 1
            try:
                await on_link(link)
            except* PeerError, trio.TooSlowError:  # nurseries raise exception groups
                pass
            finally:
                self._open -= 1


def check_frame(frame: bytes, frame_max: int = FRAME_MAX) -> None:
    """Raises LocalProtocolError if the frame has an invalid length."""
    if not 1 <= len(frame) <= frame_max:
        raise LocalProtocolError(f"a frame has 1 to {frame_max} bytes, not {len(frame)}")
