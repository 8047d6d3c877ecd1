"""A codec with a cache. In a simulation, sender and receiver are in the same process."""

from collections.abc import Callable
from typing import Final

from gossipfl.protocol.compression import Codec, Delta

REMEMBERED_MAX: Final = 256


class _Known(dict[bytes, Delta]):
    """The newest decoded payloads. Other payloads are decoded on access."""

    def __init__(self, codec: Codec) -> None:
        self._codec = codec

    def __missing__(self, payload: bytes) -> Delta:
        delta = self[payload] = self._codec.decode(payload)
        if len(self) > REMEMBERED_MAX:
            del self[next(iter(self))]
        return delta


class CachingCodec:
    """Wraps a codec and caches the newest decoded payloads.

    Without it, each payload would be decoded about ten times. Deltas are never changed, so they can
    be shared.
    """

    def __init__(self, codec: Codec) -> None:
        self._codec = codec
        # These are attributes and not methods, because an additional call costs time in millions of
        # exchanges.
        self.encode: Callable[..., bytes] = codec.encode
        self.encode_difference: Callable[..., tuple[bytes, float]] = codec.encode_difference
        self.decode: Callable[[bytes], Delta] = _Known(codec).__getitem__

    @property
    def size(self) -> int:
        return self._codec.size

    @property
    def payload_max(self) -> int:
        return self._codec.payload_max
