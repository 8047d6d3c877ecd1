"""Says in plain words what it means when a column of a front end departs from normal.

The words follow from the column's name alone, so a viewer needs none of the front end's code.
"""

import math
import re
from collections.abc import Callable
from typing import Final, Literal

from attrs import frozen

from gossipfl.common.vocabulary.names import without_unit

Way = Literal["higher", "lower", ""]
_COLUMN: Final = re.compile(r"(.*?)([a-z][a-z0-9_+-]*)@v\d+\.(.+)")
_BAND: Final = re.compile(r"(?:(.+?)\.)??(level|peak|(\d+(?:\.\d+)?)-(\d+(?:\.\d+)?)Hz)")
_ZONE: Final = re.compile(r"((?:top|bottom)(?:-left|-right)?|left|centre|right)\.[a-z]+")
_LOUDNESS: Final = {"higher": "louder", "lower": "quieter", "": "another loudness"}
_PEAKS: Final = {"higher": "higher peaks", "lower": "lower peaks", "": "other peaks"}


@frozen(kw_only=True)
class SignalColumn:
    """A column of the front end `bands`.

    place: the sensor and its channel, if they have names.  reading: such as "peak" or "4-8Hz".
    edges_hz: both ends of a band. The level and the peak have none.
    """

    name: str
    place: str
    reading: str
    edges_hz: tuple[float, ...]


def parse_signal_column(name: str) -> SignalColumn | None:
    """None for any other column."""
    parts = _COLUMN.fullmatch(without_unit(name))
    if parts is None or parts[2] != "bands" or (band := _BAND.fullmatch(parts[3])) is None:
        return None
    channel, reading, *edges = band.groups("")
    edges_hz = tuple(float(edge) for edge in edges if edge)
    if not all(map(math.isfinite, edges_hz)):
        return None
    place = (parts[1] + channel).strip("._ ")
    return SignalColumn(name=name, place=place, reading=reading, edges_hz=edges_hz)


def _bands(reading: str, way: Way) -> tuple[str, str] | None:
    if (found := _BAND.fullmatch(reading)) is None:
        return None
    channel, name, low, high = found.groups("")
    if name in ("level", "peak"):
        return _PEAKS[way] if name == "peak" else f"{_LOUDNESS[way]} overall", channel
    (first, unit) = _hertz(float(low))
    (last, other) = _hertz(float(high))
    first = first if unit == other else f"{first} {unit}"
    return f"{_LOUDNESS[way]} at {first} to {last} {other}", channel


def _hertz(value: float) -> tuple[str, str]:
    return (f"{value / 1000:g}", "kHz") if value >= 1000 else (f"{value:g}", "Hz")


def _scene(reading: str, way: Way) -> tuple[str, str] | None:
    found = _ZONE.fullmatch(reading)
    return found and (f"the picture changed at the {found[1].replace('-', ' ')}", "")


# Front end -> the words for one of its readings, and the channel of that.
_WORDS: Final[dict[str, Callable[[str, Way], tuple[str, str] | None]]] = {
    "bands": _bands,
    "scene": _scene,
}


def in_words(column: str, way: Way = "") -> str | None:
    """Such as "louder at 2 to 4 kHz in motor.x". None if the column's own name says more."""
    parts = _COLUMN.fullmatch(without_unit(column))
    found = parts and parts[2] in _WORDS and _WORDS[parts[2]](parts[3], way)
    if not (parts and found):
        return None
    place = (parts[1] + found[1]).strip("._ ")
    return f"{found[0]} in {place}" if place else found[0]


def way_of(measured: float | None, expected: float | None) -> Way:
    """Empty if one is unknown, as on a viewer."""
    if measured is None or expected is None:
        return ""
    return "higher" if measured > expected else "lower" if measured < expected else ""
