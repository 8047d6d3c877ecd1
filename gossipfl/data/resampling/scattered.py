"""Converts tables to logs of changes if their rows are no examples.

In tables of gateways, and of databases that join series with different times, each row has readings
of only a few sensors. Other tables have more rows than the time grid.
"""

from collections.abc import Collection
from typing import Final, Protocol

import attrs
import numpy as np

from gossipfl.data.cells.wallclock import usual_step
from gossipfl.data.cleaning.survey import survey
from gossipfl.data.cleaning.timeline import join_clock
from gossipfl.data.recipe import Grid
from gossipfl.data.resampling.changes import find_roles
from gossipfl.data.resampling.expiry import HOLD_S
from gossipfl.data.table import Column, Table

# Largest share of filled cells, in rows with any reading.
FILLED_MAX: Final = 0.6
ROWS_MIN: Final = 8
ROWS_LOOKED_AT: Final = 2000
# Rows are closer than those of the grid from this factor on.
STEP_RATIO: Final = 1.5
MEASURED: Final = ("number", "flag", "category")
HEADER: Final = ("time", "entity_id", "state")


class Wanted(Protocol):
    """The part of a reader's `Selection` that decides what the rows of a table are."""

    @property
    def names(self) -> Collection[str] | None: ...

    @property
    def target(self) -> str | None: ...

    @property
    def has_sparse_rows(self) -> bool: ...


def is_scattered(table: Table, selection: Wanted, grid: Grid | None) -> bool:
    """Whether single rows have too few readings to be examples.

    grid: of the cluster. Its devices can have a single sensor.
    """
    if len(table) < ROWS_MIN:
        return False
    some = table.take(slice(0, ROWS_LOOKED_AT))
    gaps = [column.missing.mean() for column in some.columns if column.kind != "times"]
    has_clock = len(gaps) < len(some.columns)
    if not gaps or not has_clock or max(gaps) < 1 - FILLED_MAX:
        return False
    readings = _readings(some, selection.names)
    if len(readings) < (2 if grid is None else 1):
        return False
    filled = np.array([~column.missing for column in readings])
    if filled.mean(axis=1).max() > FILLED_MAX:
        return False
    if selection.has_sparse_rows and grid is None:
        # The messages of a gateway's sensors share no columns, but scans overlap.
        return bool(np.unique(filled, axis=1).sum(axis=1).max() <= 1)
    return len(readings) == 1 or bool(filled[:, filled.any(axis=0)].mean() <= FILLED_MAX)


def needs_changes(table: Table, selection: Wanted, grid: Grid | None) -> bool:
    """Whether a table has to become a log of changes, because its rows are no examples."""
    if grid is not None and find_roles(table.header, selection.target, selection.names) is None:
        return _is_finer(table, grid) or is_scattered(table, selection, grid)
    return is_scattered(table, selection, grid)


def _is_finer(table: Table, grid: Grid) -> bool:
    """Whether several rows belong to each row of the grid."""
    _, clock = join_clock(table)
    if clock is None or clock.daily:
        return False
    times = clock.values[~clock.missing]
    return 0 < STEP_RATIO * usual_step(np.sort(times)) < grid.step_s


def as_changes(table: Table, names: Collection[str] | None) -> Table:
    """One row per reading, with its time and the name of its sensor."""
    _, clock = join_clock(table)
    assert clock is not None
    rows = [np.empty(0, np.int64)]
    series = [np.empty(0, np.int32)]
    codes = [np.empty(0, np.int32)]
    words: dict[str, int] = {}
    readings = _readings(table, names, (*MEASURED, "constant"))
    for place, column in enumerate(readings):
        present = np.flatnonzero(~column.missing)
        distinct, places = np.unique(column.values[present], return_inverse=True)
        texts = [_text(column, value) for value in distinct]
        own = np.array([words.setdefault(text, len(words)) for text in texts], np.int32)
        rows.append(present)
        series.append(np.full(len(present), place, np.int32))
        codes.append(own[places])
    order = np.argsort(np.concatenate(rows), kind="stable")
    taken = np.concatenate(rows)[order]
    called = tuple(column.name for column in readings)
    time, name, state = HEADER
    columns = (
        attrs.evolve(clock.take(taken), name=time),
        Column(name=name, kind="words", values=np.concatenate(series)[order], words=called),
        Column(name=state, kind="words", values=np.concatenate(codes)[order], words=tuple(words)),
    )
    return attrs.evolve(table, columns=columns, lines=table.lines[taken], header=HEADER)


def latest_readings(table: Table) -> Table:
    """The same rows, with the last known reading of each sensor in place of missing ones."""
    _, clock = join_clock(table)
    assert clock is not None
    columns = []
    for column in table.columns:
        known = np.flatnonzero(~column.missing & ~clock.missing)
        known = known[np.argsort(clock.values[known], kind="stable")]
        if column.kind != "times" and known.size:
            latest = np.searchsorted(clock.values[known], clock.values, side="right") - 1
            age_s = clock.values - clock.values[known[latest]]
            held = column.missing & (latest >= 0) & (age_s <= HOLD_S)
            column = column.take(np.where(held, known[latest], np.arange(len(table))))
        columns.append(column)
    return table.replaced(columns)


def _readings(
    table: Table, names: Collection[str] | None, kinds: Collection[str] = MEASURED
) -> list[Column]:
    """Columns with measurements, however many are missing."""
    if names is not None:
        found = {name: table.find(name) for name in names}
        return [each for each in found.values() if each is not None and each.kind != "times"]
    return [f.column for f in survey(table, ()) if f.kind in kinds and f.name]


def _text(column: Column, value: np.generic) -> str:
    if column.kind == "words":
        return column.words[int(value)]
    number = float(str(value)) + column.offset
    return f"{number!r} {column.unit}".strip()
