"""The readings of a file at regular intervals, as `gossipfl data resample` writes them."""

import math
from collections.abc import Iterator, Mapping
from datetime import datetime
from pathlib import Path
from typing import Final, TextIO

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.common.local_time import local_time
from gossipfl.common.time_units import DAY_S
from gossipfl.data.cells.spreadsheets import write_rows
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.format import FileFormat
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.preprocessing.examples import without_sentinels
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.selection import Selection
from gossipfl.data.recipe import Grid
from gossipfl.data.resampling.changes import MADE_INTO, ROW_S, ROWS_MAX
from gossipfl.data.resampling.clock import Clock
from gossipfl.data.resampling.expiry import HOLD_S
from gossipfl.data.resampling.grid import local_edges, switch_numbers
from gossipfl.data.resampling.inference import infer_kinds
from gossipfl.data.resampling.readings import Readings, on_shared_times, on_time
from gossipfl.data.resampling.settings import Resampling
from gossipfl.data.resampling.strays import on_wrong_times, sound_rows
from gossipfl.data.sources import load
from gossipfl.data.table import Column, Table, count_rows, missing_columns
from gossipfl.errors import DataError

MONTH_S: Final = 32 * DAY_S
# What a row has of a column of each kind.
MEANINGS: Final[dict[ColumnKind, str]] = {
    "level": "the mean",
    "amount": "the sum",
    "total": "what was added",
    "angle": "the mean direction",
    "state": "the share of the time for a switch, otherwise the last one",
    "diagnostic": "the last reading",
}


@attrs.frozen(eq=False)
class Intervals:
    """edges: the n + 1 times between the rows.  columns: n cells each, "" for missing ones."""

    edges: list[str]
    columns: dict[str, list[str]]
    notes: list[str]


def resample_file(
    path: Path, every: float | str, named: Mapping[str, ColumnKind], given: FileFormat
) -> Intervals:
    """every: seconds, "week" or "month".  named: the user's kinds. Raises DataError."""
    step_s = DAY_S if isinstance(every, str) else every
    with file_errors(path):
        timeline = order(without_sentinels(_load(path, step_s, named, given), given=given))
    table = timeline.table
    starts = timeline.times
    times = timeline.elapsed if timeline.is_counted else starts
    if times is None or starts is None or timeline.daily:
        raise DataError(f"{path}: resampling needs a column with dates and times")
    if unknown := [name for name in named if table.find(name) is None]:
        raise missing_columns(table, unknown, "name one of them in --kind")
    find = Names(table.names).find
    kinds = infer_kinds(table, times, {find(name) or name: kind for name, kind in named.items()})
    clock = Clock.of(times, given.zone, utc=timeline.utc)
    sound = sound_rows(clock.seconds, np.ones(len(times), np.bool_), table.lines)
    notes = [note for note in table.notes if MADE_INTO not in note]  # of the rows in between
    notes += on_wrong_times(times[~sound], table.lines[~sound], utc=timeline.utc)
    lengths = None if timeline.ends is None else (timeline.ends - starts)[sound]
    signals = {}
    for column in (each for each in table.columns if each.name in kinds):
        readings = _readings(column, kinds[column.name], stamps_end=timeline.stamps_end)
        notes += on_shared_times(timeline, clock.seconds, readings)
        signal = readings.take(sound).signal(on_time(clock.take(sound), step_s), lengths)
        if len(signal):
            signals[column.name] = column, readings, signal
    if not signals:
        raise DataError(f"{path}: no column has readings at two times; record longer")
    first_s = min(signal.starts[0] for _, _, signal in signals.values())
    last_s = max(signal.ends[-1] for _, _, signal in signals.values())
    if last_s - first_s > ROWS_MAX * step_s:
        raise DataError(f"{path}: more than {ROWS_MAX:,} rows; raise --every")
    if isinstance(every, str):
        edges, shown = _calendar_edges(clock.take(sound), every, first_s, last_s)
    else:
        edges, shown = _edges(clock.take(sound), step_s, first_s, last_s)
    if timeline.is_counted:
        shown = [f"{edge:.15g}" for edge in edges.tolist()]
    columns = {}
    for name, (column, readings, signal) in signals.items():
        is_switch = np.isin(signal.values, (0, 1)).all() and switch_numbers(column) is not None
        if readings.kind == "diagnostic" or (readings.kind == "state" and not is_switch):
            values = signal.at(np.nextafter(np.minimum(edges[1:], signal.ends[-1]), 0))
        else:
            values = readings.in_slots(signal, edges, np.diff(edges))
            notes += _on_gaps(readings, values, signal.known_shares(edges))
        words = column.words if switch_numbers(column) is None else ()
        columns[name] = [_text(value, words) for value in values.tolist()]
    for kind, meaning in MEANINGS.items():
        if names := [name for name in columns if kinds[name] == kind]:
            notes.append(f"{', '.join(names)}: {kind}, so {meaning}; --kind overrules that")
    return Intervals(shown, columns, notes)


def _load(path: Path, step_s: float, named: Mapping[str, ColumnKind], given: FileFormat) -> Table:
    """The table. A log of changes gets rows that fit into the steps."""
    how = Resampling(kinds=tuple(named.items()), zone=given.zone, for_forecast=True)
    selection = Selection(resampling=how, readings=tuple(named))
    table, grid = load(path, selection, given, None)
    if grid is None:  # once more in float64, because small differences of totals count
        return load(path, attrs.evolve(selection, exact=table.names), given, None)[0]
    if step_s % grid.step_s:
        fitting = Grid(step_s=step_s / math.ceil(step_s / ROW_S), hold_s=HOLD_S)
        return load(path, selection, given, fitting)[0]
    return table


def _readings(column: Column, kind: ColumnKind, *, stamps_end: bool) -> Readings:
    if switch_numbers(column) is None:
        return Readings(column.name, "state", np.where(column.missing, np.nan, column.values))
    return Readings.of(column, kind, stamps_end=stamps_end)


def _edges(
    clock: Clock, step_s: float, first_s: float, last_s: float
) -> tuple[Float64Array, list[str]]:
    """The edges of the intervals in the clock's seconds, and as text in local time."""
    if clock.utc:
        edges = local_edges(first_s, last_s, step_s, clock.zone)
        edges = edges[np.searchsorted(edges, first_s, "right") - 1 :]
        edges = edges[: np.searchsorted(edges, last_s) + 1]
        return edges, [local_time(each, clock.zone).isoformat() for each in edges.tolist()]
    first, edges = clock.slots(step_s, first_s, last_s)
    local = (first + np.arange(len(edges))) * step_s
    is_there = np.diff(edges, append=np.inf) > 0  # clocks skip an hour in spring
    shown = np.datetime_as_string(local[is_there].astype("datetime64[s]"))
    return edges[is_there], shown.tolist()


def _calendar_edges(
    clock: Clock, period: str, first_s: float, last_s: float
) -> tuple[Float64Array, list[str]]:
    """The same for weeks, which begin on Monday, and for months."""
    edges, shown = _edges(clock, DAY_S, first_s - MONTH_S, last_s + MONTH_S)
    days = map(datetime.fromisoformat, shown)
    places = np.flatnonzero([d.day == 1 if period == "month" else not d.weekday() for d in days])
    first, last = np.searchsorted(edges[places], (np.nextafter(first_s, np.inf), last_s))
    places = places[first - 1 : last + 1]
    return edges[places], [shown[place] for place in places]


def _on_gaps(readings: Readings, values: Float64Array, shares: Float64Array) -> Iterator[str]:
    """Notes on sums that are estimates, and on those that are missing between others."""
    if not readings.is_summed:
        return
    there = np.flatnonzero(np.isfinite(values))
    if partial := int((shares[there] < 0.99).sum()):
        said = "readings cover only a part of the time, so their sum is scaled up to the whole"
        yield f"{readings.name}: in {count_rows(partial)}, {said}"
    if there.size and (empty := int(np.ptp(there)) + 1 - len(there)):
        said = "readings are missing, so what was added then is in no row"
        yield f"{readings.name}: in {count_rows(empty)}, {said}"


def _text(value: float, words: tuple[str, ...]) -> str:
    if math.isnan(value):
        return ""
    return words[int(value)] if words else f"{value:.7g}"


def write_intervals(rows: Intervals, file: TextIO) -> None:
    """Write CSV with the start and the end of each interval."""
    cells = zip(rows.edges[:-1], rows.edges[1:], *rows.columns.values(), strict=True)
    write_rows(file, [("start", "end", *rows.columns), *cells])
