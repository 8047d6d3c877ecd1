"""Pairwise masks that cancel in the sum of a group, and the packing of small numbers."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

import numpy as np
from nacl.hashlib import blake2b
from nacl.utils import randombytes_deterministic
from numpy.typing import NDArray

from gossipfl.common.arrays import IndexArray
from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.wire.groups import GROUP_ID_BYTES

# A seat's numbers are from -LEVELS to LEVELS.
LEVELS: Final = 3

Numbers = NDArray[np.signedinteger[Any]]

# (public key of another seat, purpose) -> the secret that only the two know; see `pair_secret`.
Agree = Callable[[bytes, bytes], bytes]


def hashed(data: bytes, key: bytes = b"") -> bytes:
    return blake2b(data, digest_size=32, key=key).digest()


def group_id(manifest_id: bytes, keys: Sequence[bytes]) -> bytes:
    """It stays the same if only the order of the seats changes."""
    return _purpose(manifest_id, keys)[:GROUP_ID_BYTES]


def _purpose(manifest_id: bytes, keys: Sequence[bytes]) -> bytes:
    return hashed(manifest_id + b"".join(sorted(keys)), b"group")


class Masks:
    """The secrets of one seat with each other one. Raises Untrusted for an invalid key."""

    def __init__(self, manifest_id: bytes, keys: Sequence[bytes], own: bytes, agree: Agree) -> None:
        purpose = _purpose(manifest_id, keys)
        self._pairs = [(1 if own < key else -1, agree(key, purpose)) for key in keys if key != own]

    def streams(self, use: bytes, length: int) -> Iterator[tuple[int, bytes]]:
        """For each other seat, the sign and ChaCha20's key stream.

        use: must never occur twice. The difference of two such shares would have no mask.
        """
        for sign, secret in self._pairs:
            yield sign, randombytes_deterministic(length, hashed(use, secret))

    def cover(self, use: bytes, numbers: Numbers) -> Numbers:
        """The numbers with their masks, valid modulo 256."""
        masked = numbers.copy()
        for sign, stream in self.streams(use, len(numbers)):
            masked += sign * np.frombuffer(stream, np.int8)
        return masked


def bits_for(size: int) -> int:
    """The bits that hold any sum of this number of seats."""
    return (2 * LEVELS * size).bit_length()


def pack_numbers(numbers: Numbers, bits: int) -> bytes:
    """Modulo 2 ** bits, for at most 8 bits."""
    if bits == 8:
        return numbers.astype(np.uint8).tobytes()
    rows = np.unpackbits(numbers.astype(np.uint8)[:, None], 1, bits, "little")
    return np.packbits(rows).tobytes()


def unpack_numbers(packed: bytes, count: int, bits: int) -> IndexArray:
    """The signed numbers. Raises RemoteProtocolError for another count."""
    if len(packed) != -(-count * bits // 8):
        raise RemoteProtocolError(f"a share or sum must have {count} numbers")
    rows = np.unpackbits(np.frombuffer(packed, np.uint8), count=count * bits).reshape(count, bits)
    numbers = np.packbits(rows, 1, "little")[:, 0].astype(np.int64)
    return numbers - (numbers >> (bits - 1) << bits)
