"""Secrets that `gossipfl scan` recognises, although they look random and have no header.

A key file has exactly 32 bytes, so there is no room for a header. Instead, the last 4 bytes of a
new secret are a hash of the first 28. This makes no attack cheaper: a search among the marked keys
takes 2^144 steps (2^32 marks with 2^112 steps each), and the best attack on any X25519 key takes
2^126.
"""

import hashlib
from typing import Final, Literal

from nacl.bindings import randombytes

SECRET_BYTES: Final = 32
Kind = Literal["device key", "authority key", "cluster key"]
_MARK_BYTES: Final = 4
_RANDOM_BYTES: Final = SECRET_BYTES - _MARK_BYTES
_KINDS: Final[tuple[Kind, ...]] = ("device key", "authority key", "cluster key")


def new_secret(kind: Kind) -> bytes:
    """A random secret of 32 bytes with the mark of its kind."""
    random = randombytes(_RANDOM_BYTES)
    return random + _marks(random)[_KINDS.index(kind) * _MARK_BYTES :][:_MARK_BYTES]


def kind_of(secret: bytes) -> Kind | None:
    """The kind of a marked secret of 32 bytes. Other bytes pass for one with probability 2^-30."""
    marks = _marks(secret[:_RANDOM_BYTES])
    mark = secret[_RANDOM_BYTES:]
    if len(mark) == _MARK_BYTES and mark in marks:  # rarely true, and faster than the loop
        for place, kind in enumerate(_KINDS):
            if marks.startswith(mark, place * _MARK_BYTES):
                return kind
    return None


def _marks(random: bytes) -> bytes:
    """Those of all kinds, in their order."""
    size = _MARK_BYTES * len(_KINDS)
    return hashlib.blake2b(random, digest_size=size, person=b"gossipfl mark").digest()
