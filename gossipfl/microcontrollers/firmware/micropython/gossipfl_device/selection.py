"""Selects the largest entries of the residual."""

from heapq import heappop, heappush

from gossipfl_device.numbers import INFINITY, Vector, zeros
from gossipfl_device.scales import SCALE_MIN


def select(residual: Vector[float], wanted: int) -> tuple[list[int], Vector[float]] | None:
    """Ascending indices and values of the `wanted` largest entries.

    Of equal ones, the first are taken. Entries below the smallest scale are left out. None if any
    entry is not finite.
    """
    # Allocated first: the numbers that follow would fragment a small heap.
    indices, values, largest = [0] * wanted, zeros(wanted), [0.0] * wanted
    for value in residual:
        size = abs(value)
        if not size < INFINITY:
            return None
        if size > largest[0]:
            heappop(largest)
            heappush(largest, size)
    cut = largest[0]
    ties, found = sum(size == cut for size in largest), 0
    for i in range(len(residual)):
        size = abs(residual[i])
        if size < cut or size < SCALE_MIN or (size == cut and not ties):
            continue
        ties -= size == cut
        indices[found], values[found] = i, residual[i]
        found += 1
    return (indices, values) if found == wanted else (indices[:found], values[:found])
