"""Thins a long log while it is read, for users that need its columns and not all its rows.

The sample has the newest rows without a gap, and evenly spaced stretches of the others.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import IndexArray, Mask
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.selection import Selection
from gossipfl.data.resampling.changes import find_roles
from gossipfl.data.resampling.scattered import is_scattered
from gossipfl.data.table import Column, Table

# A log with more rows or cells is long. Training reads it in parts, and other users take a sample.
ROWS_MAX = 300_000
CELLS_MAX: Final = 8_000_000
# The lines of a text file in the sample "start".
START_LINES: Final = 5000
# A sample has room for this number of stretches.
STRETCHES: Final = 64
# The first rows of each of a column's `_cases` always stay.
VALUES_MAX: Final = 64
RARE_ROWS: Final = 1000
# Readings within this many median distances from the median count as equally far from it.
USUAL_DISTANCES: Final = 16


def most_rows(columns: int) -> int:
    """The number of rows beyond which a log is long."""
    return min(ROWS_MAX, max(STRETCHES, CELLS_MAX // max(1, columns)))


def may_be_sample(table: Table) -> bool:
    """False if it is certain that the table has all rows of its log."""
    return len(table) >= most_rows(max(len(table.header), len(table.columns))) // 4


def sampled(tables: Iterable[Table], selection: Selection, given: FileFormat) -> list[Table]:
    """Successive tables, each with its rows of the sample that `given.sample` asks for.

    A log of changes stays whole, because it can have one sensor after the other.
    """
    kept: list[Table] = []
    numbers: list[IndexArray] = []  # of the stretch of each row, or 0 if it always stays
    counts = defaultdict[str, Counter[object]](Counter)
    seen = 0
    step = 1
    for table in tables:
        kept.append(table)
        seen += len(table)
        most = most_rows(len(kept[0].columns))
        if not given.sample or sum(map(len, kept)) <= most or _has_changes(kept[0], selection):
            continue
        stretch = most // STRETCHES
        start = seen - sum(map(len, kept[len(numbers) :]))
        for new in kept[len(numbers) :]:
            numbers.append(np.arange(start, start + len(new)) // stretch)
            start += len(new)
            if given.sample == "rare":
                numbers[-1][_find_rare(new, counts, most // len(new.columns))] = 0
        newest = (seen - most // 2) // stretch
        while newest > step * STRETCHES // 4:
            step *= 2
        for place, own in enumerate(numbers):
            stays = (own % step == 0) | (own >= newest)
            if not stays.all():
                kept[place] = _thinned(kept[place], stays)
                numbers[place] = own[stays]
    return kept


def _has_changes(table: Table, selection: Selection) -> bool:
    roles = find_roles(table.header, selection.target, selection.inputs)
    return roles is not None or is_scattered(table, selection, None)


def _find_rare(table: Table, counts: defaultdict[str, Counter[object]], share: int) -> Mask:
    """counts: the rows that stay for each case of each column.  share: a column's in the sample."""
    is_rare = np.zeros(len(table), np.bool_)
    for column in (each for each in table.columns if not each.missing.all()):
        own = counts[column.name]
        for case, has_case in _cases(column, len(own)):
            is_further_magnitude = isinstance(case, tuple) and own.total() >= RARE_ROWS
            most = min(RARE_ROWS, share) if is_further_magnitude else RARE_ROWS
            rows = np.flatnonzero(has_case)[: max(0, most - own[case])]
            is_rare[rows] = True
            own[case] += len(rows)
    return is_rare


def _cases(column: Column, known: int) -> Iterable[tuple[object, Mask]]:
    """The rows of each value if there are few, such as labels. Else those of each magnitude."""
    present = ~column.missing
    values, counts = np.unique(column.values[present], return_counts=True)
    if max(len(values), known) <= VALUES_MAX:
        return ((column.words[x] if column.words else x, column.values == x) for x in values)
    # The most frequent value, such as the 0 of an idle heater, would fill the cases by itself.
    differs = present & (column.values != values[counts.argmax()])
    distances = np.abs(column.values - np.median(column.values[present]))
    usual = USUAL_DISTANCES * np.median(distances[present])
    powers = np.frexp(np.maximum(distances, usual))[1] // 2
    return (((4, power), differs & (powers == power)) for power in np.unique(powers[differs]))


def _thinned(table: Table, stays: Mask) -> Table:
    """The share of odd cells decides whether a column has words, so it stays."""
    taken = table.take(stays)
    share = stays.mean()
    return taken.replaced(
        x.trimmed() if x.words else evolve(x, odd=math.ceil(x.odd * share)) for x in taken.columns
    )
