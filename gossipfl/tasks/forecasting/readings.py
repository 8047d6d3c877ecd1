"""Reads rows as a series, for forecasts that begin after their newest reading."""

from collections.abc import Iterator, Mapping
from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import IndexArray, begins_run
from gossipfl.data.cells.wallclock import usual_step
from gossipfl.data.cleaning.increases import with_increases
from gossipfl.data.cleaning.measures import change_to
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.format import FileFormat
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.preprocessing.features import Features, make_features
from gossipfl.data.resampling.clock import Clock
from gossipfl.data.resampling.expiry import is_periodic
from gossipfl.data.resampling.readings import Readings
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, missing_columns
from gossipfl.errors import DataError
from gossipfl.tasks.forecasting.resampled import make_series
from gossipfl.tasks.forecasting.series import Series

# Newest rows that stay as they are. Shorter logs than twice this are not changed.
EXACT_ROWS: Final = 200_000
# Merged rows in a slot, and the fewest rows that are worth merging.
PER_SLOT: Final = 10
MERGED_MIN: Final = 3


def timeline_series(timeline: Timeline, schema: Schema, given: FileFormat) -> Series:
    """The readings of rows in the order of time, and what is known of the hours after them.

    Raises DataError.
    """
    found = ((timeline.table.find(given.own([n], schema)[0]), n) for n in schema.row_columns)
    kinds = {column.name: schema.kind_of(name) for column, name in found if column is not None}
    timeline, places = merged_rows(timeline, schema.step_s, kinds)
    table = timeline.table
    times = timeline.times
    if times is None or timeline.daily or not len(times):
        raise DataError(f"{table.source}: forecasts of the next hours need dates and times")
    column = table.find(given.own(schema.target, schema)[0])
    if column is None:
        raise missing_columns(table, schema.target)
    # Before the features, which can replace the missing readings in the table's own arrays.
    target = _target(column, timeline, schema, given)
    totals = [name for name in schema.increases if name not in schema.target]
    features = make_features(with_increases(timeline, given.own(totals, schema)), schema, given)
    known = [*_known(features, timeline, schema)]
    if column.measures is not None:
        known = [attrs.evolve(each, stamps_end=True) for each in known]
    clock = Clock.of(times, given.zone, utc=timeline.utc)
    series = make_series(timeline, clock, target, known, schema.step_s, schema.idle)
    rows = series.rows if places is None else places[series.rows]
    notes = (*features.notes, *series.notes)
    return attrs.evolve(series, rows=rows, notes=notes, is_counted=timeline.is_counted)


def _known(features: Features, timeline: Timeline, schema: Schema) -> Iterator[Readings]:
    """The features beside the target's reading."""
    for name, places in zip(schema.row_columns, schema.places, strict=True):
        kind = schema.kind_of(name) if schema.kinds else "level"
        for place in places[name in schema.target :]:
            values = features.values[:, place].astype(np.float64)
            values[features.gaps.get(name, slice(0))] = np.nan
            if kind == "total":  # its feature is the increase since the row before
                yield Readings(name, "amount", values, stamps_end=True)
            else:
                yield Readings(name, kind, values, timeline.stamps_end)


def _target(column: Column, timeline: Timeline, schema: Schema, given: FileFormat) -> Readings:
    """The readings to forecast, in the cluster's unit."""
    (name,) = schema.target
    (unit,) = schema.target_units or ("",)
    (factor, shift), _ = change_to(column, name, unit, given, timeline.table.source)
    found = Readings.of(column, schema.kind_of(name), stamps_end=timeline.stamps_end)
    return attrs.evolve(found, name=name, values=found.values * factor + shift)


def merged_rows(
    timeline: Timeline, step_s: float, kinds: Mapping[str, ColumnKind]
) -> tuple[Timeline, IndexArray | None]:
    """The rows that a slower logger would have written, and their places in the given timeline.

    The older rows of a long log are merged, because the resampler takes about 150 bytes for each
    row, and a year can have millions of them.

    Merged rows have the means of levels and the sums of amounts. Other kinds are read less often.
    None instead of the places if nothing was merged.

    step_s: of a slot.  kinds: by the names in the table.
    """
    times = timeline.times
    span_s = step_s / PER_SLOT
    if times is None or len(times) < 2 * EXACT_ROWS or timeline.ends is not None:
        return timeline, None
    older = times[:-EXACT_ROWS]
    # Readings that events write would have to be weighted by time.
    ends = older[:EXACT_ROWS], older[-EXACT_ROWS:]
    is_dense = all(is_periodic(each) and MERGED_MIN * usual_step(each) <= span_s for each in ends)
    if not is_dense or any(column.measures for column in timeline.table.columns):
        return timeline, None
    numbers = (np.ceil if timeline.stamps_end else np.floor)(older / span_s)
    firsts = np.flatnonzero(begins_run(numbers))
    del numbers
    firsts, count = firsts[:-1], firsts[-1]  # the last span is not complete
    stamped = np.append(firsts[1:], count) - 1 if timeline.stamps_end else firsts
    kept = np.arange(len(times)) >= count
    kept[stamped] = True
    found = timeline.take(kept)
    for new, old in zip(found.table.columns, timeline.table.columns, strict=True):
        if old.kind == "numbers" and kinds.get(old.name) in ("level", "amount"):
            new.values[: len(firsts)] = _merged(old, firsts, count, kinds[old.name])
    return found, np.flatnonzero(kept)


def _merged(
    column: Column, firsts: IndexArray, count: int, kind: ColumnKind
) -> NDArray[np.float64]:
    """The value of each span among the first `count` rows, without the column's offset."""
    values = column.values[:count]
    there = ~np.isnan(values)
    readings = np.add.reduceat(there, firsts, dtype=np.int32)
    sums = np.add.reduceat(np.where(there, values, 0), firsts, dtype=np.float64)
    means = np.where(readings > 0, sums / readings.clip(1), np.nan)
    if kind == "level":
        return means
    return (means + column.offset) * np.diff(firsts, append=count) - column.offset
