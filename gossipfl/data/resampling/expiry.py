"""Decides for how long each reading is valid.

A gap between two readings has one of two causes. The logger has failed, and the value is unknown.
Or the logger writes only changes, and the value has stayed. The readings themselves show which.
"""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.common.time_units import DAY_S

# No reading is valid for longer.
HOLD_S: Final = 7 * DAY_S
# A gap of up to this number of usual ones has lost no row.
LATE: Final = 1.5
# Gaps before and after a gap that show the rhythm at that time.
NEIGHBOURS: Final = 5
# Gaps that occur this often in a day belong to the rhythm, such as heartbeats between changes.
RECURRING: Final = 3
# Smallest number of readings that show a rhythm.
READINGS_MIN: Final = 6
# Largest share of repeated values in a log of changes. Restarts of the logger repeat some.
REPEATED_MAX: Final = 0.05
# Smallest share of gaps that equal the next one, if a timer writes the rows.
REGULAR_MIN: Final = 0.6
# Values up to this share of the largest one are those of a machine at rest.
STANDBY: Final = 0.05
# A value at which this number and share of the silences begin is one at which the sensor rests.
RESTS_MIN = 3
RESTS_SHARE = 1 / 3


def rhythm(times: Float64Array) -> Float64Array:
    """f64[n]: the seconds after each reading at which the next one is due, from ascending times.

    It is the real gap, unless that is much longer than those around it.
    """
    gaps = np.diff(times)
    if not gaps.size:
        return np.zeros(len(times))
    due = np.append(gaps, np.inf)
    padded = np.pad(gaps, (NEIGHBOURS, NEIGHBOURS + 1), constant_values=np.nan)
    beside = np.fmin(padded[NEIGHBOURS - 1 :][: len(due)], padded[NEIGHBOURS + 1 :][: len(due)])
    # Two long gaps can follow each other, so the neighbours alone do not show all of them.
    places = np.flatnonzero(due > LATE * np.fmin(beside, np.median(gaps)))
    offsets = np.arange(NEIGHBOURS)
    before = _middle(padded[places[:, None] + offsets])
    after = _middle(padded[places[:, None] + offsets + NEIGHBOURS + 1])
    is_long = due[places] > LATE * np.fmax(before, after)
    due[places[is_long]] = np.where(np.isnan(before), after, before)[is_long]
    return due


def _middle(gaps: Float64Array) -> Float64Array:
    """f64[n]: the lower median of each row of f64[n, k] without its NaN. NaN if it has no other."""
    counts = np.isfinite(gaps).sum(1)
    return np.asarray(np.sort(gaps, 1)[np.arange(len(gaps)), np.maximum(counts - 1, 0) // 2])


def is_periodic(times: Float64Array) -> bool:
    """Whether a timer writes the rows, and not events."""
    gaps = np.diff(times)
    alike = np.abs(np.diff(gaps)) <= 0.25 * np.maximum(gaps[1:], gaps[:-1])
    return not alike.size or bool(alike.mean() >= REGULAR_MIN)


def valid_until(
    times: Float64Array,
    values: Float64Array,
    *,
    steps: float = 1.0,
    is_state: bool = False,
    stops: bool = True,
) -> Float64Array:
    """f64[n]: the time at which each reading expires, at the latest that of the next one.

    times: strictly ascending.
    steps: number of usual gaps for which the last reading before a failure stays valid.
    is_state: whether the values are states, which can stay the same for weeks.
    stops: whether a value near 0 can be that of a machine at rest.
    """
    following = np.append(times[1:], np.inf)
    gaps = following - times
    due = rhythm(times)
    if len(times) < READINGS_MIN:
        return np.asarray(np.minimum(following, times + HOLD_S))
    usual = np.maximum(due, _recurring(gaps[:-1]))
    is_silent = gaps > max(LATE, steps) * usual
    valid = np.where(is_silent, steps * (due if steps == 1 else usual), gaps)
    if (values[1:] == values[:-1]).mean() <= REPEATED_MAX or not is_periodic(times):
        if is_state:
            valid[:] = HOLD_S
        else:
            places = np.flatnonzero(is_silent)
            # A forecast must not hold the last watts of a solar inverter all night.
            stays = _stays(times, values, places, STANDBY * (steps > 1) if stops else -1)
            valid[places] = np.maximum(valid[places], stays)
    return np.asarray(np.minimum(following, times + np.minimum(valid, HOLD_S)))


def _recurring(gaps: Float64Array) -> float:
    """The longest gap that occurs several times a day."""
    days = float(np.minimum(gaps, DAY_S).sum()) / DAY_S
    rank = min(int(RECURRING * days) + NEIGHBOURS, len(gaps) // 2 + 1)
    return float(np.partition(gaps, -rank)[-rank])


def _stays(
    times: Float64Array, values: Float64Array, places: IndexArray, standby: float
) -> Float64Array:
    """Seconds for which the values at these places stay, in a log of changes.

    places: readings after which the logger was silent for long.
    standby: share of the largest value up to which one is a rest. Negative if none is.
    """
    _, which, counts = np.unique(values[places], return_inverse=True, return_counts=True)
    rests = counts[which] >= max(RESTS_MIN, RESTS_SHARE * len(places))
    rests |= np.abs(values[places]) <= standby * np.abs(values).max()
    longest = 0.0
    if not is_periodic(times):  # events can be far apart, but not much further than ever
        longest = 3 * float(np.sort(np.diff(times))[-NEIGHBOURS])
    gaps = np.append(np.diff(times), 0.0)[places]
    return np.where(rests, HOLD_S, np.where(gaps <= longest, longest, 0.0))
