"""Relayed links: their ends in every node, and the forwarding between them in seeds.

A seed forwards frames between two members that it is linked to. It cannot read them, since they
are encrypted from end to end. Links, waiting frames and bytes per minute are bounded.
"""

from contextlib import suppress
from typing import Final

import trio
from attrs import define, frozen

from gossipfl.errors import PeerError, RemoteProtocolError, Unreachable
from gossipfl.gossip.links.knocks import Knocks
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.protocol.invitations.passing import RELAY_NUMBER
from gossipfl.protocol.membership.records import Id, id_of
from gossipfl.protocol.membership.token_bucket import TokenBucket
from gossipfl.protocol.wire.messages import Message
from gossipfl.protocol.wire.relay import RelayClose, RelayFrame, RelayOpen
from gossipfl.runtime.context import Context
from gossipfl.transports.base import Link
from gossipfl.transports.relay import WAITING_MAX, RelayLink, RelayTransport, relay_address

# Relayed links are numbered from 1 to this.
NUMBER_MAX: Final = RELAY_NUMBER - 1
# Limits of one seed: relayed links, those that one member opened, and bytes a minute on each.
PAIRS_MAX: Final = 64
PAIRS_OF_ONE_MAX: Final = 8
# The same for all viewers together. They link to all members, but receive little.
VIEWED_MAX: Final = 1024
MINUTE_BYTES_MAX: Final = 4 * 1024 * 1024
MINUTE_S: Final = 60.0

RelayMessage = RelayOpen | RelayFrame | RelayClose


@frozen
class End:
    """One end of a relayed link, at a neighbour.  ours: this node chose the number."""

    neighbour: Neighbour
    number: int
    ours: bool

    @property
    def key(self) -> tuple[Id, int, bool]:
        return self.neighbour.id, self.number, self.ours


@define(eq=False)
class Passage:
    """One direction through a seed: frames from one end queue in `waiting` and leave at `to`."""

    source: End
    to: End
    opened_by: Id
    bucket: TokenBucket
    waiting: trio.MemorySendChannel[bytes]


class Relaying:
    """Relayed links of one node.

    transport: the device's transport, which can also dial members through a seed.
    knocks: passes invited devices on, in every node.
    """

    def __init__(self, context: Context, mesh: Mesh) -> None:
        self.knocks = Knocks(context, mesh)
        self.transport = RelayTransport((context.daily_limit or context.environment).transport)
        self._own = id_of(context.own_key)
        self._is_seed = context.is_seed
        self._mesh = mesh
        self._find = mesh.find
        self._observer = context.observer
        self._ends: dict[tuple[Id, int, bool], tuple[End, RelayLink]] = {}
        self._passages: dict[tuple[Id, int, bool], Passage] = {}
        self._number = 0
        self._nursery: trio.Nursery | None = None
        self.transport.through = self.dial

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Until cancelled."""
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            await nursery.start(self.knocks.run)
            task_status.started()
            try:
                await trio.sleep_forever()
            finally:
                self._nursery = None  # links that end later have no task left to report to

    async def dial(self, member: Id, seed: Id) -> Link:
        """A link to a member through a seed. Raises Unreachable when we are not linked to it."""
        neighbour = self._find(seed)
        if neighbour is None or not neighbour.link.identity.is_seed:
            raise Unreachable("we are not linked to the seed that would relay")
        end = End(neighbour, self._next_number(), ours=True)
        link = self._make_end(end, relay_address(member, seed))
        await neighbour.send(RelayOpen(end.number, member))
        return link

    async def handle(self, neighbour: Neighbour, message: RelayMessage) -> None:
        """Process one message. Raises RemoteProtocolError for what no correct member sends."""
        match message:
            case RelayOpen(number, member):
                await self._on_open(neighbour, number, member)
            case RelayFrame(number, True, body) if number == RELAY_NUMBER:
                await self.knocks.handle(neighbour, body)
            case RelayFrame(number, mine, body):
                self._on_frame((neighbour.id, number, not mine), body)
            case RelayClose(number, mine, reason):
                self._on_close((neighbour.id, number, not mine), reason)

    def unlinked(self, neighbour: Neighbour) -> None:
        """End all relayed links that went through this neighbour."""
        self.knocks.unlinked(neighbour)
        for end, link in list(self._ends.values()):
            if end.neighbour is neighbour:
                del self._ends[end.key]
                link.end("the seed is gone")
        for passage in list(self._passages.values()):
            if passage.source.neighbour is neighbour:
                self._on_close(passage.source.key, f"{neighbour.name} is gone")

    def addresses(self) -> tuple[str, ...]:
        """Addresses at which other members can dial this node through its seeds."""
        seeds = [neighbour for neighbour in self._mesh if neighbour.link.identity.is_seed]
        return tuple(relay_address(self._own, seed.id) for seed in seeds)

    async def _on_open(self, neighbour: Neighbour, number: int, member: Id) -> None:
        end = End(neighbour, number, ours=False)
        if end.key in self._ends or end.key in self._passages:
            raise RemoteProtocolError("opened one relayed link twice")
        if neighbour.link.identity.is_seed and not self._is_seed:
            self._serve_end(end, member)
            return
        if not self._is_seed:
            raise RemoteProtocolError("wants us to relay, but we are no seed")
        reason = self._pass_between(end, member)
        if reason is not None:
            await neighbour.send(RelayClose(number, False, reason))

    def _serve_end(self, end: End, member: Id) -> None:
        if self._nursery is None:
            return
        link = self._make_end(end, relay_address(member, end.neighbour.id))
        self._nursery.start_soon(self.transport.host, link)

    def _make_end(self, end: End, peer: str) -> RelayLink:
        def put(frame: bytes) -> bool:
            return end.neighbour.put(RelayFrame(end.number, end.ours, frame))

        def closed() -> None:
            self._ends.pop(end.key, None)
            self._send_soon(end, RelayClose(end.number, end.ours, "closed by the other end"))

        link = RelayLink(peer, put, end.neighbour.drain, closed)
        self._ends[end.key] = end, link
        return link

    def _pass_between(self, one: End, member: Id) -> str | None:
        """Connect two members. Returns the reason, in one line, when that is refused."""
        target = self._find(member)
        opener = one.neighbour.id
        if target is None or target is one.neighbour or self._nursery is None:
            return "that member is not linked to this seed"
        if not self._may_relay(opener):
            return "this seed relays as many links as it may"
        other = End(target, self._next_number(), ours=True)
        bucket = TokenBucket(MINUTE_BYTES_MAX, MINUTE_S, trio.current_time())
        for here, there in ((one, other), (other, one)):
            waiting, frames = trio.open_memory_channel[bytes](WAITING_MAX)
            self._passages[here.key] = Passage(here, there, opener, bucket, waiting)
            self._nursery.start_soon(self._pump, frames, there)
        self._send_soon(other, RelayOpen(other.number, opener))
        self._observer.emit("relay.opened", peer=one.neighbour.name, to=target.name)
        return None

    def _may_relay(self, opener: Id) -> bool:
        """Whether this seed has room for another link of the member that opens it."""
        viewers = self._mesh.viewers
        # Each link has two passages, one for each direction.
        openers = [passage.opened_by for passage in self._passages.values()]
        if opener in viewers:
            return sum(member in viewers for member in openers) < 2 * VIEWED_MAX
        nodes = [member for member in openers if member not in viewers]
        return len(nodes) < 2 * PAIRS_MAX and nodes.count(opener) < 2 * PAIRS_OF_ONE_MAX

    async def _pump(self, frames: trio.MemoryReceiveChannel[bytes], there: End) -> None:
        """Forward frames in order, as fast as the other end reads them."""
        async for frame in frames:
            try:
                await there.neighbour.send(RelayFrame(there.number, there.ours, frame))
            except PeerError:
                return  # the session of this link ends its relayed links

    def _on_frame(self, key: tuple[Id, int, bool], body: bytes) -> None:
        if key in self._ends:
            _, link = self._ends[key]
            link.arrive(body)
            return
        passage = self._passages.get(key)
        if passage is not None and passage.bucket.take(len(body), trio.current_time()):
            with suppress(trio.WouldBlock, trio.BrokenResourceError):  # exchanges repeat it
                passage.waiting.send_nowait(body)

    def _on_close(self, key: tuple[Id, int, bool], reason: str) -> None:
        if key in self._ends:
            _, link = self._ends.pop(key)
            link.end(reason)
        passage = self._passages.pop(key, None)
        if passage is not None:
            passage.waiting.close()
            there = passage.to
            back = self._passages.pop(there.key, None)
            if back is not None:
                back.waiting.close()
            self._send_soon(there, RelayClose(there.number, there.ours, reason))

    def _send_soon(self, end: End, message: Message) -> None:
        if self._nursery is not None:
            self._nursery.start_soon(end.neighbour.try_send, message)

    def _next_number(self) -> int:
        used = {number for _, number, ours in (*self._ends, *self._passages) if ours}
        while True:
            self._number = self._number % NUMBER_MAX + 1
            if self._number not in used:
                return self._number
