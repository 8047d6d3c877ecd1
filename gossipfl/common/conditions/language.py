"""The language of `--train-when`: conditions with commas between them.

    charging                 the device has external power
    battery > 50             charge in percent
    temperature < 70         hottest sensor in °C
    load < 0.7               processor load of other programs, per core
    not metered              no metered network connection
    22:00-06:00              local time of day; with several, one of them has to apply

All other conditions have to apply at the same time.
"""

import re
from typing import Final

from attrs import frozen

from gossipfl.common.conditions.values import DeviceValues
from gossipfl.common.suggestion import suggest
from gossipfl.errors import ConfigError

LENGTH_MAX: Final = 300
DAY_MINUTES: Final = 24 * 60
_NUMBER: Final = re.compile(r"[0-9]{1,4}(\.[0-9]{1,4})?")
_COMPARISON: Final = re.compile(r"([a-z]+) ?([<>]) ?(.+)")
_HOURS: Final = re.compile(r"([0-9]{2}):([0-9]{2}) ?- ?([0-9]{2}):([0-9]{2})")


@frozen
class Pause:
    """Why a node does not train, and what ends that. Both continue a sentence.

    reason: such as "the device runs on battery".  until: such as "the device has external power".
    """

    reason: str
    until: str


FINISHED: Final = Pause("the app has finished its rounds", "you give it more with --rounds")


@frozen
class Flag:
    """A value that has to be `wanted`."""

    source: str
    wanted: bool
    pause: Pause
    without: str

    def check(self, values: DeviceValues, *, is_paused: bool) -> Pause | None:
        return self.pause if getattr(values, self.source) is (not self.wanted) else None


FLAGS: Final = {
    "charging": Flag(
        "charging",
        True,
        Pause("the device runs on battery", "the device has external power"),
        "this device has no battery, so it always has external power",
    ),
    "not metered": Flag(
        "metered",
        False,
        Pause("the network connection is metered", "the connection is not metered"),
        "NetworkManager does not run here, so no network connection counts as metered",
    ),
}


@frozen(kw_only=True)
class Quantity:
    """A value that can have a limit.

    sign: "<" for an upper limit, ">" for a lower one.
    low, high: the smallest and the largest limit.
    margin: distance from the limit that ends a pause.
    last: the strictest limit that ends a pause.
    """

    sign: str
    low: float
    high: float
    margin: float
    last: float
    unit: str
    name: str
    without: str

    def exceeds(self, value: float, limit: float) -> bool:
        return value >= limit if self.sign == "<" else value <= limit

    def end(self, limit: float) -> float:
        """The limit that ends a pause. The margin prevents short pauses in quick succession."""
        if self.sign == "<":
            return max(limit - self.margin, min(limit, self.last))
        return min(limit + self.margin, max(limit, self.last))


QUANTITIES: Final = {
    "battery": Quantity(
        sign=">",
        low=1,
        high=99,
        margin=5,
        last=99,
        unit=" %",
        name="the battery",
        without="this device has no battery, so the condition always applies",
    ),
    "temperature": Quantity(
        sign="<",
        low=20,
        high=120,
        margin=5,
        last=20,
        unit=" °C",
        name="the temperature",
        without="this device has no temperature sensor, so the condition is ignored",
    ),
    "load": Quantity(
        sign="<",
        low=0.1,
        high=100,
        margin=0.1,
        last=0.1,
        unit=" per core",
        name="the load of other programs",
        without="the load of this device cannot be read, so the condition is ignored",
    ),
}


@frozen
class Limit:
    source: str
    limit: float

    @property
    def without(self) -> str:
        return QUANTITIES[self.source].without

    def check(self, values: DeviceValues, *, is_paused: bool) -> Pause | None:
        value = getattr(values, self.source)
        quantity = QUANTITIES[self.source]
        end = quantity.end(self.limit)
        if value is None or not quantity.exceeds(value, end if is_paused else self.limit):
            return None
        side = "below" if quantity.sign == "<" else "above"
        return Pause(
            f"{quantity.name} is at {_show(value)}{quantity.unit}",
            f"{quantity.name} is {side} {_show(end)}{quantity.unit}",
        )


@frozen
class Hours:
    """Times of day. Each one is (first minute, minute after the last); it can contain midnight."""

    spans: tuple[tuple[int, int], ...]
    source: str = "minute"
    without: str = ""

    def check(self, values: DeviceValues, *, is_paused: bool) -> Pause | None:
        now = values.minute
        if any(
            (now - start) % DAY_MINUTES < (end - start) % DAY_MINUTES for start, end in self.spans
        ):
            return None
        following = min(((start - now) % DAY_MINUTES, start) for start, _ in self.spans)[1]
        return Pause(f"it is {_clock(now)}", f"it is {_clock(following)}")


# Each has `source`, the field of `DeviceValues` that it needs, and `without`, what happens on a
# device without that value. `check` returns None if training may go on.
Condition = Flag | Limit | Hours


@frozen
class Conditions:
    """All conditions of a node, each with its text."""

    parts: tuple[tuple[str, Condition], ...]

    @property
    def sources(self) -> frozenset[str]:
        """The fields of `DeviceValues` that are needed."""
        return frozenset(condition.source for _, condition in self.parts)

    def check(self, values: DeviceValues, *, is_paused: bool = False) -> Pause | None:
        """None if the node may train; otherwise all reasons.

        is_paused: whether it pauses now. A pause ends only at some distance from a limit.
        """
        found = [each.check(values, is_paused=is_paused) for _, each in self.parts]
        pauses = [each for each in found if each is not None]
        if not pauses:
            return None
        return Pause(
            " and ".join(each.reason for each in pauses),
            " and ".join(each.until for each in pauses),
        )

    def unmeasured(self, values: DeviceValues) -> list[tuple[str, str]]:
        """The conditions whose values this device does not have, and what follows."""
        return [
            (text, condition.without)
            for text, condition in self.parts
            if getattr(values, condition.source) is None
        ]


def parse_conditions(text: str) -> Conditions:
    """Raises ConfigError with the wrong part and the remedy."""
    if len(text) > LENGTH_MAX:
        raise ConfigError(f"conditions have at most {LENGTH_MAX} characters")
    parts: list[tuple[str, Condition]] = []
    spans: list[tuple[str, tuple[int, int]]] = []
    for part in (" ".join(each.split()) for each in text.split(",")):
        if not part:
            raise ConfigError("a condition is missing: write them as in 'charging, load < 0.7'")
        if part[0].isdigit():
            spans.append((part, _parse_hours(part)))
        else:
            parts.append((part, FLAGS[part] if part in FLAGS else _parse_limit(part)))
    if spans:
        texts, times = zip(*spans, strict=True)
        parts.append((", ".join(texts), Hours(tuple(times))))
    sources = [condition.source for _, condition in parts]
    for place, source in enumerate(sources):
        if source in sources[:place]:
            raise ConfigError(f"there are two conditions for {source}: keep one of them")
    return Conditions(tuple(parts))


def _parse_limit(part: str) -> Limit:
    found = _COMPARISON.fullmatch(part)
    if found is None or found[1] not in QUANTITIES:
        raise ConfigError(_explain_unknown(part))
    name, sign, number = found.groups()
    quantity = QUANTITIES[name]
    if sign != quantity.sign:
        raise ConfigError(f"{part!r} would train at the wrong time: write {name} {quantity.sign} N")
    if not _NUMBER.fullmatch(number) or not quantity.low <= float(number) <= quantity.high:
        raise ConfigError(
            f"{part!r} needs a number from {quantity.low:g} to {quantity.high:g}, without a unit"
        )
    return Limit(name, float(number))


def _explain_unknown(part: str) -> str:
    known = [*FLAGS, *(f"{name} {each.sign} N" for name, each in QUANTITIES.items())]
    word = part.split("<")[0].split(">")[0].strip()
    if word in QUANTITIES:
        return f"{part!r} has no limit: write {word} {QUANTITIES[word].sign} N"
    return f"unknown condition {part[:40]!r}; {suggest(part[:40], [*known, '22:00-06:00'])}"


def _parse_hours(part: str) -> tuple[int, int]:
    found = _HOURS.fullmatch(part)
    if found is None:
        raise ConfigError(f"{part[:40]!r} is no time of day: write it as 22:00-06:00")
    first, first_minute, last, last_minute = map(int, found.groups())
    start, end = 60 * first + first_minute, 60 * last + last_minute
    if max(first_minute, last_minute) > 59 or start >= DAY_MINUTES or end > DAY_MINUTES:
        raise ConfigError(f"{part!r} contains a time that no day has")
    if start % DAY_MINUTES == end % DAY_MINUTES:
        raise ConfigError(f"{part!r} is the whole day or no time at all: omit it")
    return start, end % DAY_MINUTES


def _clock(minute: int) -> str:
    return f"{minute // 60:02}:{minute % 60:02}"


def _show(value: float) -> str:
    return f"{value:.2g}" if value < 10 else f"{value:.0f}"
