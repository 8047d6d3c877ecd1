"""Codecs of plug-ins, and the checks between them and the engine.

Kernels trust a `Delta`, so a plug-in never makes one: it returns a vector, which is checked here.
A peer's payload that fails is that peer's fault. An own payload that fails is the plug-in's fault,
and is neither stored nor sent.
"""

from abc import ABC, abstractmethod
from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import ArrayLike, NDArray

from gossipfl.common.class_files import SHARED_PREFIX, is_shared_name, shared_name
from gossipfl.common.plugins import Given, Plugin, PluginError, Registry
from gossipfl.errors import ConfigError, LocalProtocolError, RemoteProtocolError
from gossipfl.protocol.compression import codec
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.wire.messages import HALF_OVERHEAD_MAX, PAYLOAD_MAX, frame_max

# A plug-in never gets larger entries, whatever peers have sent. The rest stays in the residual.
ENTRY_MAX: Final = 1e4
# Leaves room for rounding up. Sums of such values stay far from the limit of float32.
DECODED_MAX: Final = 1e5
# A payload has room for an index and a float32 for each entry, and for a header.
ENTRY_BYTES_MAX: Final = 8
HEADER_BYTES_MAX: Final = 24

CODECS: Final[Registry[Codec]] = Registry("codec", "gossipfl.codecs", f"{__name__}:Codec", {})


class Codec(ABC):
    """Compresses differences of models. One object serves many links, so it remembers nothing.

    size: length of the vectors.  tensors: (start, stop) of each tensor in them.
    rng: a seeded generator for `encode`, which is set after `__init__`. Each device has another.
    """

    rng: np.random.Generator

    def __init__(self, size: int, tensors: tuple[tuple[int, int], ...]) -> None:
        self.size = size
        self.tensors = tensors

    @abstractmethod
    def encode(self, residual: NDArray[np.float32], keep_ratio: float) -> bytes:
        """The payload for a finite float32[size]. What it omits is in the next residual again.

        keep_ratio: share of the entries to send, above 0 and at most 1.
        """

    @abstractmethod
    def decode(self, payload: bytes) -> ArrayLike:
        """The vector [size] in a payload, with the same bits on all devices.

        Any exception means that the payload is invalid.
        """


@frozen
class PluginCodec(codec.Codec):
    """A plug-in behind the engine's interface."""

    source: Plugin[Codec]
    plugin: Codec
    size: int
    keep_ratio: float
    rng: np.random.Generator

    @property
    def payload_max(self) -> int:
        in_frame = min(PAYLOAD_MAX, frame_max(self.size) - HALF_OVERHEAD_MAX)
        return min(in_frame, ENTRY_BYTES_MAX * self.size + HEADER_BYTES_MAX)

    def encode(self, residual: NDArray[np.float32], keep_ratio: float | None = None) -> bytes:
        """See the engine's Codec. Raises PluginError unless the plug-in gives a valid payload."""
        codec.check_vector(residual, self.size)
        if not np.isfinite(residual).all():
            raise LocalProtocolError("the residual is not finite: training has diverged")
        bounded = residual.clip(-ENTRY_MAX, ENTRY_MAX)
        try:
            payload = self.plugin.encode(bounded, keep_ratio or self.keep_ratio)
            before = self.rng.bit_generator.state
            self._read(payload)
            if self.rng.bit_generator.state != before:
                raise ValueError("decode must not use rng, because each device has another")
        except Exception as error:  # a plug-in can raise anything
            failure = self.source.describe(error)
            problem = f"cannot encode a difference and decode it again: {failure}"
            raise self.source.fault(problem) from error
        return payload

    def decode(self, payload: bytes) -> Delta:
        try:
            vector = self._read(payload)
        except Exception as error:  # as above
            raise RemoteProtocolError(
                f"{self.source.title} cannot decode a payload: {self.source.describe(error)}. "
                "Check that both devices have the same version of it"
            ) from error
        indices = np.flatnonzero(vector).astype(np.int32)
        return Delta(indices, vector[indices], self.size)

    def check_shrinks(self) -> None:
        """Raises ConfigError unless payloads follow the keep ratio, as limits on bytes need it."""
        residual = np.linspace(1, 2, self.size, dtype=np.float32)
        shortest = len(self.encode(residual, 1 / self.size))
        if shortest > ENTRY_BYTES_MAX + HEADER_BYTES_MAX:
            raise ConfigError(
                f"{self.source.title} needs {shortest} bytes for a single entry, so its "
                "messages cannot shrink to fit: remove the limits on bytes"
            )

    def _read(self, payload: object) -> NDArray[np.float32]:
        if not isinstance(payload, bytes):
            raise TypeError(f"a payload must be bytes, not {type(payload).__name__}")
        if not 1 <= len(payload) <= self.payload_max:
            raise ValueError(f"a payload has 1 to {self.payload_max} bytes, not {len(payload)}")
        with np.errstate(all="ignore"):  # a peer's bytes must not fill the log with warnings
            vector = np.asarray(self.plugin.decode(payload), np.float32)
        if vector.shape != (self.size,):
            raise ValueError(f"decode must return {self.size} numbers, not shape {vector.shape}")
        if not (np.abs(vector) <= DECODED_MAX).all():
            raise ValueError(f"a decoded value is not finite, or beyond {DECODED_MAX:.0f}")
        return vector


def check_own_codec(own: Given | None) -> None:
    """Raises ConfigError if the owner's --scheme is a file or a class that gives no codec."""
    if own is not None and shared_name(own) != own:
        CODECS.load(own)


def find_codec(name: str, own: Given | None) -> Plugin[Codec]:
    """The codec that a manifest names. Raises ConfigError.

    own: what the owner of this device has given as --scheme. Only that can be a file.
    """
    if not is_shared_name(name):
        return Plugin(CODECS.find(name), f"the codec {name}")
    if own is None or own == name or shared_name(own) != name:
        kind = name.removeprefix(SHARED_PREFIX)
        raise PluginError(
            f"this cluster's codec is the class {kind}, and devices send no code: get its file "
            f"from the cluster's operator, and add --scheme FILE.py:{kind}"
        )
    return CODECS.load(own)


def open_codec(
    source: Plugin[Codec],
    tensors: tuple[tuple[int, int], ...],
    keep_ratio: float,
    rng: np.random.Generator,
) -> PluginCodec:
    """Raises PluginError."""
    size = tensors[-1][1]
    plugin = source.create(size=size, tensors=tensors)
    if not hasattr(plugin, "rng"):  # a codec can have one of its own
        plugin.rng = rng
    return PluginCodec(source, plugin, size, keep_ratio, rng)
