"""Tells readings from times, ids, settings and diagnostics, by the name of a value."""

import re
from collections.abc import Collection
from functools import lru_cache
from typing import Final, Literal

from gossipfl.common.vocabulary.names import name_words
from gossipfl.data.cells.units import find_unit, unit_of_name
from gossipfl.data.records.values import read_value

SECRET: Final = "a secret"
TIME: Final = "a time"
ID: Final = "an id or a name"
SETTING: Final = "a setting"
LOG: Final = "a log"

# Smaller numbers are durations or temperatures, also if they are called `t` or `run_time`.
UNIX_S_MIN: Final = 1e9
_UNIX_S_MAX = 2.2e9
_CLOCKS_APART_S = 86_400.0
_TIME: Final = re.compile(
    r"time ?stamp(?: \w+)?|time|ts|tst|date ?(?:time|utc)?|epoch|utc|unix ?time"
    r"|last ?(?:seen|active)|(?:last ?)?(?:updated?|changed)|time ?zone|tz"
)
_TIME_IF_LARGE: Final = re.compile(
    r"t|dt|tm|lc|ms|now"
    r"|.*(?:time|stamp|\b(?:ts|at|date|epoch|utc|unix|seen|updated?|zeit"
    r"|sun ?(?:rise|set)))(?: m?s)?"
)
_CLOCK: Final = (
    r"\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?(?: ?[AaPp][Mm])?(?: ?[A-Z]{1,4})?(?: ?[-+][\d:]+)?"
)
_DATE: Final = re.compile(
    r"(?:\d{4}[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]\d{4})(?:[T ,_-][\d:.,+A-Z -]*)?$"
    rf"|(?:\d\d?[-/.]\d\d?[-/.]\d\d,? )?{_CLOCK}$|\d{{8}}T\d{{6}}"
    r"|(?:[A-Z][a-z]+,? )?(?:\d\d?[ -])?(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)[a-z]*"
    r"[ -]+\d+\b.*\d\d"
)
_SECRET: Final = re.compile(
    r"(?:.* )?(?:pass ?(?:word|wd|key|phrase|code)|pwd|psk|(?:access|auth)?token|secret"
    r"|credentials?|(?:api|app|nwk)?s?key|authorization)(?: \d+)*"
)
_ID: Final = re.compile(
    r"(?:.* )?(?:r?ids?|idx|uu?id|guid|mac|eui|imei|ip|ipv[46]|serial|sn|serial ?(?:no|number)|addr"
    r"|address|version|ver|firmware|fw|model|name|host|hostname|manufacturer|vendor|brand|b?ssid"
    r"|units?|uom|topic|url|seq|sequence(?: number)?|crc|mic"
    r"|checksum)|(?:device|sensor|node|client|machine|msg|message|dev|mac|meter|station)"
    r"(?:id|eui|name|type)"
    r"|channel|protocol|type|subtype|src|source|label|description|(?:device|sensor) (?:type|class)"
    r"|state class|icon|major|minor|[ds]id"
)
# These name the sender in a message, and can name a quantity in a topic.
_SENDER: Final = re.compile(
    r"device|sensor|node|machine|station|location|room|site|gateway|meter|media|medium|sender"
    r"|driver|product|board|chip|platform|hardware|owner|city|country|currency"
)
# These hold sentences, whose numbers are no readings.
_PROSE: Final = re.compile(
    r"(?:log|debug|error|\berr|warning|exception|reason)s?(?: (?:text|msg|message))?$"
)
_GLUED_UNIT: Final = re.compile(r"temp(?:in)?\d?([cf])$|(?:speed|gust)(mph)$|[rR]ain\w*_(in)$")
# After these, a letter is a phase or a channel.
_LETTERED: Final = re.compile(
    r"(?i)power|volt|curr|energy|watt|amp|freq|phase|chan|line|input|output|port|relay|zone"
    r"|(?:^|_)(?:[uivpqs]|pf|ch|ac|grid|load|sensor|pump|motor|tank|room|adc)$"
)
# After other words, a `meter` is a device.
_LENGTH: Final = re.compile(r"(?i)base|height|alt|elev|depth|dist|level|visib|range|length|wave")
_SPELLED: Final = {
    **dict.fromkeys(("meter", "metre", "meters", "metres"), "m"),
    **{"foot": "ft", "feet": "ft", "inch": "in", "inches": "in", "knot": "kn", "mile": "mi"},
    **{"hour": "h", "hr": "h", "second": "s", "sec": "s", "minute": "min", "liter": "L"},
    **dict.fromkeys(("Wpm2", "wpm2", "Wm2", "wm2"), "W/m²"),
}
_SETTING: Final = re.compile(
    r"(?:.* )?(?:calibration|precision|sensitivity|timeout|interval|threshold|hysteresis"
    r"|child lock|power on behaviou?r|qos|retain|scale ?factor)"
)
_SETTINGS: Final = frozenset({"config", "cfg", "configuration", "settings", "meta", "metadata"})
_LOG: Final = frozenset({"log", "logs", "logging", "debug", "msg", "message"})
_DIAGNOSTIC: Final = re.compile(
    r"\b(?:up ?time|rssi|lqi|link ?quality|snr|wi ?fi|\w*heap|free (?:mem|memory|ram)|vcc|millis"
    r"|signal (?:strength|level|quality)|(?:boot|restart|reboot|mqtt) count|f ?cnt)\b"
    r"|\b(?:battery (?:ok|low)|low battery)$|\b(?:err|valid)$"
)
# In a sensor's message. A topic or an object that is called `battery` can be a storage system.
_CELL: Final = re.compile(
    r"(?:v ?bat+|bat+|battery)(?: (?:level|percent|percentage|pct|state|status|m ?v))?"
)
_CELL_VOLTAGE: Final = re.compile(r"(?:(?:bat+|battery) ?)?(?:voltage|volts?|v)")
_CELL_MAX_V: Final = 4.5


def why_no_reading(name: str, value: object, now_s: float = 0.0) -> str:
    """A few words such as "a time", or "" for a reading.

    name: with dots between its parts.  now_s: Unix time, if the value has just arrived.
    """
    if isinstance(value, str):
        return _why_no_reading(name, "date" if _DATE.match(value) else "text")
    if not isinstance(value, float):
        return _why_no_reading(name, "other")
    if not value >= UNIX_S_MIN:
        return _why_no_reading(name, "number")
    last = name.rpartition(".")[2]
    is_time = last.isdecimal() and _is_time_cell(last, value, now_s)
    return _why_no_reading(name, "date" if is_time else "large")


@lru_cache(2048)
def _why_no_reading(name: str, kind: Literal["number", "large", "text", "date", "other"]) -> str:
    """kind: of the value. A large number can be a Unix time."""
    *before, last = name.split(".")
    words = name_words(last)
    if _SECRET.fullmatch(
        name_words(f"{before[-1]} {last}") if before and last.isdigit() else words
    ):
        return SECRET
    is_large = kind == "large"
    is_number = is_large or kind == "number"
    is_text = kind == "text"
    if kind == "date" or _TIME.fullmatch(words) or (is_large and _TIME_IF_LARGE.fullmatch(words)):
        return TIME
    is_sender = _SENDER.fullmatch(words) if is_text else is_large and words == "to"
    is_tag = is_text and last.isdecimal() and before[-1:] == ["tags"]
    # Beside its extensions, the main unit of a battery is called `host`.
    if is_sender or is_tag or (_ID.fullmatch(words) and not (is_number and words == "host")):
        return ID
    if _SETTING.fullmatch(words) or not _SETTINGS.isdisjoint(map(str.lower, (*before, last))):
        return SETTING
    return LOG if words in _LOG and not is_number else ""


def _is_time_cell(place: str, number: float, now_s: float) -> bool:
    """A list begins with its time, also if that clock is wrong. Other cells must follow ours."""
    seconds = next((s for k in range(4) if (s := number / 1000**k) < _UNIX_S_MAX), 0.0)
    return seconds >= UNIX_S_MIN and (place == "1" or abs(seconds - now_s) < _CLOCKS_APART_S)


@lru_cache(1024)
def is_prose(name: str) -> bool:
    """Whether a name is that of a log or of an error message."""
    return bool(_PROSE.search(name_words(name.rpartition(".")[2])))


def unit_of_key(name: str, beside: Collection[str] = ()) -> str:
    """The unit in the last part of a name, as in `total_m3`, or "".  beside: its message's keys."""
    key = name.rpartition(".")[2]
    if glued := _GLUED_UNIT.search(key):
        return find_unit(glued[glued.lastindex or 0])
    if rate := re.search(r"_([^\W_]+)_(?:per_([^\W_]+)|(s|h|min|m2))$", key):
        spelled = "/".join(_SPELLED.get(each, each) for each in rate.groups() if each)
        return "mph" if spelled == "mi/h" else read_value(f"1 {spelled}")[1]
    unit = unit_of_name(key)
    (before, _, last) = key.rpartition("_")
    is_current = last == "A" and re.search(r"(?i)(?:current|strom)$", before)
    if is_current or (before and last in ("C", "F", "c", "f")):
        is_letter = any(each.lower().endswith(f"{before}_b".lower()) for each in beside)
        is_phase = not (unit or is_current) and _LETTERED.search(before)
        return "" if is_letter or is_phase else find_unit(last)
    if before and last in ("m", "meter", "metre"):
        return "m" if _LENGTH.search(before) else unit
    if before and _SPELLED.get(last) in ("m", "ft", "in", "kn", "W/m²"):
        return _SPELLED[last]
    # Most letters are also phases, `in` is a direction, and `rad` is also radiation.
    is_clear = last in ("W", "V") or (len(last) > 1 and last not in ("in", "min", "ms", "grad"))
    if not unit and before and is_clear and not re.search("(?i)per_|price|cost|rate", before):
        unit = last if last in ("Hz", "rpm", "VA") else find_unit(last)
    return "" if unit == "rad" else unit


def is_diagnostic(name: str, value: object, beside: Collection[str]) -> bool:
    """Whether a value describes the sensor itself.  beside: the keys of its message."""
    if (is_certain := _names_diagnostic(name)) is not None:
        return is_certain
    words = name_words(name.rpartition(".")[2])
    others = [name_words(key.rpartition(".")[2]) for key in beside]
    if any(re.search(r"\b(?:power|current|soc|grid|solar|pv)$", each) for each in others):
        return False
    if _CELL.fullmatch(words):
        return not isinstance(value, float) or 0 <= value <= 100 or _is_cell(value)
    has_cell = "bat" in words or any(map(_CELL.fullmatch, others))
    return has_cell and isinstance(value, float) and _is_cell(value)


@lru_cache(1024)
def _names_diagnostic(name: str) -> bool | None:
    """None for a battery or a voltage, where the message decides."""
    if _DIAGNOSTIC.search(name_words(" ".join(name.split(".")[-2:]))):
        return True
    words = name_words(name.rpartition(".")[2])
    return None if _CELL.fullmatch(words) or _CELL_VOLTAGE.fullmatch(words) else False


def _is_cell(volts: float) -> bool:
    return 0 < volts <= _CELL_MAX_V or 1000 <= volts <= 1000 * _CELL_MAX_V
