"""Reads the line of units that many loggers write directly below the names."""

from collections.abc import Iterable, Sequence
from shlex import quote
from typing import Final

import attrs

from gossipfl.data.cells.content import is_reading
from gossipfl.data.cells.units import stated_unit, unit_of_name
from gossipfl.data.cells.words import Names, clean_text
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import Doubt
from gossipfl.data.readers.text.layout import Cells, Layout, is_blank, split_line
from gossipfl.data.table import Column

# Beside these, Min is no unit of time.
_STATISTICS: Final = frozenset({"max", "avg", "mean", "smp", "tot", "std"})


def units_in(cells: Cells, names: Sequence[str]) -> tuple[str, ...]:
    """The unit that a line states for each name, with "" for none. () for any other line."""
    if any(map(is_reading, cells)) or any(cell.strip() for cell in cells[len(names) :]):
        return ()
    texts = [clean_text(cell).strip("[]()") for cell in cells]
    if _STATISTICS.intersection(text.lower() for text in texts):
        return ()
    texts += [""] * (len(names) - len(texts))
    units = tuple(
        unit_of_name(f"{name} ({text})") if text and not unit_of_name(name) else ""
        for name, text in zip(names, texts, strict=False)
    )
    return units if any(units) else ()


def units_below_header(lines: Sequence[str], layout: Layout) -> tuple[str, ...]:
    """The same for the line that follows the header in these first lines of a text."""
    between = lines[layout.header : layout.first - 1] if layout.header else ()
    line = next((each for each in layout.cut(between) if not is_blank(each)), "")
    cells = split_line(line, layout.separator)
    # Between blanks, a column without a unit has no cell, so the others would be shifted.
    if layout.separator == " " and len(cells) != layout.width:
        return ()
    return units_in(cells, layout.names)


def with_stated_units(
    columns: Sequence[Column], places: Iterable[int], layout: Layout, given: FileFormat
) -> tuple[tuple[Column, ...], list[str]]:
    """The columns with the units of the layout, and notes.  places: of their cells in a row.

    A unit in the cells has priority. So has `--unit`, whose factor would otherwise convert twice.
    """
    if not layout.units:
        return tuple(columns), []
    measured = []
    notes: list[str] = []
    for column, place in zip(columns, places, strict=True):
        unit = layout.units[place]
        if unit and column.kind == "numbers" and not column.measured_in:
            option = _option_for(column.name, given)
            chosen = stated_unit(option.partition(":")[0])
            if not option:
                column = attrs.evolve(column, unit=unit)
            elif chosen and chosen != unit:
                remedy = quote(f"{column.name}={unit}:{chosen}")
                note = f"is taken for {chosen}, as --unit says, but the file states {unit}"
                notes.append(Doubt(f"{column.name}: {note}; --unit {remedy} converts it"))
        measured.append(column)
    return tuple(measured), notes


def _option_for(column: str, given: FileFormat) -> str:
    """What `--unit` says about a column of the file, or ""."""
    own = dict(given.columns)
    find_renamed = Names(own).find
    find = Names((column,)).find
    for name, unit in given.unit:
        if find(own.get(find_renamed(name) or name) or name):
            return unit
    return ""
