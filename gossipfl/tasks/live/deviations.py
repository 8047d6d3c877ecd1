"""How status, page and messages word a reading beside its expected value, and a lasting change."""

import math
from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from attrs import evolve

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.plain_words import Way, in_words, way_of
from gossipfl.tasks.live.predictions import FROZEN, Episode, Prediction, is_finding

if TYPE_CHECKING:  # commands that only show or ask start without NumPy
    from gossipfl.data.schema import Schema
    from gossipfl.data.transforms.statistics import Scale

# Significant digits of a reading. Those of float32 beyond them are noise.
DIGITS_MAX: Final = 7
# A difference below this share of a column's standard deviation explains nothing to a person.
NOISE: Final = 0.02
# Counts with few different values pass for states. A switch of 0 and 1 is never this far off.
BEYOND_SWITCH: Final = 1.5
# What a column does while its change lasts, and what it did. "Frozen" would mislead in a cold room.
_WAYS: Final = {
    "higher": ("has been higher", "was higher"),
    "lower": ("has been lower", "was lower"),
    FROZEN: ("has been stuck at one value", "was stuck at one value"),
}
_OTHER_WAY: Final = "has behaved differently", "behaved differently"


def compared(measured: float | None, expected: float | None) -> tuple[str, str]:
    """Both as text, with two digits of their difference. A number that is not known is "".

    The expected one is also "" without a reading, and if both are written alike.
    """
    if measured is None or not math.isfinite(measured):
        return "", ""
    places = _places(measured, DIGITS_MAX)
    if expected is None or not math.isfinite(expected):
        return _write(measured, places), ""
    if expected != measured:
        least = int(abs(measured) < 100)  # 39.5 must not be 40 beside its curve
        places = min(places, max(least, _places(measured - expected, 2)))
    found = _write(measured, places)
    usual = _write(expected, places)
    return found, "" if usual == found else usual


def _places(number: float, digits: int) -> int:
    """Decimal places that give a number these significant digits."""
    return min(9, max(0, digits - 1 - math.floor(math.log10(abs(number))))) if number else 9


def _write(number: float, places: int) -> str:
    text = f"{round(number, places) + 0.0:.{places}f}"  # -0.0 + 0.0 is 0.0
    return text.rstrip("0").rstrip(".") if places else text


def finding_of(column: str, measured: float | None = None, expected: float | None = None) -> str:
    """What is unusual, as a phrase that stands alone. "" if the column is an ordinary sensor."""
    return column if is_finding(column) else in_words(column, way_of(measured, expected)) or ""


def describe_change(column: str, way: str, *, is_lasting: bool = True) -> str:
    """Such as "flow has been higher", which "since ..." can follow, or "flow was higher"."""
    ways: dict[str, Way] = {"higher": "higher", "lower": "lower"}
    if way != FROZEN and (words := in_words(column, ways.get(way, ""))):
        return words
    return f"{column} {_WAYS.get(way, _OTHER_WAY)[not is_lasting]}"


def describe_sequel(way: str) -> str:
    """What a node does about a lasting change, in one sentence."""
    if way == FROZEN:
        return (
            "The node counts this sensor as missing until its reading moves, and sends no more "
            "alarms for it."
        )
    return "The node now takes this as the new level, and sends no more alarms for it."


def describe_stuck(measured: str, *, is_increase: bool) -> str:
    """Such as "is stuck at 38.81", which follows a column.  measured: "" if it is not known."""
    amount = f"an increase of {measured}" if is_increase else measured
    return f"is stuck at {amount if measured else 'one value'}"


def with_event(prediction: Prediction, episodes: Iterable[Episode]) -> Prediction:
    """The prediction with what the lasting event of its column knows.

    The newest row has only the total of a meter, so its increase is that of the event's row.
    """
    column = without_unit(prediction.column)
    event = next((x for x in episodes if x.until_s is None and x.column == column), None)
    if event is None:
        return prediction
    found = evolve(prediction, is_stuck=event.way == FROZEN)
    if event.total is not None:
        return evolve(found, is_increase=True, expected=event.expected, measured=event.measured)
    return found


class NoiseFilter:
    """Removes expected values that are only the noise of a model.

    Those are all of switches and texts, and those near the reading for the column's scale.
    """

    def __init__(self, schema: "Schema", scale: "Scale | None" = None) -> None:
        """scale: that of the model's inputs."""
        self._least: dict[str, float] = {}
        kinds = dict(schema.kinds)
        width = schema.width
        inverse = () if scale is None or schema.extractor else scale.inverse_deviation[-width:]
        for (name, rule), places in zip(schema.named_rules.items(), schema.places, strict=False):
            if rule.kind != "number":
                self._least[without_unit(name)] = math.inf
            elif kinds.get(name) == "state":
                self._least[without_unit(name)] = BEYOND_SWITCH
            elif len(inverse) == width and inverse[places[0]] not in (0, 1):  # 1: not measured
                self._least[without_unit(name)] = NOISE / float(inverse[places[0]])

    def apply[T: (Episode, Prediction)](self, record: T) -> T:
        if record.expected is None or record.measured is None:
            return record
        least = self._least.get(without_unit(record.column), 0.0)
        is_noise = abs(record.measured - record.expected) < least
        return evolve(record, expected=None) if is_noise else record
