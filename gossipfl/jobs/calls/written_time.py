"""Finds the time that a lesson has among its readings under any name, such as `measured_at`."""

import math
from collections.abc import Mapping
from datetime import UTC, datetime, tzinfo

from gossipfl.common.local_time import timestamp
from gossipfl.common.time_units import DAY_S
from gossipfl.data.cells.moments import is_time
from gossipfl.data.cells.times import parse_times
from gossipfl.data.cells.wallclock import UNDATED_S
from gossipfl.data.records.documents.layouts import is_moment
from gossipfl.data.records.keys import TIME, why_no_reading
from gossipfl.data.results.matching import Cell
from gossipfl.errors import DataError


def find_written_time(readings: Mapping[str, Cell], zone: tzinfo | None) -> float | None:
    """The Unix time of the first date, as a file would read it, or None without one.

    It is NaN if the date can be in two months.
    """
    texts = [cell for cell in readings.values() if isinstance(cell, str) and is_time(cell)]
    try:
        times = [parse_times([text], "") for text in texts]
    except DataError:
        return math.nan
    dates = [(float(seconds), is_utc) for (seconds,), is_utc in times if seconds >= UNDATED_S]
    if not dates:
        return _find_unix_time(readings)
    seconds, is_utc = dates[0]
    if seconds % DAY_S == 0:  # the time of day can have its own key
        seconds += next((float(clock) for (clock,), _ in times if 0 <= clock < DAY_S), 0.0)
    written = datetime.fromtimestamp(seconds, UTC).replace(tzinfo=None)
    return seconds if is_utc else timestamp(written, zone)


def _find_unix_time(readings: Mapping[str, Cell]) -> float | None:
    for key, cell in readings.items():
        if isinstance(cell, float) and is_moment(cell) and why_no_reading(key, cell) == TIME:
            return float(str(cell)[:10])  # the first ten digits are seconds, whatever the unit
    return None
