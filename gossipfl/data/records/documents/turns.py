"""Decides whether a key names the thing that a record is about, by its name and its values."""

import re
from enum import IntEnum
from typing import Any, Final, Literal

from attrs import define, field

from gossipfl.common.vocabulary.ids import (
    may_name_sender,
    names_address,
    names_no_sender,
    names_sender,
    names_sender_or_reading,
)
from gossipfl.common.vocabulary.names import name_words
from gossipfl.common.vocabulary.quantities import suggests_measurement
from gossipfl.data.records.keys import LOG, SETTING, TIME, why_no_reading
from gossipfl.data.records.values import read_value

# A key with more values than this numbers the messages, or is a reading.
VALUES_MAX: Final = 64
# Records in which a key without a telling name can become an id. Later it is only reported, so that
# a coincidence never renames the columns of a device that has run for months.
PROBATION: Final = 2 * VALUES_MAX
# An `id` of this many characters can be a random one for each message.
_RANDOM_MIN: Final = 7
_NOTHING: Final[tuple[int, dict[str, float]]] = 0, {}
_SMALL_MAX: Final = 32
# A counter of messages skips those of other topics. Ids of devices rarely exceed a byte.
_STEP_MAX = 8
_BYTE_MAX = 255
# Readings differ between two ids this many times more than between two records of one.
_APART: Final = 4
# A time, a decimal number or several values.
_NO_ID: Final = re.compile(
    r"\d{4}[-/]\d\d[-/]\d\d|^\d\d?:\d\d(?::\d\d)?$|[;=|{]|\d,|^-?\d*\.\d++(?!\.\d)"
)
_NOT_IDS: Final = (TIME, SETTING, LOG)
UNIQUE: Final = re.compile(r"[\da-fA-F]{8}(?:-?[\da-fA-F]{4}){3}-?[\da-fA-F]{12}|\d{10,}")

Verdict = Literal["id", "perhaps", "never"] | None


class Rank(IntEnum):
    """How surely the name and the first value of a key show an id. The surest is first."""

    CERTAIN = 0
    LIKELY = 1
    TEXT = 2
    NUMBER = 3


def words_of(key: str) -> str:
    return name_words(key[:100])


def rank_of(key: str, value: object) -> Rank | None:
    """None for a key that is no id."""
    if type(value) not in (str, int):
        return None
    words = words_of(key)
    text = str(value)
    is_reading = names_sender_or_reading(words) and (
        isinstance(read_value(value)[0], float) and not _is_small(text)
    )
    if not is_reading and (names_sender(words) or names_address(words)):
        return Rank.CERTAIN
    if names_no_sender(words) or _NO_ID.search(text) or why_no_reading(key, text) in _NOT_IDS:
        return None
    is_named = may_name_sender(words)
    if isinstance(read_value(value)[0], float | bool | None):
        if is_named and text.isdecimal() and words.endswith(("id", "from")):
            return Rank.LIKELY
        return Rank.NUMBER if _is_small(text) and not suggests_measurement(words) else None
    return Rank.LIKELY if is_named else Rank.TEXT


def _is_small(text: str) -> bool:
    return len(text) <= 2 and text.isdecimal() and int(text) <= _SMALL_MAX


def readings_of(record: dict[str, Any], depth: int = 2) -> dict[str, float]:
    """Some numbers and switches of a record, to compare it with another."""
    found: dict[str, float] = {}
    for key, raw in list(record.items())[:32]:
        inner = dict(enumerate(raw[:4])) if isinstance(raw, list) else raw
        if not isinstance(inner, dict):
            value = read_value(raw)[0]
            if isinstance(value, float | bool) and value < 1e9:
                found[key] = value
        elif depth and len(found) < 32:
            found |= {f"{key}.{a}": b for a, b in readings_of(inner, depth - 1).items()}
    return found


@define
class Turns:
    """The values that one key has had in records that share their columns.

    seen: value -> the number and the readings of its latest record.
    streak: how often in a row a value has returned soon.
    apart: how often in a row the readings have then been those of that value again.
    has_returned: a value has come back after another, which that of a counter never does.
    """

    key: str
    rank: Rank
    last: str
    seen: dict[str, tuple[int, dict[str, float]]] = field(factory=dict)
    streak: int = 0
    apart: int = 0
    has_returned: bool = False

    def change(
        self, value: str, number: int, before: dict[str, float], now: dict[str, float]
    ) -> Verdict:
        """Record `number` has another value than the one before.  before, now: their readings."""
        last = self.last
        seen = self.seen
        self.last = value
        self.has_returned |= value in seen
        if self.rank is Rank.CERTAIN:
            seen[last] = _NOTHING
            step = int(value) - int(last) if last.isdecimal() and value.isdecimal() else 0
            is_high = step > 0 and int(last) > _BYTE_MAX
            is_next = step > 0 and (step <= _STEP_MAX or is_high or len(seen) > 1)
            is_long = len(value) >= _RANDOM_MIN
            if len(seen) > VALUES_MAX * (8 if is_long else 1):
                return "never"
            counts = self.key.lower() == "id" and (is_next or is_long)
            was_steady = len(seen) == 1 and number > 3 and not is_high
            return "id" if not counts or value in seen or was_steady else None
        seen[last] = number - 1, before
        if len(seen) > VALUES_MAX or (self.rank is Rank.NUMBER and not _is_small(value)):
            return "never"
        shared = (before.keys() & now.keys()) - {self.key}
        if value not in seen or not shared:
            return None
        then, own = seen[value]
        is_soon = number - then <= len(seen) * (1 if self.rank is Rank.NUMBER else 4)
        is_apart = any(
            abs(now[key] - before[key]) > _APART * abs(now[key] - own[key])
            for key in shared & own.keys()
        )
        self.streak = self.streak + 1 if is_soon else 0
        self.apart = self.apart + 1 if is_soon and is_apart else 0
        if self.rank is Rank.LIKELY:
            return "id" if is_soon and number <= PROBATION else "perhaps"
        # A switch that is sent at each change takes turns too.
        is_switch = seen.keys() <= {"0", "1"}
        if self.apart >= 2 and number <= PROBATION and not is_switch:
            return "id"
        is_regular = self.streak >= (len(seen) + 2 if number <= PROBATION else 4 * len(seen) + 8)
        is_slow = self.rank is Rank.TEXT and is_apart and not is_soon
        return "perhaps" if is_regular or is_slow else None
