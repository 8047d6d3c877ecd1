"""Converts between Unix time and local time, also where the system cannot.

Windows raises OSError until the first days of 1970 and after the year 3000 (CPython's issue
107078). Loggers whose clock is not set write such times.
"""

from datetime import UTC, datetime, timedelta, tzinfo
from typing import Final

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
# All systems know the offset of this day, which stands in for those that they lack.
_KNOWN: Final = datetime(1970, 1, 8, tzinfo=UTC)


def local_time(time_s: float, zone: tzinfo | None = None) -> datetime:
    """A Unix time in this zone, or else in the system's."""
    moment = _EPOCH + timedelta(seconds=float(time_s))
    try:
        return moment.astimezone(zone)
    except OSError:
        return moment.astimezone(_KNOWN.astimezone().tzinfo)


def timestamp(moment: datetime, zone: tzinfo | None = None) -> float:
    """The Unix time of a moment. Without an offset, it is in this zone, or else in the system's."""
    try:
        return moment.replace(tzinfo=moment.tzinfo or zone).timestamp()
    except OSError:
        return moment.replace(tzinfo=_KNOWN.astimezone().tzinfo).timestamp()
