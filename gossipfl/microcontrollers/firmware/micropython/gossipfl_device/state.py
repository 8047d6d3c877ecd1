"""The state that a device must not lose, and all changes of it.

Each change is one record. It is applied and stored before the device sends anything about it.
After a reset it is applied again. Only checkpoints store unsent results of training.
"""

import struct

from gossipfl_device.keys import Identity, decode_identity
from gossipfl_device.link import Link
from gossipfl_device.messages import CHUNK_HEAD_BYTES, Orders, read_half
from gossipfl_device.numbers import Vector, numbers
from gossipfl_device.room import Room
from gossipfl_device.store import COUNTER, JOURNAL_MAX, Store, StoreError

TYPE_CHECKING = False  # type checkers assume True; boards lack these modules
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

IDENTITY = 1  # id, epoch, key
# COUNTER (2): counters below this one may be used
ORDERS = 3  # same bytes as the message
LINK = 4  # in checkpoints: the link without its vectors
ANCHOR = 5  # in checkpoints, in pieces: index of the first number, then numbers
RESIDUAL = 6
SEED = 7  # in checkpoints: the received part of the initial anchor
OFFERED = 8  # the device's half, same bytes as the message
APPLIED = 9  # the gateway's half, same bytes as the message
CHUNK = 10  # part of the initial anchor, same bytes as the message

# A reset skips at most this number of counters. So only every 64th frame writes to the filesystem.
_COUNTERS_AHEAD = 64
# The most counters that lost records can contain, which have 13 bytes each. After damage to both
# slots, none may be used again.
_COUNTERS_LOST = 2 * JOURNAL_MAX // 13 * _COUNTERS_AHEAD
# Numbers of a vector in one record. Short records need little memory.
_PIECE = 64
_PLACE_BYTES = 4
_COUNTER_MAX = 0xFFFFFFFF
_LINK = "<BBI8sI"


class State:
    """enrolled: `identity` is valid.
    ordered: `link` is valid.
    learning: anchor and residual are valid.
    fetched: received bytes of the initial anchor.
    exchanges: number of exchanges since the checkpoint that was loaded.
    """

    identity: Identity
    link: Link

    def __init__(self, store: Store, room: Room) -> None:
        self.enrolled = False
        self.ordered = False
        self.learning = False
        self.fetched = 0
        self.exchanges = 0
        self._room = room
        self._store = store
        self._orders_bytes = b""
        self._reserved = 0
        for kind, content in store.records():
            try:
                self._make(kind, content)
                if kind == OFFERED:
                    # The offer was taken from a residual that the reset has lost.
                    self.link.forget_residual()
            except ValueError:
                pass  # for example from firmware with larger limits
        if self.enrolled and not store.intact:
            self._reserve(_COUNTERS_LOST)
        self._counter = self._reserved

    def _reserve(self, count: int) -> None:
        self._reserved = min(self._reserved + count, _COUNTER_MAX)

    def change(self, kind: int, content: bytes) -> None:
        """Applies a change and stores it.

        Raises ValueError, without any effect, if it is invalid, and StoreError.
        """
        self._make(kind, content)
        if kind == IDENTITY or not self._store.append(kind, content):
            # The gateway deletes the old key, and no counter may be used again. So both slots must
            # have the new ones.
            self.checkpoint(both=kind in (IDENTITY, COUNTER))

    def checkpoint(self, both: bool = False) -> None:
        """Stores the whole state, including unsent results of training. Raises StoreError.

        both: in both slots, which also happens after damage.
        """
        for _ in range(2 if both or not self._store.intact else 1):
            self._store.checkpoint(self._all())

    def take_counter(self) -> int:
        """The counter of the next frame, which no other frame ever has. Raises StoreError."""
        if self._counter == _COUNTER_MAX:
            raise StoreError("all counters are used: enrol the board as another device")
        if self._counter >= self._reserved:
            self._reserve(_COUNTERS_AHEAD)
            self.change(COUNTER, struct.pack("<I", self._reserved))
        self._counter += 1
        return self._counter - 1

    @property
    def lacks_seed(self) -> bool:
        """Whether the device must fetch the initial anchor first."""
        return self.ordered and not self.link.seeded and self.link.orders.seed_bytes > 0

    def is_news(self, orders: bytes) -> bool:
        """Whether these orders differ from the present ones."""
        return orders != self._orders_bytes

    def _make(self, kind: int, content: bytes) -> None:
        if kind == IDENTITY:
            self.identity = decode_identity(content)
            self.enrolled = True
        elif kind == COUNTER:
            # The slots can differ after a power cut.
            self._reserved = max(self._reserved, *_unpack("<I", content))
        elif kind == ORDERS:
            self._take_orders(content)
        elif not self.ordered:
            raise ValueError("a change of a link that is none")
        elif kind == LINK:
            self._take_link(self.link, content)
        elif kind in (ANCHOR, RESIDUAL, SEED):
            self._take_vector(self.link, kind, content)
        elif kind == OFFERED:
            self._take_offered(self.link, content)
        elif kind == APPLIED:
            self.link.apply(read_half(content))
            self.exchanges += 1
        elif kind == CHUNK:
            self._take_chunk(self.link, content)

    def _take_orders(self, content: bytes) -> None:
        orders = Orders(content, self._room)
        if not self.ordered or orders.model.widths != self.link.orders.model.widths:
            if self.ordered:
                del self.link  # releases its memory first
            self.link = Link(orders, self._room.entries)
            self.ordered, self.learning, self.fetched = True, False, 0
        elif orders.seed_bytes and (self.link.seeded or orders.seed != self.link.orders.seed):
            self.link.forget()
            self.fetched = 0
        self.link.orders = orders
        self._orders_bytes = content

    def _take_link(self, link: Link, content: bytes) -> None:
        seeded, learning, link.sequence, link.digest, self.fetched = _unpack(_LINK, content)
        link.seeded, self.learning = bool(seeded), bool(learning)

    def _take_vector(self, link: Link, kind: int, content: bytes) -> None:
        vector = {ANCHOR: link.anchor, RESIDUAL: link.residual, SEED: link.x}[kind]
        piece = numbers(content[_PLACE_BYTES:])
        (start,) = struct.unpack_from("<I", content, 0)
        if start + len(piece) > len(vector):
            raise ValueError("a vector of another model")
        vector[start : start + len(piece)] = piece

    def _take_offered(self, link: Link, content: bytes) -> None:
        half = read_half(content)
        if not link.seeded or half.sequence != link.sequence + 1:
            raise ValueError("half of another exchange")
        link.pending = half

    def _take_chunk(self, link: Link, content: bytes) -> None:
        if len(content) < CHUNK_HEAD_BYTES:
            raise ValueError("a chunk without an offset")
        (offset,) = struct.unpack_from("<I", content, 1)
        length = len(content) - CHUNK_HEAD_BYTES
        left = link.orders.seed_bytes - self.fetched
        if not self.lacks_seed or offset != self.fetched or length % 4 or not 0 < length <= left:
            raise ValueError("a chunk of another seed, or place")
        start = offset // 4
        link.x[start : start + length // 4] = numbers(content[CHUNK_HEAD_BYTES:])
        self.fetched += length
        if length == left:
            self._plant(link)

    def _plant(self, link: Link) -> None:
        """Called when the initial anchor is complete."""
        if not link.plant(link.orders.seed):
            self.fetched = 0
            return
        if not self.learning:
            link.forget_residual()
        self.learning = True

    def _all(self) -> Iterator[tuple[int, bytes]]:
        if self.enrolled:
            yield IDENTITY, self.identity.encode()
        yield COUNTER, struct.pack("<I", self._reserved)
        if not self.ordered:
            return
        link = self.link
        yield ORDERS, self._orders_bytes
        held = (link.seeded, self.learning, link.sequence, link.digest, self.fetched)
        yield LINK, struct.pack(_LINK, *held)
        if link.pending is not None:
            yield OFFERED, link.pending.encode()
        if self.learning:
            yield from _pieces(ANCHOR, link.anchor)
            yield from _pieces(RESIDUAL, link.residual)
        if self.lacks_seed:
            yield from _pieces(SEED, link.x)


def _pieces(kind: int, vector: Vector[float]) -> Iterator[tuple[int, bytes]]:
    """Records that are short enough for a nearly full heap."""
    for start in range(0, len(vector), _PIECE):
        yield kind, struct.pack("<I", start) + bytes(vector[start : start + _PIECE])


def _unpack(layout: str, content: bytes) -> tuple[Any, ...]:
    if len(content) != struct.calcsize(layout):
        raise ValueError("a record of another length")
    return struct.unpack(layout, content)
