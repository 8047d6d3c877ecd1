"""Says by a column's name and unit whether a number that can be a code is an everyday reading."""

from typing import Final

from gossipfl.common.vocabulary.quantities import quantities_in
from gossipfl.data.cells.units import find_unit, quantity_of

OF_THERMOMETERS: Final = (-127.0, -196.6, -273.15, 85.0, 185.0, -45.0, 130.0, -46.85)
# Thermometers are also named after their place, such as the flow of a heating.
_ALSO_OF_THERMOMETERS: Final = {"flow", "current"}
# Unit -> the range of everyday readings, in which a code is likelier a reading: a house exports
# 999 W. The largest integers of registers, also in tenths, remain suspects.
_USUAL: Final[dict[str, tuple[float, float]]] = {
    **dict.fromkeys(("W", "VA", "var"), (-10_000, 10_000)),
    **dict.fromkeys(("lx", "ppm", "ppb", "rpm", "mV", "mA", "W/m²"), (0, 5000)),
    **dict.fromkeys(("hPa", "mbar"), (850, 1100)),
    "%": (0, 100),
    "°": (0, 360),
}
_OF_REGISTERS: Final = {
    limit / part for limit in (32_767, -32_768, 65_535) for part in (1, 10, 100)
}


def has_usual_range(unit: str) -> bool:
    """Whether the unit decides which codes are readings."""
    return (find_unit(unit) or unit) in _USUAL


def names_thermometer(name: str, unit: str) -> bool:
    quantity = quantity_of(find_unit(unit) or unit)
    return quantity == "temperature" if quantity else "temperature" in quantities_in(name)


def is_everyday(code: float, name: str, unit: str) -> bool:
    """Whether the name or the unit of a column shows that a suspected code is a reading."""
    if names_thermometer(name, unit):
        return False
    unit = find_unit(unit) or unit
    named = quantities_in(name)
    if code in OF_THERMOMETERS and (quantity_of(unit) or named - _ALSO_OF_THERMOMETERS):
        return True
    low, high = _USUAL.get(unit or ("W" if "power" in named else ""), (0, 0))
    return low <= code <= high and code not in _OF_REGISTERS
