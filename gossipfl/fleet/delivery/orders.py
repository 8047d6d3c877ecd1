"""What people ask of the policy. The page, the command line and MQTT use the same keys."""

import json
import math
from collections.abc import Mapping
from contextlib import suppress
from enum import StrEnum
from typing import Final

from attrs import frozen

from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.language import LENGTH_MAX, parse_duration

ORDER_BYTES_MAX: Final = 1024
SNOOZE_S: Final = 3600.0
MAINTENANCE_S: Final = 2 * 3600.0
_KEYS: Final = {
    "acknowledge": ("action", "rule"),
    "snooze": ("action", "rule", "for"),
    "maintenance": ("action", "for", "at"),
}
_TEXT_MAX: Final = LENGTH_MAX + 40


class Action(StrEnum):
    ACKNOWLEDGE = "acknowledge"
    SNOOZE = "snooze"
    MAINTENANCE = "maintenance"


@frozen(kw_only=True)
class Order:
    """subject: see `subject_of`. "" for all of the machine.

    for_s: 0 ends a snooze or the maintenance.  at_s: Unix time of a later start of maintenance.
    """

    action: Action
    machine: str
    subject: str = ""
    for_s: float = 0.0
    at_s: float | None = None


def parse_order(machine: str, given: Mapping[str, object]) -> Order:
    """Raises ConfigError with the remedy."""
    action = given.get("action")
    if not isinstance(action, str) or action not in _KEYS:
        raise ConfigError("the action must be acknowledge, snooze or maintenance")
    # With a misspelt "rule", it would mute all alarms.
    if given.keys() - _KEYS[action]:
        raise ConfigError(f"{action} takes only {' and '.join(_KEYS[action][1:])}")
    for_s = {"snooze": SNOOZE_S, "maintenance": MAINTENANCE_S}.get(action, 0.0)
    if "for" in given:
        length = _text(given, "for")
        for_s = 0.0 if length == "off" else parse_duration(length)
    at_s = _unix_time(given["at"]) if "at" in given else None
    subject = _text(given, "rule") if "rule" in given else ""
    return Order(action=Action(action), machine=machine, subject=subject, for_s=for_s, at_s=at_s)


def parse_payload(machine: str, payload: bytes) -> Order:
    """An action, or JSON with the keys of `parse_order`. Raises ConfigError."""
    with suppress(ValueError, RecursionError):
        if len(payload) <= ORDER_BYTES_MAX:
            text = payload.decode().strip()
            return parse_order(machine, json.loads(text) if text[:1] == "{" else {"action": text})
    raise ConfigError(
        'the command is not valid: send an action, or {"action": "snooze", "for": "1 h"}'
    )


def _text(given: Mapping[str, object], key: str) -> str:
    text = given[key]
    if not (isinstance(text, str) and text.strip() and len(text) <= _TEXT_MAX):
        raise ConfigError(f"“{key}” must be a text of 1 to {_TEXT_MAX} characters")
    return " ".join(text.split())


def _unix_time(value: object) -> float:
    with suppress(ValueError):
        if math.isfinite(time_s := float(str(value))):
            return time_s
    raise ConfigError("“at” is no time: write seconds since 1970")
