"""Converts UTC to local time."""

from datetime import UTC, datetime, timedelta, timezone, tzinfo
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.local_time import local_time, timestamp

# Local times between 1907 and 8307. Others are mistakes, so their offset from UTC does not matter.
KNOWN_S: Final = (-2e9, 2e11)
# The number of a step of a forecast, and a time at which it begins.
Step = tuple[int, datetime]


def unix_time(seconds: float, zone: tzinfo | None) -> float:
    """The Unix time of a local time. In the hour that summer time repeats, it is the earlier one.

    zone: None for the system's.
    """
    if not KNOWN_S[0] < seconds < KNOWN_S[1]:
        return seconds
    local = local_time(seconds, UTC).replace(tzinfo=None)
    return timestamp(local, zone)


def local_offsets(seconds: NDArray[np.float64], zone: tzinfo | None) -> NDArray[np.float64]:
    """f64[n]: what to subtract from each local time to get its Unix time. See `unix_time`."""
    # Lookups are slow. Only a day whose ends differ needs one for each quarter of an hour.
    midnights = 86_400 * np.floor(seconds / 86_400)
    offsets = _offsets_at(midnights, zone)
    changes = offsets != _offsets_at(midnights + 86_400, zone)
    offsets[changes] = _offsets_at(900 * np.floor(seconds[changes] / 900), zone)
    return offsets


def _offsets_at(seconds: NDArray[np.float64], zone: tzinfo | None) -> NDArray[np.float64]:
    distinct, places = np.unique(seconds, return_inverse=True)
    offsets = np.array([local - unix_time(local, zone) for local in distinct.tolist()], np.float64)
    return offsets[places]


def utc_offsets(seconds: NDArray[np.float64], zone: tzinfo | None) -> NDArray[np.float64]:
    """f64[n]: offset of the local time from UTC at each point in time, in seconds.

    zone: None for the system's. Offsets change only at quarters of an hour, so one lookup for each
    is enough.
    """
    known = np.clip(seconds, *KNOWN_S)
    quarters, places = np.unique(np.floor(known / 900), return_inverse=True)
    offsets = [local_time(q * 900, zone).utcoffset() for q in quarters]
    found = np.array([0.0 if offset is None else offset.total_seconds() for offset in offsets])
    ahead: NDArray[np.float64] = found[places]
    return ahead


def standard_offset(seconds: float, zone: tzinfo | None) -> float:
    """Seconds that the standard time of a zone is ahead of UTC, in the year before this time."""
    return float(utc_offsets(np.linspace(seconds - 365 * 86_400.0, seconds, 13), zone).min())


def steps_at(
    times: NDArray[np.datetime64], zone: tzinfo | None, standard_s: float | None = None
) -> list[Step]:
    """The number and the time of each step, for steps that begin at these local times.

    When clocks change, the hour that is missing has no step, and the one that comes again has two.
    zone: None for the system's.
    standard_s: if the times ignore summer time, what they are ahead of UTC.
    """
    if standard_s is not None:
        fixed = timezone(timedelta(seconds=standard_s))
        return [*enumerate(local_time(timestamp(each, fixed), zone) for each in times.tolist())]
    steps = []
    for step, time in enumerate(times.tolist()):
        both = {timestamp(time.replace(fold=fold), zone) for fold in (0, 1)}
        local = [local_time(each, zone) for each in sorted(both)]
        steps += [(step, each) for each in local if each.replace(tzinfo=None, fold=0) == time]
    return sorted(steps, key=lambda pair: pair[1])
