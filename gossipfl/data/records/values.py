"""Reads one value as devices write it: `21.5`, `"21,5 °C"`, `ON`, `nan`, `cooling`."""

import math
import re
import reprlib
from typing import Final, NamedTuple

from attrs import field, frozen

from gossipfl.common.vocabulary.names import split_unit
from gossipfl.data.cells.units import (
    find_unit,
    scale_between,
    stated_unit,
    unit_of_name,
)
from gossipfl.data.cells.words import FLAGS, MISSING_NUMBERS, is_missing
from gossipfl.data.records.readings import Value

TEXT_MAX: Final = 64
_SWITCHES: Final = {word: bool(side) for word, side in FLAGS.items()} | {
    "opened": True,
    "close": False,
}
# "none" is also the name of a mode. In a column of numbers, each word is a failure.
_FAILURES: Final = (MISSING_NUMBERS - {"none"}) | {"undef", "ovf", "infinity", "-infinity"}
_NUMBER: Final = re.compile(
    r"([-+]?[.,]?\d[\d.,]*(?:[eE][-+]?\d{1,3})?)"
    r"\s?((?:[^\W\d_]|[°%℃℉])(?:[^\W\d]|[°%/·²³ ]){0,10}[23]?)?",
)
_THOUSANDS: Final = {
    re.compile(r"[-+]?\d{1,3}(?:,\d{3})+\.\d+|[-+]?\d{1,3}(?:,\d{3}){2,}"): ",",
    re.compile(r"[-+]?\d{1,3}(?:\.\d{3})+,\d+"): ".",
}
# Units that `find_unit` does not convert. Other letters make a code of a number, such as `0H`.
_OTHER_UNITS: Final = re.compile(
    r"°|[kM]?(?:Hz|VAh?|[vV][aA][rR]h?|Ω|J|B|V)|GJ|m?Ah|dBm|dBA|rpm|RPM|pH|[uµμm][gS]/\w+|W/m."
    r"|(?:[cm]m|in)/h|mW|MPa|k?Nm|[uµμ][AVW]"
)
_WORD: Final = re.compile(r"[^\W\d_][^\W\d]*(?:[ -][^\W\d]+){0,2}[ _]?\d?")
_WORD_MAX: Final = 32


class Quantity(NamedTuple):
    """A value of a document with what stands beside it.

    is_bad: its quality is bad.  is_word: any text counts as the word of a state.
    """

    raw: object
    unit: str
    is_bad: bool = False
    is_word: bool = False


@frozen
class LeftOut:
    """Stands for something that is no reading.  reason: a few words, such as "a command".

    raw: what it stands for, to show it, and to read it if the user asks for that.
    """

    reason: str
    raw: object = field(default=None, eq=False)


TEXT: Final = LeftOut("text")


def canonical_unit(text: str) -> str:
    """Unusual units keep their spelling, which is that of recorded columns."""
    return find_unit(stated_unit(text)) or text.strip()


def scale_by_name(name: str, given: str, wanted: str) -> tuple[float, float] | None:
    """The same if one unit is "" and a name such as "air [°C]" has it. None if nothing changes."""
    if bool(given) == bool(wanted) or not split_unit(name)[1]:
        return None
    named = unit_of_name(name)
    scale = scale_between(given or named, wanted or named)
    return None if scale == (1.0, 0.0) else scale


def read_value(raw: object) -> tuple[Value | LeftOut, str]:
    """The value of a leaf of `flatten`, and its unit or ""."""
    if raw is None or isinstance(raw, (bool, LeftOut)):
        return raw, ""
    if isinstance(raw, (float, int)):
        return (float(raw) if abs(raw) < 1e300 else None), ""
    if isinstance(raw, Quantity):
        value, unit = (str(raw.raw), "") if raw.is_word else read_value(raw.raw)
        return value, raw.unit or unit
    return _read_text(raw) if isinstance(raw, str) and len(raw) <= TEXT_MAX else (TEXT, "")


def sample_of(raw: object) -> str:
    """The beginning of a leaf, to show it."""
    if isinstance(raw, Quantity | LeftOut):
        return "" if raw.raw is None else sample_of(raw.raw)
    if isinstance(raw, bytes):
        return f"{len(raw)} bytes: {raw[:TEXT_MAX].hex(' ')}"
    if isinstance(raw, list | dict):
        return reprlib.repr(raw)
    return raw[: 2 * TEXT_MAX] if isinstance(raw, str) else str(raw).lower()


def _read_text(text: str) -> tuple[Value | LeftOut, str]:
    text = text.strip().strip("\"'").replace("−", "-")
    found = _NUMBER.fullmatch(text)
    if found:
        unit = (found[2] or "").strip()
        known = unit and (find_unit(unit) or (unit if _OTHER_UNITS.fullmatch(unit) else ""))
        is_code = unit == "M" or (unit and not known)  # 868M is no length
        return (TEXT, "") if is_code else (_read_number(found[1]), known)
    lower = text.lower()
    if lower in _SWITCHES:
        return _SWITCHES[lower], ""
    if lower in _FAILURES or is_missing(lower):
        return None, ""
    return (text if len(text) <= _WORD_MAX and _WORD.fullmatch(text) else TEXT), ""


def _read_number(text: str) -> float | LeftOut | None:
    """One comma is a decimal mark, because programs rarely separate thousands."""
    if "," in text:
        marks = (mark for pattern, mark in _THOUSANDS.items() if pattern.fullmatch(text))
        text = text.replace(next(marks, " "), "").replace(",", ".")
    try:
        number = float(text)
    except ValueError:
        return TEXT
    return number if math.isfinite(number) else None
