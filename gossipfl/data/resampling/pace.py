"""Brings the rows of a table to the pace at which a model has learnt them."""

import math
from collections import defaultdict
from collections.abc import Mapping

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.cells.wallclock import PAUSE_STEPS, usual_step
from gossipfl.data.cleaning.timeline import Timeline, find_starts, join_clock
from gossipfl.data.format import FileFormat
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.resampling.expiry import LATE, rhythm
from gossipfl.data.resampling.signal import amount_signal, total_signal
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table


def main_step(times: Float64Array) -> float:
    """The seconds between rows during most of the time, or 0. Bursts of rows do not count more."""
    due = np.sort(rhythm(np.unique(times)))
    covered = np.cumsum(due)
    middle = float(due[np.searchsorted(covered, covered[-1] / 2)]) if due.size else 0.0
    near = due[(due > middle / LATE) & (due < middle * LATE)]
    return float(np.median(near)) if near.size else 0.0


def counted_as_learnt(table: Table, schema: Schema) -> Table:
    """Models of releases up to 0.12 took each count since a start for a second.

    Their step shows it, except that of a forecast or a grid, which is a round number.
    """
    if not schema.step_s or schema.grid or not schema.has_readings_as_inputs:
        return table
    return table.replaced(
        attrs.evolve(column, count_s=1.0)
        if column.count_s and math.isclose(usual_step(column.values), schema.step_s, rel_tol=0.05)
        else column
        for column in table.columns
    )


def at_pace(
    timeline: Timeline, step_s: float, kinds: Mapping[str, ColumnKind]
) -> tuple[Timeline, Mask]:
    """The rows that a logger with this step would have written, and which rows these are.

    Of more frequent rows, the first one of each step remains. Amounts and the increases of totals
    are those of one step, however far apart their rows are.

    kinds: by the names in the table.
    """
    times = timeline.elapsed
    kept = np.ones(len(timeline.table), np.bool_)
    if times is None or not step_s or len(times) < 2:
        return timeline, kept
    is_early = LATE * np.diff(times) < step_s
    # A little before the full step, so that late rows do not decide which ones remain.
    kept[1:] = ~is_early | (np.diff(np.floor(times / step_s + 0.01)) > 0)
    columns = [
        _per_step(column, times, kept, step_s, kinds.get(column.name))
        for column in timeline.table.columns
    ]
    found = attrs.evolve(timeline, table=timeline.table.replaced(columns)).take(kept)
    return (found if kept.all() else attrs.evolve(found, starts=find_starts(times[kept]))), kept


def _per_step(
    column: Column, times: Float64Array, kept: Mask, step_s: float, kind: ColumnKind | None
) -> Column:
    """The column with what was added in the step before each row that is kept."""
    if kind not in ("amount", "total") or column.kind != "numbers" or column.added is not None:
        return column
    values = column.numbers()
    edges = times[kept]
    if kind == "total":
        rates = total_signal(times, values, steps=PAUSE_STEPS)
    else:
        rates = amount_signal(times, values, stamps_end=True)
    edges = np.concatenate([edges[:1] - step_s, edges])
    # Rows that are written a little late have still covered whole steps.
    spans = np.diff(edges)
    added = np.full(len(times), np.nan)
    added[kept] = rates.means(edges) * spans / np.maximum(np.round(spans / step_s), 1)
    if kind == "total":
        return attrs.evolve(column, added=added)
    return attrs.evolve(column, values=added.astype(np.float32), offset=0.0)


class StreamPace:
    """`at_pace` for streams: keeps the first row of each step, with the amounts of one step."""

    def __init__(self, schema: Schema, given: FileFormat) -> None:
        summed = [name for name, kind in schema.kinds if kind in ("amount", "total")]
        self._step_s = schema.step_s if schema.kinds else 0.0
        self._names = given.own(summed, schema)
        self._totals = given.own(schema.increases, schema)
        self._row_s = self._kept_s = math.nan
        self._sums = defaultdict[str, float](float)

    def take(self, row: Table) -> Table | None:
        """The row, or None if it is left out. It has the increases of totals already."""
        clock = join_clock(row)[1]
        if not self._step_s or clock is None or clock.missing[0]:
            return row
        before_s = self._row_s
        self._row_s = float(clock.values[0])
        if self._row_s == before_s:
            return None
        found = map(row.find, self._names)
        summed = {each.name: each for each in found if each is not None and each.kind == "numbers"}
        totals = {each.name for each in map(row.find, self._totals) if each is not None}
        # An amount says nothing about rows that were lost before it. The increase of a total does.
        lost = float(np.fmax(np.round((self._row_s - before_s) / self._step_s), 1))
        for name, column in summed.items():
            self._sums[name] += float(column.numbers()[0]) * (1 if name in totals else lost)
        is_early = 0 < LATE * (self._row_s - before_s) < self._step_s
        if is_early and self._slot(self._row_s) == self._slot(before_s):
            return None
        steps = np.fmax(np.round((self._row_s - self._kept_s) / self._step_s), 1)
        sums = self._sums
        self._sums = defaultdict(float)
        self._kept_s = self._row_s
        means = {name: np.array([sums[name] / steps], np.float32) for name in summed}
        return row.replaced(
            attrs.evolve(each, values=means[each.name], offset=0.0) if each.name in means else each
            for each in row.columns
        )

    def _slot(self, time_s: float) -> int:
        return math.floor(time_s / self._step_s + 0.01)
