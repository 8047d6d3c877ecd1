"""Makes the examples for predictions from a table. Targets are not needed."""

from collections.abc import Mapping
from typing import Final, Protocol, Self

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, IndexArray, Mask
from gossipfl.data.cleaning.increases import with_increases
from gossipfl.data.cleaning.timeline import Timeline, filled, join_clock, order_all
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.examples import windows_at
from gossipfl.data.preprocessing.features import Features, make_features, with_notes_on_texts
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table, count_rows
from gossipfl.data.transforms.statistics import Scale

# The columns of `Inputs.table` for the windows of recordings.
PLACES: Final = ("file", "start_s")


class Values(Protocol):
    """The inputs of n examples: f32[n, inputs], or an object that makes the requested ones."""

    def __len__(self) -> int: ...

    def __getitem__(self, places: slice | IndexArray, /) -> Float32Array: ...


class Observed(Protocol):
    """What a task keeps of the last row of each example, to compare the model's outputs with."""

    def take(self, rows: IndexArray) -> Self: ...


# The last row of each example i64[n], their inputs, and what is observed in these rows.
Cut = tuple[IndexArray, Features, Observed | None]


@attrs.frozen(eq=False)
class Inputs:
    """Examples in the order of the table.

    rows: i64[n], the row of the table at which each example ends.
    values: f32[n, inputs].
    notes: what a user has to know about the results.
    places: i64[n], the place of each of these rows in the order of time. Repeated rows share one.
    before: number of the table's first rows that belong to an earlier part of the file.
    empty: bool[n], the examples that get no prediction, because they have no reading. They keep
        their places for programs that expect a result for each row. None if there are none.
    blank: see `Features.blank_columns`.
    gaps: bool[n], the examples whose last row has no reading, for each column that lacks some.
    Without windows, `places` and `observed` are None.
    """

    table: Table
    rows: IndexArray
    values: Float32Array
    notes: tuple[str, ...] = ()
    places: IndexArray | None = None
    observed: Observed | None = None
    before: int = 0
    empty: Mask | None = None
    blank: tuple[str, ...] = ()
    gaps: Mapping[str, Mask] = attrs.field(factory=dict)

    @property
    def lines(self) -> IndexArray:
        """i64[n], the line number of each of these rows."""
        return self.table.lines[self.rows]

    @property
    def times(self) -> Column | None:
        """The time of each of these rows, if the table has times."""
        clock = join_clock(self.table)[1]
        return None if clock is None else clock.take(self.rows)


def of_examples(source: str, values: Float32Array) -> Inputs:
    """Rows that are examples already."""
    rows = np.arange(len(values))
    return Inputs(Table(source=source, columns=(), lines=rows), rows, values)


def notes_on_blank(columns: tuple[str, ...]) -> list[str]:
    """For inputs without any reading, see `Features.blank_columns`."""
    return [f"{name}: no row has a reading, so the predictions can be wrong" for name in columns]


def notes_on_absent(inputs: Inputs, columns: tuple[str, ...]) -> list[str]:
    """For those of these optional columns that the rows lack altogether."""
    gaps = {name: inputs.gaps[name] for name in columns if name in (inputs.gaps or ())}
    absent = [name for name, flags in gaps.items() if flags.all() and name not in inputs.blank]
    return [f"{name} is missing, so the predictions can be wrong" for name in absent]


def without_readings(count: int) -> tuple[str, ...]:
    """The note on this many rows."""
    return (f"no prediction for {count_rows(count)} without any reading",) if count else ()


def has_totals(table: Table, schema: Schema, given: FileFormat) -> Mask:
    """The rows with the reading of a meter. They are not empty, even if they have no increase."""
    totals = map(
        table.find, given.own([x for x in schema.increases if x in schema.row_columns], schema)
    )
    found = [~each.missing for each in totals if each is not None]
    return np.asarray(np.any([np.zeros(len(table), np.bool_), *found], 0))


def row_by_row(table: Table, schema: Schema, given: FileFormat, scale: Scale | None) -> Features:
    """The inputs of the rows as they are."""
    totals = set(map(table.find, given.own(schema.increases, schema)))
    if totals:  # only they depend on the order of time
        timeline, places = order_all(table)
        added = with_increases(timeline, [total.name for total in totals if total]).table
        pairs = zip(table.columns, added.columns, strict=True)
        table = table.replaced(_placed(new, places) if old in totals else old for old, new in pairs)
    table, clock = join_clock(table)
    times = None if clock is None else filled(clock.values)
    timeline = Timeline(table, times, clock is not None and clock.utc, np.zeros(1, np.int64))
    return with_notes_on_texts(make_features(timeline, schema, given, scale), schema, given)


def _placed(column: Column, places: IndexArray) -> Column:
    """The column with a value for each place. It is missing for the place -1."""
    return attrs.evolve(column, values=np.append(column.values, np.float32(np.nan))[places])


def _newest_reading(features: Features, schema: Schema) -> int:
    """The last row from which a forecast can begin.

    Rows after it are for the future, with what is known of it. A typical value in place of the
    missing reading would give a forecast that looks like all others.
    """
    last = len(features.values) - 1
    if not schema.windowing.horizon:
        return last
    for name in {*schema.target} & features.gaps.keys():
        measured = np.flatnonzero(~features.gaps[name])
        if measured.size:  # without any reading, the model only knows the other columns
            last = min(last, int(measured[-1]))
    return last


def cut_examples(timeline: Timeline, features: Features, schema: Schema, most: int | None) -> Cut:
    """The windows of all rows' features, or `most` evenly distributed ones with the last."""
    windowing = attrs.evolve(schema.windowing.scaled(timeline.speed), horizon=0)
    firsts = windowing.firsts(len(features.values), timeline.starts)
    end = _newest_reading(features, schema) + 1
    if end < len(features.values):
        firsts = firsts[firsts + windowing.length <= end]
        later = count_rows(len(features.values) - end)
        note = f"no forecast from the last {later}, which have no {schema.target[0]}"
        features = attrs.evolve(features, notes=(*features.notes, note))
    if (
        is_empty := _are_empty(features.empty_rows(schema), firsts, windowing.length, schema)
    ).any():
        firsts = firsts[~is_empty]
        notes = without_readings(int(is_empty.sum()))
        features = attrs.evolve(features, notes=(*features.notes, *notes))
    if most is not None and schema.extractor and len(firsts):
        firsts = _apart(firsts, timeline, schema)[-most:]
    elif most is not None and len(firsts) > most:
        firsts = firsts[:: len(firsts) // -most][::-1]
    values = windows_at(features.values, firsts, schema, timeline.speed)
    return firsts + windowing.length - 1, attrs.evolve(features, values=values), None


def _are_empty(rows: Mask, firsts: IndexArray, length: int, schema: Schema) -> Mask:
    """Whether the last row of each window is empty. A fast signal can lack single samples."""
    if not schema.is_signal:
        return rows[firsts + length - 1]
    counts = np.append(0, np.cumsum(rows))
    return np.asarray(counts[firsts + length] - counts[firsts] == length)


def _apart(firsts: IndexArray, timeline: Timeline, schema: Schema) -> IndexArray:
    """Of a window at each row, those that hardly overlap. The features of all would take too long.

    With times, they are the same whichever part of a file is read.
    """
    length = schema.windowing.scaled(timeline.speed).length
    if timeline.times is not None and schema.rate_hz:
        times = np.maximum.accumulate(timeline.times)[firsts + length - 1]
        steps = np.diff(times // (schema.windowing.length / schema.rate_hz))
        if steps.any():
            return firsts[np.flatnonzero(steps) + 1]
    return firsts[::-length][::-1]
