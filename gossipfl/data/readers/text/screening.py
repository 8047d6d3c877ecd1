"""Finds the few lines of a block that can be something else than a row.

These are blank lines, repeated headers, messages and damaged lines. The rules for them work on
single lines, and are too slow for all others.
"""

from collections.abc import Sequence
from functools import cached_property
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Mask
from gossipfl.data.cells.text_array import PADDING, Offsets, TextArray, are_digits, byte_set
from gossipfl.data.cells.words import clean_text
from gossipfl.data.readers.text.layout import Cells, Layout
from gossipfl.data.readers.text.remarks import has_text, is_remark
from gossipfl.data.readers.text.sections import NAMES_MAX, HeaderChanged, names_in
from gossipfl.data.readers.text.splitting import Rows
from gossipfl.data.readers.text.unit_line import clear_units_in, units_in

_IS_SIGN: Final = byte_set(b"+-.,")


class Screen:
    """The checks for the lines of one layout."""

    def __init__(self, layout: Layout) -> None:
        self._layout = layout
        self._names = [name for name in layout.names if name and len(layout.names) <= NAMES_MAX]
        self._titles = frozenset([*self._names, *(f" {name}" for name in self._names)])

    @cached_property
    def _encoded_names(self) -> NDArray[np.bytes_]:
        """Sorted."""
        words = {*self._names, self._layout.names[-1]} - {""}
        return np.sort(np.array([word.encode(errors="replace")[:PADDING] for word in words], "S"))

    @cached_property
    def _initials(self) -> Mask:
        return byte_set(b" " + b"".join(name[:1] for name in self._encoded_names))

    def suspects(self, rows: Rows, columns: TextArray) -> Mask:
        """Which rows need a closer look.  columns: of the same rows."""
        found = ~self._fit(rows)
        found[np.searchsorted(rows.ends, self._find_names(rows.cells), side="right")] = True
        # A message has no reading where rows have their first one. Nor has a blank line.
        holds = self._layout.holds
        place = next((place for place, held in enumerate(holds) if held), None)
        if place is None:
            return found | _are_blank(columns)
        return found | ~_begin_with_numbers(columns[place].without_leading_blanks())

    def _fit(self, rows: Rows) -> Mask:
        """Which rows have full width, lack only optional cells, or end with a separator."""
        layout = self._layout
        widths = rows.widths
        fits = (widths >= (layout.least or layout.width)) & (widths <= layout.width)
        longer = np.flatnonzero(widths == layout.width + 1)
        fits[longer] = rows.cells[rows.ends[longer] - 1].lengths == 0
        return fits

    def _find_names(self, cells: TextArray) -> Offsets:
        """The indices of the cells that have the name of a column."""
        places = np.flatnonzero(self._initials.take(cells.byte(0)))
        names = self._encoded_names
        if not (places.size and names.size):
            return places
        width = names.itemsize
        found = cells[places].stripped().padded(width).view(f"S{width}")[:, 0]
        is_name: Mask = names.take(np.searchsorted(names, found), mode="clip") == found
        return places[is_name]

    def may_be_remarks(self, columns: TextArray) -> Mask:
        """Which rows have a word in their first cell, such as "12:00 restart"."""
        if not any(self._layout.holds[:1]):
            return np.zeros(columns.starts.shape[1], np.bool_)
        return np.array([*map(has_text, columns[0].tolist())], np.bool_)

    def are_regular(self, rows: Sequence[Cells]) -> bool:
        """Whether all rows have full width, and none is blank, a message or a repeated header."""
        width = self._layout.width
        name = self._layout.names[-1]
        if not all(map(width.__eq__, map(len, rows))):
            return False
        worded = (cells for cells in rows if not cells[0][:1].isdigit())
        if any(is_remark(cells, self._layout) for cells in worded):
            return False
        return all(map(any, rows)) and not any(cells[-1] == name for cells in rows)

    def near_headers(self, rows: Rows, is_suspect: Mask) -> list[Cells]:
        """The lines of a block that `check_headers` needs."""
        is_near = np.arange(len(rows)) == 0
        if self._have_titles(rows.lists(np.flatnonzero(is_suspect))):
            # A line of units stands above or below the names.
            is_near |= is_suspect | np.roll(is_suspect, 1) | np.roll(is_suspect, -1)
        return rows.lists(np.flatnonzero(is_near))

    def _have_titles(self, rows: Sequence[Cells]) -> bool:
        return not all(map(self._titles.isdisjoint, rows))

    def check_headers(self, rows: Sequence[Cells]) -> None:
        """Raises HeaderChanged if a line names the columns in another way, or has other units."""
        names = self._layout.names
        units = self._layout.units
        has_titles = self._have_titles(rows)
        # A repeated header can have ended the previous block.
        may_have_units = bool(units)
        above: Cells = []
        for cells in rows if has_titles else rows[:1]:
            found = names_in(cells, names) if has_titles else ()
            if found not in ((), names):
                raise HeaderChanged
            if units and found and clear_units_in(above, names) not in ((), units):
                raise HeaderChanged
            above = cells
            if may_have_units and not found and units_in(cells, names) not in ((), units):
                raise HeaderChanged
            may_have_units = bool(found) and not self._layout.has_only_words


def _begin_with_numbers(cells: TextArray) -> Mask:
    first = cells.byte(0)
    lengths = cells.lengths
    has_sign = _IS_SIGN.take(first) & are_digits(cells.byte(1)) & (lengths > 1)
    return has_sign | (are_digits(first) & (lengths > 0))


def _are_blank(columns: TextArray) -> Mask:
    """Which rows have no cell that begins with a visible character."""
    columns = columns.without_leading_blanks()
    is_filled: Mask = (columns.byte(0) > ord(" ")) & (columns.lengths > 0)
    return np.asarray(~is_filled.any(axis=0))


def is_row(cells: Cells, names: Sequence[str]) -> bool:
    """Whether the cells are a row and not a repeated header, which loggers write after a restart.

    The first name is not compared, because a comment mark may have been removed from it.
    """
    if len(cells) != len(names):
        return False
    if not any(names) or cells[-1].strip() != names[-1]:
        return True
    if len(names) > 1 and not any(names[1:]):  # one column, and a separator ends each line
        return clean_text(cells[0]) != names[0]
    return [clean_text(cell) for cell in cells[1:]] != list(names[1:])
