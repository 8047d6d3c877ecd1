"""Reads the line of units that many loggers write below or above the names."""

import re
from collections.abc import Iterable, Sequence
from shlex import quote
from typing import Final

import attrs

from gossipfl.common.vocabulary.times import names_clock
from gossipfl.data.cells.content import is_reading
from gossipfl.data.cells.units import stated_unit, unit_of_name
from gossipfl.data.cells.words import Names, clean_text
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import Doubt
from gossipfl.data.readers.text.layout import Cells, Layout, is_blank, split_line
from gossipfl.data.table import Column

# Beside these, Min is no unit of time.
_STATISTICS: Final = frozenset({"max", "avg", "mean", "smp", "tot", "std"})
_PHASES: Final = frozenset("ABC")
# What can stand above the times in a line of units. "Horizontal Units" begins a setting instead.
_FIRST_CELL: Final = re.compile(
    r"\W*(?:units?|einheit(?:en)?|utc|.*(?:yy|jj|hh).*)?\W*",
    re.IGNORECASE,
)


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


def _is_above_times(cell: str) -> bool:
    return bool(_FIRST_CELL.fullmatch(cell)) or names_clock(cell.strip("[]() "))


def clear_units_in(cells: Cells, names: Sequence[str]) -> tuple[str, ...]:
    """The same for a line that can as well be a title, or name channels. Most cells are units."""
    units = units_in(cells, names)
    if not units or not (units[0] or _is_above_times(cells[0][:40])):
        return ()
    texts = [cell.strip() for cell in cells[1:] if cell.strip(" -")]
    are_phases = len({*texts}) > 1 and _PHASES.issuperset(texts)
    is_whole = len(cells) >= len(names)
    is_clear = 2 * sum(map(bool, units)) > len(texts) > 0
    return units if is_whole and is_clear and not are_phases else ()


def units_in_heading(lines: Sequence[str], layout: Layout) -> tuple[str, ...]:
    """Those of the line with the most units above the first row.  lines: the first of a text."""
    if not layout.header:
        return ()
    below = _cells_of(lines[layout.header : layout.first - 1], layout)
    above = _cells_of(lines[: layout.header - 1], layout)
    stated = [units_in(cells, layout.names) for cells in below[:1]]
    stated += [clear_units_in(cells, layout.names) for cells in (*below[1:], *reversed(above))]
    return max(stated, key=lambda units: sum(map(bool, units)), default=())


def _cells_of(lines: Sequence[str], layout: Layout) -> list[Cells]:
    rows = [split_line(line, layout.separator) for line in layout.cut(lines) if not is_blank(line)]
    if layout.separator != " ":
        return rows
    # Between blanks, a column without a unit has no cell, so the others would be shifted.
    return [cells if len(cells) == layout.width else [] for cells in rows]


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
