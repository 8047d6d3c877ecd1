"""Keeps the rows of several devices apart, so that no window or running mean has rows of two."""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import IndexArray
from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.ids import names_source
from gossipfl.data.cells.wallclock import Times, usual_step
from gossipfl.data.cleaning.timeline import Timeline, filled, join_clock, order_all
from gossipfl.data.table import Column, Table
from gossipfl.data.windows import changes

# A column of devices has at least this many rows for each of its values.
DEVICE_ROWS_MIN: Final = 10
# Share of different times below which a table has several series.
DISTINCT_SHARE: Final = 0.9
# Share of the rows at which the device changes, if devices take turns.
TURNS_SHARE: Final = 0.9
# An order of the rows is the right one if it lowers the steps of the readings to this share.
SMOOTHER_SHARE: Final = 0.8
# The pause between two devices in `Timeline.in_turn`. No running mean outlasts it.
APART_S: Final = 10_000 * DAY_S


def order_series(table: Table, targets: tuple[str, ...]) -> tuple[Timeline, IndexArray]:
    """Like `order_all`, but each device's rows follow each other, and begin a new stretch.

    Devices are files that cover the same time, or the values of a column other than the targets.
    """
    timeline, places = order_all(table)
    files = _divide_files(table, timeline, places)
    parts = []
    for rows in files:
        own = table if len(files) == 1 else table.take(rows)
        ordered = (timeline, places) if own is table else order_all(own)
        parts += _divide_by(find_device_column(own, *ordered, targets), rows)
    return (timeline, places) if len(parts) == 1 else _join(table, timeline, parts)


def split_series(timeline: Timeline) -> list[Timeline]:
    """The timeline of each device, for a result of `order_series` with times."""
    if timeline.in_turn is None:
        return [timeline]
    devices = np.cumsum(np.diff(timeline.in_turn, prepend=timeline.in_turn[0]) > APART_S / 2)
    return [timeline.take(devices == device) for device in range(devices[-1] + 1)]


def find_unread(table: Table, step_s: float) -> tuple[str, ...]:
    """The columns that were not read, and that `order_series` could need.  step_s: of a device."""
    unread = [name for name in table.header if name and table.find(name) is None]
    clock = join_clock(table)[1]
    # Among the rows of several devices, some come sooner than in those of one.
    if clock is not None and (np.diff(clock.values) <= step_s / 2).any():
        return tuple(unread)
    return tuple(filter(names_source, unread))


def _divide_files(table: Table, timeline: Timeline, places: IndexArray) -> list[IndexArray]:
    """The rows of each file. All are one part if the files continue or repeat each other."""
    rows = np.arange(len(table))
    firsts = np.flatnonzero(np.diff(table.lines) < 0) + 1
    files = np.split(rows, firsts)
    if len(files) * DEVICE_ROWS_MIN > len(table):
        return [rows]
    if timeline.times is None:  # nothing shows that they continue each other
        return files
    # Exports that overlap can differ in some of their common rows.
    turns = _count_turns(np.searchsorted(firsts, rows, "right"), places)
    if turns <= max(2 * len(files), timeline.repeated):
        return [rows]
    if _share_times(timeline) or _is_smoother(table, timeline.table):
        return files
    return [rows] if _is_smoother(timeline.table, table) else files


def find_device_column(
    table: Table, timeline: Timeline, places: IndexArray, targets: tuple[str, ...]
) -> Column | None:
    """The first column that names devices.  timeline, places: see `order_all`."""
    predicted = [*map(table.find, targets)]
    for column in sorted(table.columns, key=lambda each: not names_source(each.name)):
        if any(column is target for target in predicted) or not _has_names(column):
            continue
        codes = np.unique(column.values, return_inverse=True)[1]
        is_named = names_source(column.name)
        are_devices = _are_devices(codes, timeline, places, is_named=is_named)
        if are_devices or (column.kind == "words" and _report_in_turns(codes, timeline, places)):
            return column
    return None


def _divide_by(column: Column | None, rows: IndexArray) -> list[IndexArray]:
    """The rows of each of its values, or else all rows."""
    if column is None:
        return [rows]
    codes = np.unique(column.values, return_inverse=True)[1]
    by_device = np.argsort(codes, kind="stable")
    return np.split(rows[by_device], changes(codes[by_device]))


def _has_names(column: Column) -> bool:
    """Whether it has a few words or whole numbers."""
    if column.kind == "times" or 2 * column.missing.sum() > len(column):
        return False
    values = column.values[~column.missing]
    return not (values % 1).any() and 1 < len(np.unique(values)) <= len(values) / DEVICE_ROWS_MIN


def _are_devices(
    codes: IndexArray, timeline: Timeline, places: IndexArray, *, is_named: bool
) -> bool:
    """Whether the times, the order of the rows, or a name show that the codes are devices.

    codes: i64[n], from 0, in the order of the table.
    """
    count = int(codes.max()) + 1
    is_in_blocks = len(changes(codes)) == count - 1
    if timeline.times is None:
        is_regular = len(changes(codes)) >= TURNS_SHARE * len(codes)
        return is_named and (is_in_blocks or is_regular)
    if _count_turns(codes, places) <= 2 * count:
        return is_named and is_in_blocks
    if _share_times(timeline):
        pairs = np.unique(_passed(timeline), return_inverse=True)[1][places] * count + codes
        return len(np.unique(pairs)) >= DISTINCT_SHARE * len(timeline.times)
    return is_named or is_in_blocks


def _report_in_turns(codes: IndexArray, timeline: Timeline, places: IndexArray) -> bool:
    """Whether the readings jump with the code in each row, and are smooth for each code."""
    ordered = _in_order(codes, places)
    if timeline.times is None or len(changes(ordered)) < TURNS_SHARE * len(ordered):
        return False
    if usual_step(timeline.times[ordered == ordered[0]]) >= DAY_S:  # weekdays or shifts
        return False
    divided = timeline.table.take(np.argsort(ordered, kind="stable"))
    return _is_smoother(divided, timeline.table)


def _in_order(codes: IndexArray, places: IndexArray) -> IndexArray:
    """The code of each row of the timeline."""
    taken, firsts = np.unique(places, return_index=True)
    return codes[firsts[taken >= 0]]


def _count_turns(codes: IndexArray, places: IndexArray) -> int:
    """How often the code changes from one row of the timeline to the next."""
    return len(changes(_in_order(codes, places)))


def _share_times(timeline: Timeline) -> bool:
    return len(np.unique(_passed(timeline))) < DISTINCT_SHARE * len(timeline.table)


def _passed(timeline: Timeline) -> Times:
    """Unlike its times, these do not repeat an hour when summer time ends."""
    assert timeline.elapsed is not None
    return timeline.elapsed


def _is_smoother(table: Table, other: Table) -> bool:
    """Whether a column has clearly smaller steps in the first order of the same rows."""
    pairs = zip(table.columns, other.columns, strict=True)
    return any(_mean_step(a) < SMOOTHER_SHARE * _mean_step(b) for a, b in pairs)


def _mean_step(column: Column) -> float:
    readings = column.values[~column.missing]
    has_steps = column.kind == "numbers" and len(readings) > DEVICE_ROWS_MIN
    return float(np.abs(np.diff(readings)).mean()) if has_steps else 0.0


def _join(table: Table, whole: Timeline, parts: list[IndexArray]) -> tuple[Timeline, IndexArray]:
    """The timelines of these rows of the table, one after the other.  whole: of all rows."""
    table, clock = join_clock(table)
    places = np.full(len(table), -1, np.int64)
    starts = []
    in_turn = [np.zeros(1)]
    count = 0
    for rows in parts:
        timeline, own = order_all(table.take(rows))
        places[rows] = np.where(own < 0, -1, own + count)
        starts.append(timeline.starts + count)
        count += len(timeline.table)
        if (elapsed := timeline.elapsed) is not None:
            in_turn.append(elapsed - elapsed[0] + in_turn[-1][-1] + APART_S)
    kept = _in_order(np.arange(len(table)), places)
    ordered = table.take(kept)
    note = f"{len(parts)} series, as of several devices: no example has rows of two"
    joined = attrs.evolve(
        whole,
        table=ordered.replaced(ordered.columns, note),
        times=None if clock is None else filled(clock.values[kept]),
        starts=np.concatenate(starts),
        ends=None,
        in_turn=np.concatenate(in_turn[1:]) if len(in_turn) > len(parts) else None,
    )
    return joined, places
