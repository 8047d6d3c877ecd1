"""Which readings the state of an entity contains. The same rules hold for its history."""

import math
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import datetime
from typing import Final

from attrs import frozen

from gossipfl.data.cells.senses import sense_of_class
from gossipfl.data.cells.units import find_unit
from gossipfl.data.kinds import ColumnKind
from gossipfl.sources.homeassistant.connection import Message, as_text
from gossipfl.sources.homeassistant.sensor_model import TIMES, kind_of_classes, unit_of_class
from gossipfl.sources.live.driver import Value
from gossipfl.sources.live.names import DOMAINS, STATE_PARTS, loose

ENTITY_ID: Final = re.compile(r"[a-z0-9_]+\.[a-z0-9_]+")
# The part of an entity's name that its state has in most domains.
STATE: Final = ""
_MISSING: Final = ("", "unavailable", "unknown", "none", "null", "nan")
_SWITCH: Final = {"on": True, "off": False, "true": True, "false": False}
# "heat_cool", "Stage 2" and "3 phases", but no time, address, version or sentence.
_WORD: Final = re.compile(r"(?!.*\d[:./-]\d)(?=.*[^\W\d_])[\w /+-]{1,32}")
# "12.5 W", and "21,5" from a template. "1,234" can be a thousand.
_MEASURE: Final = re.compile(r"(-?\d+(?:\.\d+|,\d\d?)?) ?([^\d\s].{0,11})?")
# Begins the key under which a named attribute is kept.
_NAMED: Final = "@"
# Stands for the unit of temperatures in Home Assistant's settings.
_DEGREES: Final = "degrees"


@frozen
class Attribute:
    """unit: the unit itself, or the name of the attribute that has it."""

    name: str
    unit: str = ""
    kind: ColumnKind = "level"


_TEMPERATURES: Final = {
    "temperature": Attribute("current_temperature", _DEGREES),
    "setpoint": Attribute("temperature", _DEGREES),
    "setpoint_low": Attribute("target_temp_low", _DEGREES),
    "setpoint_high": Attribute("target_temp_high", _DEGREES),
}
_HUMIDITIES: Final = {
    "humidity": Attribute("current_humidity", "%"),
    "humidity_setpoint": Attribute("humidity", "%"),
}
_POSITION: Final = {"position": Attribute("current_position", "%")}
# Domain -> part of the column's name -> its attribute.
ATTRIBUTES: Final[Mapping[str, Mapping[str, Attribute]]] = {
    "climate": _TEMPERATURES | _HUMIDITIES | {"action": Attribute("hvac_action", kind="state")},
    "water_heater": _TEMPERATURES,
    "humidifier": _HUMIDITIES,
    "weather": {
        "temperature": Attribute("temperature", "temperature_unit"),
        "dew_point": Attribute("dew_point", "temperature_unit"),
        "humidity": Attribute("humidity", "%"),
        "pressure": Attribute("pressure", "pressure_unit"),
        "wind_speed": Attribute("wind_speed", "wind_speed_unit"),
        "wind_gust_speed": Attribute("wind_gust_speed", "wind_speed_unit"),
        "wind_bearing": Attribute("wind_bearing", "°", "angle"),
        "cloud_coverage": Attribute("cloud_coverage", "%"),
        "uv_index": Attribute("uv_index"),
    },
    "cover": _POSITION | {"tilt": Attribute("current_tilt_position", "%")},
    "valve": _POSITION,
    "light": {"brightness": Attribute("brightness", "%")},
    "fan": {"speed": Attribute("percentage", "%")},
    "sun": {"elevation": Attribute("elevation", "°")},
}
_SWITCHES: Final = ("binary_sensor", "switch", "input_boolean", "light", "fan", "humidifier")
_NUMBERS: Final = ("number", "input_number", "counter", "zone")
# Domain whose state is a word -> the part of its column's name.
_WORDS: Final = {
    **dict.fromkeys(("cover", "valve", "lock", "select", "input_select", "vacuum", "sun"), STATE),
    **STATE_PARTS,
}
# Why entities are left out unless they are named.
REASONS: Final = {
    **dict.fromkeys(("person", "device_tracker", "zone"), "where people are"),
    **dict.fromkeys(("button", "input_button"), "a button"),
    **dict.fromkeys(("automation", "script", "scene"), "an automation"),
    **dict.fromkeys(("date", "time", "datetime", "input_datetime", "event"), "a time"),
    **dict.fromkeys(("text", "input_text"), "free text"),
    "update": "an update",
    "sun": "calculated from the time",
}
USUAL: Final = DOMAINS.difference(REASONS)
# Only these attributes are kept. Others can be large.
_KEPT: Final = {"unit_of_measurement", "device_class", "state_class", "last_reset"}.union(
    *((each.name, each.unit) for parts in ATTRIBUTES.values() for each in parts.values())
)


@frozen
class Reading:
    """sense, cycle: see `Sensor`."""

    value: Value
    unit: str = ""
    kind: ColumnKind | None = None
    sense: str = ""
    cycle: str = ""


def parts_of(domain: str) -> set[str]:
    """All that can follow the name of an entity of this domain."""
    return {_WORDS.get(domain, STATE), *ATTRIBUTES.get(domain, ())}


def is_time(attributes: Message) -> bool:
    return attributes.get("device_class") in TIMES


def unit_of(attributes: Message) -> str:
    device_class, unit = map(attributes.get, ("device_class", "unit_of_measurement"))
    return unit_of_class(as_text(device_class), as_text(unit))


def is_missing(state: str) -> bool:
    return state.strip().lower() in _MISSING


def is_word(text: str) -> bool:
    return bool(_WORD.fullmatch(text))


def kept(attributes: Message, named: Iterable[str]) -> Message:
    """The attributes that `read_state` needs.  named: paths of further ones, such as `ac.power`."""
    found = {name: value for name, value in attributes.items() if name in _KEPT}
    found |= {_NAMED + path: _at(attributes, path) for path in named}
    return {
        name: value if isinstance(value, int | float) else as_text(value) or None
        for name, value in found.items()
    }


def _at(value: object, path: str) -> object:
    """The value at a path of keys and places in lists, or None."""
    if isinstance(value, list):
        value = {str(place): each for place, each in enumerate(value)}
    if not isinstance(value, dict):
        return None
    keys = {loose(key): each for key, each in value.items()}
    first, _, rest = path.partition(".")
    return keys[path] if path in keys else _at(keys.get(first), rest) if rest else None


def read_state(domain: str, state: str, attributes: Message, degrees: str) -> dict[str, Reading]:
    """The readings of an entity, by the part of their name.

    attributes: see `kept`.
    degrees: the unit of thermostats, which do not state their own.
    """
    found = {_WORDS.get(domain, STATE): _main_reading(domain, state, attributes)}
    for part, source in ATTRIBUTES.get(domain, {}).items():
        if source.name not in attributes:
            continue
        given = attributes[source.name]
        value: Value = (as_text(given) or None) if source.kind == "state" else number(given)
        if domain in ("light", "fan") and state == "off":
            value = 0.0
        elif domain == "light" and isinstance(value, float):
            value = round(value / 2.55, 1)
        unit = degrees if source.unit == _DEGREES else source.unit
        if unit.endswith("_unit"):
            unit = as_text(attributes.get(unit))
        found[part] = Reading(None if state == "unavailable" else value, unit, source.kind)
    units = {
        each.name: found[x].unit for x, each in ATTRIBUTES.get(domain, {}).items() if x in found
    }
    for key, given in attributes.items():
        path = key.removeprefix(_NAMED)
        if key.startswith(_NAMED) and path not in found:
            reading = _of_text("" if given is None or state == "unavailable" else str(given))
            found[path] = Reading(reading.value, reading.unit or units.get(path, ""))
    return found


def _of_text(text: str) -> Reading:
    """The reading in a text about which nothing else is known."""
    if is_missing(text):
        return Reading(None)
    if (value := number(text)) is not None:
        return Reading(value)
    match = _MEASURE.fullmatch(text.strip())
    if match and (not match[2] or find_unit(match[2])):
        return Reading(float(match[1].replace(",", ".")), find_unit(match[2] or ""))
    return Reading(_SWITCH.get(text.lower(), text))


def unix_s(text: str) -> float | None:
    with suppress(ValueError, OverflowError):
        return datetime.fromisoformat(text).timestamp()
    return None


def _main_reading(domain: str, state: str, attributes: Message) -> Reading:
    device_class = as_text(attributes.get("device_class"))
    if domain in _SWITCHES:
        return Reading(_SWITCH.get(state), kind="state", sense=sense_of_class(device_class))
    if domain in _WORDS or device_class == "enum":
        # "none" is an option of many selects.
        return Reading(None if state in _MISSING[:3] else state, kind="state")
    if is_time(attributes) or domain in ("datetime", "event"):
        return Reading(unix_s(state))
    unit = unit_of(attributes)
    kind = kind_of_classes(device_class, as_text(attributes.get("state_class")))
    found = _of_text(state)
    is_numeric = domain in _NUMBERS or unit or kind or (device_class and domain == "sensor")
    if is_numeric and not isinstance(found.value, float):
        return Reading(None, unit, kind)
    cycle = as_text(attributes.get("last_reset")) if kind == "total" else ""
    return Reading(found.value, found.unit or unit, kind, cycle=cycle)


def number(given: object) -> float | None:
    """A finite number, also from a text."""
    if isinstance(given, bool) or not isinstance(given, str | int | float) or "_" in str(given):
        return None
    try:
        value = float(given)
    except ValueError, OverflowError:
        return None
    return value if math.isfinite(value) else None
