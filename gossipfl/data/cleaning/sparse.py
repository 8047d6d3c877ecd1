"""Finds the columns with too few readings to be inputs, in files and in lessons."""

from collections.abc import Collection
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.data.cleaning.timeline import join_clock
from gossipfl.data.recipe import CLASS_ROWS_MIN
from gossipfl.data.table import Column, Table

EMPTY_SHARE: Final = 0.9
SPELL_ROWS: Final = 1000
# A target with too many values for classes is cut into this number of equally frequent ranges.
RANGES: Final = 20
GROUP_ROWS_MIN: Final = 2 * CLASS_ROWS_MIN


def stray_columns(table: Table, targets: Collection[str]) -> set[str]:
    """The names of the columns that are nine tenths empty, without the `typical_columns`."""
    least = (1 - EMPTY_SHARE) * len(table)
    rare = {column.name for column in table.columns if _count_readings(column) < least}
    return rare - typical_columns(table, targets) - _with_spells(table, rare) if rare else rare


def _with_spells(table: Table, names: set[str]) -> set[str]:
    """The columns of a log that are full enough for some days, such as a heater's in winter."""
    clock = join_clock(table)[1]
    if clock is None or _count_readings(clock) < SPELL_ROWS:
        return set()
    # The usual step would not do, because the rows of several machines can share their times.
    longest_s = np.median(_spell_spans(clock.values)) / (1 - EMPTY_SHARE)
    times = {name: clock.values[~table.column(name).missing] for name in names}
    return {name for name in names if (_spell_spans(times[name]) < longest_s).any()}


def _spell_spans(times: Float64Array) -> Float64Array:
    """The seconds from each time to the last of the SPELL_ROWS that begin with it."""
    ascending = np.sort(times[~np.isnan(times)])
    return ascending[SPELL_ROWS - 1 :] - ascending[: 1 - SPELL_ROWS]


def typical_columns(table: Table, targets: Collection[str]) -> set[str]:
    """The columns that half of the rows of some class have, if the table is mostly gaps.

    Such are the access points near one room. In a full table, such a column rather gives the
    answer away, as the cost of a repair does.
    """
    target = table.find(next(iter(targets))) if targets else None
    if target is None:
        return set()
    others = (column for column in table.columns if column is not target)
    recurring = [column for column in others if _count_readings(column) >= CLASS_ROWS_MIN]
    if 2 * sum(map(_count_readings, recurring)) >= len(recurring) * len(table):
        return set()
    is_labelled = ~target.missing
    groups = _group_rows(target)
    needed = np.maximum(np.bincount(groups) / 2, CLASS_ROWS_MIN)
    return {
        column.name
        for column in recurring
        if (np.bincount(groups, ~column.missing[is_labelled]) >= needed).any()
    }


def _count_readings(column: Column) -> int:
    return len(column) - int(column.missing.sum())


def _group_rows(target: Column) -> IndexArray:
    """A number for the class, or for the range of values, of each row that has a target."""
    values = target.values[~target.missing]
    distinct, groups = np.unique(values, return_inverse=True)
    most = len(values) // GROUP_ROWS_MIN
    if target.kind == "words" or len(distinct) <= most:
        return groups
    return np.searchsorted(np.sort(values), values) * min(RANGES, most) // len(values)
