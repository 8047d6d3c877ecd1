"""A network in memory for tests, with delays, loss, reordering, duplicates and partitions.

It uses trio's clock, so with a MockClock a run takes no time. The same random seed gives exactly
the same run. For this, no code here iterates over a set or starts a background task.
"""

import heapq
import itertools
import math
from collections.abc import Iterable
from contextlib import suppress

import attrs
import numpy as np
import trio
from attrs.validators import and_, ge, gt, le, optional

from gossipfl.errors import ConfigError, Unreachable
from gossipfl.transports.base import (
    LINKS_MAX,
    PREFIX_BYTES,
    Handler,
    Link,
    Reception,
    Traffic,
    Transport,
    check_frame,
)

_BACKLOG = 64
_PROBABILITY = and_(ge(0.0), le(1.0))


@attrs.frozen(kw_only=True)
class Faults:
    """What happens to frames in one direction between two participants.

    delay_s: seconds that every frame takes.
    jitter_s: maximum additional delay, uniformly distributed. It does not change the order of
        frames.
    loss: probability that a frame is lost.
    reorder: probability that a frame is delayed by `hold_s` seconds, so that others overtake it.
    duplicate: probability that a frame arrives twice. The copy has its own jitter and delay.
    bytes_per_s: bandwidth, for which frames of a link wait; None: unlimited.
    queue_max: maximum number of frames in transit. Further ones are lost, as in a router.
    """

    delay_s: float = attrs.field(default=0.0, validator=ge(0))
    jitter_s: float = attrs.field(default=0.0, validator=ge(0))
    loss: float = attrs.field(default=0.0, validator=_PROBABILITY)
    reorder: float = attrs.field(default=0.0, validator=_PROBABILITY)
    hold_s: float = attrs.field(default=0.05, validator=ge(0))
    duplicate: float = attrs.field(default=0.0, validator=_PROBABILITY)
    bytes_per_s: float | None = attrs.field(default=None, validator=optional(gt(0)))
    queue_max: int = attrs.field(default=1024, validator=ge(1))


class _Conditions:
    """The state of all paths between named participants.

    faults: for all paths without own ones (`impair`). It can be replaced at any time.
    """

    def __init__(self, rng: np.random.Generator, faults: Faults | None = None) -> None:
        self.faults = faults or Faults()
        self._rng = rng
        self._impaired: dict[tuple[str, str], Faults] = {}
        self._cuts: list[tuple[frozenset[str], frozenset[str]]] = []

    def impair(self, sender: str, receiver: str, faults: Faults) -> None:
        """Set the faults of one direction. Frames in transit are not affected."""
        self._impaired[sender, receiver] = faults

    def partition(self, some: Iterable[str], others: Iterable[str]) -> None:
        """Lose all frames between the two groups, in both directions, until `heal`."""
        cut = frozenset(some), frozenset(others)
        self._cuts += cut, cut[::-1]

    def heal(self) -> None:
        """End all partitions."""
        self._cuts.clear()

    def is_cut(self, sender: str, receiver: str) -> bool:
        return any(sender in some and receiver in others for some, others in self._cuts)

    def faults_of(self, sender: str, receiver: str) -> Faults:
        return self._impaired.get((sender, receiver), self.faults)

    def arrivals(self, sender: str, receiver: str) -> list[tuple[float, bool]]:
        """What happens to one frame: (seconds until it arrives, whether it was held back) for
        each copy.
        """
        faults = self.faults_of(sender, receiver)
        # The number of random values is constant, so that changing one fault does not affect the
        # others.
        draws = self._rng.random(6).tolist()
        copies = 0 if draws[0] < faults.loss else 2 if draws[1] < faults.duplicate else 1
        return [_arrival(faults, draws[2 + 2 * i], draws[3 + 2 * i]) for i in range(copies)]


def _arrival(faults: Faults, jitter: float, reorder: float) -> tuple[float, bool]:
    held = reorder < faults.reorder
    after_s = faults.delay_s + faults.jitter_s * jitter + faults.hold_s * held
    return after_s, held


def _memory_link_pair(
    conditions: _Conditions, dialler: str, address: str
) -> tuple[MemoryLink, MemoryLink]:
    """Both ends of a link: the dialler's, and that at `address`."""
    there = _Path(conditions, dialler, address)
    back = _Path(conditions, address, dialler)
    return MemoryLink(address, there, back), MemoryLink(dialler, back, there)


class MemoryLink(Link):
    """One end of a link. Traffic is counted as with TCP, with length prefixes."""

    def __init__(self, peer: str, outgoing: _Path, incoming: _Path) -> None:
        self.peer = peer
        self.traffic = Traffic()
        self._outgoing = outgoing
        self._incoming = incoming

    def put(self, frame: bytes) -> bool:
        check_frame(frame)
        if self._outgoing.closed or self._incoming.ended():
            raise Unreachable(f"{self.peer} is gone")
        self._outgoing.put(frame)
        self.traffic.sent_bytes += PREFIX_BYTES + len(frame)
        self.traffic.sent_frames += 1
        return True

    async def drain(self) -> None:
        await trio.lowlevel.checkpoint()

    async def receive(self) -> bytes:
        frame = await self._incoming.get()
        if frame is None:
            raise Unreachable(f"{self.peer} is gone")
        self.traffic.received_bytes += PREFIX_BYTES + len(frame)
        self.traffic.received_frames += 1
        return frame

    def close(self) -> None:
        """Close the link. The other end still gets the frames in transit, then the close."""
        self._outgoing.close()
        self._incoming.abandon()

    async def aclose(self) -> None:
        self.close()
        await trio.lowlevel.checkpoint()


class _Path:
    """One direction of a link: a heap of frames in transit, in order of arrival. None stands for
    the close.
    """

    def __init__(self, conditions: _Conditions, sender: str, receiver: str) -> None:
        self.closed = False
        self._conditions = conditions
        self._ends = sender, receiver
        self._in_flight: list[tuple[float, int, bytes | None]] = []
        self._sequence = itertools.count()
        self._last_s = self._free_s = -math.inf
        self._changed = trio.Event()

    def put(self, frame: bytes) -> None:
        fates = self._conditions.arrivals(*self._ends)
        faults = self._conditions.faults_of(*self._ends)
        for after_s, held in fates:
            if len(self._in_flight) < faults.queue_max and not self._conditions.is_cut(*self._ends):
                self._schedule(frame, after_s + self._queued_s(frame, faults), held)

    def _queued_s(self, frame: bytes, faults: Faults) -> float:
        """Seconds until the frame and those before it have left the sender."""
        if faults.bytes_per_s is None:
            return 0.0
        now_s = trio.current_time()
        self._free_s = max(now_s, self._free_s) + len(frame) / faults.bytes_per_s
        return self._free_s - now_s

    def close(self) -> None:
        """Close the path. Behind a partition, the other end does not notice it."""
        if self.closed:
            return
        self.closed = True
        self._last_s = max([self._last_s, *(arrival_s for arrival_s, _, _ in self._in_flight)])
        if not self._conditions.is_cut(*self._ends):
            self._schedule(None, self._conditions.faults_of(*self._ends).delay_s, False)

    def abandon(self) -> None:
        """The receiving end has closed the link."""
        self._in_flight = [(-math.inf, next(self._sequence), None)]
        self._wake()

    def ended(self) -> bool:
        """Whether the close has arrived and no frame is left."""
        return bool(self._in_flight) and self._due() and self._in_flight[0][2] is None

    async def get(self) -> bytes | None:
        """Wait for the next frame; None if the link is closed."""
        await trio.lowlevel.checkpoint()
        while not self._due():
            await self._wait()
        if self._in_flight[0][2] is None:
            return None  # the entry stays there for the next call
        return heapq.heappop(self._in_flight)[2]

    def _due(self) -> bool:
        return bool(self._in_flight) and self._in_flight[0][0] <= trio.current_time()

    async def _wait(self) -> None:
        """Wait until the next frame is due, or until this changes."""
        with trio.move_on_at(self._in_flight[0][0] if self._in_flight else math.inf):
            await self._changed.wait()

    def _schedule(self, frame: bytes | None, after_s: float, held: bool) -> None:
        arrival_s = trio.current_time() + after_s
        if not held:  # only held frames can be overtaken
            arrival_s = self._last_s = max(self._last_s, arrival_s)
        heapq.heappush(self._in_flight, (arrival_s, next(self._sequence), frame))
        self._wake()

    def _wake(self) -> None:
        self._changed.set()
        self._changed = trio.Event()


class MemoryNetwork(_Conditions):
    """The participants by name, and the state of the paths between them."""

    def __init__(self, rng: np.random.Generator, faults: Faults | None = None) -> None:
        super().__init__(rng, faults)
        self._served: dict[str, trio.MemorySendChannel[MemoryLink]] = {}

    def transport(self, name: str, *, links_max: int = LINKS_MAX) -> MemoryTransport:
        """The transport of the participant `name`, which is also its address."""
        return MemoryTransport(self, name, links_max)

    def open_name(self, name: str) -> trio.MemoryReceiveChannel[MemoryLink]:
        """Accept links under this name. Raises ConfigError if it is in use."""
        if name in self._served:
            raise ConfigError(f"{name} is served already: use a different name for each node")
        self._served[name], incoming = trio.open_memory_channel[MemoryLink](_BACKLOG)
        return incoming

    def close_name(self, name: str) -> None:
        self._served.pop(name).close()

    async def connect(self, dialler: str, address: str) -> MemoryLink:
        """Open a link. It takes one round trip, like TCP. Raises Unreachable."""
        faults = self.faults_of(dialler, address), self.faults_of(address, dialler)
        await trio.sleep(sum(each.delay_s for each in faults))
        if self.is_cut(dialler, address) or address not in self._served:
            raise Unreachable(f"{address} does not answer: not served, or behind a partition")
        ours, theirs = _memory_link_pair(self, dialler, address)
        try:
            self._served[address].send_nowait(theirs)
        except trio.WouldBlock:
            raise Unreachable(f"{address} does not answer: too many connections") from None
        return ours


class MemoryTransport(Transport):
    """The transport of one participant, created by `MemoryNetwork.transport`."""

    def __init__(self, network: MemoryNetwork, name: str, links_max: int) -> None:
        self._network = network
        self._name = name
        self._reception = Reception(links_max)

    async def dial(self, address: str) -> Link:
        return await self._network.connect(self._name, address)

    async def serve(
        self, on_link: Handler, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        incoming = self._network.open_name(self._name)
        try:
            async with trio.open_nursery() as nursery:
                task_status.started(self._name)
                async for link in incoming:
                    nursery.start_soon(self._reception.host, link, on_link)
        finally:
            self._network.close_name(self._name)
            with suppress(trio.WouldBlock, trio.EndOfChannel):
                while True:  # links that were opened but not accepted
                    incoming.receive_nowait().close()
            incoming.close()
