"""How a log writes its times, which decides what the times of its results mean."""

from typing import Final, NamedTuple

import numpy as np

from gossipfl.data.cells.zones import utc_offsets
from gossipfl.data.cleaning.timeline import join_clock
from gossipfl.data.format import FileFormat
from gossipfl.data.table import Table

_ROWS: Final = 200


class LogClock(NamedTuple):
    """last_s: the last written time, as in `Column.values`.

    offset_s: the offset from UTC that it states, or None for local time.
    step_s: the usual seconds between rows, or 0 if that is unknown.
    """

    last_s: float = 0.0
    offset_s: float | None = 0.0
    step_s: float = 0.0

    @property
    def is_daily(self) -> bool:
        """Whether a date alone names a row. Summer time shortens a day."""
        return self.step_s >= 23 * 3600

    def foreign_offset(self, given: FileFormat) -> str:
        """The offset, such as "UTC+2", if no zone is set and the system has another. Or "".

        Times in UTC say nothing about their place.
        """
        if not self.offset_s or given.time_zone:
            return ""
        is_local = utc_offsets(np.array([self.last_s]), given.zone)[0] == self.offset_s
        return "" if is_local else f"UTC{self.offset_s / 3600:+g}"

    def zone_question(self, given: FileFormat) -> str:
        """Why a result's time without an offset is ambiguous, or "".

        The log's offset does not settle it, because it can change with summer time.
        """
        offset = self.foreign_offset(given)
        return offset and (
            f"which time zone is meant? The log has {offset}, and this computer another: "
            "give --time-zone where the log is read, or write the time with its offset"
        )


def clock_of_log(table: Table) -> LogClock:
    _, clock = join_clock(table.take(slice(-_ROWS, None))) if len(table) else (table, None)
    if clock is None or clock.missing.all():
        return LogClock()
    times = clock.values[~clock.missing]
    steps = np.diff(np.unique(times))
    step_s = float(np.median(steps)) if steps.size else 0.0
    return LogClock(float(times[-1]), clock.zone_s if clock.utc else None, step_s)
