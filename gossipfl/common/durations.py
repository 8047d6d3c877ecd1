"""Durations in words."""

from collections.abc import Callable, Iterable
from typing import Final

from gossipfl.common.time_units import DAY_S, HOUR_S

# Each unit has its length in seconds and its name. The longest comes first.
Units = Iterable[tuple[float, str]]
SYMBOLS: Final = ((DAY_S, "d"), (HOUR_S, "h"), (60, "min"))
WORDS: Final = ((DAY_S, "days"), (HOUR_S, "hours"), (60, "minutes"))


def _nearest(number: float) -> float:
    """Unlike `round` without digits, it also takes infinity."""
    return round(number, 0)


def describe_duration(
    seconds: float, units: Units = SYMBOLS, rounding: Callable[[float], float] = _nearest
) -> str:
    """Such as "3 h", in the longest unit that fits twice, or else in seconds."""
    length, name = next((unit for unit in units if seconds >= 2 * unit[0]), (1, "s"))
    return f"{rounding(max(0.0, seconds) / length):g} {name}"


def describe_exactly(seconds: float) -> str:
    """Such as "90 minutes", in the longest unit that needs no rounding."""
    return describe_duration(seconds, (unit for unit in WORDS if seconds % unit[0] == 0), float)
