"""Hours of the week, such as `Mon-Fri 22:00-07:00 Europe/Berlin`.

They follow the local clock, so they keep their hours when summer time begins or ends.
"""

import re
from datetime import datetime
from typing import Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from attrs import frozen

from gossipfl.errors import ConfigError

_DAYS: Final = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
_DAY_MINUTES: Final = 24 * 60
_CLOCK: Final = r"(\d\d?):([0-5]\d)"
_FORM: Final = re.compile(
    rf"([a-z]+(?: ?[-,] ?[a-z]+)*)? ?(?:{_CLOCK} ?- ?{_CLOCK})?(?: (UTC|\w+/[\w/+-]+))?",
    re.IGNORECASE | re.ASCII,
)
_EXAMPLES: Final = "write 22:00-07:00, Sat-Sun or 'Mon-Fri 08:00-18:00 Europe/Berlin'"


@frozen(kw_only=True)
class TimeInterval:
    """days: on which it begins, with 0 for Monday. So Friday's night lasts into Saturday.

    start, length: in minutes.  zone: None for that of the system.
    """

    days: frozenset[int]
    start: int
    length: int
    zone: ZoneInfo | None = None

    def contains(self, time_s: float) -> bool:
        """Whether it has this Unix time."""
        try:
            local = datetime.fromtimestamp(time_s, self.zone)
        except ValueError, OverflowError, OSError:  # a row with an absurd date
            return False
        days, minute = divmod(60 * local.hour + local.minute - self.start, _DAY_MINUTES)
        return minute < self.length and (local.weekday() + days) % 7 in self.days


def parse_interval(text: str) -> TimeInterval:
    """Raises ConfigError with the remedy."""
    match = _FORM.fullmatch(" ".join(text[:200].replace("\N{EN DASH}", "-").split()))
    if match is None or not (match[1] or match[2]):
        raise ConfigError(f"{text[:60]!r} is no time interval: {_EXAMPLES}")
    start, end = 0, _DAY_MINUTES
    if match[2]:
        start, end = (60 * int(match[at]) + int(match[at + 1]) for at in (2, 4))
    if start == end or start >= _DAY_MINUTES or end > _DAY_MINUTES:
        raise ConfigError(f"{text!r} needs two different times from 00:00 to 24:00")
    return TimeInterval(
        days=_parse_days(match[1] or "mon-sun"),
        start=start,
        length=(end - start) % _DAY_MINUTES or _DAY_MINUTES,
        zone=_parse_zone(match[6]) if match[6] else None,
    )


def _parse_days(text: str) -> frozenset[int]:
    found: set[int] = set()
    for part in text.split(","):
        name, _, last_name = part.partition("-")
        first = _parse_day(name)
        last = _parse_day(last_name or name)
        found |= {(first + later) % 7 for later in range((last - first) % 7 + 1)}
    return frozenset(found)


def _parse_day(text: str) -> int:
    name = text.strip().lower()
    for number, day in enumerate(_DAYS):
        if len(name) >= 3 and day.startswith(name):
            return number
    raise ConfigError(f"{text.strip()!r} is no day of the week: {_EXAMPLES}")


def _parse_zone(name: str) -> ZoneInfo:
    try:
        return ZoneInfo(name)
    except ZoneInfoNotFoundError, ValueError, OSError:
        raise ConfigError(f"{name!r} is no time zone: write one such as Europe/Berlin") from None
