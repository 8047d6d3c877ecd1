"""Finds the sensor of each curve, whose present reading is newer than the last row."""

from collections.abc import Mapping
from typing import Final

from attrs import frozen

from gossipfl.data.cells.units import conversion
from gossipfl.data.cells.words import Names, without_unit
from gossipfl.data.streaming.curves import Curves
from gossipfl.fleet.view import SensorView

# The curves of other kinds show what a row has added.
SHOWS_READINGS: Final = ("level", "state", "angle", "diagnostic")


@frozen
class CurveSensor:
    """name: see `SensorView`.  factor, offset: from its unit to that of the curve."""

    name: str
    factor: float
    offset: float

    def convert(self, value: float) -> float:
        return value * self.factor + self.offset


def find_sensors(
    curves: Curves, sensors: Mapping[str, SensorView]
) -> dict[str, tuple[CurveSensor, float | None]]:
    """For the name of a curve: its sensor, and the present reading if that is a number or a switch.

    sensors: by the cluster's name of their column.
    """
    names = Names(curves.names)
    found = {}
    for column, sensor in sensors.items():
        name = names.find(column) or names.find(without_unit(column))
        if name is None:
            continue
        place = curves.names.index(name)
        scale = conversion(sensor.unit, curves.units[place])
        if scale is None or curves.kinds[place] not in SHOWS_READINGS:
            continue
        own = CurveSensor(sensor.name, *scale)
        is_number = sensor.value is not None and not isinstance(sensor.value, str)
        found[name] = own, own.convert(float(sensor.value or 0)) if is_number else None
    return found
