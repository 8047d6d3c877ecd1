"""The units of columns, and their conversion to what a model has learnt."""

from collections.abc import Iterable
from shlex import quote
from typing import Final

import attrs

from gossipfl.common.vocabulary.names import name_key, split_unit, without_unit
from gossipfl.data.cells.units import (
    conversion,
    measures_time,
    quantity_of,
    stated_unit,
    suggested_unit,
    unit_of_name,
)
from gossipfl.data.cells.words import Names
from gossipfl.data.format import FileFormat, factor_in
from gossipfl.data.known_format import Converted, Doubt
from gossipfl.data.table import Column
from gossipfl.errors import DataError

SAME: Final = (1.0, 0.0)


def with_units(columns: Iterable[Column], given: FileFormat) -> tuple[Column, ...]:
    """The columns. Numbers without a unit get that of the options, or else of earlier files."""
    columns = tuple(columns)
    is_open = any(column.is_duration and column.example for column in columns)
    if not (given.unit or given.known.units or is_open):
        return columns
    find = Names(column.name for column in columns).find
    own = dict(given.columns)
    units = {find(name): unit for name, unit in given.known.units}
    for name, unit in given.unit:  # in "psi:bar", the first one is that of the file
        if not factor_in(unit):
            renamed = own.get(Names(own).find(name) or name, name)  # that name can have a unit
            units[find(own.get(name, name)) or find(renamed)] = stated_unit(unit.partition(":")[0])
    return tuple(
        _settled(column, units.get(column.name) or unit_of_name(column.name))
        if column.is_duration and column.example
        else attrs.evolve(column, unit=units[column.name])
        if column.name in units and column.kind == "numbers" and not column.measured_in
        else column
        for column in columns
    )


def remembered(
    before: Iterable[Column], after: Iterable[Column], given: FileFormat
) -> tuple[str, ...]:
    """Notes on columns that `with_units` has given a unit of earlier files."""
    own = dict(given.columns)
    find = Names(own.get(name, name) for name, _ in given.unit).find
    return tuple(
        Doubt(
            f"{column.name}: has no unit, and is taken for {column.unit}, as in earlier files; "
            f"--unit {quote(f'{column.name}=UNIT')} names another unit"
        )
        for old, column in zip(before, after, strict=True)
        if old.unit != column.unit and not find(column.name)
    )


def _settled(column: Column, unit: str) -> Column:
    """Durations such as 35:52, if their unit is known. It is that of the first number."""
    if unit not in ("h", "min"):
        return column
    return attrs.evolve(column, values=column.values / (60 if unit == "min" else 1), example="")


def other_column(own: str, name: str, given: FileFormat) -> list[str]:
    """A note if a column is taken for that of a model, although the text in brackets differs.

    own, name: of the column in the file and in the model.
    """
    texts = [split_unit(each)[1] for each in (own, name)]
    if not all(texts) or all(map(stated_unit, texts)) or len(set(map(name_key, texts))) == 1:
        return []
    if own in dict(given.columns).values():
        return []
    option = f"--columns {quote(f'{name}=NAME')}"
    return [Doubt(f"{own} is taken for {name}; {option} says which column it is")]


def _confirmed_unit(name: str, other: str) -> str:
    """The doubtful unit of a name, if the same column has one of that quantity elsewhere."""
    unit = suggested_unit(name)
    return unit if quantity_of(unit) == quantity_of(other) else ""


def change_to(
    column: Column, name: str, unit: str, given: FileFormat, source: str
) -> tuple[tuple[float, float], list[str]]:
    """(factor, offset) from a file's column to that of a model, and a note if a unit is unknown.

    name, unit: of the model's column.  Raises DataError for a unit of another quantity.
    """
    wanted = unit or unit_of_name(name) or _confirmed_unit(name, column.measured_in)
    own = column.measured_in or _confirmed_unit(column.name, wanted)
    if column.kind == "times" and not unit and measures_time(wanted):
        wanted = "s"  # models of release 0.2.0 and earlier ones, whatever the name says
    if own and not wanted:
        find = Names((column.name, name)).find
        named = next((unit for each, unit in given.unit if find(each)), "")
        wanted = stated_unit(named.partition(":")[2] or named)
    change = conversion(own, wanted)
    if change is None:
        raise DataError(
            f"{source}, column {column.name!r}: measured in {own}, but the model has learnt "
            f"{wanted}; convert it"
        )
    if given.unit:
        change = change[0] * given.factor_of(name), change[1]
    option = f"--unit {quote(f'{without_unit(name)}=UNIT')}"
    if column.is_duration and column.example:
        note = f"{column.name}: {column.example} is taken for hours and minutes"
        return change, [Doubt(f"{note}; {option.replace('UNIT', 'min')} reads minutes and seconds")]
    if own and wanted and change != SAME and not (column.is_duration or given.has_unit(name)):
        return change, [Converted(f"{without_unit(column.name)}: converted from {own} to {wanted}")]
    if bool(own) == bool(wanted) or (not own and given.has_unit(name)):
        return change, []
    note = (
        f"not converted from {own}, because the model has learnt it without a unit; {option} names "
        "that unit"
        if own
        else f"has no unit, and is taken for {wanted}, as the model has learnt it; {option} names "
        "another unit"
    )
    return change, [Doubt(f"{column.name}: {note}")]
