"""Keeps a sample of each day's rows, on which the rows of other days have no influence.

A row's day is the date of its time: as written if that has no zone, and otherwise in UTC. So no
setting can move a row into another day.
"""

from collections.abc import Callable
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.common.time_units import DAY_S
from gossipfl.data.dataset import Dataset, files_of, mixed_rows, moments_of_rows
from gossipfl.data.row_keys import example_keys
from gossipfl.data.sampling.origin import DATED_FROM_S

# Only the mean of a day is used, and its noise is far larger than the error of this sample.
DAY_ROWS_MAX: Final = 128
NO_DAY: Final = -1
NEEDS_TIMES: Final = (
    "{source} has no dates, but --privacy with per=day needs the day of each row. Add a column "
    "with the date and time, such as 2026-03-01 14:30"
)


def days_of_times(times: Float64Array) -> IndexArray:
    """i64[n]: days since 1970, or NO_DAY.  times: in seconds, as in their file."""
    is_dated = np.isfinite(times) & (times >= DATED_FROM_S)
    return np.floor(np.where(is_dated, times / DAY_S, NO_DAY)).astype(np.int64)


def days_of_rows(rows: Dataset | None) -> IndexArray:
    """`days_of_times` for the rows of a `DaySamples`."""
    if rows is None:
        return np.zeros(0, np.int64)
    assert rows.spans is not None
    return days_of_times(rows.spans[:, 1])


class DaySamples:
    """Those labelled rows of each day that have the lowest hashes, whatever their order."""

    def __init__(self) -> None:
        self._days: dict[int, Dataset] = {}
        self._first = 0

    def parts(self) -> list[Dataset]:
        """The rows of each day that has any."""
        return [self._days[day] for day in sorted(self._days)]

    def add(self, rows: Dataset) -> None:
        """rows: with spans and stamps. One that is there already changes nothing."""
        days = days_of_rows(rows)
        order = np.argsort(days, kind="stable")
        for places in np.split(order, np.flatnonzero(np.diff(days[order])) + 1):
            day = int(days[places[0]])
            if day < self._first:
                continue
            joined = mixed_rows([*filter(None, (self._days.get(day), rows.take(places)))])
            assert joined is not None
            _, by_key = np.unique(example_keys(joined), return_index=True)
            self._days[day] = joined.take(by_key[:DAY_ROWS_MAX])

    def _remove(self, find: Callable[[Dataset], Mask]) -> None:
        """find: marks the rows to remove among those of one day."""
        for day, rows in list(self._days.items()):
            is_gone = find(rows)
            if is_gone.all():
                del self._days[day]
            elif is_gone.any():
                self._days[day] = rows.take(np.flatnonzero(~is_gone))

    def remove_file(self, file: float, since_s: float) -> None:
        """Remove what a rewritten file had from this moment on. Earlier rows were rotated."""
        self._remove(lambda rows: (files_of(rows) == file) & (moments_of_rows(rows) >= since_s))

    def remove_moments(self, moments: Float64Array) -> None:
        self._remove(lambda rows: np.isin(moments_of_rows(rows), moments))

    def rename(self, former: float, file: float) -> None:
        for files in map(files_of, self._days.values()):
            files[files == former] = file

    def close_before(self, first: int) -> None:
        """Drop the earlier days, and take no further rows of them."""
        self._first = first
        self._days = {day: rows for day, rows in self._days.items() if day >= first}
