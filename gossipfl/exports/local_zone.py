"""The name of the system's time zone."""

import os
from pathlib import Path
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from gossipfl.common.systems import IS_WINDOWS
from gossipfl.data.format import FileFormat
from gossipfl.data.schema import Schema
from gossipfl.tasks.registry import task_of

LINK = Path("/etc/localtime")
NAME = Path("/etc/timezone")


def local_zone() -> str | None:
    """A name such as Europe/Berlin, which other machines know as well, or None without one."""
    name = os.environ.get("TZ")
    if name is None:
        name = _configured()
    name = name.lstrip(":").strip().rpartition("zoneinfo/")[2].removeprefix("posix/") or "UTC"
    try:
        return ZoneInfo(name).key
    except ZoneInfoNotFoundError, ValueError, OSError:
        return None


def clock_zone(schema: Schema, given: FileFormat, *, utc: bool = False) -> str | None:
    """The time zone, if the time of the day, the week or the year is an input, or divides rows.

    utc: whether the files have times in UTC. Otherwise a system in UTC does not tell the zone, as
    containers are wherever they run.
    """
    if not task_of(schema).builder.needs_zone(utc=utc):
        return None
    zone = given.time_zone or given.known.time_zone or local_zone()
    return zone if utc or given.time_zone or zone not in ("UTC", "Etc/UTC") else None


def _configured() -> str:
    if IS_WINDOWS:
        from gossipfl.common.systems.windows.time_zone import zone_name

        return zone_name()
    try:
        target = str(LINK.resolve())
        return target if "zoneinfo/" in target else NAME.read_text("utf-8")
    except OSError:
        return str(LINK) if LINK.exists() else ""
