"""Finds readings that keep one value for longer than their column does in its history.

A frozen sensor stops at any level. Its residuals, and those of the columns that it helps to
predict, then follow the weather or the load, and differ from one event to the next.
"""

from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import begins_run
from gossipfl.tasks.teaching.usual import PARTS, usual_peak
from gossipfl.tasks.teaching.windows import Flags, Floats

# A reading is stuck after this multiple of the usual peak of repeats, and REPEATS_MIN more.
# Times of rest, such as nights, vary less than the runs of other values.
LONGER: Final = 2.5
LONGER_AT_REST: Final = 1.25
REPEATS_MIN: Final = 3
# Only a column that changes with this share of its readings can be stuck. A switch cannot.
MOVING_MIN: Final = 0.25
# Two columns rest together if they do so in this share of the rows in which either rests.
TOGETHER: Final = 0.6
# A partner rests in at least this share of all rows. One pause of the logger is less.
RESTING_MIN: Final = 0.05


@frozen
class _Column:
    """rest: the value that the column repeats most, such as 0 W at night.

    partner: the place of a column that rests together with it. Then a repeat counts only if the
        partner changes.
    at_rest, elsewhere: the most repeats of `rest`, and of any other value, that are not stuck.
    """

    place: int
    rest: float
    partner: int | None
    at_rest: float = np.inf
    elsewhere: float = np.inf

    def repeats(self, rows: Floats) -> tuple[Flags, NDArray[np.intp], NDArray[np.intp]]:
        """Which rows have a reading. For each reading, its run's number and repeats so far."""
        is_read = np.isfinite(rows[:, self.place])
        is_new = begins_run(rows[is_read, self.place])
        counts = ~is_new
        if self.partner is not None:
            others = rows[is_read, self.partner]
            counts &= begins_run(others) & np.isfinite(others)
        sums = np.cumsum(counts)
        return is_read, np.cumsum(is_new), sums - np.maximum.accumulate(sums * is_new)


@frozen
class Repeats:
    """How often the columns of a machine repeat a reading in normal operation.

    rows_max: the number of earlier rows on which it can depend whether a reading is stuck.
    """

    columns: tuple[_Column, ...]
    rows_max: float

    @classmethod
    def fit(cls, rows: Floats) -> Repeats:
        """rows: the normal ones, in order."""
        rests = np.array([_rest(each[np.isfinite(each)]) for each in rows.T])
        is_resting = rows == rests
        columns = []
        rows_max = 0.0
        for place in np.flatnonzero(~np.isnan(rests)).tolist():
            both = is_resting[is_resting[:, place]].sum(axis=0)
            shares = both / np.maximum(is_resting.sum(axis=0) + both[place] - both, 1)
            shares[both < RESTING_MIN * len(rows)] = shares[place] = 0
            other = int(shares.argmax())
            partner = other if shares[other] >= TOGETHER else None
            is_read, runs, repeats = _Column(place, rests[place], partner).repeats(rows)
            elsewhere = LONGER * usual_peak(repeats * ~is_resting[is_read, place]) + REPEATS_MIN
            at_rest = max(LONGER_AT_REST * usual_peak(repeats), elsewhere)
            columns.append(_Column(place, rests[place], partner, at_rest, elsewhere))
            excused = usual_peak(np.bincount(runs)[runs]) if partner else 0
            rows_max = max(rows_max, (at_rest + excused + 1) / is_read.mean())
        return cls(tuple(columns), rows_max)

    def stuck(self, rows: Floats, *, in_hindsight: bool = False) -> Flags:
        """For each reading, whether it is stuck.

        in_hindsight: from the start of its run on, which only later rows can show.
        """
        found = np.zeros(rows.shape, np.bool_)
        for each in self.columns:
            is_read, runs, repeats = each.repeats(rows)
            is_at_rest = rows[is_read, each.place] == each.rest
            is_stuck = repeats > np.where(is_at_rest, each.at_rest, each.elsewhere)
            found[is_read, each.place] = np.isin(runs, runs[is_stuck]) if in_hindsight else is_stuck
        return found


def _rest(readings: Floats) -> float:
    """The value that is repeated most. Infinite if none is, and NaN if too few readings change."""
    is_new = begins_run(readings)
    if is_new.sum() < max(MOVING_MIN * len(readings), PARTS):
        return np.nan
    values, counts = np.unique(readings[~is_new], return_counts=True)
    return float(values[counts.argmax()]) if len(values) else np.inf
