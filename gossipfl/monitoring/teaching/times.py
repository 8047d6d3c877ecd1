"""Reads times as people type them. Without a zone, they are in `present_zone`."""

import re
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta
from typing import Final

from gossipfl.common.local_time import local_time, timestamp
from gossipfl.common.time_units import DAY_S
from gossipfl.data.cells.day_first import DayFirst
from gossipfl.data.cells.moments import read_parts
from gossipfl.data.cells.times import parse_times
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.language import parse_duration
from gossipfl.fleet.words import moment, present_zone

# Seconds by which a person's watch can be ahead.
AHEAD_S: Final = 300.0
_WEEKDAYS: Final = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
_AGO: Final = re.compile(r"(.+) ago|(?:now ?)?- ?(\d.*)")
_UNIX: Final = re.compile(r"@?(\d{9,10}|\d{13})(\.\d+)?")
# What programs write for "no end". Other long numbers are dates, or finer units of today's times.
_NEVER: Final = re.compile(r"@?(?!1[5-9]|20)\d{11,}(\.\d+)?|[\d.]+e\+\d\d+|inf(inity)?")
_YEAR_MAX: Final = 2199
_CLOCK: Final = r"(?:([01]?\d|2[0-4])(?:[:.h]([0-5]\d)(?::([0-5]\d))?|(?= ?[ap]m)) ?([ap]m)?)"
_IN_DAY: Final = re.compile(rf"(?:(?:last )?([a-z]+),? ?(?:at )?)?{_CLOCK}?")
_NO_YEAR: Final = re.compile(
    r"((?:[a-z]+,? )?(?:\d\d?\.? [a-z]{3,9}|[a-z]{3,9} \d\d?)|\d\d?\.\d\d?\.),?( \d\d?:\d\d.*)?"
)


def parse_stretch(
    since: str | None, until: str | None, now_s: float, day_first: bool | None = None
) -> tuple[float | None, float | None]:
    """The Unix times of a start and an end, of which each can be missing. Raises ConfigError.

    A time of day alone is the last such moment as a start, and the first one after the start as an
    end. A day alone lasts from its first moment to its last. An end far in the future is now.
    day_first: whether 3/4/2026 is in April. None: such a date is refused.
    """
    now_s //= 1
    until_s = None if until is None else _end(until, now_s, day_first)
    if since is None:
        return None, until_s
    is_bare = until is not None and is_time_of_day(until)
    last_s = now_s if until_s is None or is_bare or not is_time_of_day(since) else until_s
    since_s = _parse(since, min(last_s, now_s), day_first, is_end=False)
    if until is not None and is_bare:
        until_s = _parse(until, since_s + DAY_S - 1, day_first, is_end=True, after_s=since_s)
        if until_s > now_s + AHEAD_S >= since_s:
            raise ConfigError(
                f"the first {until} after {moment(since_s, now_s)} is in the future: add the day, "
                "as in 'yesterday 20:00', or leave out the end"
            )
    return since_s, until_s


def parse_correction(
    since: str | None, until: str | None, now_s: float, was: tuple[float, float]
) -> tuple[float | None, float | None]:
    """Like `parse_stretch`, for a label with these times. A time of day alone stays near them.

    As a start, it is the moment nearest to the former one. As an end, it is the first one after the
    start, or in a label of a day or more the one nearest to the former end.
    was: zeros for a label without times, such as a recovered one.
    """
    start_s, end_s = was
    if not end_s:
        return parse_stretch(since, until, now_s)
    since_s = None
    if since is not None:
        near_s = min(now_s, start_s + DAY_S / 2) if is_time_of_day(since) else now_s
        start_s = since_s = _parse(since, near_s // 1, None, is_end=False)
    if until is None or not is_time_of_day(until):
        return since_s, parse_stretch(None, until, now_s)[1]
    after_s = start_s if end_s - start_s < DAY_S else end_s - DAY_S / 2
    return since_s, parse_stretch(f"@{after_s:.0f}", until, now_s)[1]


def is_time_of_day(text: str) -> bool:
    """Whether a text such as "14:30" names no day."""
    match = _IN_DAY.fullmatch(_plain(text))
    return match is not None and not match[1] and bool(match[2])


def _plain(text: str) -> str:
    return " ".join(text.casefold().split())


def _end(text: str, now_s: float, day_first: bool | None) -> float:
    """A near end stays, because that of today also bounds the day of a failure."""
    plain = _plain(text)
    parts = read_parts(text)
    if _NEVER.fullmatch(plain) and not _UNIX.fullmatch(plain):
        return now_s
    if parts is not None and max(parts.date or (0,)) > _YEAR_MAX:
        return now_s
    until_s = _parse(text, now_s, day_first, is_end=True)
    return now_s if until_s > now_s + 2 * DAY_S else until_s


def _parse(
    text: str, now_s: float, day_first: bool | None, *, is_end: bool, after_s: float | None = None
) -> float:
    plain = _plain(text)
    now = _local(now_s)
    if plain == "now":
        return now_s
    if match := _UNIX.fullmatch(plain):
        return float(match[1] + (match[2] or "")) / (1000 if len(match[1]) == 13 else 1)
    if match := _AGO.fullmatch(plain):
        return now_s - parse_duration(re.sub(r"^an? ", "1 ", match[1] or match[2]))
    match = _IN_DAY.fullmatch(plain)
    clock = match and _clock(*match.groups()[1:])
    if match and not match[1] and clock is not None:
        if after_s is None:
            then = datetime.combine(now, time()) + clock
            return _unix(then - timedelta(days=then > now), text)
        start = _local(after_s)
        then = datetime.combine(start, time()) + clock
        return _unix(then + timedelta(days=then < start), text)
    if (
        match
        and (day := _day(match[1] or "", now.date()))
        and bool(match[2]) == (clock is not None)
    ):
        return _unix(
            datetime.combine(day, time()) + (timedelta(is_end) if clock is None else clock), text
        )
    if match := _NO_YEAR.fullmatch(plain):
        first, second = (f"{match[1]} {now.year - back}{match[2] or ''}" for back in (0, 1))
        if _dated(first, text, day_first, is_end=False) > now_s + DAY_S:
            first = second
        return _dated(first, text, day_first, is_end=is_end)
    return _dated(text.strip(), text, day_first, is_end=is_end)


def _clock(
    hour: str | None, minute: str | None, second: str | None, half: str | None
) -> timedelta | None:
    if hour is None or (half and int(hour) > 12):
        return None
    hours = int(hour) % 12 + 12 * (half == "pm") if half else int(hour)
    found = timedelta(hours=hours, minutes=int(minute or 0), seconds=int(second or 0))
    return found if found <= timedelta(days=1) else None


def _day(name: str, today: date) -> date | None:
    """A weekday is the last one before today."""
    back = {"today": 0, "yesterday": 1}
    for number, weekday in enumerate(_WEEKDAYS):
        back[weekday] = back[weekday[:3]] = (today.weekday() - number - 1) % 7 + 1
    return today - timedelta(days=back[name]) if name in back else None


def _dated(cell: str, text: str, day_first: bool | None, *, is_end: bool) -> float:
    parts = read_parts(cell)
    found = set()
    if parts is not None and parts.date is not None and not re.search(r":[6-9]\d", cell):
        is_known = day_first is not None or parts.divider.startswith(".")
        for order in (day_first,) if is_known else (True, False):
            seconds = parse_times([cell], "", DayFirst(order))[0][0] + (parts.zone_s or 0.0)
            with suppress(ValueError, OverflowError):
                day = local_time(round(seconds - parts.seconds), UTC)
                # The parser of files reads 31 February as a day of March.
                if (
                    day.day in parts.date
                    and 1970 <= day.year <= _YEAR_MAX
                    and parts.seconds <= DAY_S
                ):
                    found.add(day.replace(tzinfo=None) + timedelta(seconds=parts.seconds))
    if parts is None or not found:
        raise ConfigError(
            f"{text[:40]!r} is no time: write 14:30, 'yesterday 20:00', '2 h ago' or "
            "'2026-12-24 14:30'"
        )
    if len(found) > 1:
        dates = " or ".join(f"{each:%Y-%m-%d}" for each in sorted(found))
        raise ConfigError(f"{text!r} can be a day in two months: write {dates}")
    then = found.pop()
    if parts.zone_s is not None:
        return then.replace(tzinfo=UTC).timestamp() - parts.zone_s
    return _unix(then + timedelta(is_end and not parts.seconds and ":" not in cell), text)


def _local(time_s: float) -> datetime:
    return local_time(time_s, present_zone()).replace(tzinfo=None)


def _unix(local: datetime, text: str) -> float:
    """Raises ConfigError for the hour that a change of the clocks skips or repeats."""
    zone = present_zone()
    first, second = sorted(timestamp(local.replace(fold=fold), zone) for fold in (0, 1))
    if first == second:
        return first
    if _local(first) != local:
        raise ConfigError(
            f"{text!r} does not exist, because the clocks were put forward then: give a time "
            "before or after"
        )
    both = (datetime.fromtimestamp(x, UTC).astimezone(zone).isoformat() for x in (first, second))
    raise ConfigError(
        f"{text!r} came twice, because the clocks were put back: write {' or '.join(both)}"
    )
