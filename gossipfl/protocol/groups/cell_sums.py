"""The counts, sums and products behind a group's summaries, as masked whole numbers.

They are added together with each edition of `Census`. A seat that withholds its summaries adds
uniform noise: the others would know that it adds nothing, and so have the sum of fewer seats.
"""

from collections.abc import Callable, Sequence
from typing import Final, Protocol

import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.protocol.groups.masks import Masks
from gossipfl.protocol.wire.groups import SIZE_MAX

_NUMBER: Final = np.dtype("<i8")
UNIT: Final = 2.0**-20
# Of one seat, in units. A sum fills only a 32nd of its range, by which the host recognises noise.
NUMBER_MAX: Final = 2**55


class SumsLayout(Protocol):
    """What the numbers mean for one model."""

    @property
    def size(self) -> int: ...

    def describe(self, sums: Float64Array) -> bytes:
        """The encoded summaries of these sums f64[size]."""


def sums_bytes(layout: SumsLayout | None) -> int:
    return 0 if layout is None else layout.size * _NUMBER.itemsize


def pack_sums(
    layout: SumsLayout, sums: Float64Array | None, random_bytes: Callable[[int], bytes]
) -> bytes:
    """sums: f64[size], or None for noise."""
    if sums is None:
        return random_bytes(sums_bytes(layout))
    units = np.nan_to_num(sums / UNIT).clip(-NUMBER_MAX, NUMBER_MAX)
    return bytes(np.rint(units).astype(_NUMBER).data)


def mask_sums(packed: bytes, masks: Masks, digest: bytes) -> bytes:
    """digest: of the call. The statistics of the same call get other key streams."""
    numbers = np.frombuffer(packed, _NUMBER).copy()
    for sign, stream in masks.streams(digest + b"summaries", len(packed)):
        numbers += sign * np.frombuffer(stream, _NUMBER)
    return numbers.tobytes()


def add_sums(layout: SumsLayout, shares: Sequence[bytes]) -> bytes:
    """The encoded summaries of a group. Empty if a seat has added noise."""
    added = np.sum([np.frombuffer(share, _NUMBER) for share in shares], axis=0).astype(np.float64)
    is_noise = np.abs(added).max() > SIZE_MAX * NUMBER_MAX
    return b"" if is_noise else layout.describe(UNIT * added)
