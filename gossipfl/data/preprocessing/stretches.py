"""Divides the rows of a fast signal into the stretches from which windows are cut."""

from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, IndexArray
from gossipfl.common.vocabulary.times import SIGNAL_TIMES
from gossipfl.data.cleaning.pace import Pace, find_counts, pace_of, rate_of
from gossipfl.data.cleaning.timeline import Timeline, filled, join_clock
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import Doubt
from gossipfl.data.schema import Schema
from gossipfl.data.signals.extractor import ROWS_MIN
from gossipfl.data.table import Column, Table
from gossipfl.data.windows import LENGTH_MAX, changes
from gossipfl.errors import DataError

# The rate of a table in multiples of the model's. A slower one lacks most of the bands.
SPEED_MIN: Final = 0.45
SPEED_MAX: Final = 50.0


def beside_signal(schema: Schema) -> tuple[str, ...]:
    """The columns that divide the rows of a fast signal, if a table has them."""
    return (*schema.groups, *SIGNAL_TIMES) if schema.is_signal else ()


def in_stretches(
    table: Table, groups: Sequence[str], labels: Sequence[str] = ()
) -> tuple[Timeline, IndexArray, Pace]:
    """The rows in the order of their recordings, the place of each row in it, and their pace.

    A stretch ends with its file, at a pause, and where one of these columns changes.
    groups: columns that name recordings, people or machines.
    """
    table, clock = join_clock(table)
    order = np.arange(len(table))
    if clock is not None and _falls(clock):
        order = order[::-1]
    named = [*filter(None, map(table.find, groups))]
    for column in named:
        if len(changes(column.values)) * ROWS_MIN > len(table):  # several sources take turns
            order = order[np.argsort(column.values[order], kind="stable")]
    files = np.cumsum(np.diff(table.lines, prepend=0) < 0, dtype=np.int32)
    places = order
    if (np.diff(order) < 0).any():
        places = np.argsort(order)
        files = files[order]
        table = table.take(order)
        clock = clock and clock.take(order)
    pace = pace_of(clock or find_counts(table))
    dividing = [files, *(each.values for each in map(table.find, (*groups, *labels)) if each)]
    starts = np.unique(np.concatenate([[0], pace.starts, *map(changes, dividing)]))
    first = next(filter(None, map(table.find, groups)), None)
    timeline = Timeline(table, None, False, starts, groups=first.values if first else files)
    if clock is not None and (clock.utc or (clock.has_dates and np.nanmin(clock.values) > 6e8)):
        timeline = attrs.evolve(timeline, times=filled(clock.values), utc=clock.utc)
    return timeline, places, pace


def _falls(clock: Column) -> bool:
    steps = np.diff(clock.values[:100_000])
    return bool((steps < 0).sum() > 2 * (steps > 0).sum() + 2)


def signal_timeline(table: Table, schema: Schema, given: FileFormat) -> tuple[Timeline, IndexArray]:
    """The rows for a schema of a fast signal, and the place of each; see `order_all`.

    Raises DataError if their rate is too far from the schema's.
    """
    # In a private cluster, the label of one row may not move the windows after it.
    is_divided = schema.windowing.label == "whole" and not schema.independent
    labels = given.own(schema.target, schema) if is_divided else ()
    timeline, places, pace = in_stretches(table, schema.groups, labels)
    rate_hz = given.rate or rate_of(table, pace, schema.rate_hz)[0]
    if rate_hz and not schema.rate_hz and (given.rate or table.rate_hz):
        table = timeline.table.replaced(timeline.table.columns, Doubt(without_rate(rate_hz)))
        timeline = attrs.evolve(timeline, table=table)
    speed = speed_of(table.source, rate_hz, schema)
    if speed != 1:
        note = f"has {rate_hz:g} Hz, and is resampled to the model's {schema.rate_hz:g} Hz"
        if speed < 1:
            note += ", which lowers the accuracy"
        table = timeline.table.replaced(
            timeline.table.columns, Doubt(f"{note}; --rate says otherwise")
        )
        timeline = attrs.evolve(timeline, table=table, speed=speed)
    return timeline, places


def without_rate(rate_hz: float) -> str:
    """The remark on rows of a known rate for a model without one."""
    return f"{rate_hz:,g} Hz has no effect, as the model has no rate (train it with --rate)"


def speed_of(source: str, rate_hz: float, schema: Schema) -> float:
    """Rows at this rate for each row of the model. 1 if a rate is unknown. Raises DataError."""
    speed = rate_hz / schema.rate_hz if rate_hz and schema.rate_hz else 1.0
    longest = max(schema.windowing.rows, schema.windowing.stride)
    if not SPEED_MIN <= speed <= min(SPEED_MAX, LENGTH_MAX / longest):
        raise other_rate(source, rate_hz, schema)
    return speed


def other_rate(source: str, rate_hz: float, schema: Schema) -> DataError:
    """The error for rows that cannot be resampled."""
    return DataError(
        f"{source}: has {rate_hz:g} rows a second, but the model was made for {schema.rate_hz:g}; "
        "record at that rate, or name the true one with --rate"
    )


def resampled(windows: Float32Array, length: int, channels: int) -> Float32Array:
    """f32[n, length * channels] from windows of the same duration with another number of rows."""
    from gossipfl.data.signals.resampler import Resampler  # its fractions take 0.6 MB

    lanes = windows.reshape(len(windows), -1, channels).transpose(1, 0, 2)
    resampler = Resampler(len(lanes), length)
    rows = np.concatenate([resampler.push(lanes.reshape(len(lanes), -1)), resampler.finish()])
    rows = rows[np.minimum(np.arange(length), len(rows) - 1)]  # the ratio is rounded
    return rows.reshape(length, -1, channels).transpose(1, 0, 2).reshape(len(windows), -1)
