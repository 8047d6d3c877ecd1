"""The codec without compression, for plain gossip of whole models.

Payload: the vector as little-endian float32, 4 bytes per entry.
"""

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.errors import ConfigError, LocalProtocolError, RemoteProtocolError
from gossipfl.protocol.compression.codec import Codec, check_vector
from gossipfl.protocol.compression.delta import Delta


@frozen
class DenseCodec(Codec):
    """size: length of the vectors, at least 1."""

    size: int

    def __attrs_post_init__(self) -> None:
        if self.size < 1:
            raise ConfigError(f"size must be at least 1, not {self.size}")

    @property
    def payload_max(self) -> int:
        """Length of every payload in bytes."""
        return 4 * self.size

    def encode(self, residual: NDArray[np.float32], keep_ratio: float | None = None) -> bytes:
        """Encode all entries. The keep ratio is ignored. Raises as Codec.encode does."""
        check_vector(residual, self.size)
        if not np.isfinite(residual).all():
            raise LocalProtocolError("the residual is not finite: training has diverged")
        return residual.astype("<f4").tobytes()

    def decode(self, payload: bytes) -> Delta:
        """Decode a payload. Raises RemoteProtocolError unless it contains `size` finite numbers."""
        if len(payload) != self.payload_max:
            raise RemoteProtocolError(
                f"a dense payload has {self.payload_max} bytes, not {len(payload)}"
            )
        values = np.frombuffer(payload, "<f4").astype(np.float32)
        if not np.isfinite(values).all():
            raise RemoteProtocolError("a dense payload contains a number that is not finite")
        return Delta(np.arange(self.size, dtype=np.int32), values, self.size)
