"""Applies the factor, offset and unit that the user states for sensors of any address."""

import re
from collections import deque
from fractions import Fraction
from typing import Final

from attrs import Factory, define, evolve

from gossipfl.common.addresses import Address
from gossipfl.data.cells.units import conversion, stated_unit
from gossipfl.data.cleaning.codes import RARE
from gossipfl.errors import ConfigError
from gossipfl.sources.live.driver import Sensor, Value
from gossipfl.sources.live.selection import Selection
from gossipfl.sources.live.table import SENSORS_MAX
from gossipfl.sources.live.tracks import is_code, suspected_code

_EXAMPLES: Final = {
    "scale": "air:0.1,level:5/1023",
    "offset": "air:-40,level:0.5",
    "units": "air:°C,level:m",
}
_NUMBER: Final = r"[-+]?(?:\d{1,20}\.?\d{0,20}|\.\d{1,20})(?:[eE][-+]?\d\d?)?"


@define
class Rule:
    """sensor: with the stated unit."""

    sensor: Sensor
    factor: float
    offset: float
    _recent: deque[float] = Factory(lambda: deque(maxlen=8))

    def apply(self, value: Value) -> Value:
        """None for an error code, which could not be recognised after scaling."""
        if isinstance(value, str | bool | None) or (self.factor, self.offset) == (1, 0):
            return value
        if not abs(value) < 1e38:
            return None
        code = suspected_code(value)
        sensor = self.sensor
        if code and code in RARE and is_code(code, sensor.name, sensor.unit, self._recent, 0):
            return None
        self._recent.append(value)
        return float(f"{value * self.factor + self.offset:.14g}")


class Calibration:
    """unused: the entries that no sensor has matched, such as `scale=air`."""

    def __init__(self, address: Address, selection: Selection) -> None:
        """Raises ConfigError."""
        self._selection = selection
        self._entries = [
            _entry(address, option, each)
            for option, given in address.options
            if option in _EXAMPLES
            for each in given.split(",")
        ]
        self.unused = {f"{option}={name}" for option, name, _ in self._entries}
        self._rules: dict[tuple[Sensor, str | None], Rule] = {}

    def apply(self, sensor: Sensor, value: Value) -> tuple[Sensor, Value]:
        if not self._entries:
            return sensor, value
        key = (sensor, self._selection.machine)
        if key not in self._rules:
            if len(self._rules) >= 3 * SENSORS_MAX:
                self._rules.clear()
            self._rules[key] = self._rule(sensor)
        return self._rules[key].sensor, self._rules[key].apply(value)

    def _rule(self, sensor: Sensor) -> Rule:
        stated = {}
        for option, name, text in self._entries:
            if self._selection.matches(name, sensor):
                stated[option] = text
                self.unused.discard(f"{option}={name}")
        unit = stated.get("units", sensor.unit)
        own = (1.0, 0.0)
        if "scale" not in stated:
            own = conversion(stated_unit(sensor.unit), stated_unit(unit)) or own
        factor, offset = (_number(stated.get(*each)) for each in (("scale", "1"), ("offset", "0")))
        return Rule(evolve(sensor, unit=unit), factor * own[0], offset + own[1])


def _entry(address: Address, option: str, entry: str) -> tuple[str, str, str]:
    name, _, text = (each.strip() for each in entry.rpartition(":"))
    # In "air:0,1", the 1 must not become a factor for all sensors.
    is_right = bool(name) and (option == "units" or re.fullmatch(f"{_NUMBER}(/{_NUMBER})?", text))
    if not is_right or (option == "scale" and not _number(text)):
        raise ConfigError(
            f"{address.place}: write {option}={_EXAMPLES[option]}, or * as the name of all sensors"
        )
    return option, name, text


def _number(text: str) -> float:
    """0 for a division by 0."""
    above, _, below = text.partition("/")
    divisor = Fraction(below or 1)
    return float(divisor and Fraction(above) / divisor)
