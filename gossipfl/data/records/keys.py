"""Tells readings from times, ids and settings, by the name of a value."""

import re
from collections.abc import Collection
from functools import lru_cache
from typing import Final, Literal

from gossipfl.common.vocabulary.ids import may_name_message_id, names_message_id, names_origin
from gossipfl.common.vocabulary.layouts import (
    names_log,
    names_settings,
)
from gossipfl.common.vocabulary.names import name_words
from gossipfl.common.vocabulary.privacy import names_secret
from gossipfl.common.vocabulary.quantities import (
    final_quantity,
    glued_unit,
    has_phases,
    names_length,
)
from gossipfl.common.vocabulary.times import names_stamp, names_unix_time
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
_CLOCK: Final = (
    r"\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?(?: ?[AaPp][Mm])?(?: ?[A-Z]{1,4})?(?: ?[-+][\d:]+)?"
)
_DATE: Final = re.compile(
    r"(?:\d{4}[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]\d{4})(?:[T ,_-][\d:.,+A-Z -]*)?$"
    rf"|(?:\d\d?[-/.]\d\d?[-/.]\d\d,? )?{_CLOCK}$|\d{{8}}T\d{{6}}"
    r"|(?:[A-Z][a-z]+,? )?(?:\d\d?[ -])?(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)[a-z]*"
    r"[ -]+\d+\b.*\d\d"
)
_SPELLED: Final = {
    **dict.fromkeys(("meter", "metre", "meters", "metres"), "m"),
    **{"foot": "ft", "feet": "ft", "inch": "in", "inches": "in", "knot": "kn", "mile": "mi"},
    **{"hour": "h", "hr": "h", "second": "s", "sec": "s", "minute": "min", "liter": "L"},
    **dict.fromkeys(("Wpm2", "wpm2", "Wm2", "wm2"), "W/m²"),
}


def why_no_reading(name: str, value: object, now_s: float = 0.0) -> str:
    """A few words such as "a time", or "" for a reading.

    name: with dots between its parts.  now_s: Unix time, if the value has just arrived.
    """
    if isinstance(value, str):
        return _why_no_reading(name, "date" if _DATE.match(value) else "text")
    if not isinstance(value, float):
        return _why_no_reading(name, "other")
    if not value >= UNIX_S_MIN:
        return _why_no_reading(name, "fraction" if value % 1 > 0 else "number")
    last = name.rpartition(".")[2]
    is_time = last.isdecimal() and _is_time_cell(last, value, now_s)
    return _why_no_reading(name, "date" if is_time else "large")


@lru_cache(2048)
def _why_no_reading(
    name: str, kind: Literal["number", "fraction", "large", "text", "date", "other"]
) -> str:
    """kind: of the value. A large number can be a Unix time."""
    *before, last = name.split(".")
    words = name_words(last)
    if names_secret(name):
        return SECRET
    is_large = kind == "large"
    is_number = is_large or kind in ("number", "fraction")
    is_text = kind == "text"
    if kind == "date" or names_stamp(last) or (is_large and names_unix_time(last)):
        return TIME
    is_sender = names_origin(last) if is_text else is_large and words == "to"
    is_tag = is_text and last.isdecimal() and before[-1:] == ["tags"]
    # Beside its extensions, the main unit of a battery is called `host`.
    is_measured = kind == "fraction" or (is_number and words == "host")
    if (
        is_sender
        or is_tag
        or names_message_id(last)
        or (may_name_message_id(last) and not is_measured)
    ):
        return ID
    if any(map(names_settings, (*before, last))):
        return SETTING
    return LOG if names_log(last) and not is_number else ""


def _is_time_cell(place: str, number: float, now_s: float) -> bool:
    """A list begins with its time, also if that clock is wrong. Other cells must follow ours."""
    seconds = next((s for k in range(4) if (s := number / 1000**k) < _UNIX_S_MAX), 0.0)
    return seconds >= UNIX_S_MIN and (place == "1" or abs(seconds - now_s) < _CLOCKS_APART_S)


def unit_of_key(name: str, beside: Collection[str] = ()) -> str:
    """The unit in the last part of a name, as in `total_m3`, or "".  beside: its message's keys."""
    key = name.rpartition(".")[2]
    if glued := glued_unit(key):
        return find_unit(glued)
    if rate := re.search(r"_([^\W_]+)_(?:per_([^\W_]+)|(s|h|min|m2))$", key):
        spelled = "/".join(_SPELLED.get(each, each) for each in rate.groups() if each)
        return "mph" if spelled == "mi/h" else read_value(f"1 {spelled}")[1]
    unit = unit_of_name(key)
    (before, _, last) = key.rpartition("_")
    is_current = last == "A" and final_quantity(before) == "current"
    if is_current or (before and last in ("C", "F", "c", "f")):
        is_letter = any(each.lower().endswith(f"{before}_b".lower()) for each in beside)
        is_phase = not (unit or is_current) and has_phases(before)
        return "" if is_letter or is_phase else find_unit(last)
    if before and last in ("m", "meter", "metre"):
        return "m" if names_length(before) else unit  # otherwise, a meter is a device
    if before and _SPELLED.get(last) in ("m", "ft", "in", "kn", "W/m²"):
        return _SPELLED[last]
    # Most letters are also phases, `in` is a direction, and `rad` is also radiation.
    is_clear = last in ("W", "V") or (len(last) > 1 and last not in ("in", "min", "ms", "grad"))
    if not unit and before and is_clear and not re.search("(?i)per_|price|cost|rate", before):
        unit = last if last in ("Hz", "rpm", "VA") else find_unit(last)
    return "" if unit == "rad" else unit
