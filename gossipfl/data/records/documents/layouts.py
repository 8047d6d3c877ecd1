"""Rearranges objects and lists, so that each reading is one key with one value."""

import math
import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Any, Final, NamedTuple

from gossipfl.common.vocabulary.answers import means_unread, names_air
from gossipfl.common.vocabulary.layouts import names_value
from gossipfl.common.vocabulary.times import names_sample_time
from gossipfl.data.cells.units import find_unit, quantity_of
from gossipfl.data.records.keys import TIME, why_no_reading
from gossipfl.data.records.values import LeftOut, Quantity, canonical_unit, read_value

# Longer lists of numbers are samples of one signal.
LIST_MAX: Final = 24
UNITS: Final = ("unit", "units", "Unit", "Units", "UNIT", "uom", "UOM", "unit_of_measurement", "u")
# Without "u", which beside several values can be a voltage.
_SHARED_UNITS: Final = UNITS[:-1]
ABOUT_A_VALUE: Final = "describes a value"
SAMPLES: Final = f"single values of a list of more than {LIST_MAX}"
SENML_UNITS: Final = {"Cel": "°C", "%RH": "%", "%EL": "%", "/": "", "count": ""}
_QUALITIES: Final = ("quality", "Quality", "q", "valid")
_BESIDE: Final = frozenset({*_QUALITIES, "t", "lc", "ack", "from", "min", "max"})
# A key such as `temp_unit`. The groups are the value's key, and the suffix if it is that of a unit.
_SUFFIX: Final = re.compile(r"(.+?)[_ .-]?(?:([uU]nits?|uom)|[qQ]uality|[vV]alid)")
_VALID: Final = frozenset(
    {"valid", "Valid", "is_valid", "isValid", "IsValid", "ok", "OK", "success"}
)
_ERRORS: Final = frozenset({"error", "Error", "err", "sensor_error", "sensorError", "invalid"})
_FLAGS: Final = _VALID | _ERRORS | {"quality", "Quality"}
_NAMES: Final = ("dsnames", "names", "columns", "keys", "labels", "fields", "headers")
_LISTS: Final = ("values", "data", "rows")
_SHORT_TIME_KEYS: Final = "t", "dt", "1"
# An ISO time, or a Unix time in seconds, milliseconds, microseconds or nanoseconds.
_MOMENT: Final = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d.*|1\d{9}(?:\d{3}){0,3}(?:\.\d+)?")


class Batch(list[Any]):
    """Documents of successive times."""


class _Plan(NamedTuple):
    """What the keys of an object show.

    time: the key of its time, and `value` that of its only value.
    units, qualities: the key of a value -> the key that describes it.
    names, values: the keys of two parallel lists.
    is_plain: whether the object needs no rearranging.
    """

    time: str | None
    value: str | None
    units: dict[str, str]
    qualities: dict[str, str]
    names: str | None
    values: str | None
    is_plain: bool


@lru_cache(256)
def _plan(keys: tuple[str, ...]) -> _Plan:
    time = next((key for key in keys if why_no_reading(key, "") == TIME), None)
    value = next(filter(names_value, keys), None)
    # Industrial gateways write `v` for the value. Elsewhere it is a voltage.
    is_industrial = not {"q", "u", "unit", "n", "tag"}.isdisjoint(keys)
    if value is None and "v" in keys and is_industrial:
        value = "v"
    units, qualities = _describing_keys(keys)
    names = next((key for key in _NAMES if key in keys), None)
    values = next((key for key in _LISTS if key in keys), None) if names else None
    has_shared_unit = any(key in keys for key in _SHARED_UNITS)
    has_times_as_keys = bool(keys and _MOMENT.fullmatch(keys[0]))
    is_plain = not (value or units or qualities or values or has_shared_unit or has_times_as_keys)
    return _Plan(time, value, units, qualities, names, values, is_plain)


def _describing_keys(keys: tuple[str, ...]) -> tuple[dict[str, str], dict[str, str]]:
    """The keys of units and those of qualities, each by the key of the value that it describes."""
    units: dict[str, str] = {}
    qualities: dict[str, str] = {}
    known = set(keys)
    for key in keys:
        match = _SUFFIX.fullmatch(key[:100])
        if match is None:
            continue
        stem, unit_suffix = match.groups()
        if not unit_suffix:
            if stem in known and "air" not in stem.lower():
                qualities[stem] = key
        elif stem in known:
            units[stem] = key
        elif len(stem) > 3:  # `tempUnit` beside `temperature`
            alike = [
                other for other in keys if other != key and other.lower().startswith(stem.lower())
            ]
            if len(alike) == 1:
                units[alike[0]] = key
    return units, qualities


def value_key(record: dict[str, Any]) -> str | None:
    """The key of an object's only value, as in {"value": 3, "unit": "W"}, or None."""
    key = _plan(tuple(record)).value
    if key != "v":
        return key
    # A meter's `q` is its reactive power.
    is_meter = type(record.get("q")) is float or type(record.get("u")) in (int, float)
    return None if is_meter else key


def time_key(record: dict[str, Any]) -> str | None:
    """The key of an object's time, or None. Short keys count only with a value that is a time."""
    named = _plan(tuple(record)).time
    if named or record.keys().isdisjoint(_SHORT_TIME_KEYS):
        return named or None
    return next((key for key in _SHORT_TIME_KEYS if is_moment(record.get(key))), None)


@lru_cache(maxsize=64)
def sample_keys(keys: tuple[str, ...]) -> tuple[str, ...]:
    """Those such as `measured_at`, which say when a sample was taken, not when it was sent."""
    return tuple(filter(names_sample_time, keys))


def is_moment(value: object) -> bool:
    return type(value) in (str, int, float) and bool(_MOMENT.fullmatch(str(value)))


def unix_seconds(moment: object) -> float:
    """The seconds of a Unix time that `is_moment` accepts: its first ten digits, in any unit."""
    return float(str(moment)[:10])


def arrange(record: dict[str, Any], *, has_units: bool = True) -> dict[str, Any]:
    """Joins values with their names, units and qualities. An only value gets the key "".

    has_units: False if keys such as `temperature_unit` are settings of a display.
    """
    plan = _plan(tuple(record))
    if plan.time is not None and type(record[plan.time]) is list:
        record = _newest_of_lists(record, record[plan.time])
    if plan.is_plain:
        return record
    if all(map(_MOMENT.fullmatch, record)):
        return {"": Batch(record[key] for key in sorted(record))}
    if plan.names and plan.values and (named := _named(record, plan.names, plan.values)):
        return named
    if plan.value is not None and value_key(record):
        return _measurement(record, plan.value)
    return _with_siblings(dict(record), plan) if has_units or "Unit" in record else record


def _measurement(record: dict[str, Any], own: str) -> dict[str, Any]:
    """Rearrange an object such as {"value": 3, "unit": "W"}. `own` is the key of its value."""
    has_bad_quality = any(is_bad_quality(record.get(key)) for key in _QUALITIES)
    status = record.get("status")
    has_bad_status = type(status) is str and is_bad_quality(status)
    unit = next((record[key] for key in UNITS if type(record.get(key)) is str), "")
    arranged = {"": _described(record[own], unit, has_bad_quality or has_bad_status)}
    for key, raw in record.items():
        is_unit = key in UNITS and isinstance(raw, str | None)
        if key == own or is_unit:
            continue
        arranged[key] = LeftOut(ABOUT_A_VALUE, raw) if key in _BESIDE else raw
    return arranged


def _with_siblings(record: dict[str, Any], plan: _Plan) -> dict[str, Any]:
    """Join values with the units and qualities that stand beside them, in place."""
    units = {key: record.pop(unit_key) for key, unit_key in plan.units.items()}
    units |= _take_shared_units(record)
    bad = {key for key, other in plan.qualities.items() if is_bad_quality(record.get(other))}
    for quality_key in record.keys() & plan.qualities.values():
        record[quality_key] = LeftOut(ABOUT_A_VALUE, record[quality_key])
    for key in record.keys() & {*units, *bad}:
        record[key] = _described(record[key], units.get(key), key in bad)
    return record


def _take_shared_units(record: dict[str, Any]) -> dict[str, Any]:
    """Remove a key such as "unit" if it describes other keys, and return the unit of each."""
    unit_key = next((key for key in _SHARED_UNITS if key in record), None)
    if unit_key is None:
        return {}
    if type(record[unit_key]) is dict:
        return dict(record.pop(unit_key))
    if type(record[unit_key]) is not str:
        return {}
    _, unit = read_value(f"1 {record[unit_key]}")
    if not unit:
        return {}
    described = [key for key, raw in record.items() if _is_number_reading(key, raw)]
    if len(described) > 1:  # it describes those that are named after its quantity
        stem = quantity_of(unit)[:4] or "?"
        described = [key for key in described if stem in key.lower()]
    if not described:
        return {}
    return dict.fromkeys(described, record.pop(unit_key))


def _is_number_reading(key: str, raw: object) -> bool:
    value, _ = read_value(raw)
    return isinstance(value, float) and not why_no_reading(key, value)


def _described(raw: object, unit: object, is_bad: bool = False) -> object:
    """A value with its unit, or each value of a list with it. A bad value becomes a missing one."""
    name = ""
    if isinstance(unit, str):
        name = canonical_unit(SENML_UNITS.get(unit, unit)[:40])
    if is_bad:
        return Quantity(None, name, is_bad=True)
    if not name:
        return raw
    if type(raw) is list:
        return [item if isinstance(item, dict | list) else Quantity(item, name) for item in raw]
    return raw if isinstance(raw, dict | list) else Quantity(raw, name)


def is_bad_quality(quality: object) -> bool:
    return quality is False or (
        isinstance(quality, str) and quality.lower().startswith(("bad", "invalid", "uncertain"))
    )


def failed_flag(record: dict[str, Any]) -> str | None:
    """The key which says that the values of this object are no measurements."""
    if _FLAGS.isdisjoint(record):
        return None
    for key in sorted(_FLAGS.intersection(record)):
        raw = record[key]
        value = read_value(raw)[0]
        if key in _VALID:
            has_failed = value == 0
        elif key in _ERRORS:
            has_failed = value is True or (type(raw) is str and means_unread(raw))
        else:
            has_failed = is_bad_quality(raw) and not any(map(names_air, record))
        if has_failed:
            return key
    return None


def _named(record: dict[str, Any], names_key: str, values_key: str) -> dict[str, Any] | None:
    """Rearrange {"names": ["a", "b"], "values": [1, 2]}, also with several rows of values.

    Returns None if the lists do not fit each other.
    """
    names = record[names_key]
    values = record[values_key]
    if type(names) is not list or type(values) is not list or not values:
        return None
    has_rows = all(type(row) is list for row in values)
    rows = values if has_rows else [values]
    if any(len(row) != len(names) for row in rows):
        return None
    if not names or any(type(name) is not str for name in names):
        return None
    units = record.get("units")
    if type(units) is not list or len(units) != len(names):
        units = [""] * len(names)
    records = [
        dict(zip(names, map(_described, row, units, strict=False), strict=True)) for row in rows
    ]
    used = (names_key, values_key, "units", "dstypes")
    rest = {key: raw for key, raw in record.items() if key not in used}
    return rest | {"": records if has_rows else records[0]}


def _newest_of_lists(record: dict[str, Any], times: list[Any]) -> dict[str, Any]:
    """Keep only the newest values of an object such as {"time": [1, 2], "air": [3, 4]}."""
    if not times:
        return record
    newest = order_of(times)[-1]
    return {
        key: raw[newest] if type(raw) is list and len(raw) == len(times) else raw
        for key, raw in record.items()
    }


def order_of(times: Sequence[object]) -> list[int]:
    """The indices from the oldest to the newest. Unknown forms of times count as ascending."""
    indices = list(range(len(times)))
    sortable: Sequence[Any] = times
    is_numbers = all(type(time) in (int, float) for time in times)
    if is_numbers or all(type(time) is str and is_moment(time) for time in times):
        indices.sort(key=sortable.__getitem__)
    return indices


def arrange_list(values: list[Any]) -> object:
    """What a list that is no list of records stands for, or the list itself."""
    if len(values) == 2 and type(values[1]) is str and type(values[0]) in (int, float):
        number, text = values  # such as [21.5, "°C"]
        unit = find_unit(text)
        return Quantity(number, unit) if unit else values
    has_rows = values and all(type(row) is list and len(row) > 1 for row in values)
    if not has_rows:
        return values
    heads = [row[0] for row in values]
    if all(map(is_moment, heads)):  # each row begins with its time
        newest = values[order_of(heads)[-1]]
        return newest[1] if len(newest) == 2 else newest
    if all(type(head) is str for head in heads):  # each row begins with its name
        return [{"name": row[0], "value": row[1] if len(row) == 2 else row[1:]} for row in values]
    return values


def summary(samples: list[Any]) -> object:
    """A few numbers for a long list, because a row has one value in each column."""
    if all(type(sample) is dict for sample in samples):
        keys = list(samples[-1])[:LIST_MAX]
        return {key: [sample.get(key) for sample in samples] for key in keys}
    if all(type(row) is list and len(row) == len(samples[0]) <= LIST_MAX for row in samples):
        return [list(column) for column in zip(*samples, strict=True)]
    readings = [read_value(sample) for sample in samples]
    # The squares of larger numbers could overflow.
    numbers = [value for value, _ in readings if isinstance(value, float) and abs(value) < 1e100]
    left_out = LeftOut(SAMPLES, samples)
    if not numbers:
        return left_out
    mean = math.fsum(numbers) / len(numbers)
    variance = math.fsum((number - mean) ** 2 for number in numbers) / len(numbers)
    statistics = {
        "last": numbers[-1],
        "min": min(numbers),
        "max": max(numbers),
        "mean": float(f"{mean:.7g}"),
        "std": float(f"{math.sqrt(variance):.7g}"),
    }
    _, unit = readings[-1]
    quantities = {key: Quantity(number, unit) for key, number in statistics.items()}
    return quantities | {"": left_out}
