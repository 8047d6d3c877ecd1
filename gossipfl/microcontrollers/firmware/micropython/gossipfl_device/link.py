"""The link to the gateway: the common anchor, and the number and digest of all exchanges.

The gateway's half always comes first.
"""

import gc
import struct

from gossipfl_device import codec
from gossipfl_device.blake2b import blake2b
from gossipfl_device.messages import BATTERY_UNKNOWN, DIGEST_BYTES, HOLDS_NOTHING, Half, Orders
from gossipfl_device.numbers import Vector, fill, is_finite, zeros
from gossipfl_device.scales import SCALE_LIMIT
from gossipfl_device.selection import select

TYPE_CHECKING = False  # type checkers assume True; boards lack these modules
if TYPE_CHECKING:
    from collections.abc import Iterator


class Link:
    """The link and its vectors for one model.

    anchor: the model that both ends have. Training starts from it.
    residual: results of training that no message has contained yet.
    x: the model during the training steps; before the link exists, the received part of the initial
        anchor.
    seeded: the link exists.
    pending: this device's half of the open exchange.
    orders: the newest orders. Their model stays the same.
    """

    def __init__(self, orders: Orders, entries_max: int) -> None:
        gc.collect()  # so that a small heap has room for the vectors
        size = orders.model.parameters
        self.orders = orders
        self.anchor, self.residual, self.x = zeros(size), zeros(size), zeros(size)
        self.seeded = False
        self.sequence = 0
        self.digest = HOLDS_NOTHING
        self.pending: Half | None = None
        self._stops = orders.model.stops
        self._entries_max = entries_max

    def forget(self) -> None:
        """Ends the link, because the gateway has another anchor."""
        self.seeded = False
        self.sequence = 0
        self.digest = HOLDS_NOTHING
        self.pending = None

    def offer(self, samples: int, payload_max: int) -> Half | None:
        """This device's half of the next exchange: the largest entries of the residual.

        Adds x - anchor to the residual first. None if training has diverged.
        """
        cell, residual = zeros(1), self.residual
        for i in range(len(residual)):
            cell[0] = self.x[i] - self.anchor[i]
            residual[i] += cell[0]
            if not abs(residual[i]) < SCALE_LIMIT:  # no message can ever send so much
                return None
        keep, payload = min(self.orders.keep, len(residual)), b""
        while not payload or len(payload) > payload_max:  # fewer entries always fit at some point
            found = select(residual, keep)
            if found is None:
                return None
            payload = codec.encode(self._stops, self.orders.mark_bits, *found)
            keep = max(1, keep // 2)
        _add(residual, codec.decode(self._stops, payload, self._entries_max), -1.0)
        return Half(self.sequence + 1, self.digest[:2], BATTERY_UNKNOWN, samples, payload)

    def apply(self, theirs: Half) -> None:
        """Adds the gateway's half to the anchor.

        Raises ValueError if it does not answer the pending half.
        """
        ours = self.pending
        if ours is None or (theirs.sequence, theirs.digest) != (ours.sequence, ours.digest):
            raise ValueError("a half that answers nothing")
        _add(self.anchor, codec.decode(self._stops, theirs.payload, self._entries_max), 1.0)
        parts = (self.digest, _digested(theirs), theirs.payload, _digested(ours), ours.payload)
        self.digest = blake2b(DIGEST_BYTES, parts)
        self.sequence += 1
        self.pending = None

    def plant(self, digest: bytes) -> bool:
        """Starts the link at the received initial anchor. Returns False if its digest differs."""
        if not is_finite(self.x) or blake2b(DIGEST_BYTES, _seed(self.x)) != digest:
            return False
        self.anchor[:] = self.x
        self.digest = digest
        self.sequence = 0
        self.seeded = True
        self.pending = None
        return True

    def begin(self) -> None:
        """Starts a round of training at the anchor."""
        self.x[:] = self.anchor

    def forget_residual(self) -> None:
        """Deletes the unsent results of training."""
        fill(self.residual, 0.0)


def _add(target: Vector[float], delta: tuple[list[int], Vector[float]], weight: float) -> None:
    product = zeros(1)
    for i, value in zip(*delta):
        product[0] = weight * value
        target[i] += product[0]


def _digested(half: Half) -> bytes:
    # The digest of other links contains a byte about the control variate. A device has none.
    return struct.pack(">IBI", half.samples, 0, len(half.payload))


def _seed(numbers: Vector[float]) -> Iterator[bytes]:
    yield b"seed"
    for place in range(0, len(numbers), 32):
        yield bytes(numbers[place : place + 32])
