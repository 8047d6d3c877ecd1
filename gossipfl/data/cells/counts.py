"""Numbers that stand for a time: seconds since 1970 or since a start, days of spreadsheets,
20250313.
"""

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.time_units import DAY_S, HOUR_S
from gossipfl.common.vocabulary.times import (
    names_count,
    names_date,
    names_epoch,
    names_hour,
    names_no_time,
    names_time,
    names_uptime,
    time_unit_s,
)

Seconds = NDArray[np.float64]
ONE_WAY: Final = 0.9
# Two columns of times, such as those of a message and of its receipt, are usually so close.
NEAR_S: Final = 7 * DAY_S
# Two clocks with different dates move alike up to this many seconds per row.
APART_S: Final = 60.0

# Ranges of seconds, milliseconds, microseconds and nanoseconds since 1970, for 2001 to 2096.
_EPOCHS: Final = tuple((unit, 1e9 * unit, 4e9 * unit) for unit in (1.0, 1e3, 1e6, 1e9))
# Day numbers of 1990 to 2079 and of 1970-01-01, in spreadsheets and in MATLAB.
_DAYS: Final = ((32_874, 65_380, 25_569), (726_834, 759_340, 719_529))
# Upper limits of the clock's digits in 20250313, 2025031307, 202503130700 and 20250313070000.
_BELOW_DATES: Final = (1, 100, 10_000, 1_000_000)
# Seconds since 1970 from 1990 on. No counter since a start is that old.
_CALENDAR_S: Final = 6.3e8, 4e9


def are_times(name: str, values: Seconds) -> bool:
    """Whether numbers are times, by their name, their size and their order.

    Without a name and size of times since 1970, they rise almost always. They may fall where two
    exports were joined.
    """
    is_named = names_time(name)
    is_date = names_date(name)
    if names_hour(name) and _lies_within(values, 0, 26):  # `date_parts` adds these to the date
        return False
    if names_count(name) and not is_named and _rise(values):
        return True
    if not (is_named or is_date or _lies_within(values, _EPOCHS[0][1], np.inf)):
        return False
    # Databases export one sensor after the other.
    if is_named and len(values) > 1 and _since_1970(values) is not None:
        return True
    steps = np.diff(values[np.isfinite(values)])
    steps = steps[steps != 0]
    if steps.size and max((steps > 0).mean(), (steps < 0).mean()) < ONE_WAY:
        return False
    # A single row shows no direction.
    if steps.size and is_named:
        return True
    if not steps.size and len(values) > 1 and not (is_named or is_date):
        return False
    dated = _spelled(values) is not None and (is_named or is_date)
    return dated or _since_1970(values) is not None


def is_doubtful(name: str, values: Seconds) -> bool:
    """Whether only size and order suggest that numbers are times. Large totals have both."""
    return not names_time(name) and _spelled(values) is None


def pass_like(clock: Seconds | None, name: str, values: Seconds) -> bool:
    """Whether doubtful numbers are times, because they pass like other times of the same rows.

    clock: f64[n] seconds, with NaN for missing ones. Without it, the name decides.
    """
    if clock is None:
        return not names_no_time(name)
    if _since_1970(values) is None:  # see `names_count`
        return False
    apart = to_seconds(name, values)[0] - clock
    apart = apart[np.isfinite(apart)]
    if not apart.size or np.median(np.abs(apart)) < NEAR_S:
        return True
    moved = np.abs((np.diff(apart) + DAY_S / 2) % DAY_S - DAY_S / 2)
    return moved.size > 0 and bool(np.median(moved) < APART_S)


def to_seconds(name: str, values: Seconds) -> tuple[Seconds, bool, float | None]:
    """`values`, `utc` and `count_s` of their `Column`. Missing ones are NaN."""
    unit_s = time_unit_s(name)
    # 2025031307 is also a Unix time of 2034, but most Unix times have digits that are no valid
    # date.
    if not 0 < unit_s < 1 and (seconds := _spelled(values)) is not None:
        return seconds, False, None
    is_uptime = names_uptime(name)
    per_s = _usual_unit(values)
    if per_s is not None and not _is_counter(name, per_s):
        return values / per_s, True, None
    if per_s is not None and not is_uptime:  # stored keys have these numbers
        return values / per_s, False, round(unit_s * per_s, 9)
    if unit_s not in (0, 1) and not is_uptime and _lies_within(values * unit_s, *_CALENDAR_S):
        return values * unit_s, True, None
    if unit_s in (0, HOUR_S) and (seconds := _clock_digits(values)) is not None:
        return seconds, False, None
    for low, high, start in _DAYS if unit_s in (0, DAY_S) else ():
        # Seconds within a day can be as large, but have no such fractions.
        fine = np.abs(1000 * values - np.round(1000 * values)) > 1e-6
        if _lies_within(values, low, high) and (names_date(name) or fine.mean() > 0.5):
            return np.round((values - start) * DAY_S, 2), False, None
    # A clock counts from 0 until it is set.
    if unit_s in (0, 1) and not is_uptime and _lies_within(values[values > 1e8], *_CALENDAR_S):
        return values, False, None
    if names_time(name) or per_s is not None:  # stored keys have these numbers
        return values, False, unit_s
    # No stored key has these numbers. As written, large ones would pass for dates in a ledger.
    return values * (unit_s or 1), False, float(unit_s > 0)


def describe_choice(name: str, values: Seconds) -> str:
    """A note if numbers have the size of Unix times in another unit than their name states."""
    per_s = _usual_unit(values) if len(values) > 1 else None  # one row continues earlier ones
    if per_s is None or names_uptime(name) or not _is_counter(name, per_s):
        return ""
    return "taken for a counter since a start, by its unit; if it has Unix times, name it time"


def _is_counter(name: str, per_s: float) -> bool:
    """After 12 days, milliseconds since a start are as large as Unix seconds.

    Steps such as 300 are usual in both. So the name's unit counts, because false dates would give
    one day many privacy budgets.
    """
    return 0 < time_unit_s(name) * per_s < 0.5 and not names_epoch(name)


def _rise(values: Seconds) -> bool:
    """Whether nearly each number is above the last one. Even a temperature that climbs rests."""
    steps = np.diff(values[np.isfinite(values)])
    return bool(steps.size and (steps > 0).mean() >= ONE_WAY)


def _lies_within(values: Seconds, low: float, high: float) -> bool:
    present = values[np.isfinite(values)]
    return bool(present.size and low <= present.min() and present.max() < high)


def _since_1970(values: Seconds) -> Seconds | None:
    """Seconds since 1970, or None. A device counts from 0 until it has got the time."""
    present = values[np.isfinite(values)]
    for unit, low, high in _EPOCHS:
        is_set = (present < 0) | (present >= low / 10)
        if 2 * is_set.sum() > len(present) and _lies_within(present[is_set], low, high):
            return values / unit
    return None


def _usual_unit(values: Seconds) -> float | None:
    """Counts in a second, if most values are times since 1970 and the others far from that.

    Those come from a clock that was not set, or from a torn line. A counter passes all values.
    """
    present = values[np.isfinite(values)]
    for unit, low, high in _EPOCHS:
        within = np.count_nonzero((present >= low) & (present < high))
        near = np.count_nonzero((present >= low / 2) & (present < 2 * high))
        if within == near > len(present) / 2:
            return float(unit)
    return None


def _spelled(values: Seconds) -> Seconds | None:
    """Seconds of dates that are written as one number, such as 20250313; None for other numbers."""
    fitting = (b for b in _BELOW_DATES if _lies_within(values, 19_000_101 * b, 21_000_101 * b))
    below = next(fitting, None)
    if below is None:
        return None
    known = np.isfinite(values)
    whole = np.where(known, values, 19_700_101 * below).astype(np.int64)
    date, clock = np.divmod(whole, below)
    clock = clock * {100: 10_000, 10_000: 100}.get(below, 1)  # the clock lacks minutes or seconds
    year = date // 10_000
    month = date // 100 % 100
    day = date % 100
    hour = clock // 10_000
    minute = clock // 100 % 100
    second = clock % 100
    valid = (month >= 1) & (month <= 12) & (day >= 1) & (day <= 31) & (hour <= 24)
    if not (valid & (minute < 60) & (second < 60)).all() or (whole != values)[known].any():
        return None
    months = (12 * (year - 1970) + month - 1).astype("datetime64[M]")
    days = months.astype("datetime64[D]").astype(np.int64) + day - 1
    seconds = days * DAY_S + 3600 * hour + 60 * minute + second
    return np.where(known, seconds, np.nan)


def _clock_digits(values: Seconds) -> Seconds | None:
    """Seconds of clock times such as 700 for 07:00, or None for other numbers.

    The last two digits of clock times are below 60.
    """
    present = values[np.isfinite(values)]
    if not present.size or present.min() < 0 or not 60 <= present.max() <= 2400:
        return None
    if (present != np.floor(present)).any() or (present % 100 >= 60).any():
        return None
    return 3600 * (values // 100) + 60 * (values % 100)
