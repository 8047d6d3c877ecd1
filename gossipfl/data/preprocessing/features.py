"""Converts the columns of a table to model inputs, by the cluster's recipe."""

import math
from collections.abc import Mapping, Sequence
from typing import Any, Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.data.cells.numbers import NumberParser, find_decimal
from gossipfl.data.cells.opaque_texts import find_text, is_opaque
from gossipfl.data.cells.units import conversion, unit_of_name
from gossipfl.data.cells.wallclock import has_no_dates
from gossipfl.data.cells.words import FLAGS, Names, find_name, name_key
from gossipfl.data.cells.zones import utc_offsets
from gossipfl.data.cleaning.gaps import lone_codes
from gossipfl.data.cleaning.measures import SAME, change_to, other_column
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.filling import (
    agreed_scale,
    fill_lane,
    neutralise_texts,
    reach_of,
    replacement,
)
from gossipfl.data.preprocessing.labels import label_text, labels_of, one_spelling
from gossipfl.data.preprocessing.switches import has_levels, state_of
from gossipfl.data.recipe import PERIODS, ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table, count_rows, missing_columns
from gossipfl.data.transforms.statistics import REACH, Scale
from gossipfl.errors import DataError

CHECK_UNIT: Final = "; unless it is real, check --decimal and --unit"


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
    """
    scale = scale or agreed_scale(schema)
    table = timeline.table
    columns = _sources(timeline, schema, given)
    names = schema.row_columns or [column.name if column else "" for column in columns]
    is_changed = schema.recipe or given.unit or given.known.steps
    beside = None if is_changed else _adjacent(names, columns)
    values = np.empty((len(table), schema.width), np.float32) if beside is None else beside
    missing = np.zeros(len(table), np.int64)
    notes = list[str]()
    absent = dict[str, Mask]()
    settled = given.codes(table.names)
    lanes = zip(names, columns, schema.rules, schema.places, strict=True)
    for name, column, rule, places in lanes:
        own = values[:, places.start : places.stop]
        start = places.start
        if rule.kind == "clock":
            own[:] = _clock(timeline, rule, given)
        else:
            assert column is not None
            lane = own[:, : rule.width - rule.marked]
            change = SAME
            notes += other_column(column.name, name, given)
            if rule.kind == "number" and column.name:
                change, doubts = change_to(column, name, rule.unit, given, table.source)
                notes += doubts
            if beside is None:
                lane[:] = _inputs(column, rule, change, table.source)
            if rule.kind == "number":
                _remove_steps(lane, timeline, name, given)
            if scale is not None and scale.codes is not None and column.name not in settled:
                _remove_stated_codes(lane, column, rule, scale.codes[:, start], given)
            measured = rule.kind == "number" and column.kind == "numbers"
            measured &= column.name not in settled and not (schema.extractor or schema.is_signal)
            if measured and scale is not None and name not in schema.increases:
                apart = scale.distances(lane[:, 0], start)
                lane[lone_codes(column.values, column.offset, apart)] = np.nan
                if scale.is_measured(start):
                    notes += _far(column, (apart > REACH) & ~np.isnan(lane[:, 0]))
            gaps = np.isnan(lane[:, 0]) if lane.shape[1] else column.missing
            if gaps.any():
                missing += gaps
                absent[name] = gaps
                fill_lane(lane, gaps, reach_of(schema), replacement(rule, start, schema, scale))
            if rule.marked:
                own[:, -1] = gaps
            unread = gaps | ~lane.any(axis=1) if rule.kind == "category" else gaps
            if column.kind == "words" or rule.kind == "category":
                notes += _unread(column, name, unread)
            if rule.kind == "flag" and has_levels(column):
                notes.append(f"{name}: is a switch in the model, so all numbers but 0 count as on")
            if column.odd:
                notes.append(
                    f"{name}: {column.odd:,} cells are no numbers, such as "
                    f"{column.example[:20]!r}, and count as missing"
                )
    neutralise_texts(values, schema)
    if absent and scale is not None and scale.imputer is not None:
        of_columns = [absent.get(name, np.zeros(len(table), np.bool_)) for name in names]
        widths = [rule.width for rule in schema.rules]
        scale.imputer.fill(values, np.repeat(of_columns, widths, axis=0).T)
    unnamed = (name for name, own in zip(names, columns, strict=True) if _is_placeholder(own))
    return Features(values, missing, tuple(notes), absent, frozenset(unnamed) & {*schema.optional})


def _remove_stated_codes(
    lane: Float32Array, column: Column, rule: ColumnRule, codes: Float32Array, given: FileFormat
) -> None:
    """Replace a model's codes in the inputs f32[n, 1] by NaN.  codes: minus the rule's offset.

    Those that it has found by itself can be real in another file, so its reader has judged them.
    """
    if column.kind == "numbers":
        found = [code - rule.offset for name, code in given.known.codes if name == column.name]
        stated = codes[~np.isin(codes, np.array(found, np.float32))]
        readings = (column.numbers() - rule.offset).astype(np.float32)
        lane[np.isin(readings, stated)] = np.nan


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


def _remove_steps(lane: Float32Array, timeline: Timeline, name: str, given: FileFormat) -> None:
    """Correct the inputs f32[n, 1] of a column for replaced sensors."""
    for step in given.known.steps:
        if step.column == name and timeline.times is not None and not timeline.daily:
            lane[timeline.times >= step.since_s] -= np.float32(step.size)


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
    readings = {}
    for name, (rule, own) in rules.items():
        column = row.find(own)
        if column is None or rule.kind == "category" or column.kind == "times":
            continue
        if not column.missing[0] and (column.kind == "numbers" or rule.kind == "flag"):
            change, _ = change_to(column, name, rule.unit, given, row.source)
            value = _inputs(column, rule, change, row.source)[0, 0]
            readings[name] = float(str(value)) + rule.offset  # the shortest text of a float32
    return {name: value for name, value in readings.items() if math.isfinite(value)}


def numbers_of(
    column: Column, name: str, rule: ColumnRule, given: FileFormat, source: str
) -> Float64Array:
    """f64[n]: the readings of a column in the cluster's unit, NaN if missing. Texts count as 0.

    name, rule: of the cluster's column. Raises DataError.
    """
    if rule.kind == "category":
        return np.where(column.missing, np.nan, 0.0)
    change, _ = change_to(column, name, rule.unit, given, source)
    return _inputs(column, rule, change, source)[:, 0].astype(np.float64) + rule.offset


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
    if base.shape[1] != len(columns) or not base.flags.c_contiguous:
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


def _inputs(
    column: Column, rule: ColumnRule, change: tuple[float, float], source: str
) -> Float32Array:
    """f32[n, inputs], with NaN for missing readings.

    change: factor and offset to the unit of the model.
    """
    where = f"{source}, column {column.name!r}"
    if rule.kind == "category":
        return _categories(column, rule)
    if column.kind == "words" and rule.kind == "flag":  # its cluster can learn the other texts
        numbers = _flag_values(column)[column.values]
        numbers = np.where(np.isnan(numbers), column.numbers(), numbers)
    elif column.kind == "words":
        numbers = _word_values(column, where)
    else:
        numbers = column.values - np.float64(rule.offset - column.offset)
    if rule.kind == "flag":
        numbers = np.where(np.isnan(numbers), numbers, numbers != 0)
    factor, shift = change
    if change != SAME:
        numbers = (numbers + rule.offset) * factor + shift - rule.offset
    return numbers.astype(np.float32)[:, None]


def _flag_values(column: Column) -> Float64Array:
    """0, 1 or NaN for each word, and a last NaN for missing cells."""
    return np.array([*(FLAGS.get(name_key(word), np.nan) for word in column.words), np.nan])


def _word_values(column: Column, where: str) -> Float64Array:
    """Numbers for words with a numerical meaning: on and off, or numbers among other texts."""
    meant = _flag_values(column)
    numbers = column.numbers() if np.isnan(meant[:-1]).all() else meant[column.values]
    present = int((column.values >= 0).sum())
    if np.isnan(numbers).sum() - (len(numbers) - present) > present / 2:
        row = int(np.flatnonzero((column.values >= 0) & np.isnan(numbers))[0])
        raise DataError(
            f"{where}: {column.words[column.values[row]][:40]!r} is not a number, like most cells "
            "there; say which column it is, or leave it out when the cluster is made"
        )
    return numbers


def _categories(column: Column, rule: ColumnRule) -> Float32Array:
    """One input per value. All are zero for a value that the recipe does not contain."""
    labels, places = labels_of(column)
    found = [find_text(label, rule.values) for label in labels]
    if -1 in found:  # a number can have another spelling, such as 2.0 for 2
        numbers = NumberParser(find_decimal(labels) or ".").parse(labels)
        for place in np.flatnonzero(np.isfinite(numbers)):
            if found[place] < 0:
                found[place] = find_text(label_text(numbers[place]), rule.values)
        pairs = zip(labels, found, strict=True)
        found = [state_of(label, rule) if code < 0 else code for label, code in pairs]
    codes = np.array([*found, -2])[places]
    inputs: Float32Array = (codes[:, None] == np.arange(len(rule.values))).astype(np.float32)
    inputs[codes == -2] = np.nan
    return inputs


def _clock(timeline: Timeline, rule: ColumnRule, given: FileFormat) -> Float32Array:
    """f32[n, 2]: sine and cosine of the local time within a day, a week or a year."""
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
    if timeline.utc:
        seconds = seconds + utc_offsets(seconds, given.zone)
    angle = clock_angle(seconds, rule.unit)
    return np.stack([np.sin(angle), np.cos(angle)], 1).astype(np.float32)


def clock_angle(seconds: Any, unit: str) -> Any:
    """Of one local time or an array of them, within a "day", a "week" or a "year"."""
    period = PERIODS[unit]
    # Weeks begin on Monday. 1 January 1970 was a Thursday.
    return 2 * np.pi * ((seconds + 3 * 86_400 * (unit == "week")) % period) / period
