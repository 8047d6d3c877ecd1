"""Makes and reads the instance id of a node: three random bytes, a tag and a fixed mark.

The tag depends on the node's key, so that ids stay distinct. Its last bit shows whether the node
serves a microcontroller. Release 0.13 reads that bit only from an id with the mark.
"""

import hashlib
from typing import Final

_MARK: Final = b"\xf4\x0a\x04"
_RANDOM_BYTES: Final = 3
_TAG_BYTES: Final = 2


def marked_instance(random: bytes, public_key: bytes, *, is_chip: bool = False) -> str:
    """The instance id of a node, hexadecimal.  is_chip: whether it serves a microcontroller."""
    start = random[:_RANDOM_BYTES]
    digest = hashlib.blake2b(start + public_key, digest_size=_TAG_BYTES).digest()
    tag = digest[:-1] + bytes([digest[-1] & 0xFE | is_chip])
    return (start + tag + _MARK).hex()


def serves_chip(instance: str, public_key: bytes) -> bool:
    """Whether a gateway runs the node for a microcontroller, whose firmware fixes the model."""
    return instance == marked_instance(bytes.fromhex(instance), public_key, is_chip=True)
