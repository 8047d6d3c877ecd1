"""Cuts the rows of a file into blocks that need little memory, however wide or long they are."""

from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Final

BLOCK_ROWS: Final = 16_384
BLOCK_CELLS: Final = 2**18
BLOCK_CHARS: Final = 2**20
_STEP: Final = 16


def rows_per_block(width: int) -> int:
    """The number of rows in a block of a table with this many columns."""
    return max(1, min(BLOCK_ROWS, BLOCK_CELLS // max(1, width)))


def in_blocks[T](
    rows: Iterable[T], width: int, size: Callable[[T], int], chars_max: int = BLOCK_CHARS
) -> Iterator[list[T]]:
    """Successive rows.  size: number of characters in a row."""
    rows = iter(rows)
    most = rows_per_block(width)
    block: list[T] = []
    chars = 0
    while part := list(islice(rows, min(_STEP, most - len(block)))):
        block += part
        chars += sum(map(size, part))
        if len(block) == most or chars >= chars_max:
            yield block
            block = []
            chars = 0
    if block:
        yield block
