"""Times of day in words, in the local zone."""

import re
import time
from collections.abc import Iterable


def describe_moment(time_s: float, pattern: str = "") -> str:
    """By default the time of day, with the date unless it is today."""
    then = time.localtime(time_s)
    is_today = then[:3] == time.localtime(time.time())[:3]
    return time.strftime(pattern or ("%H:%M" if is_today else "%Y-%m-%d %H:%M"), then)


def name_zone(texts: Iterable[str]) -> str:
    """The zone of `describe_moment`, if one of these texts has a time or a date. Otherwise ""."""
    has_time = any(re.search(r"\bsince (\d|yesterday|[A-Z])| \d\d:\d\d\b", x) for x in texts)
    return time.strftime("%Z") if has_time else ""
