"""Blocks of complete rows, which give their cells column by column."""

import math
from collections.abc import Sequence
from itertools import compress
from typing import Protocol

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.cells.numbers import Decimal
from gossipfl.data.cells.plain_numbers import plain_numbers
from gossipfl.data.cells.text_array import Offsets, TextArray


class Grid(Protocol):
    def texts(self, place: int, rows: slice | Offsets = slice(None)) -> list[str]:
        """Cells of one column."""

    def numbers(self, places: Sequence[int], decimal: Decimal) -> tuple[Float64Array, Mask]:
        """`plain_numbers` of these columns, as [columns, rows]."""

    def take(self, is_kept: Mask) -> Grid:
        """Some of the rows."""


@frozen
class TextGrid:
    """cells: [columns, rows]."""

    cells: TextArray

    def texts(self, place: int, rows: slice | Offsets = slice(None)) -> list[str]:
        return self.cells[place, rows].tolist()

    def numbers(self, places: Sequence[int], decimal: Decimal) -> tuple[Float64Array, Mask]:
        return plain_numbers(self.cells[list(places)], decimal)

    def take(self, is_kept: Mask) -> TextGrid:
        return TextGrid(self.cells[:, is_kept])


@frozen
class ListGrid:
    """For very few cells, which all count as odd. Short rows end with empty cells."""

    rows: Sequence[Sequence[str]]

    def texts(self, place: int, rows: slice | Offsets = slice(None)) -> list[str]:
        chosen = self.rows[rows] if isinstance(rows, slice) else [self.rows[row] for row in rows]
        return [cells[place] if place < len(cells) else "" for cells in chosen]

    def numbers(self, places: Sequence[int], decimal: Decimal) -> tuple[Float64Array, Mask]:
        shape = len(places), len(self.rows)
        return np.full(shape, math.nan), np.ones(shape, np.bool_)

    def take(self, is_kept: Mask) -> ListGrid:
        return ListGrid([*compress(self.rows, is_kept)])
