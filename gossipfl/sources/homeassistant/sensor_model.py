"""What device class, state class and unit say about a sensor, for entities and for MQTT discovery.

https://developers.home-assistant.io/docs/core/entity/sensor
"""

from collections.abc import Mapping
from typing import Final

from gossipfl.data.cells.unit_table import DELTA, RATIO, TEMPERATURE
from gossipfl.data.cells.units import quantity_of, stated_unit
from gossipfl.data.kinds import ColumnKind

TIMES: Final = ("timestamp", "date", "uptime")
_OF_STATE_CLASSES: Final[Mapping[str, ColumnKind]] = {
    "measurement": "level",
    "measurement_angle": "angle",
    "total": "total",
    "total_increasing": "total",
}
# Their units alone would make them meters or levels.
_OF_DEVICE_CLASSES: Final[Mapping[str, ColumnKind]] = {
    "energy_storage": "level",
    "volume_storage": "level",
    "wind_direction": "angle",
}


def kind_of_classes(device_class: str, state_class: str) -> ColumnKind | None:
    return _OF_DEVICE_CLASSES.get(device_class) or _OF_STATE_CLASSES.get(state_class)


def unit_of_class(device_class: str, unit: str) -> str:
    """A unit that says how to convert the values, without the device class."""
    if device_class == "temperature_delta" and quantity_of(stated_unit(unit)) == TEMPERATURE:
        return DELTA + stated_unit(unit)
    return unit or (RATIO if device_class == "power_factor" else "")
