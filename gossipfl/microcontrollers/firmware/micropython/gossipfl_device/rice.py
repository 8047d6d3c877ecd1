"""Rice codes (Rice and Plaunt 1971) for the gaps between ascending indices."""

from gossipfl_device.bits import BitReader, BitWriter

RICE_MAX = 24
# Number of ones that announces an uncompressed gap.
_ESCAPE = 24


def bit_length(number: int) -> int:
    """Number of bits without leading zeros."""
    bits = 0
    while number >> bits:
        bits += 1
    return bits


def rice_parameter(indices: list[int], size: int) -> int:
    """The parameter with the shortest code. Of equal ones the lower wins.

    All nodes search in the same way: from the best one for exponentially distributed gaps (0.69 is
    ln 2) down to the minimum.
    """
    best = max(0, bit_length(69 * size // (100 * len(indices))) - 1)
    least = _cost(indices, best, size)
    while best > 0 and _cost(indices, best - 1, size) <= least:
        best -= 1
        least = _cost(indices, best, size)
    while best < RICE_MAX and _cost(indices, best + 1, size) < least:
        best += 1
        least = _cost(indices, best, size)
    return best


def _cost(indices: list[int], rice: int, size: int) -> int:
    total, following = 0, 0
    for index in indices:
        ones = (index - following) >> rice
        total += ones + 1 + rice if ones < _ESCAPE else _ESCAPE + bit_length(size - 1)
        following = index + 1
    return total


def put_gap(writer: BitWriter, gap: int, rice: int, size: int) -> None:
    """Writes a gap.  size: length of the vector."""
    ones = gap >> rice
    if ones < _ESCAPE:
        writer.put((1 << ones) - 1, ones + 1)
        writer.put(gap, rice)
    else:
        writer.put((1 << _ESCAPE) - 1, _ESCAPE)
        writer.put(gap, bit_length(size - 1))


def take_gap(reader: BitReader, rice: int, size: int) -> int:
    """Reads a gap. Raises ValueError if no encoder writes this code."""
    ones = 0
    while ones < _ESCAPE and reader.take(1):
        ones += 1
    if ones < _ESCAPE:
        return (ones << rice) + reader.take(rice)
    gap = reader.take(bit_length(size - 1))
    if gap >> rice < _ESCAPE:
        raise ValueError("a gap in more bits than it needs")
    return gap
