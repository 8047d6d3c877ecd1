"""The trained model with which all nodes of a cluster begin.

The manifest holds its hash. The join file of each device brings the model itself, so a device needs
no neighbour to begin. Only the weights of large apps travel between neighbours, see `pieces.py`.
"""

import hashlib
from collections.abc import Callable, Iterable
from functools import cached_property
from typing import Final, Self

import msgpack
import numpy as np
from attrs import evolve, field, frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Vector, pack_floats, unpack_floats
from gossipfl.errors import ConfigError, Untrusted
from gossipfl.protocol.security.fields import sized

DIGEST_BYTES: Final = 32
WEIGHTS_BYTES_MAX: Final = 500_000_000

# (offset, number of bytes) -> a new array with these bytes
Read = Callable[[int, int], NDArray[np.uint8]]


@frozen(slots=False, getstate_setstate=True)
class Start:
    """A model that is known by its hash.

    content: its encoding, or empty if only the hash is known. Starts with equal hashes are equal.
    read: takes the place of the content for a large app, whose weights stay on the disk.
    """

    digest: bytes = field(validator=sized(DIGEST_BYTES, DIGEST_BYTES))
    content: bytes = field(default=b"", eq=False, repr=False)
    read: Read | None = field(default=None, eq=False, repr=False)

    @classmethod
    def in_pieces(cls, hashes: Iterable[bytes], read: Read) -> Self:
        return cls(_hash(b"".join(hashes)), read=read)

    @classmethod
    def of(cls, vector: Vector, beside: Iterable[bytes] = ()) -> Self:
        """vector: f32[d].  beside: what the model has besides its parameters.

        Raises ConfigError for numbers that are not finite.
        """
        if not np.isfinite(vector).all():
            raise ConfigError("the start has parameters that are not finite: train it again")
        content = bytes(msgpack.packb([pack_floats(vector), list(beside)]))
        return cls(_hash(content), content)

    def filled(self, content: bytes) -> Self:
        """The start with its content. Raises Untrusted if the content has another hash."""
        if _hash(content) != self.digest:
            raise Untrusted(
                "the join file lacks the model with which the cluster starts: ask the operator for "
                "a new one"
            )
        return evolve(self, content=content)

    @property
    def vector(self) -> Vector:
        """The parameters f32[d], as a new array."""
        return unpack_floats(self._parts[0])

    @property
    def beside(self) -> list[bytes]:
        """What the model has besides its parameters."""
        return self._parts[1]

    @cached_property
    def _parts(self) -> tuple[bytes, list[bytes]]:
        if not self.content:
            raise Untrusted("only the hash of the model with which the cluster starts is known")
        vector, beside = msgpack.unpackb(self.content)
        return vector, beside


def _hash(content: bytes) -> bytes:
    return hashlib.blake2b(content, digest_size=DIGEST_BYTES).digest()
