"""Both ends of a passage, on which a member carries an invited device's link to the inviting node.

A stranger who has seen a knock can cause a few short frames each second, and nothing else.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from itertools import cycle
from typing import Final

import trio

from gossipfl.errors import PeerError, Unreachable
from gossipfl.gossip.links.mesh import WAITING_MAX, Neighbour
from gossipfl.protocol.invitations.messages import PART_BYTES
from gossipfl.protocol.invitations.passing import FROM_DEVICE_MAX, Kind, Step
from gossipfl.protocol.membership.token_bucket import TokenBucket
from gossipfl.protocol.security.admission import JOIN_FILE_MAX
from gossipfl.protocol.wire.messages import Message
from gossipfl.transports.base import Link
from gossipfl.transports.relay import RelayLink

# Passages at a time, at each end, and new ones in a second.
PASSAGES_MAX: Final = 16
OPENINGS_MAX: Final = 4
# Links that wait for a passage. With the passages, they leave room below the limit of links.
QUEUED_MAX: Final = 32
# Frames of one passage. A device sends two, which a network can duplicate.
FROM_DEVICE_FRAMES: Final = 4
TO_DEVICE_FRAMES: Final = JOIN_FILE_MAX // PART_BYTES + 3
# Seconds for a free place, and then for the inviting node's first frame, which proves the secret.
# A device gives up earlier, and so knows that the node is busy.
FIRST_S: Final = 11.0
# Seconds for each further frame.
FRAME_S: Final = 60.0

Answer = Callable[[Link, bytes], Awaitable[None]]
Key = tuple[Neighbour, int]


class Passages:
    def __init__(self, answer: Answer | None, frame_of: Callable[[Step], Message]) -> None:
        """answer: serves the link of a device that this node has invited."""
        self._answer = answer
        self._frame_of = frame_of
        self._numbers = cycle(range(2**16))
        self._openings = TokenBucket(OPENINGS_MAX, 1.0, trio.current_time())
        self._queued = 0
        self._carried: dict[Key, trio.MemorySendChannel[bytes]] = {}
        self._answered: dict[Key, _InviterEnd] = {}

    async def pass_on(self, link: Link, knock: bytes, inviter: Neighbour) -> None:
        """Carry a device's link until either end is done. Never raises for their faults."""
        if not await self._await_place():
            return
        number = next(self._numbers)
        self._carried[inviter, number], answers = trio.open_memory_channel[bytes](1)

        async def send(kind: Kind, body: bytes = b"") -> None:
            await inviter.send(self._frame_of(Step(kind, number, body)))

        async def carry_requests() -> None:
            with suppress(PeerError):
                await send(Kind.OPEN, knock)
                for _ in range(FROM_DEVICE_FRAMES):
                    frame = await link.receive()
                    if len(frame) > FROM_DEVICE_MAX:
                        break
                    await send(Kind.FROM_DEVICE, frame)
            nursery.cancel_scope.cancel()

        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(carry_requests)
                with suppress(PeerError, trio.EndOfChannel, trio.TooSlowError):
                    for count in range(TO_DEVICE_FRAMES):
                        with trio.fail_after(FRAME_S if count else FIRST_S):
                            await link.send(await answers.receive())
                        await send(Kind.DELIVERED)
                nursery.cancel_scope.cancel()
        finally:
            self._carried.pop((inviter, number), None)
        with suppress(PeerError):
            await send(Kind.DEVICE_GONE)

    async def _await_place(self) -> bool:
        """Whether a passage may open now. A device takes a hang-up for an unknown invitation."""
        if self._queued >= QUEUED_MAX:
            return False
        self._queued += 1
        try:
            with trio.move_on_after(FIRST_S):
                while True:
                    has_room = len(self._carried) < PASSAGES_MAX
                    if has_room and self._openings.take(1, trio.current_time()):
                        return True
                    await trio.sleep(1 / OPENINGS_MAX)
            return False
        finally:
            self._queued -= 1

    def take(self, neighbour: Neighbour, step: Step, nursery: trio.Nursery) -> None:
        """Steps of a passage that has ended are ignored."""
        key = neighbour, step.passage
        answered = self._answered.get(key)
        match step.kind:
            case Kind.OPEN if answered is None:
                self._open(key, step.body, nursery)
            case Kind.FROM_DEVICE if answered is not None:
                answered.link.arrive(step.body)
            case Kind.DELIVERED if answered is not None:
                answered.delivered.set()
            case Kind.DEVICE_GONE if answered is not None:
                answered.end()
            case Kind.TO_DEVICE if key in self._carried:
                with suppress(trio.WouldBlock):  # a correct node waits for DELIVERED
                    self._carried[key].send_nowait(step.body)
            case Kind.ANSWERED if key in self._carried:
                self._carried.pop(key).close()

    def unlinked(self, neighbour: Neighbour) -> None:
        for key in [key for key in self._carried if key[0] is neighbour]:
            self._carried.pop(key).close()
        for (carrier, _), answered in self._answered.items():
            if carrier is neighbour:
                answered.end()

    def _open(self, key: Key, knock: bytes, nursery: trio.Nursery) -> None:
        carrier, number = key
        closing = self._frame_of(Step(Kind.ANSWERED, number))
        answer = self._answer
        if len(self._answered) >= PASSAGES_MAX:
            return  # the device takes silence for a busy node, and the carrier ends the passage
        if answer is None:
            carrier.post(closing, nursery, WAITING_MAX)
            return
        end = _InviterEnd(carrier, lambda body: self._frame_of(Step(Kind.TO_DEVICE, number, body)))
        self._answered[key] = end

        async def serve() -> None:
            try:
                await answer(end.link, knock)
            finally:
                del self._answered[key]
            await carrier.try_send(closing)

        nursery.start_soon(serve)


class _InviterEnd:
    """Its link sends a frame only when the device has the one before, so no member has a queue."""

    def __init__(self, carrier: Neighbour, wrap: Callable[[bytes], Message]) -> None:
        peer = f"a device behind {carrier.name}"
        self.link = RelayLink(peer, self._put, self._drain, lambda: None)
        self.delivered = trio.Event()
        self._carrier = carrier
        self._wrap = wrap
        self._has_ended = False

    def end(self) -> None:
        self._has_ended = True
        self.link.end("the device is gone")
        self.delivered.set()

    def _put(self, frame: bytes) -> bool:
        self.delivered = trio.Event()
        self._carrier.put(self._wrap(frame))
        return False

    async def _drain(self) -> None:
        await self._carrier.drain()
        await self.delivered.wait()
        if self._has_ended:
            raise Unreachable("the device is gone")
