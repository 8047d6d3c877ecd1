"""The slots of a forecast's history, in the time that its readings follow.

People follow the clock, also when it changes for summer time. The sun does not.

Readings are resampled in elapsed time, and only the edges of the slots follow the clock. So the
hour that summer time repeats does not double an amount.
"""

from datetime import tzinfo
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.common.time_units import DAY_S, HOUR_S
from gossipfl.common.vocabulary.quantities import names_sun
from gossipfl.data.cells.wallclock import elapsed
from gossipfl.data.cells.zones import local_offsets, standard_offset, utc_offsets
from gossipfl.data.resampling.signal import Signal

# Shares of the daily peak: at most at night, and at the first and the last hour of daylight.
NIGHT_MAX = 0.02
DAWN_MAX = 0.3
# Local hours in which the sun can be highest.
NOON_H: Final = (10.5, 15.0)


@frozen(eq=False)
class Clock:
    """The times of n rows.

    seconds: f64[n], ascending, without changes of clocks.
    offsets: f64[n], what the local clock shows more.
    zone: of that clock; None for the system's.  utc: whether `seconds` are Unix times.
    """

    seconds: Float64Array
    offsets: Float64Array
    zone: tzinfo | None
    utc: bool

    @classmethod
    def of(cls, times: Float64Array, zone: tzinfo | None, *, utc: bool) -> Clock:
        """times: as in the file, in the order of time."""
        if utc:
            return cls(times, utc_offsets(times, zone), zone, utc)
        seconds = elapsed(times, np.zeros(len(times) - 1, np.bool_))
        # With hourly rows, only the zone tells a missing hour from a lost row.
        gaps = np.flatnonzero(np.diff(seconds) > HOUR_S)
        skipped = np.zeros(len(times))
        moved = local_offsets(times[gaps + 1], zone) - local_offsets(times[gaps], zone)
        skipped[gaps + 1] = (moved == HOUR_S) & (np.diff(seconds - times)[gaps] == 0)
        seconds = np.maximum.accumulate(seconds - HOUR_S * np.cumsum(skipped))
        return cls(seconds, np.round((times - seconds) / HOUR_S) * HOUR_S, zone, utc)

    def take(self, rows: Mask) -> Clock:
        return Clock(self.seconds[rows], self.offsets[rows], self.zone, self.utc)

    @property
    def standard_s(self) -> float:
        """What standard time is ahead of UTC."""
        return standard_offset(float(self.seconds[-1]), self.zone)

    def without_summer_time(self) -> Clock:
        """The same rows by a clock that shows standard time all year."""
        local = self.seconds[-1:] + self.offsets[-1:]
        shown = self.offsets[-1] if self.utc else local_offsets(local, self.zone)[0]
        offset = self.offsets[-1] - (shown - self.standard_s)
        return Clock(self.seconds, np.full(len(self.seconds), offset), self.zone, self.utc)

    def slots(self, step_s: float, start: float, end: float) -> tuple[int, Float64Array]:
        """The number of the first slot since 1970, and the edges of all from `start` to `end`.

        Slots of an hour that clocks skip are empty. The slot before a repeated hour is longer.
        """
        first = int((start + self.offsets[0]) // step_s)
        local = np.arange(first, np.ceil((end + self.offsets[-1]) / step_s) + 1) * step_s
        shown = np.maximum.accumulate(self.seconds + self.offsets)
        rows = np.maximum(np.searchsorted(shown, local, side="right") - 1, 0)
        edges = local - self.offsets[np.searchsorted(shown, shown[rows])]
        return first, np.minimum.accumulate(edges[::-1])[::-1]


def follows_sun(name: str, signal: Signal, clock: Clock) -> bool:
    """Whether a column is named like solar power, or rises and falls like it."""
    if names_sun(name):
        return True
    first, edges = clock.slots(HOUR_S, signal.starts[0], signal.ends[-1])
    means = signal.means(edges)
    hours = (first + np.flatnonzero(np.isfinite(means))) % round(DAY_S / HOUR_S)
    counts = np.maximum(np.bincount(hours, minlength=24), 1)
    day = np.abs(np.bincount(hours, means[np.isfinite(means)], 24)) / counts
    light = np.flatnonzero(day > NIGHT_MAX * day.max())
    if not 6 <= light.size <= 18 or np.ptp(light) >= light.size:
        return False
    noon = float((day * (np.arange(24) + 0.5)).sum() / day.sum())
    # An office is also empty at night, but it opens at once, and its day has no single peak.
    is_round = (
        day[light[[0, -1]]].max() <= DAWN_MAX * day.max() and day[light].mean() < 0.7 * day.max()
    )
    return bool(is_round and NOON_H[0] <= noon <= NOON_H[1])
