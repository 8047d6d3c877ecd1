"""Recognises the error codes of sensors among readings that arrive one by one."""

from collections.abc import Sequence
from typing import Final

import numpy as np

from gossipfl.data.cells.units import find_unit
from gossipfl.data.cleaning.codes import APART_IF_RARE, CODES, RARE, SUDDEN_ROWS, sudden_codes
from gossipfl.data.cleaning.everyday import is_everyday, names_thermometer

# In hundredths, which also finds a code that was scaled, or stored as float32.
_SUSPECTS: Final = {round(100 * code): code for code in CODES}
# What a DS18B20 returns before its first measurement, by unit.
_POWER_UP: Final = {"°C": 85.0, "°F": 185.0, "": 85.0}


def suspected_code(value: float) -> float | None:
    """The code that a finite number equals, or None."""
    code = _SUSPECTS.get(round(100 * value))
    return code if code is not None and abs(value - code) < 1e-4 else None


def is_code(code: float, name: str, unit: str, recent: Sequence[float], repeats: int) -> bool:
    """Whether a suspected code is no reading.

    recent: the latest readings.  repeats: number of codes that have followed them.
    """
    if is_everyday(code, name, unit):
        return False
    if code in RARE:
        if not recent:
            return True
        # A meter passes 655.35, and the power of a house -999.
        low = min(recent)
        high = max(recent)
        margin = max(high - low, APART_IF_RARE * abs(code))
        return not low - margin <= code <= high + margin
    if repeats >= SUDDEN_ROWS or (recent and recent[-1] == code):
        return False
    if names_thermometer(name, unit) and code == _POWER_UP.get(find_unit(unit) or unit):
        return not recent or abs(code - recent[-1]) > APART_IF_RARE * code
    return bool(sudden_codes(np.array(recent, np.float64), np.array([code]))[0])
