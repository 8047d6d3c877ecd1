"""Converts the columns of a table to model inputs, by the cluster's recipe."""

import math
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any, Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.cells.numbers import FLOAT32_MAX
from gossipfl.data.cells.opaque_texts import is_opaque
from gossipfl.data.cells.units import conversion, unit_of_name
from gossipfl.data.cells.wallclock import has_no_dates
from gossipfl.data.cells.words import FLAGS, Names, find_name
from gossipfl.data.cells.zones import utc_offsets
from gossipfl.data.cleaning.measures import SAME, change_to, other_column
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.conversion import (
    NO_TIMES,
    Conversion,
    Origin,
    find_slots,
    find_steps,
    with_codes,
)
from gossipfl.data.preprocessing.filling import agreed_scale, fill_lane, reach_of, replacement
from gossipfl.data.preprocessing.labels import labels_of, one_spelling
from gossipfl.data.preprocessing.switches import has_levels
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table, count_rows, missing_columns
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import DataError
from gossipfl.kernels.reference.cells import FAR, GAP, PLACE

CHECK_UNIT: Final = "; unless it is real, check --decimal and --unit"
# Alarms and curves convert the same columns at each poll.
CONVERSIONS_KEPT: Final = 256


@attrs.frozen(eq=False)
class Features:
    """Inputs of all rows.

    values: f32[n, width], finite.
    missing: i64[n], number of columns without a reading in each row.
    notes: remarks for the user.
    gaps: bool[n], the rows without a reading, for each column that lacks some.
    absent: the optional columns that the machine does not have.
    """

    values: Float32Array
    missing: IndexArray
    notes: tuple[str, ...] = ()
    gaps: Mapping[str, Mask] = attrs.field(factory=dict)
    absent: frozenset[str] = frozenset()

    def empty_rows(self, schema: Schema) -> Mask:
        """bool[n]: the rows without any reading. Their inputs are all replacements."""
        columns = sum(rule.kind != "clock" for rule in schema.rules)
        return self.missing >= max(1, columns)

    def blank_columns(self, schema: Schema, given: FileFormat) -> tuple[str, ...]:
        """Those that the file has, but without any reading. Texts get `with_notes_on_texts`."""
        unnamed = [name for name, own in given.own_names(schema).items() if not own]
        texts = [name for name, rule in schema.named_rules.items() if rule.kind == "category"]
        skipped = {*self.absent, *unnamed, *texts}
        return tuple(name for name, gaps in self.gaps.items() if gaps.all() and name not in skipped)


def find_columns(names: Sequence[str], schema: Schema, given: FileFormat) -> dict[str, str | None]:
    """The cluster's name of each column to read -> its name in the file.

    The name is "" for a column that the file intentionally lacks, and None for one that is
    missing. Times of day have no column.
    """
    own = given.own_names(schema)
    known = Names(names)
    found = {}
    for column, rule in schema.named_rules.items():
        if rule.kind == "clock":
            continue
        wanted = own.get(column, column)
        found[column] = known.find(wanted) if wanted else ""
        if found[column] is None and column in schema.optional:
            found[column] = ""
    return found


def with_own_texts(given: FileFormat, table: Table, schema: Schema) -> FileFormat:
    """The format that also knows the texts of this table which the schema has as opaque names."""
    named = schema.named_rules.items()
    rules = {name: rule for name, rule in named if any(map(is_opaque, rule.values))}
    names = find_columns(table.names, schema, given) if rules else {}
    for name, rule in rules.items():
        column = table.find(own) if (own := names[name]) else None
        if column is not None:
            given = given.with_texts(sorted(one_spelling(*labels_of(column))), [rule])
    return given


def make_features(
    timeline: Timeline, schema: Schema, given: FileFormat, scale: Scale | None = None
) -> Features:
    """The inputs of a model with this schema, for each row.

    scale: of each input, as a model knows it. Codes that are far from the mean are missing, and the
    mean replaces a missing reading if the recipe has no number for it. Without a scale, the
    column's median does. Its imputer overrules both. Raises DataError, which names file and column.
    The inputs from history are 0, as those of single rows; see `RunningMeans`.
    """
    scale = scale or agreed_scale(schema)
    table = timeline.table
    columns = _sources(timeline, schema, given)
    names = schema.row_columns or [column.name if column else "" for column in columns]
    is_changed = schema.recipe or schema.history_s or given.unit or given.known.steps
    beside = None if is_changed else _adjacent(names, columns)
    values = np.empty((len(table), schema.width), np.float32) if beside is None else beside
    present = values[:, : schema.present_width]
    values[:, schema.present_width :] = 0
    settled = given.codes(table.names)
    has_times = timeline.times is not None and not timeline.daily
    origins = []
    cells = []
    doubts: list[list[str]] = []
    lanes = [*zip(names, columns, schema.rules, schema.places, strict=True)]
    for name, column, rule, places in lanes:
        if column is None:
            origins.append(Origin(rule))
            cells.append(_local_times(timeline, rule, given))
            doubts.append([])
            continue
        origin, own, unsure = _read_column(column, name, rule, given, table.source)
        if scale is not None and column.kind == "numbers" and column.name not in settled:
            origin = with_codes(origin, column.name, name, places.start, schema, given, scale)
        if has_times and given.known.steps:
            origin = origin._replace(steps=find_steps(name, rule, given))
        origins.append(origin)
        cells.append(own)
        doubts.append([*other_column(column.name, name, given), *unsure])
    times = NO_TIMES if timeline.times is None else timeline.times
    states = Conversion(origins, schema, scale).convert_columns(cells, times, present)
    missing = np.zeros(len(table), np.int64)
    notes = list[str]()
    absent = dict[str, Mask]()
    for number, (name, column, rule, places) in enumerate(lanes):
        if column is None:
            continue
        notes += doubts[number]
        if number in states:
            if scale is not None and scale.is_measured(places.start):
                notes += _far(column, states[number] == FAR)
            if (gaps := states[number] == GAP).any():
                missing += gaps
                if name not in schema.machine_columns:
                    absent[name] = gaps
                _fill_from_other_rows(values, gaps, rule, places, schema, scale)
        notes += _notes_on_cells(column, name, rule, cells[number])
    unnamed = (name for name, own in zip(names, columns, strict=True) if _is_placeholder(own))
    return Features(values, missing, tuple(notes), absent, frozenset(unnamed) & {*schema.optional})


def _read_column(
    column: Column, name: str, rule: ColumnRule, given: FileFormat, source: str
) -> tuple[Origin, NDArray[Any], list[str]]:
    """The cells [n] for a `Conversion`, with their origin and doubts about their unit."""
    if rule.kind == "category":
        labels, places = labels_of(column)
        return Origin(rule), np.array([*find_slots(labels, rule), np.nan], np.float32)[places], []
    change = SAME
    doubts = list[str]()
    if rule.kind == "number" and column.name:
        change, doubts = change_to(column, name, rule.unit, given, source)
    if column.kind != "words":
        is_single = column.values.dtype == np.float32
        return Origin(rule, change, column.offset, is_single), column.values, doubts
    if rule.kind == "flag":  # its cluster can learn the other texts
        numbers = _meant_numbers(column)
    else:
        numbers = _word_values(column, f"{source}, column {column.name!r}")
    return Origin(rule, change), numbers, doubts


def _fill_from_other_rows(
    values: Float32Array,
    gaps: Mask,
    rule: ColumnRule,
    places: range,
    schema: Schema,
    scale: Scale | None,
) -> None:
    """Time series hold their last reading. Without a recipe and a scale, gaps get the median."""
    value = replacement(rule, places.start, schema, scale)
    if not reach_of(schema) and value is not None:
        return
    lane = values[:, places.start : places.stop - rule.marked]
    lane[gaps] = np.nan
    fill_lane(lane, gaps, reach_of(schema), value)
    if rule.kind == "category" and rule.marked:  # beside the mark, an unknown text has no shares
        lane[gaps & (lane.max(1) < 1)] = 0


def _notes_on_cells(column: Column, name: str, rule: ColumnRule, cells: NDArray[Any]) -> list[str]:
    notes = []
    if rule.kind == "category":
        notes += _unread(column, name, cells < 0)
    elif column.kind == "words":
        notes += _unread(column, name, np.isnan(cells))
    if rule.kind == "flag" and has_levels(column):
        notes.append(f"{name}: is a switch in the model, so all numbers but 0 count as on")
    if column.odd:
        notes.append(
            f"{name}: {column.odd:,} cells are no numbers, such as "
            f"{column.example[:20]!r}, and count as missing"
        )
    return notes


def _is_placeholder(column: Column | None) -> bool:
    return column is not None and not column.name


def with_notes_on_texts(features: Features, schema: Schema, given: FileFormat) -> Features:
    """The features with a note on each text that is missing, unless the model has learnt that."""
    own = given.own_names(schema)
    has_readings = ~features.empty_rows(schema)
    notes = list(features.notes)
    for name, gaps in features.gaps.items():
        rule = schema.named_rules.get(name, ColumnRule())
        is_expected = rule.marked or own.get(name) == "" or name in features.absent
        rows = int((gaps & has_readings).sum())
        if rule.kind == "category" and rows and not is_expected:
            notes.append(f"{name}: {count_rows(rows)} without a value, which the model replaces")
    return attrs.evolve(features, notes=tuple(notes))


def _far(column: Column, rows: Mask) -> list[str]:
    """A note about readings beyond those that a model has learnt. A wrong unit affects most."""
    advice = CHECK_UNIT * bool(2 * rows.sum() > (~column.missing).sum())
    return [
        f"{column.name}: {column.cell(row):.12g} is far from all that the model has learnt{advice}"
        for row in np.flatnonzero(rows)[:1].tolist()
    ]


def _unread(column: Column, name: str, unread: Mask) -> list[str]:
    """A note about cells that cannot be converted to inputs."""
    rows = np.flatnonzero(unread & ~column.missing)
    if not rows.size:
        return []
    example = str(column.cell(int(rows[0])))[:20]
    return [
        f"{name}: {count_rows(rows.size)} with a value that the model does not know: {example!r}"
    ]


def readings_of(row: Table, schema: Schema, given: FileFormat) -> dict[str, float]:
    """The readings in a table of one row, by the cluster's names and in its units.

    Texts and times are left out, and so are missing readings.
    """
    if isinstance(schema.columns, int):
        rules = {name: (ColumnRule(), name) for name in row.names if name}
    else:
        found = find_columns(row.names, schema, given)
        kinds = schema.named_rules
        rules = {name: (kinds[name], own) for name, own in found.items() if own}
    lanes = {}
    for name, (rule, own) in rules.items():
        column = row.find(own)
        if column is None or rule.kind == "category" or column.kind == "times":
            continue
        if not column.missing[0] and (column.kind == "numbers" or rule.kind == "flag"):
            lanes[name] = _read_column(column, name, rule, given, row.source)[:2]
    readings = {}
    inputs = _as_numbers([*lanes.values()])[0] if lanes else ()
    for (name, (origin, _)), value in zip(lanes.items(), inputs, strict=True):
        readings[name] = float(str(value)) + origin.rule.offset  # the shortest text of a float32
    return {name: value for name, value in readings.items() if math.isfinite(value)}


def numbers_of(
    column: Column, name: str, rule: ColumnRule, given: FileFormat, source: str
) -> Float64Array:
    """f64[n]: the readings of a column in the cluster's unit, NaN if missing. Texts count as 0.

    name, rule: of the cluster's column. Raises DataError.
    """
    if rule.kind == "category":
        return np.where(column.missing, np.nan, 0.0)
    origin, cells, _ = _read_column(column, name, rule, given, source)
    if rule.kind != "number":
        return _as_numbers([(origin, cells)])[:, 0].astype(np.float64)
    # A model's input is float32, and would lose the last digits of a large total.
    factor, shift = origin.change
    readings = (cells.astype(np.float64) + origin.base) * factor + shift
    return np.where(np.abs(readings) <= FLOAT32_MAX, readings, np.nan)


def _as_numbers(lanes: Sequence[tuple[Origin, NDArray[Any]]]) -> Float32Array:
    """f32[n, lanes]: the input of each number or switch, with NaN for gaps."""
    origins, cells = zip(*lanes, strict=True)
    converter = _find_conversion(origins)
    values = np.empty((len(cells[0]), converter.width), np.float32)
    converter.convert_columns(cells, NO_TIMES, values)
    return values[:, converter.plan.lanes[:, PLACE].astype(np.int64)]


@lru_cache(CONVERSIONS_KEPT)
def _find_conversion(origins: tuple[Origin, ...]) -> Conversion:
    return Conversion(origins)


def _sources(timeline: Timeline, schema: Schema, given: FileFormat) -> list[Column | None]:
    """The source of each column of the schema, or None for times of day."""
    table = timeline.table
    if isinstance(schema.columns, int):
        targets = {find_name(name, table.names) for name in schema.target}
        columns = [column for column in table.columns if column.name not in targets]
        if len(columns) != schema.columns:
            columns = [column for column in columns if column.name and column.kind == "numbers"]
        if len(columns) != schema.columns:
            raise DataError(
                f"{table.source}: {len(columns)} feature columns, but the cluster has "
                f"{schema.columns}; add or remove columns"
            )
        return list(columns)
    found = find_columns(table.names, schema, given)
    lacking = [given.own([name], schema)[0] for name, known in found.items() if known is None]
    if lacking:
        raise missing_columns(table, lacking, renamed=given.columns)
    empty = Column(name="", kind="numbers", values=np.full(len(table), np.nan, np.float32))
    by_name = {column.name: column for column in table.columns if column.name} | {"": empty}
    return [by_name[found[name] or ""] if name in found else None for name in schema.columns]


def _adjacent(names: Sequence[str], columns: Sequence[Column | None]) -> Float32Array | None:
    """The columns as one array, if they already are adjacent columns of one.

    This avoids a copy.
    """
    first = columns[0]
    base = None if first is None else first.values.base
    if not isinstance(base, np.ndarray) or base.ndim != 2 or base.dtype != np.float32:
        return None
    if base.shape[1] != len(columns) or not (base.flags.c_contiguous and base.flags.writeable):
        return None
    for place, (name, column) in enumerate(zip(names, columns, strict=True)):
        if column is None or column.kind != "numbers" or column.offset or column.unit:
            return None
        given = column.name
        if given != name and conversion(unit_of_name(given), unit_of_name(name)) != SAME:
            return None
        lane = base[:, place]
        if column.values.base is not base or column.values.ctypes.data != lane.ctypes.data:
            return None
    return base[: len(first.values)] if first is not None else None


def _meant_numbers(column: Column) -> Float64Array:
    """f64[n]: on and off are 1 and 0, also among numbers. Other texts are NaN."""
    meant = np.array([*(FLAGS.get(name_key(word), np.nan) for word in column.words), np.nan])
    return np.where(np.isnan(meant[column.values]), column.numbers(), meant[column.values])


def _word_values(column: Column, where: str) -> Float64Array:
    """The same, if most cells have a numerical meaning. Raises DataError."""
    numbers = _meant_numbers(column)
    present = int((column.values >= 0).sum())
    if np.isnan(numbers).sum() - (len(numbers) - present) > present / 2:
        row = int(np.flatnonzero((column.values >= 0) & np.isnan(numbers))[0])
        raise DataError(
            f"{where}: {column.words[column.values[row]][:40]!r} is not a number, like most cells "
            "there; say which column it is, or leave it out when the cluster is made"
        )
    return numbers


def _local_times(timeline: Timeline, rule: ColumnRule, given: FileFormat) -> Float64Array:
    """f64[n]: the cells of a clock."""
    if timeline.times is None:
        raise DataError(
            f"{timeline.table.source}: no column of times, which the cluster's clock needs"
        )
    seconds = timeline.times
    if rule.unit != "day" and has_no_dates(seconds):
        raise DataError(
            f"{timeline.table.source}: times without a date, but the model needs the time of the "
            f"{rule.unit}; add a date"
        )
    return seconds + utc_offsets(seconds, given.zone) if timeline.utc else seconds
