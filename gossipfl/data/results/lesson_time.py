"""The time of a lesson, by which withdrawals, maintenance windows and `--forget-before` find it.

The quick layer orders lessons by it. It is the first of these:

1. `Result.time_s`, which the call has stated.
2. `Result.date_s`, a date among its readings. One under a name such as `measured_at` precedes the
   others, and one of another event, such as `best_before`, never counts.
3. The moment of the call.

All other names count, because a history that passed for undated would be deleted by a withdrawal
of the last minutes. `jobs/calls/times.py` finds the first two when a lesson arrives.
"""

import math
from collections.abc import Mapping
from functools import lru_cache
from typing import Any, Final
from zoneinfo import ZoneInfo

from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.times import names_other_event
from gossipfl.data.cells.moments import is_time
from gossipfl.data.cells.times import parse_times
from gossipfl.data.cells.wallclock import UNDATED_S
from gossipfl.data.cells.zones import unix_time
from gossipfl.data.records.documents.layouts import is_moment, sample_keys, unix_seconds
from gossipfl.data.records.keys import TIME, UNIX_S_MIN, why_no_reading
from gossipfl.data.results.matching import Cell, Result
from gossipfl.errors import DataError

# Values of `Result.date_s`. A doubtful date can be in two months, or is a future one under a name
# that does not say what it is.
NO_DATE: Final = 0
DOUBTFUL: Final = -1
# Later dates, such as 9999-12-31, mean "never".
_NEVER_S: Final = 2.0**33
# Longer texts are no dates, and must not fill the cache.
_WRITTEN_MAX: Final = 100


def lesson_time(lesson: Result, zone: ZoneInfo | None) -> float:
    """Its Unix time. The moment of its call also stands in for a doubtful date."""
    own_s = find_own_time(lesson, zone)
    return lesson.since_s if own_s is None or math.isnan(own_s) else own_s


def find_own_time(lesson: Result, zone: ZoneInfo | None) -> float | None:
    """Its Unix time if it is stated or dated, NaN for a doubtful date, and otherwise None."""
    if lesson.time_s is not None or not lesson.readings:
        return lesson.time_s
    date_s = lesson.date_s
    if date_s is None:
        date_s, _ = find_date(lesson.readings[-1], lesson.since_s, zone)
    return math.nan if date_s == DOUBTFUL else date_s or None


def find_date(row: Mapping[str, Any], now_s: float, zone: ZoneInfo | None) -> tuple[float, bool]:
    """The `Result.date_s` of a row, and whether its name says that the readings were taken then.

    zone: of times without an offset; None for the system's.
    """
    unusual = (each for each in row.items() if type(each[1]) is not float or each[1] >= UNIX_S_MIN)
    cells = {key: cell for key, cell in unusual if _can_date(key, cell)}
    if not cells:
        return NO_DATE, False
    sampled = sample_keys(tuple(cells))
    named = [*sampled, *(x for x in cells if why_no_reading(x, "") == TIME)]
    texts_first = sorted(cells, key=lambda key: not isinstance(cells[key], str))
    date_s = NO_DATE
    for key in (*named, *texts_first):
        time_s = _read_date(cells[key], cells, now_s, zone)
        if time_s is None:
            continue
        if not math.isnan(time_s) and (key in named or time_s <= now_s + DAY_S):
            return time_s, key in sampled
        date_s = DOUBTFUL
        if math.isnan(time_s):
            break
    return date_s, False


def _can_date(key: str, cell: object) -> bool:
    if isinstance(cell, str):
        is_written = len(cell) <= _WRITTEN_MAX and _parse(cell) is not None
    elif isinstance(cell, int | float) and cell >= UNIX_S_MIN:
        is_written = is_moment(cell) and why_no_reading(key, float(cell)) == TIME
    else:
        return False
    return is_written and not names_other_event(key)


@lru_cache(maxsize=256)
def _parse(text: str) -> tuple[float, bool] | None:
    """See `parse_times`. The seconds are NaN if the date can be in two months."""
    if not is_time(text):
        return None
    try:
        (seconds,), is_utc = parse_times([text], "")
    except DataError:
        return math.nan, True
    return None if math.isnan(seconds) else (float(seconds), is_utc)


def _read_date(
    cell: Cell, beside: Mapping[str, Cell], called_s: float, zone: ZoneInfo | None
) -> float | None:
    """None for a time of day alone. That completes a date beside it."""
    if not isinstance(cell, str):
        return unix_seconds(cell)
    seconds, is_utc = _parse(cell) or (0.0, False)
    if seconds < UNDATED_S or seconds >= _NEVER_S:
        return None
    is_whole_day = False
    if seconds % DAY_S == 0:
        times = (_parse(other) for other in beside.values() if isinstance(other, str))
        clocks = [clock for clock, _ in filter(None, times) if 0 <= clock < DAY_S]
        seconds += clocks[0] if clocks else 0.0
        is_whole_day = not clocks and ":" not in cell
    if not is_utc:
        seconds = unix_time(seconds, zone)
    # On its own day, the call is nearer to the truth than midnight is.
    return called_s if is_whole_day and 0 <= called_s - seconds < DAY_S else seconds
