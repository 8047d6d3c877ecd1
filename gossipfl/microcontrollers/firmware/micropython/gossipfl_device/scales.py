"""Scales of deltas in one byte, with eight codes per octave from 2^-24 on."""

import math
import struct

from gossipfl_device.numbers import numbers

# 2^(i / 8) as bits, because some builds do not parse decimals exactly.
_EIGHTHS = numbers(
    b"\x00\x00\x80\x3f\xc2\x95\x8b\x3f\xf0\x37\x98\x3f\xd7\xfe\xa5\x3f"
    b"\xf3\x04\xb5\x3f\x2a\x67\xc5\x3f\xfd\x44\xd7\x3f\xc7\xc0\xea\x3f"
)
# 2^((2 i + 1) / 16) in units of 2^-52: the borders between the ranges of neighbouring codes.
_BORDERS = (
    4702991017412879, 5128648071143992, 5592830379701282, 6099024776549417,
    6651033680544135, 7253003658850448, 7909456575025820, 8625323556245722,
)  # fmt: skip
_OCTAVE_MIN = -24
# Smaller magnitudes stay in the residual.
SCALE_MIN = 1 / (1 << 24)
# Above the largest scale.
SCALE_LIMIT = 256.0


def scale(code: int) -> float:
    """The number that a code means."""
    return math.ldexp(_EIGHTHS[code % 8], code // 8 + _OCTAVE_MIN)


def whole(magnitude: float) -> int:
    """The exact value of a magnitude of at least SCALE_MIN, in units of 2^-76.

    Other nodes compute means of magnitudes in double precision, which boards lack. With such
    integers the result has the same bits, except if a tensor has entries that differ by a factor of
    millions and their mean is exactly on a border.
    """
    bits: int = struct.unpack("<I", struct.pack("<f", magnitude))[0]
    return (bits & 0x7FFFFF | 0x800000) << (bits >> 23) - 74


def scale_code(total: int, count: int) -> int:
    """The code with the nearest ratio to the mean: the sum `total` of `count` magnitudes."""
    low, high = 0, 255
    while low < high:
        middle = (low + high) // 2
        if count * (_BORDERS[middle % 8] << middle // 8) < total:
            low = middle + 1
        else:
            high = middle
    return low
