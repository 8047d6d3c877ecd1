"""What a node notes about its rounds, until the next checkpoint stores it."""

import hashlib
from collections.abc import Iterable
from typing import Final

from attrs import frozen
from numpy import float32
from numpy.typing import NDArray

HASH_BYTES: Final = 32
NO_HASH: Final = bytes(HASH_BYTES)


@frozen(kw_only=True)
class Terms:
    """What was in force during some rounds.

    manifest: hexadecimal id of the cluster's manifest.
    release, settings: numbers of the adopted model and of the adopted training settings; 0: none.
    privacy: the promise of a private cluster, such as "epsilon=8,alone"; empty without one.
    version: of gossipfl.
    """

    manifest: str
    release: int
    settings: int
    privacy: str
    version: str


@frozen(kw_only=True)
class Trail:
    """The rounds of one run of a node up to now.

    run: random id of this run. time_s: Unix time.
    rounds: number of rounds of the model.
    trace: hash over the model after each round of this run.
    """

    run: bytes
    time_s: int
    rounds: int
    trace: bytes
    terms: Terms


class Trace:
    """Adds the model after each round to one hash."""

    def __init__(self) -> None:
        self.value = NO_HASH

    def add(self, rounds: int, model: NDArray[float32]) -> None:
        """model: f32[d], after this number of rounds."""
        self.value = hash_of(self.value, rounds.to_bytes(8, "big"), model.data)


def hash_of(*parts: bytes | memoryview) -> bytes:
    """The hash of all parts, one after the other."""
    return hash_all(parts)


def hash_all(parts: Iterable[bytes | memoryview]) -> bytes:
    found = hashlib.blake2b(digest_size=HASH_BYTES)
    for part in parts:
        found.update(part)
    return found.digest()
