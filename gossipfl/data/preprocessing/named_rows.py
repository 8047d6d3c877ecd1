"""Reads readings by name as a file with the same cells would be read."""

from collections.abc import Mapping, Sequence
from typing import Final
from zoneinfo import ZoneInfo

import numpy as np

from gossipfl.common.local_time import local_time
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.numbers import OFFSET_MIN, NumberParser, find_decimal
from gossipfl.data.cells.times import read_clock
from gossipfl.data.cells.units import scale_between, stated_unit, unit_of_name
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.measures import SAME, change_to, with_units
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.conversion import Conversion, Origin, find_steps, with_codes
from gossipfl.data.preprocessing.filling import agreed_scale
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table, code_texts, number_column
from gossipfl.data.transforms.statistics import Scale

# The key of a row's Unix time. No column has this name.
MOMENT: Final = ""
SOURCE: Final = "the readings"
Row = Mapping[str, float | str | None]


def own_inputs(schema: Schema, given: FileFormat) -> dict[str, ColumnRule]:
    """The rule of each column that the model reads, by this device's name for it."""
    own = given.own_names(schema)
    own |= dict.fromkeys(schema.machine_columns, "")
    rules = ((own.get(name, name), rule) for name, rule in schema.named_rules.items())
    return {name: rule for name, rule in rules if name and rule.kind != "clock"}


def rows_needed(schema: Schema) -> int:
    """The number of successive rows that one answer needs."""
    return schema.windowing.length + bool({*schema.increases} & {*schema.row_columns})


def find_change(key: str, name: str, rule: ColumnRule, given: FileFormat) -> tuple[float, float]:
    """See `Origin.change`.  name: the cluster's. Raises DataError for a unit that does not suit."""
    if rule.kind != "number" or not key:
        return SAME
    (column,) = with_units([Column(name=key, kind="numbers", values=np.zeros(1))], given)
    return change_to(column, name, rule.unit, given, SOURCE)[0]


def other_units(schema: Schema, given: FileFormat) -> list[tuple[str, int, float, float]]:
    """Name, place, factor and offset of each input that this device writes in another unit."""
    if isinstance(schema.columns, int) or not (given.unit or given.known.units):
        return []
    own = given.own_names(schema)
    others = []
    for name, rule, places in zip(schema.row_columns, schema.rules, schema.places, strict=True):
        change = find_change(without_unit(own.get(name, name)), name, rule, given)
        if change != SAME:
            others.append((name, places[0], *change))
    return others


def find_bare_unit(key: str, name: str, rule: ColumnRule, given: FileFormat) -> str:
    """The unit in which a number with this key is taken, or "".  name: the cluster's."""
    if rule.kind != "number" or not key:
        return ""
    (column,) = with_units([Column(name=key, kind="numbers", values=np.zeros(1))], given)
    return column.measured_in or rule.unit or unit_of_name(name)


def conversion_of(
    keys: Sequence[str], schema: Schema, given: FileFormat, scale: Scale | None
) -> Conversion:
    """For single rows with these keys for the columns of the schema. Raises DataError."""
    scale = scale or agreed_scale(schema)
    settled = given.codes(keys)
    origins = []
    columns = zip(keys, schema.row_columns, schema.rules, schema.places, strict=True)
    for key, name, rule, places in columns:
        origin = Origin(rule, find_change(key, name, rule, given))
        if rule.kind in ("number", "flag"):
            origin = origin._replace(steps=find_steps(name, rule, given))
            if key in settled:
                origin = origin._replace(settled=tuple(settled[key]))
            elif not schema.independent:
                origin = _with_known_codes(origin, key, given)
            if key not in settled and scale is not None:
                origin = with_codes(origin, key, name, places.start, schema, given, scale)
        origins.append(origin)
    return Conversion(origins, schema, scale, is_alone=True)


def _with_known_codes(origin: Origin, key: str, given: FileFormat) -> Origin:
    """A single row has no other readings that could show such a number to be real."""
    codes = tuple(code for own, code in given.known.codes if own == key)
    # A program can have the decimals of a large code only as far as float32 has them.
    coarse = (code - origin.rule.offset for code in codes if code % 1 and abs(code) > OFFSET_MIN)
    return origin._replace(settled=codes, stated=tuple(coarse))


def local_seconds(time_s: float, zone: ZoneInfo | None) -> float:
    """The cell of a clock for a Unix time.  zone: None for the system's."""
    offset = local_time(time_s, zone).utcoffset()
    return time_s + (offset.total_seconds() if offset else 0.0)


def table_of(rows: Sequence[Row], inputs: Mapping[str, ColumnRule]) -> Table:
    """For successive rows that spell their names alike. An input that they lack is empty."""
    written = Names(set[str]().union(*rows))
    columns = []
    for name, rule in inputs.items():
        key = written.find(name) or name
        columns.append(_column(key, [row.get(key) for row in rows], rule))
    if all(MOMENT in row for row in rows):
        times = np.array([row[MOMENT] for row in rows], np.float64)
        columns.append(Column(name=MOMENT, kind="times", values=times, utc=True))
    header = tuple(column.name for column in columns)
    return Table(source=SOURCE, columns=tuple(columns), lines=np.arange(len(rows)), header=header)


def _in_unit(text: str, unit: str) -> float | str | None:
    """The number in a text that states another unit, or None for one of another quantity."""
    parser = NumberParser(find_decimal([text]) or ".")
    (number,) = parser.parse([text]).tolist()
    if not stated_unit(parser.unit):
        return text
    change = scale_between(parser.unit, unit)
    return None if change is None else float(number * change[0] + change[1])


def _with_clock(cell: float | str | None, unit: str) -> float | str | None:
    number = read_clock(cell, unit) if isinstance(cell, str) else None
    return cell if number is None else number


def _column(name: str, cells: Sequence[float | str | None], rule: ColumnRule) -> Column:
    if rule.kind == "number" and str in map(type, cells):
        bare = unit_of_name(name) or rule.unit
        cells = [_with_clock(cell, bare) for cell in cells]
    if rule.kind != "category" and not any(issubclass(kind, str) for kind in {*map(type, cells)}):
        return number_column(name, np.array(cells, np.float64))
    if rule.kind == "number" and (unit := unit_of_name(name)):
        cells = [_in_unit(cell, unit) if isinstance(cell, str) else cell for cell in cells]
    texts = [label_text(cell) if isinstance(cell, float) else cell or None for cell in cells]
    words, codes = code_texts(texts)
    return Column(name=name, kind="words", values=codes, words=tuple(words))
