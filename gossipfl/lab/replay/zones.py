"""The time zone in which a replay writes the times of a log."""

from datetime import timedelta, timezone, tzinfo

from attrs import frozen

from gossipfl.common.local_time import local_time
from gossipfl.data.format import FileFormat
from gossipfl.data.table import Table
from gossipfl.exports.local_zone import local_zone


@frozen
class Zone:
    """zone: None for the system's.  name: "" if times are written as the log has them."""

    zone: tzinfo | None
    name: str = ""

    def write(self, time_s: float) -> str:
        return f"{local_time(time_s, self.zone):%Y-%m-%d %H:%M}"


def zone_of(table: Table, given: FileFormat, last_s: float) -> Zone:
    """That of the settings, or else of the log's last time, or else of the system.

    last_s: Unix time of the last row. Loggers that write UTC say nothing about their place.
    """
    clock = next((each for each in table.columns if each.kind == "times" and each.utc), None)
    if clock is None:
        return Zone(given.zone)
    if given.zone is not None:
        return Zone(given.zone, given.zone.key)
    offset = timedelta(seconds=clock.zone_s)
    # Unlike a fixed offset, the system's zone follows summer time.
    is_local = local_time(last_s).utcoffset() == offset
    if is_local or not offset:
        return Zone(None, local_zone() or "this computer's time zone")
    return Zone(timezone(offset), str(timezone(offset)))
