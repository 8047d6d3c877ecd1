"""Converts totals, such as those of energy meters, to what is added from row to row."""

from collections.abc import Collection
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.common.vocabulary.kinds import names_content, names_level
from gossipfl.data.cells.unit_table import METERED
from gossipfl.data.cells.units import quantity_of
from gossipfl.data.cleaning.meters import RESTART_SHARE, follow, only_rises
from gossipfl.data.cleaning.timeline import Timeline, in_given_order
from gossipfl.data.table import Column, Table, joined
from gossipfl.errors import DataError

# Smallest number of rows and of different values that show that a column only rises.
TOTAL_ROWS: Final = 100
TOTAL_VALUES: Final = 20
# Number of earlier rows of a stream with which a new one is compared.
RECENT_ROWS: Final = 200
# After a step back, a meter has caught up when this share of a step counts, or after these rows.
COUNTED_SHARE: Final = 0.9
CATCHING_ROWS: Final = 10
# A step of this share of the reading is no step.
ROUNDING: Final = 1e-9
# The quantities of which there are meters. Those of angles count turns.
_SUMMED: Final = (*METERED, "length", "area", "mass", "charge", "information", "duration", "angle")
_CONTENT_QUANTITIES: Final = ("length", "volume", "mass")


def is_never_counted(name: str, quantity: str) -> bool:
    """Whether a column is no total, although it may only rise, as the pressure of a filter does.

    quantity: that of its unit, or "".
    """
    if quantity in _CONTENT_QUANTITIES:
        return names_content(name)
    return quantity not in _SUMMED if quantity else names_level(name)


def is_total(column: Column) -> bool:
    """Whether numbers, sorted by time, only rise, as meter readings do."""
    if column.kind != "numbers" or len(column) < TOTAL_ROWS:
        return False
    if is_never_counted(column.name, quantity_of(column.measured_in)):
        return False
    values = column.values[~column.missing]
    if len(values) < TOTAL_ROWS or (np.diff(values) > 0).sum() < TOTAL_VALUES:
        return False
    return only_rises(values.astype(np.float64))


def with_increases(timeline: Timeline, names: Collection[str], *, exact: bool = False) -> Timeline:
    """The timeline with the increase since the last sound reading in these columns.

    names: as in the file. There is no increase after a pause. Raises DataError.
    exact: there is none in the row of a restart either. What the meter has added before it is
        unknown, so that increase is only a lower bound, which would look like an anomaly.
        Nor is there one in rows without a reading, whose equal shares would look frozen,
        nor while a meter that has stepped back catches up.
    """
    if not names:
        return timeline
    table = timeline.table
    found = {id(table.find(name)) for name in names}
    columns = [_increase(c, timeline, exact) if id(c) in found else c for c in table.columns]
    return attrs.evolve(timeline, table=table.replaced(columns))


def _increase(column: Column, timeline: Timeline, exact: bool) -> Column:
    if column.kind != "numbers":
        raise DataError(
            f"{timeline.table.source}, column {column.name!r}: no numbers, so it has no increase"
        )
    if column.added is not None:
        added = column.added
    else:
        meter = follow(column.numbers(), np.arange(len(column), dtype=np.float64))
        stretches = np.searchsorted(timeline.starts, meter.rows, side="right")
        added = np.full(len(column), np.nan)
        added[meter.rows] = np.where(np.diff(stretches, prepend=-1) == 0, meter.added, np.nan)
    if exact:
        readings = column.numbers()
        is_unknown = _around_restarts(readings) | _catching_up(readings, added)
        added = np.where(is_unknown | np.isnan(readings), np.nan, added)
    return attrs.evolve(column, values=added.astype(np.float32), offset=0.0, added=None)


def _catching_up(readings: Float64Array, added: Float64Array) -> Mask:
    """The rows from a fall on, for as long as the meter moves by more than is counted."""
    steps = np.diff(readings, prepend=np.nan)
    is_counted = added >= COUNTED_SHARE * np.abs(steps) - ROUNDING * np.abs(readings)
    places = np.arange(len(readings))
    last_fall = np.maximum.accumulate(np.where(steps < 0, places, -1))
    last_counted = np.maximum.accumulate(np.where(is_counted, places, -1))
    return np.asarray((last_fall > last_counted) & (places - last_fall <= CATCHING_ROWS))


def _around_restarts(readings: Float64Array) -> Mask:
    """The rows after the last reading before a restart, up to the first one after it."""
    rows = np.flatnonzero(~np.isnan(readings))
    before = readings[rows[:-1]]
    after = readings[rows[1:]]
    restarted = np.zeros(len(rows) + 1, np.bool_)
    restarted[1:-1] = (after >= 0) & (after < RESTART_SHARE * before)
    return restarted[np.searchsorted(rows, np.arange(len(readings)))]


class RecentTotals:
    """Converts the totals in the rows of a stream, by comparison with the rows before."""

    def __init__(self, names: Collection[str], *, exact: bool = False) -> None:
        """names: as in the stream.  exact: see `with_increases`."""
        self._names = names
        self._exact = exact
        self._recent: Table | None = None

    def convert(self, row: Table) -> Table:
        """A table of one row, with the increases since the previous row. Raises DataError."""
        totals = [column for column in map(row.find, self._names) if column is not None]
        if not totals:
            return row
        needed = (*(c for c in row.columns if c.kind == "times"), *totals)
        rows = attrs.evolve(row, columns=needed, notes=())
        if self._recent is not None and self._recent.names == rows.names:
            rows = joined(row.source, [self._recent, rows])
        self._recent = rows.take(slice(-RECENT_ROWS, None))
        found = with_increases(in_given_order(self._recent), self._names, exact=self._exact).table
        new = dict(zip(map(id, needed), found.take(slice(-1, None)).columns, strict=True))
        return row.replaced(new[id(c)] if c in totals else c for c in row.columns)
