"""Says which ids have lessons without a look at the disk, in 16 bytes for each."""

import hashlib
import struct
from typing import Final

BUCKETS: Final = 1024
_NUMBER: Final = struct.Struct("d")


class LotIndex:
    """`Result.lot_s` by id, or another number by any key. It knows a key by a hash of 64 bits."""

    def __init__(self) -> None:
        # Each hash is followed by its number. Buckets are immutable, so any thread can read them.
        self._buckets = [b""] * BUCKETS

    def get(self, key: object) -> float | None:
        place, hashed = _hash(key)
        _, found, after = self._buckets[place].partition(hashed)
        return _NUMBER.unpack_from(after)[0] if found else None

    def put(self, key: object, number: float | None) -> None:
        """None removes the key."""
        place, hashed = _hash(key)
        before, _, after = self._buckets[place].partition(hashed)
        entry = b"" if number is None else hashed + _NUMBER.pack(number)
        self._buckets[place] = before + entry + after[_NUMBER.size :]


def _hash(key: object) -> tuple[int, bytes]:
    digest = hashlib.blake2b(repr(key).encode(), digest_size=10).digest()
    return int.from_bytes(digest[8:]) % BUCKETS, digest[:8]
