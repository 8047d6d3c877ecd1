"""Converts times of a local clock to elapsed seconds.

Without dates, such a clock restarts at midnight. At the beginning and end of summer time, it is
changed by one hour.
"""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.common.time_units import DAY_S, HOUR_S, WEEK_S

Times = Float64Array
# Times from a day before 0 up to this have no date. They are times of day, or count from a start.
UNDATED_S: Final = 366 * DAY_S
# Spreadsheets and pandas put times of day on a day near 1899-12-31. This is its noon.
NO_DAY_S: Final = -25_567.5 * DAY_S
PAUSE_STEPS: Final = 3.0
# Clocks change in the night before a Sunday in these months, in both hemispheres.
CHANGE_MONTHS: Final = (3, 4, 9, 10, 11)
SUNDAY: Final = 3  # days from Thursday, 1 January 1970, to the first Sunday


def are_dates(times: Times) -> Mask:
    """Which times are dates, before or after 1970."""
    return (times >= UNDATED_S) | ((times < -DAY_S) & (np.abs(times - NO_DAY_S) >= 2 * DAY_S))


def has_no_dates(times: Times) -> bool:
    """Whether these are times of day, durations, or seconds since some start."""
    return not are_dates(times).any()


def are_daily(times: Times) -> bool:
    """Whether these are times of day."""
    return bool(-np.inf < np.fmax.reduce(times, initial=-np.inf) <= DAY_S) and has_no_dates(times)


def elapsed(times: Times, ends: Mask, *, is_counted: bool = False) -> Times:
    """f64[n] seconds since some start, from mostly ascending times.

    ends: bool[n - 1], whether a row is the last one of its file.
    is_counted: whether the times count from a start, and begin again with each.
    """
    if is_counted:
        return _with_days(times, ends | (times[1:] < times[:-1] / 2))
    return _with_days(times, ends) if has_no_dates(times) else _without_changes(times)


def longest_step(times: Times) -> float:
    """Longest interval in seconds that is not a pause. Infinite without any interval."""
    return largest_usual(np.diff(times))


def largest_usual(steps: Times) -> float:
    """The largest of these steps that is still usual. Infinite without any step above 0."""
    moving = steps[steps > 0]
    if not moving.size:
        return np.inf
    median, high = np.quantile(moving, (0.5, 0.95), overwrite_input=True)
    found = max(PAUSE_STEPS * float(median), 1.5 * float(high))
    return found * (1 + 1e-6)


def usual_step(times: Times) -> float:
    """The median interval in seconds, or 0 without any."""
    steps = np.diff(times)
    moving = steps[steps > 0]
    return float(np.median(moving, overwrite_input=True)) if moving.size else 0.0


def change_nights(times: Times) -> Mask:
    """Which times are in a night in which clocks may change, from Saturday 23:00 to 04:00."""
    hour = (times - SUNDAY * DAY_S + HOUR_S) % WEEK_S
    nights = np.flatnonzero(hour <= 5 * HOUR_S)
    found = np.zeros(len(times), np.bool_)
    months = times[nights].astype("datetime64[s]").astype("datetime64[M]").astype(np.int64) % 12 + 1
    found[nights] = np.isin(months, CHANGE_MONTHS)
    return found


def _with_days(times: Times, ends: Mask) -> Times:
    """Adds a day each time that a clock without dates restarts."""
    steps = np.diff(times)
    falls = (steps < 0) & (ends | (steps < -np.ptp(times) / 2))
    if (steps < 0).sum() > 2 * falls.sum():  # not sorted at all
        return times
    days = np.where(falls, np.ceil(-steps / DAY_S), 0.0)
    elapsed_days: Times = np.concatenate([[0.0], np.cumsum(days)])
    return times + DAY_S * elapsed_days


def _without_changes(times: Times) -> Times:
    """Removes the missing hour at the beginning of summer time, and the repeated one at its end."""
    steps = np.diff(times)
    longest = largest_usual(steps)
    forward = (steps > max(longest, HOUR_S)) & (steps <= longest + HOUR_S)
    back = (steps < 0) & (steps > -HOUR_S) & (steps <= longest - HOUR_S)
    if longest == np.inf:
        return times
    if PAUSE_STEPS * HOUR_S <= longest < 2 * PAUSE_STEPS * HOUR_S:
        # If rows are one hour apart, two of them have the same time.
        again = steps == 0
        back |= again if again.sum() <= len(times) / 24 else False
    places = np.flatnonzero(forward | back)
    places = places[change_nights(times[places + 1])]
    if not places.size:
        return times
    # Overlapping exports contain the same change more than once.
    _, firsts = np.unique((times[places + 1] + HOUR_S) // DAY_S, return_index=True)
    changes = places[firsts]
    until = np.where(forward[changes], times[changes + 1], np.nextafter(times[changes], np.inf))
    hours = np.concatenate([[0], np.cumsum(np.where(forward[changes], -1, 1))])
    usual = float(np.median(steps[steps > 0], overwrite_input=True))
    del steps  # a log can have millions of rows
    moved: Times = (HOUR_S * hours)[np.searchsorted(until, times, side="right")]
    moved += times
    for place in places[back[places]]:
        second = times[place + 1 : place + 3 + int(2 * HOUR_S / usual)] <= times[place]
        moved[place + 1 : place + 1 + (len(second) if second.all() else second.argmin())] += HOUR_S
    return moved
