"""The sparse codec: the k largest entries, as one or two bits each and a few scales.

C(e) keeps the k largest |e|; if several are equal, those with lower indices. It replaces each by
its sign times a scale for its tensor: the mean of the kept |e|, rounded to a code of scales.py.
With two bits, the kept entries of a tensor are divided at this mean, and each half has its own
mean. What is omitted stays in the residual. C is a contraction, ||e - C(e)|| < ||e||, so the
residual vanishes over time.

Idea: Stich et al., "Sparsified SGD with Memory" (arXiv 1809.07599); Karimireddy et al., "Error
Feedback Fixes SignSGD" (arXiv 1901.09847). packing.py describes the format.
"""

from typing import Literal

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.errors import ConfigError, LocalProtocolError, RemoteProtocolError
from gossipfl.kernels.engine import payload as kernels
from gossipfl.protocol.compression.codec import Codec, check_vector
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.compression.packing import (
    PADDING,
    SIZE_MAX,
    Room,
    error_for_code,
    make_payload_buffer,
    make_room,
)
from gossipfl.protocol.compression.scales import BORDERS, SCALE_MIN, SCALES

ONE_BIT_RATIO_MAX = 0.03
"""Up to this keep ratio, a second bit is not worth its bytes. Above it, one scale is too coarse."""

# Smaller entries stay in the residual. The smallest scale would exceed them, and C would not be a
# contraction.
FLOOR = int(np.float32(SCALE_MIN).view(np.int32))


@attrs.frozen(eq=False)
class SparseCodec(Codec):
    """The codec. It can handle one call at a time. Raises ConfigError for settings outside these
    ranges.

    size: length of the vectors, 1..2**24.
    tensors: (start, stop) of each tensor. Together they cover 0..size in order.
    keep_ratio: share of the entries to send, above 0 and at most 1. At least one entry is sent.
    bits: 1 (sign), 2 (sign and level) or "auto", which is 1 up to a keep ratio of 3 % and 2 above.
    """

    size: int
    tensors: tuple[tuple[int, int], ...] = attrs.field()
    keep_ratio: float = 0.02
    bits: Literal[1, 2, "auto"] = "auto"
    stops: NDArray[np.int64] = attrs.field(init=False, repr=False)
    _wanted: tuple[int, int] = attrs.field(init=False, repr=False)
    _room: Room = attrs.field(init=False, repr=False)
    _out: NDArray[np.uint8] = attrs.field(init=False, repr=False)
    # Memoryviews of arrays, because single values can be read faster from them.
    _written: memoryview = attrs.field(init=False, repr=False)
    _length: memoryview = attrs.field(init=False, repr=False)
    _nothing: NDArray[np.float32] = attrs.field(init=False, repr=False)

    def __attrs_post_init__(self) -> None:
        if not 1 <= self.size <= SIZE_MAX:
            raise ConfigError(f"size must be 1..{SIZE_MAX}, not {self.size}")
        if self.bits not in (1, 2, "auto"):
            raise ConfigError(f'bits must be 1, 2 or "auto", not {self.bits!r}')
        stops = _stops(self.tensors, self.size)
        count = len(self.tensors)
        room = make_room(self.size, count)
        out = make_payload_buffer(self.size, count)
        for name, value in (
            ("stops", stops),
            ("_wanted", self.plan(self.keep_ratio)),
            ("_room", room),
            ("_out", out),
            ("_written", out.data),
            ("_length", room[-1].data),
            ("_nothing", np.zeros(self.size, np.float32)),
        ):
            object.__setattr__(self, name, value)

    @property
    def payload_max(self) -> int:
        """Maximum length of a payload in bytes, for any keep ratio."""
        return len(self._out) - len(PADDING)

    def encode(self, residual: NDArray[np.float32], keep_ratio: float | None = None) -> bytes:
        """The payload of C(residual). `keep_ratio` replaces the codec's own for this call.

        Raises LocalProtocolError unless the residual is a finite, contiguous float32[size].
        """
        return self.encode_difference(residual, self._nothing, keep_ratio)[0]

    def encode_difference(
        self,
        model: NDArray[np.float32],
        anchor: NDArray[np.float32],
        keep_ratio: float | None = None,
    ) -> tuple[bytes, float]:
        """The payload of C(model - anchor), and the Euclidean length of model - anchor.

        Raises like `encode`.
        """
        check_vector(model, self.size)
        check_vector(anchor, self.size)
        wanted, bits = self._wanted if keep_ratio is None else self.plan(keep_ratio)
        settings = wanted, FLOOR, bits, self.stops, BORDERS
        length = kernels.encode(model, anchor, *settings, self._room, self._out)
        if length < 0:
            raise LocalProtocolError("the residual is not finite: training has diverged")
        return self._written[:length].tobytes(), self._length[0]

    def decode(self, payload: bytes) -> Delta:
        """The delta in a payload. Raises RemoteProtocolError for invalid bytes."""
        if len(payload) > self.payload_max:
            raise RemoteProtocolError(f"a payload of {len(payload)} bytes is longer than any delta")
        stream = np.frombuffer(payload + PADDING, np.uint8)
        found = kernels.decode(stream, self.size, self.stops, SCALES, self._room)
        if found < 0:
            raise error_for_code(found)
        indices, values = self._room[:2]
        return Delta(indices[:found].copy(), values[:found].copy(), self.size)

    def plan(self, ratio: float) -> tuple[int, int]:
        """The number of entries to keep for a keep ratio, and the bits per entry."""
        if not 0 < ratio <= 1:
            raise ConfigError(f"keep_ratio must be above 0 and at most 1, not {ratio}")
        auto = 1 if ratio <= ONE_BIT_RATIO_MAX else 2
        return max(1, round(ratio * self.size)), auto if self.bits == "auto" else self.bits


def _stops(tensors: tuple[tuple[int, int], ...], size: int) -> NDArray[np.int64]:
    """The end of each tensor. Raises ConfigError unless they cover 0 to `size` without gaps."""
    end = 0
    for start, stop in tensors:
        if start != end or stop <= start:
            raise ConfigError(f"tensor {start}..{stop} must start at {end} and not be empty")
        end = stop
    if end != size:
        raise ConfigError(f"the tensors end at {end}, but the vector at {size}")
    return np.array([stop for _, stop in tensors], np.int64)
