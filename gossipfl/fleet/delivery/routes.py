"""The settings of the policy. A rule has its own after semicolons:

door is open; during Mon-Fri 18:00-06:00     it applies only then; repeatable
door is open; to guard, default              its receivers
door is open; repeat 10 min                  its repeat interval, or off
door is open; urgent                         neither quiet hours nor the group wait delay it
silent; to guard                             the same for silence
"""

import math
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Final

from attrs import evolve, frozen

from gossipfl.common.suggestion import is_misspelt, suggest
from gossipfl.common.time_units import WEEK_S
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.board import Change
from gossipfl.fleet.alarm_rules.language import parse_duration, parse_waiting
from gossipfl.fleet.alarm_rules.message import SILENT
from gossipfl.fleet.delivery.intervals import TimeInterval, parse_interval
from gossipfl.fleet.delivery.notices import Notice, rule_of

# The receiver of `--alarm-url` and `--alarm-command`.
DEFAULT: Final = "default"
REPEAT_MIN_S: Final = 1.0
GROUP_WAIT_MAX_S: Final = 3600.0
_OPTIONS: Final = ("during", "to", "repeat", "urgent")
_FORMS: Final = "write 'during 22:00-07:00', 'to RECEIVER', 'repeat 1 h' or 'urgent'"


@frozen(kw_only=True)
class Route:
    """The options of one `--alarm`. A rule can have several routes, such as for day and night.

    machine: None for all.  repeat_s: infinite without reminders.  during: empty for always.
    """

    rule: str = ""
    machine: str | None = None
    receivers: tuple[str, ...] = (DEFAULT,)
    repeat_s: float = math.inf
    during: tuple[TimeInterval, ...] = ()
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
    quiet_hours: tuple[TimeInterval, ...] = ()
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
