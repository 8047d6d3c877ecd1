"""The settings of the policy. A rule has its own after semicolons:

door is open; during Mon-Fri 18:00-06:00     it applies only then; repeatable
door is open; to guard, default              its receivers
door is open; repeat 10 min                  its repeat interval, or off
door is open; urgent                         neither quiet hours nor the group wait delay it
silent; to guard                             the same for silence
"""

import math
import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from attrs import evolve, frozen

from gossipfl.common.suggestion import is_misspelt, suggest
from gossipfl.common.time_units import WEEK_S
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.board import Change
from gossipfl.fleet.alarm_rules.language import parse_duration, parse_waiting
from gossipfl.fleet.alarm_rules.message import SILENT
from gossipfl.fleet.delivery.notices import Notice, rule_of

# The receiver of `--alarm-url` and `--alarm-command`.
DEFAULT: Final = "default"
REPEAT_MIN_S: Final = 1.0
GROUP_WAIT_MAX_S: Final = 3600.0
_OPTIONS: Final = ("during", "to", "repeat", "urgent")
_FORMS: Final = "write 'during 22:00-07:00', 'to RECEIVER', 'repeat 1 h' or 'urgent'"
_DAYS: Final = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
_DAY_MINUTES: Final = 24 * 60
_CLOCK: Final = r"(\d\d?):([0-5]\d)"
_FORM: Final = re.compile(
    rf"([a-z]+(?: ?[-,] ?[a-z]+)*)? ?(?:{_CLOCK} ?- ?{_CLOCK})?(?: (UTC|\w+/[\w/+-]+))?",
    re.IGNORECASE | re.ASCII,
)
_EXAMPLES: Final = "write 22:00-07:00, Sat-Sun or 'Mon-Fri 08:00-18:00 Europe/Berlin'"


@frozen(kw_only=True)
class _TimeInterval:
    """Hours of the week, such as `Mon-Fri 22:00-07:00 Europe/Berlin`.

    They follow the local clock, so they keep their hours when summer time begins or ends.

    days: on which it begins, with 0 for Monday. So Friday's night lasts into Saturday.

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


def parse_interval(text: str) -> _TimeInterval:
    """Raises ConfigError with the remedy."""
    match = _FORM.fullmatch(" ".join(text[:200].replace("\N{EN DASH}", "-").split()))
    if match is None or not (match[1] or match[2]):
        raise ConfigError(f"{text[:60]!r} is no time interval: {_EXAMPLES}")
    start, end = 0, _DAY_MINUTES
    if match[2]:
        start, end = (60 * int(match[at]) + int(match[at + 1]) for at in (2, 4))
    if start == end or start >= _DAY_MINUTES or end > _DAY_MINUTES:
        raise ConfigError(f"{text!r} needs two different times from 00:00 to 24:00")
    return _TimeInterval(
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


@frozen(kw_only=True)
class Route:
    """The options of one `--alarm`. A rule can have several routes, such as for day and night.

    machine: None for all.  repeat_s: infinite without reminders.  during: empty for always.
    """

    rule: str = ""
    machine: str | None = None
    receivers: tuple[str, ...] = (DEFAULT,)
    repeat_s: float = math.inf
    during: tuple[_TimeInterval, ...] = ()
    is_urgent: bool = False

    @property
    def repeats(self) -> bool:
        return math.isfinite(self.repeat_s)

    def applies(self, since_s: float, until_s: float = -math.inf) -> bool:
        """Whether it applies at a Unix time, or at any time between two."""
        if not self.during:
            return True
        minutes = math.ceil(min(max(until_s - since_s, 0), WEEK_S) / 60)
        times = (max(since_s, min(since_s + 60 * n, until_s)) for n in range(minutes + 1))
        return any(x.contains(each) for each in times for x in self.during)


@frozen(kw_only=True)
class Policy:
    """The default sends each change at once, and nothing else.

    usual, of_silence: for rules without a route, and for silence.  group_wait_s: 0 disables groups.
    """

    routes: tuple[Route, ...] = ()
    usual: Route = Route()
    of_silence: Route = Route()
    quiet_hours: tuple[_TimeInterval, ...] = ()
    group_wait_s: float = 0.0

    def routes_of(self, notice: Notice) -> list[Route]:
        """Only alarms have hours. That a rule watches nothing matters before they begin."""
        found = self.routes_for(notice.device, rule_of(notice))
        has_hours = isinstance(notice, Change) or rule_of(notice) == SILENT
        return found if has_hours else [evolve(each, during=()) for each in found]

    def routes_for(self, machine: str, rule: str) -> list[Route]:
        """At least one."""
        found = [x for x in self.routes if x.rule == rule and x.machine in (None, machine)]
        return found or [self.of_silence if rule == SILENT else self.usual]

    def is_quiet(self, time_s: float) -> bool:
        """Whether a Unix time is in the quiet hours."""
        return any(each.contains(time_s) for each in self.quiet_hours)


def split_options(text: str) -> tuple[str, list[str]]:
    """The rule and its options. Names of classes and columns can have semicolons too."""
    parts = text.split(";")
    for place, part in enumerate(parts[1:], 1):
        word = part.strip().partition(" ")[0]
        if word and is_misspelt(word, _OPTIONS):
            options = (" ".join(each.split()) for each in parts[place:])
            return ";".join(parts[:place]), [*filter(None, options)]
    return text, []


def is_about_silence(rule: str, options: Sequence[str]) -> bool:
    """Whether an `--alarm` is no rule, but sets the options of silence."""
    return bool(options) and rule.strip().casefold() == SILENT


def parse_route(
    rule: str, options: Sequence[str], usual: Route, receivers: Collection[str]
) -> Route:
    """receivers: all names. Raises ConfigError with the remedy."""
    route = evolve(usual, rule=SILENT if is_about_silence(rule, options) else rule_text(rule))
    named: list[str] = []
    for option in options:
        word, _, value = option.partition(" ")
        match word.lower(), bool(value):
            case "during", True:
                route = evolve(route, during=(*route.during, parse_interval(value)))
            case "to", True:
                named += [_receiver(each.strip(), receivers) for each in value.split(",")]
            case "repeat", True:
                route = evolve(route, repeat_s=parse_repeat(value.removeprefix("every ")))
            case "urgent", False:
                route = evolve(route, is_urgent=True)
            case _:
                raise ConfigError(f"{option[:60]!r} is no option: {_FORMS}")
    return evolve(route, receivers=tuple(dict.fromkeys(named)) or usual.receivers)


def rule_text(given: str) -> str:
    """The `Rule.text` of what the owner has written."""
    with suppress(ConfigError):  # a class such as `ready for use`
        return parse_waiting(given).text
    return " ".join(given.split())


def _receiver(name: str, known: Collection[str]) -> str:
    if name in known:
        return name
    # It can be an address with a token.
    shown = repr(name) if name.isidentifier() else "with this name"
    hint = f"; {suggest(name, known)}" if known else ""
    remedy = "--alarm-url URL" if name == DEFAULT else "--alarm-receiver NAME=URL"
    raise ConfigError(f"there is no receiver {shown}: add {remedy}{hint}")


def parse_repeat(text: str) -> float:
    """Seconds, infinite for "off". Raises ConfigError."""
    seconds = math.inf if text == "off" else parse_duration(text)
    if seconds < REPEAT_MIN_S:
        raise ConfigError(f"{text!r} is too short: write a duration such as '1 h', or off")
    return seconds


def parse_group_wait(text: str) -> float:
    """Seconds, 0 for "off". Raises ConfigError."""
    seconds = 0.0 if text == "off" else parse_duration(text)
    if seconds > GROUP_WAIT_MAX_S:
        raise ConfigError(f"each alarm would be {text} late: write at most 1 h, such as '30 s'")
    return seconds
