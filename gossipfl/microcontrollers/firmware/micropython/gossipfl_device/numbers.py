"""Single precision in every build of MicroPython.

Floats have 32 bits on most boards, and 64 bits on others and on computers. Values that both ends
of a link share are rounded by storing them in array("f"). One product or sum of two such numbers,
stored before further use, is the same in both builds: 53 bits are more than 2 * 24 + 1, so rounding
twice gives the same result.
"""

import sys
from array import array

Vector = array  # of "f"
INFINITY = float("inf")


def zeros(count: int) -> Vector[float]:
    """f32[count], without a temporary list or bytes object of that length."""
    vector = array("f", range(count))
    fill(vector, 0.0)
    return vector


def fill(vector: Vector[float], number: float) -> None:
    """Sets all elements to a number."""
    for i in range(len(vector)):
        vector[i] = number


def numbers(content: bytes) -> Vector[float]:
    """f32 vector from little-endian bytes."""
    return array("f", content)


def is_finite(vector: Vector[float]) -> bool:
    """Whether all elements are finite."""
    return all(-INFINITY < number < INFINITY for number in vector)


def check_arithmetic() -> None:
    """Raises RuntimeError if this build rounds differently from the other end of a link."""
    # 1 + 2^-23, 1 + 2^-12, the smallest normal number, a half.
    least_bits = b"\x01\x00\x80\x3f"
    given = numbers(least_bits + b"\x00\x08\x80\x3f" + b"\x00\x00\x80\x00" + b"\x00\x00\x00\x3f")
    found = zeros(3)
    found[0] = given[0]  # some builds drop the lowest bits of all floats
    found[1] = given[1] * given[1]
    found[2] = given[2] * given[3]
    expected = least_bits + b"\x00\x10\x80\x3f" + b"\x00\x00\x40\x00"
    if sys.byteorder != "little" or bytes(found) != expected:
        raise RuntimeError("this build of MicroPython lacks floats of 32 bits: choose another")
