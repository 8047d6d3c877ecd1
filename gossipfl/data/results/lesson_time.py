"""The time of a lesson, by which withdrawals, maintenance windows and `--forget-before` find it.

It is the first of these:

1. `Result.time_s`, which the call has stated.
2. A date among the stored readings. One under a name such as `measured_at` precedes the others,
   and one of another event, such as `best_before`, never counts.
3. The moment of the call.

All other names count, because a history that passed for undated would be deleted by a withdrawal
of the last minutes. The rule is applied to the stored lessons, so it holds for all of them.
"""

import math
import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Final
from zoneinfo import ZoneInfo

from gossipfl.common.time_units import DAY_S
from gossipfl.data.cells.moments import is_time
from gossipfl.data.cells.times import parse_times
from gossipfl.data.cells.wallclock import UNDATED_S
from gossipfl.data.cells.words import name_words
from gossipfl.data.cells.zones import unix_time
from gossipfl.data.records.documents.layouts import is_moment, sample_keys, unix_seconds
from gossipfl.data.records.keys import TIME, UNIX_S_MIN, why_no_reading
from gossipfl.data.results.matching import Cell, Result
from gossipfl.errors import DataError

# Later dates, such as 9999-12-31, mean "never".
_NEVER_S: Final = 2.0**33
_OTHER_EVENT: Final = re.compile(
    r"\b(?:best ?(?:before|by)|(?:use|sell) ?by|bbd|mhd|exp|due|deadline|valid (?:until|to|thru)"
    r"|next|dob|born|built|sun ?(?:rise|set))\b|\b(?:expir|haltbar|warrant|birth|install|commission"
    r"|calibrat|last (?:servic|maint|clean|repair|inspect))"
)


def lesson_time(lesson: Result, zone: ZoneInfo | None) -> float:
    """Its Unix time. The moment of its call also stands in for a doubtful date."""
    own_s = find_own_time(lesson, zone)
    return lesson.since_s if own_s is None or math.isnan(own_s) else own_s


def find_own_time(lesson: Result, zone: ZoneInfo | None) -> float | None:
    """The Unix time that it states or has among its readings, or None.

    It is NaN for a doubtful date: one that can be in two months, or a future one under a name that
    does not say what it is.  zone: of times without an offset; None for the system's.
    """
    if lesson.time_s is not None or not lesson.readings:
        return lesson.time_s
    cells = {key: cell for key, cell in lesson.readings[-1].items() if _can_date(key, cell)}
    if not cells:
        return None
    named = [*sample_keys(tuple(cells)), *(x for x in cells if why_no_reading(x, "") == TIME)]
    texts_first = sorted(cells, key=lambda key: not isinstance(cells[key], str))
    doubtful_s = None
    for key in (*named, *texts_first):
        time_s = _read_date(cells[key], cells, lesson.since_s, zone)
        if time_s is None:
            continue
        if key in named or not time_s > lesson.since_s + DAY_S:
            return time_s
        doubtful_s = math.nan
    return doubtful_s


def _can_date(key: str, cell: Cell) -> bool:
    if isinstance(cell, str):
        is_written = _parse(cell) is not None
    elif cell is not None and cell >= UNIX_S_MIN:
        is_written = is_moment(cell) and why_no_reading(key, cell) == TIME
    else:
        return False
    return is_written and not _is_other_event(key)


@lru_cache(maxsize=256)
def _is_other_event(key: str) -> bool:
    return _OTHER_EVENT.search(name_words(key)) is not None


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
