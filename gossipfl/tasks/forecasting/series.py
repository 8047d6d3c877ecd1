"""Readings at regular intervals of local time.

Each day has the same number of slots. When clocks change, an hour is missing or is longer.
"""

from functools import cached_property
from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.common.time_units import DAY_S
from gossipfl.data.cells.wallclock import usual_step
from gossipfl.data.resampling.expiry import is_periodic

# Rows at shorter intervals are combined, so that 48 hours have 96 values at most. Home Assistant
# does not record longer attributes.
STEP_MIN_S: Final = 1800.0
# Intervals between the values of a forecast.
STEPS_S: Final = tuple(DAY_S / count for count in (48, 24, 12, 8, 6, 4))


@frozen(eq=False, slots=False)
class Series:
    """Readings f64[n] at n successive slots. NaN stands for a missing one.

    first: number of the first slot since 1970, in local time.
    values: of the column to forecast.
    known: f64[n, k], features that are known in advance.
    rows: i64[n], the row of the table after which each slot is complete.
    utc: whether the file has times in UTC.
    standard_s: if slots ignore summer time, as the sun does, the seconds they are ahead of UTC.
    notes: on what was repaired.  is_counted: whether its times count from a start.
    """

    first: int
    step_s: float
    values: Float64Array
    known: Float64Array
    rows: IndexArray
    utc: bool = False
    standard_s: float | None = None
    notes: tuple[str, ...] = ()
    is_counted: bool = False

    def __len__(self) -> int:
        return len(self.values)

    @property
    def per_day(self) -> int:
        """Number of slots of a day."""
        return round(DAY_S / self.step_s)

    @property
    def times(self) -> Float64Array:
        """f64[n]: the start of each slot, in seconds of local time."""
        return np.asarray((self.first + np.arange(len(self))) * self.step_s, np.float64)

    @property
    def newest(self) -> int:
        """The last slot with a reading, or -1."""
        measured = np.flatnonzero(np.isfinite(self.values))
        return int(measured[-1]) if measured.size else -1

    def part(self, start: int, end: int) -> "Series":
        """The slots from `start` to before `end`, as if there were no others."""
        kept = slice(start, end)
        arrays = self.values[kept], self.known[kept], self.rows[kept]
        # Exported modules contain this class, and have no attrs.
        return Series(self.first + start, self.step_s, *arrays, self.utc, self.standard_s)

    def times_ahead(self, leads: IndexArray) -> NDArray[np.datetime64]:
        """The starts of these slots after the newest reading, from 0, in local time."""
        seconds = (self.first + self.newest + 1 + leads) * self.step_s
        return seconds.astype(np.int64).astype("datetime64[s]")

    def unknown_ahead(self, steps: int) -> int:
        """Number of these steps after the newest reading for which `known` is incomplete."""
        if not self.known.shape[1]:
            return 0
        ahead = self.known[self.newest + 1 :][:steps]
        return steps - int(np.isfinite(ahead).all(axis=1).sum())

    @cached_property
    def filled(self) -> Float64Array:
        """f64[n]: missing values are those of the nearest day before, or after."""
        return fill_days(self.values[:, None], self.per_day)[:, 0]

    @cached_property
    def filled_known(self) -> Float64Array:
        """The same for `known`."""
        return fill_days(self.known, self.per_day)

    @cached_property
    def measured_before(self) -> IndexArray:
        """i64[n + 1]: number of readings before each slot."""
        return np.concatenate([[0], np.cumsum(np.isfinite(self.values))]).astype(np.int64)


def choose_step(times: Float64Array) -> float | None:
    """The seconds between the values of a forecast, for readings at these local times. None if they
    are too far apart.
    """
    # A log of changes knows its value at any time.
    own = max(usual_step(times) * is_periodic(np.unique(times)), STEP_MIN_S)
    step = next((step for step in STEPS_S if step >= 0.75 * own), None)
    # Hours of UTC begin at half past in India, and hourly steps would mix two of them.
    is_half_past = step == 2 * STEP_MIN_S and abs(np.median(times % step) / step - 0.5) < 0.1
    return STEP_MIN_S if is_half_past else step


def fill_days(values: Float64Array, per_day: int) -> Float64Array:
    """f64[n, k] without gaps. Without any reading at that time of the day, it is the mean."""
    rows, width = values.shape
    days = -(-rows // per_day)
    padded = np.full((days * per_day, width), np.nan)
    padded[:rows] = values
    table = padded.reshape(days, per_day, width)
    number = np.arange(days)[:, None, None]
    known = np.isfinite(table)
    before = np.maximum.accumulate(np.where(known, number, -1), axis=0)
    after = np.minimum.accumulate(np.where(known, number, days)[::-1], axis=0)[::-1]
    source = np.where(before >= 0, before, np.minimum(after, days - 1))
    found = np.take_along_axis(table, source, axis=0).reshape(padded.shape)[:rows]
    for column in found.T:
        gaps = np.isnan(column)
        column[gaps] = column[~gaps].mean() if not gaps.all() else 0.0
    return found
