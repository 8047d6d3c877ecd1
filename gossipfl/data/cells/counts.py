"""Numbers that stand for a time: seconds since 1970 or since a start, days of spreadsheets,
20250313.
"""

import re
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.time_units import DAY_S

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
_DATES: Final = {
    *("date", "datenum", "datum", "datetime", "day", "fecha", "data", "dato", "jour", "tag"),
    *("yyyymmdd", "yyyymmddhh", "yyyymmddhhmm", "aaaammjj", "aaaammjjhh", "jjjjmmtt"),
}
# Names of columns with times, including those that count seconds since a start.
_NAMES: Final = {
    *("time", "timestamp", "date", "datetime", "when", "ts", "epoch", "unix", "created", "since"),
    *("recorded", "millis", "ms", "ticks", "elapsed", "uptime", "datum", "zeit", "uhrzeit"),
    *("zeitstempel", "zeitpunkt", "tijd", "heure", "fecha", "hora", "hhmm", "datenum"),
    *("tiempo", "tempo", "czas", "tid", "aika"),
}
# Names of totals, which can be as large as seconds since 1970.
_TOTALS: Final = {
    *("wh", "kwh", "mwh", "energy", "total", "count", "counter", "pulses", "bytes", "octets"),
    *("meter", "import", "export", "consumption", "verbrauch", "zähler", "zaehler"),
}
# t [s], t_ms, seconds. Only whole names, because "Fan (sec)" is a duration and T1 a temperature.
_ELAPSED: Final = re.compile(r"t\s*[\[(/_]\s*[mµun]?s(?:ec)?\s*[\])]?|sec(?:ond)?s?")
# Small numbers below these names are hours of a day, which `date_parts` adds to the date.
_HOURS: Final = {"hora", "heure"}


def names_times(name: str) -> bool:
    """Whether a column's name has a word such as time or date."""
    return bool(_words(name) & (_NAMES | _DATES))


def are_times(name: str, values: Seconds) -> bool:
    """Whether numbers are times, by their name, their size and their order.

    Without a name and size of times since 1970, they rise almost always. They may fall where two
    exports were joined.
    """
    words = _words(name)
    if _ELAPSED.fullmatch(name.strip().casefold()):
        words.add("time")
    if words & _HOURS and _lies_within(values, 0, 26):
        return False
    if not words & (_NAMES | _DATES) and not _lies_within(values, _EPOCHS[0][1], np.inf):
        return False
    # Databases export one sensor after the other.
    if words & _NAMES and len(values) > 1 and _since_1970(values) is not None:
        return True
    steps = np.diff(values[np.isfinite(values)])
    steps = steps[steps != 0]
    if steps.size and max((steps > 0).mean(), (steps < 0).mean()) < ONE_WAY:
        return False
    # A single row shows no direction.
    if steps.size and words & _NAMES:
        return True
    if not steps.size and len(values) > 1 and not words & (_NAMES | _DATES):
        return False
    dated = _spelled(values) is not None and bool(words & (_NAMES | _DATES))
    return dated or _since_1970(values) is not None


def is_doubtful(name: str, values: Seconds) -> bool:
    """Whether only size and order suggest that numbers are times. Large totals have both."""
    named = _words(name) & _NAMES or _ELAPSED.fullmatch(name.strip().casefold())
    return not named and _spelled(values) is None


def pass_like(clock: Seconds | None, name: str, values: Seconds) -> bool:
    """Whether doubtful numbers are times, because they pass like other times of the same rows.

    clock: f64[n] seconds, with NaN for missing ones. Without it, the name decides.
    """
    if clock is None:
        return not _words(name) & _TOTALS
    apart = to_seconds(name, values)[0] - clock
    apart = apart[np.isfinite(apart)]
    if not apart.size or np.median(np.abs(apart)) < NEAR_S:
        return True
    moved = np.abs((np.diff(apart) + DAY_S / 2) % DAY_S - DAY_S / 2)
    return moved.size > 0 and bool(np.median(moved) < APART_S)


def to_seconds(name: str, values: Seconds) -> tuple[Seconds, bool]:
    """The numbers as seconds, with NaN for missing ones, and whether they are in UTC.

    Without a known unit they count as seconds since some start.
    """
    # 2025031307 is also a Unix time of 2034, but most Unix times have digits that are no valid
    # date.
    seconds = _spelled(values)
    if seconds is not None:
        return seconds, False
    unit = _usual_unit(values)
    if unit is not None:
        return values / unit, True
    words = _words(name)
    if words & {"min", "minute", "minutes"} and _lies_within(values, 1e9 / 60, 4e9 / 60):
        return 60 * values, True
    seconds = _clock_digits(values)
    if seconds is not None:
        return seconds, False
    for low, high, start in _DAYS:
        # Seconds within a day can be as large, but have no such fractions.
        fine = np.abs(1000 * values - np.round(1000 * values)) > 1e-6
        if _lies_within(values, low, high) and (words & _DATES or fine.mean() > 0.5):
            return np.round((values - start) * DAY_S, 2), False
    return values, False


def _words(name: str) -> set[str]:
    return set(re.split(r"[\W\d_]+", name.casefold()))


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
