"""Times, numbers and lists in plain words."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from datetime import timedelta
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from gossipfl.common.listing import count_of
from gossipfl.common.local_time import local_time
from gossipfl.common.time_units import DAY_S
from gossipfl.fleet.view import Alarm, AlarmRecord, EndedAlarm, LimitScale, Silence, Silent

_ZONE = ContextVar[ZoneInfo | None]("zone", default=None)


def since(time_s: float | None, now_s: float) -> str:
    """The hour of a time of today, otherwise the day, in the time zone of this computer.

    Empty for an unknown time.
    """
    if time_s is None:
        return ""
    then, now = (local_time(each) for each in (time_s, now_s))
    if then.year < 2000 <= now.year:
        return f"{then.day} {then:%B %Y} (check the clock of the logger)"
    if then.date() == now.date():
        return f"{then:%H:%M}"
    if then.date() == now.date() - timedelta(days=1):
        return "yesterday"
    if now - then < timedelta(days=6):
        return f"{then:%A}"
    if now - then < timedelta(days=180):
        return f"{then.day} {then:%B}"
    return f"{then.day} {then:%B %Y}"


def day_and_hour(time_s: float, now_s: float) -> str:
    """Like `since`, with the hour also on other days: "21:17" or "yesterday 21:17"."""
    day = since(time_s, now_s)
    if ":" in day or "(" in day:
        return day
    return f"{day} {local_time(time_s):%H:%M}"


@contextmanager
def in_zone(name: str) -> Iterator[None]:
    """Meanwhile, `moment` uses this time zone in the present task, if the name is known."""
    zone = None
    with suppress(ZoneInfoNotFoundError, ValueError, OSError):
        zone = ZoneInfo(name)
    token = _ZONE.set(zone)
    try:
        yield
    finally:
        _ZONE.reset(token)


def present_zone() -> ZoneInfo | None:
    """That of `in_zone`, or None for this computer's."""
    return _ZONE.get()


def moment(time_s: float, now_s: float) -> str:
    """Such as "Fri 25 Dec 20:00 CET", in the time zone of this computer or of `in_zone`."""
    then, now = (local_time(each, _ZONE.get()) for each in (time_s, now_s))
    year = "" if then.year == now.year else f" {then.year}"
    seconds = f":{then:%S}" if then.second else ""
    return f"{then:%a} {then.day} {then:%b}{year} {then:%H:%M}{seconds} {then:%Z}"


def stretch(since_s: float, until_s: float | None, now_s: float) -> str:
    """Such as "from Fri 25 Dec 20:00 to 23:30 CET", or "since ..." without an end."""
    first = moment(since_s, now_s)
    if until_s is None:
        return f"since {first}"
    if moment(until_s, now_s) == first:
        return f"at {first}"
    (*day, hour, zone), (*last_day, last_hour, last_zone) = (
        each.split() for each in (first, moment(until_s, now_s))
    )
    start = [*day, hour] if zone == last_zone else [*day, hour, zone]
    end = [last_hour, last_zone] if day == last_day else [*last_day, last_hour, last_zone]
    return " ".join(("from", *start, "to", *end))


def common_since(times_s: Sequence[float | None], now_s: float) -> str:
    """ " since 10:12", or an empty text if the times are unknown or differ in words."""
    found = {since(each, now_s) for each in times_s}
    text = found.pop()
    return f" since {text}" if text and not found else ""


def time_left(until_s: float | None, now_s: float) -> str:
    """Of a certificate. Empty for an unknown time."""
    if until_s is None:
        return ""
    days = int((until_s - now_s) // DAY_S)
    if days < 0:
        return "expired"
    return f"{days / 365:.0f} years" if days > 730 else count_of(days, "day")


def name_sensors(column: str) -> str:
    """The silence of `plug.*` is that of all values of the device `plug`."""
    return column.removesuffix(".*")


def describe_silence(silence: Silence, now_s: float) -> str:
    """Such as "no new rows since 10:12"."""
    what = {
        Silent.DEVICE: "no answer",
        Silent.ROWS: f"no readings of {silence.column}" if silence.column else "no new rows",
        Silent.SENSOR: f"no readings of {name_sensors(silence.column) or 'a sensor'}",
    }
    why = silence.why and f": {silence.why}"
    return f"{what[silence.source]} since {since(silence.since_s, now_s)}{why}"


def like_limit(reading: float, unit: str, scale: LimitScale | None) -> tuple[float, str]:
    """A reading and its unit as the limit is written, without the digits that conversions add."""
    if scale is None:
        return reading, unit
    unit, factor, offset = scale
    reading = (reading - offset) / factor
    return round(reading, 3 if offset or abs(reading) >= 1 else 7) or 0.0, unit


def _amount(reading: float, record: AlarmRecord) -> str:
    reading, unit = like_limit(reading, record.unit, record.limit_scale)
    return f"{reading:.7g} {unit}".rstrip()


def describe_record(record: AlarmRecord | None, now_s: float, *, has_ended: bool = False) -> str:
    """Such as "began at 9.4 °C, highest 11.3 °C at 11:31, no readings from 11:32 to 11:36"."""
    if record is None:
        return ""
    parts = []
    if record.value is not None:
        parts.append(f"began at {_amount(record.value, record)}")
    extreme = record.extreme
    if record.extreme_s is not None and extreme is not None and extreme != record.value:
        word = "lowest" if record.is_below else "highest"
        moment = day_and_hour(record.extreme_s, now_s)
        parts.append(f"{word} {_amount(extreme, record)} at {moment}")
    if record.crossings > 1:
        parts.append(f"crossed the limit {record.crossings:,} times")
    if record.gaps:
        gaps = (from_to(since_s, until_s, now_s) for since_s, until_s in record.gaps)
        parts.append(f"no readings {' and '.join(gaps)}")
    if record.until_s is not None and not has_ended:
        parts.append(f"within the limit since {day_and_hour(record.until_s, now_s)}")
    if record.unread_s is not None:
        parts.append(f"no readings since {day_and_hour(record.unread_s, now_s)}")
    return ", ".join(parts)


def describe_alarm(alarm: Alarm, now_s: float) -> str:
    """What follows the word "alarm", such as "since 11:30: air > 8, began at 9.4 °C"."""
    parts = [alarm.rule, describe_record(alarm.record, now_s)]
    if alarm.quiet_since_s is not None and not (alarm.record and alarm.record.unread_s):
        parts.append(f"but no new rows since {day_and_hour(alarm.quiet_since_s, now_s)}")
    return f"since {day_and_hour(alarm.since_s, now_s)}: {', '.join(filter(None, parts))}"


def describe_ended(alarms: Sequence[EndedAlarm], now_s: float) -> str:
    """Of one rule. Such as "held from 11:32 to 11:36", or "held repeatedly, last from ..."."""
    last = max(alarms, key=lambda each: each.until_s)
    times = from_to(last.since_s, last.until_s, now_s)
    return f"held {times}" if len(alarms) == 1 else f"held repeatedly, last {times}"


def from_to(since_s: float, until_s: float, now_s: float) -> str:
    """Such as "from 11:32 to 11:36". A stretch of less than two minutes has seconds."""
    start, end = (day_and_hour(each, now_s) for each in (since_s, until_s))
    if until_s - since_s < 120 and "(" not in start:
        start += f":{local_time(since_s):%S}"
        end += f":{local_time(until_s):%S}"
    return f"at {start}" if start == end else f"from {start} to {end}"
