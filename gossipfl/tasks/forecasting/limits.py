"""The values that a quantity can have, as far as its readings and its unit show."""

import math
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array

# Their 0 is no limit, however long the readings have been above it.
SIGNED_UNITS: Final = ("°C", "°F")
# Readings with the other sign are an offset, like an inverter's standby at night, up to this share
# of the largest ones. Up to this share of all readings, they are faults.
OFFSET_SHARE: Final = 0.02
FAULT_SHARE: Final = 0.002


def possible_values(readings: Float64Array, unit: str) -> tuple[float, float]:
    """The lowest and highest forecast. A load stays above 0, but a net load has no limits.

    readings: f64[n], NaN for missing ones. At least one is a number.
    """
    if unit in SIGNED_UNITS:
        return -math.inf, math.inf
    known = readings[np.isfinite(readings)]
    low, high = np.quantile(known, [FAULT_SHARE, 1 - FAULT_SHARE]).tolist()
    if low >= -OFFSET_SHARE * high:
        return min(low, 0.0), 100.0 if unit == "%" and known.max() <= 100 else math.inf
    if high <= -OFFSET_SHARE * low:
        return -math.inf, max(high, 0.0)
    return -math.inf, math.inf
