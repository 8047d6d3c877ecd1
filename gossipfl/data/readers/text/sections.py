"""Reads tables whose header changes, which loggers do when they restart with other sensors."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from attrs import define, field

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.content import is_reading
from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.cells.words import clean_text
from gossipfl.data.readers.text.layout import Cells, Layout, is_blank, split_line
from gossipfl.data.readers.text.unit_line import clear_units_in, units_in
from gossipfl.data.records.cells import Record

# Comparing every row with the header would be slow in longer ones.
NAMES_MAX: Final = 1000
# The beginning of a number or a time.
_CUT_OFF: Final = re.compile(r"[-+]?\d[\d.,:T+-]*(?=[^\W\d])")


class HeaderChanged(Exception):
    """A line below the first row names the columns in another way."""


def names_in(cells: Cells, names: Sequence[str]) -> tuple[str, ...]:
    """The column names in a line, of which at least half are in the header `names`, or ().

    After a power cut, a header can follow the beginning of a row in the same line.
    """
    found = [clean_text(cell) for cell in cells]
    for place, cell in enumerate(found):
        cut_off = _CUT_OFF.match(cell)
        if cut_off and cell[cut_off.end() :] in names:
            found = [cell[cut_off.end() :], *found[place + 1 :]]
            break
    return tuple(found) if _are_names(found, names) else ()


def _are_names(found: Sequence[str], names: Sequence[str]) -> bool:
    known = set(map(without_unit, filter(None, names)))
    shared = len(known.intersection(map(without_unit, found)))
    is_like = 2 * shared >= min(len(known), len(found)) and shared > 1
    if not is_like and not (found and names and found[0] == names[0] != ""):
        return False
    return not any(map(is_reading, found))


def has_other_header(lines: Sequence[str], layout: Layout) -> bool:
    """Whether rows with another header stand above the first row of this layout."""
    if layout.header and layout.first == layout.header + 2:
        above = split_line(lines[layout.header], layout.separator)[:2]
        if layout.header == 1 and not any(map(is_reading, above)):  # units, and then settings
            return False
    has_rows = False
    for cells in reversed([cells for _, cells in _split(lines[: layout.first - 1], layout, 1)]):
        if has_rows and names_in(cells, layout.names):
            return True
        has_rows = has_rows or any(map(is_reading, cells))
    return False


@define
class SectionReader:
    """Reads rows under the names that the last header above them gives.

    header: in force at the next line, so that appended lines can be read.
    units: names of columns whose unit changes -> the first name of each.
    stated: names -> the unit in force, from a line beside a header.
    all_stated: names -> all such units in the file.
    titles: the first words of the lines above the first header, which are repeated with it.
    above: the cells of a line of units whose names are still to come.
    """

    layout: Layout
    header: tuple[str, ...] = ()
    units: dict[str, str] = field(factory=dict)
    stated: dict[str, str] = field(factory=dict)
    all_stated: dict[str, set[str]] = field(factory=dict)
    titles: set[str] = field(factory=set)
    above: Cells = field(factory=list)
    is_below_header: bool = False
    is_below_units: bool = False
    is_merged: bool = False

    def merge(self, names: Sequence[str]) -> tuple[str, ...]:
        """The names of all headers, without those that only have another unit.

        From now on, cells of such columns have their unit.
        """
        self.is_merged = True
        measured = [name for name in names if unit_of_name(name)]
        firsts = {without_unit(name): name for name in reversed(measured)}
        others = {without_unit(name) for name in measured if firsts[without_unit(name)] != name}
        # Some loggers write both °C and °F.
        both = Counter(map(without_unit, self.layout.names))
        self.units = {
            name: firsts[without_unit(name)]
            for name in measured
            if without_unit(name) in others and both[without_unit(name)] < 2
        }
        return tuple(dict.fromkeys(self.units.get(name, name) for name in names))

    def steady_unit(self, name: str) -> str:
        """The unit of a column if all lines of units agree on it, or ""."""
        units = self.all_stated.get(name, ())
        return min(units) if len(units) == 1 else ""

    def __call__(self, lines: Iterable[str], first: int) -> Iterator[tuple[int, Record]]:
        if first == 1:
            self.header = ()
            self.stated = {}
        for number, cells in _split(lines, self.layout, first):
            names = names_in(cells, self.layout.names)
            if names:
                self.header = names
                self.is_below_header = True
                if units := clear_units_in(self.above, names):
                    self._note_units(units)
                self.above = []
                continue
            if self._take_heading(number, cells):
                continue
            if number >= self.layout.first:
                self.header = self.header or self.layout.names
            if not self.header or not any(cell.strip() for cell in cells):
                continue
            is_whole = not any(cell.strip() for cell in cells[len(self.header) :])
            pairs = zip(self.header, cells, strict=False)
            yield number, dict(self._cell(*pair) for pair in pairs if pair[0]) if is_whole else {}

    def _take_heading(self, number: int, cells: Cells) -> bool:
        """Whether a line belongs to a header: a title, units, or the words below the units."""
        may_have_units = self.is_below_header and not self.layout.has_only_words
        units = units_in(cells, self.header) if may_have_units else ()
        self.is_below_header = False
        if units and (self.layout.separator != " " or len(cells) == len(units)):
            self._note_units(units)
            self.is_below_units = True
            return True
        if self.layout.units and not self.layout.has_only_words:
            if clear_units_in(cells, ["column"] * len(cells)):
                self.above = cells
                return True
            if any(map(is_reading, cells)):
                self.above = []
        self.is_below_units = self.is_below_units and not any(map(is_reading, cells))
        is_title = not self.header and number < self.layout.header
        if is_title and cells[0].strip() and not is_reading(cells[0]):
            self.titles.add(cells[0])
        # A row can begin with the name of a station that a title has too.
        repeats_title = cells[0] in self.titles and any(self.layout.holds[:1])
        return self.is_below_units or repeats_title

    def _note_units(self, units: Sequence[str]) -> None:
        """Raises HeaderChanged if appended lines have a new unit."""
        for name, unit in zip(self.header, units, strict=True):
            if not unit:
                continue
            if self.is_merged and unit not in self.all_stated.get(name, ()):
                raise HeaderChanged
            self.stated[name] = unit
            self.all_stated.setdefault(name, set()).add(unit)

    def _cell(self, name: str, cell: str) -> tuple[str, str]:
        if name in self.units and cell.strip():
            return self.units[name], f"{cell} {unit_of_name(name)}"
        if name in self.stated and not self.steady_unit(name) and is_reading(cell):
            return name, f"{cell} {self.stated[name]}"
        return name, cell


def _split(lines: Iterable[str], layout: Layout, first: int) -> Iterator[tuple[int, Cells]]:
    """The cells of each line with its number. Comments are left out."""
    for number, line in enumerate(lines, first):
        cells = [] if is_blank(line) else split_line(line, layout.separator)
        if len(cells) > 1 or (cells and layout.width == 1):
            yield number, cells
