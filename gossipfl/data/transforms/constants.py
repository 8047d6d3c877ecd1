"""Rounds the constant readings of a device, such as its position, before they leave it.

Other means are rounded by their deviation. A constant has none, so it is rounded by its size.
Leaving it out would not work: without a mean, the cluster could not standardise a column that is
constant on each device, such as a machine's rated power.
"""

import math
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.transforms.coarse import ABSOLUTE_FLOOR, FLOAT32_MAX
from gossipfl.data.transforms.outliers import faulty_readings

# Significant bits of a rounded constant. Steps are 0.4 to 0.8 % of it: 28 km at the latitude 48.
KEPT_BITS: Final = 8
# A deviation below this share of the mean is jitter: 80 m at that latitude.
JITTER: Final = 2.0**-16


def is_constant(mean: Float64Array, deviation: Float64Array) -> Mask:
    return deviation <= np.maximum(JITTER * np.abs(mean), ABSOLUTE_FLOOR)


def rounding_step(readings: Float64Array) -> Float64Array:
    """The distance between two rounded constants of this size. It is 0 for the reading 0."""
    exponents = np.frexp(readings)[1]
    return np.where(readings == 0, 0.0, np.ldexp(1.0, exponents - KEPT_BITS))


def only_jitters(readings: Float64Array) -> bool:
    """Whether there are readings, and they count as constant. See `sound_moments`."""
    return not np.isnan(readings).all() and bool(is_constant(*sound_moments(readings)))


def sound_moments(readings: Float64Array) -> Float64Array:
    """The mean and the deviation, without NaN and without faults, which statistics leave out."""
    known = np.sort(readings[~np.isnan(readings)])
    distances = np.clip(known - known[len(known) // 2], -FLOAT32_MAX, FLOAT32_MAX)
    faults = faulty_readings(distances.astype(np.float32)[:, None])
    sound = known[~faults[0]] if faults else known
    return np.array([sound.mean(), sound.std()])


def coarse_scale(mean: float, deviation: float) -> tuple[float, float]:
    """Rounded like published statistics: the mean in steps of 12.5 to 25 % of the deviation."""
    step = math.ldexp(1.0, math.frexp(deviation)[1] - 3)
    if mean != round_constant(np.array(mean)):  # a constant keeps its own rounding
        mean = round(mean / step) * step
    return mean, round(2 * deviation / step) * step / 2


def public_scale(mean: float, deviation: float, *, is_coordinate: bool) -> tuple[float, float]:
    """The mean and the deviation of an input, as a definition may hold them.

    Noise can make a deviation look larger, so a coordinate is always rounded.
    """
    reading = np.array(mean)
    if is_coordinate or is_constant(reading, np.array(deviation)):
        return float(round_constant(reading)), max(deviation, float(rounding_step(reading)))
    return mean, deviation


def round_constant(readings: Float64Array) -> Float64Array:
    fractions, exponents = np.frexp(readings)
    rounded = np.ldexp(np.rint(np.ldexp(fractions, KEPT_BITS)), exponents - KEPT_BITS)
    return np.asarray(np.clip(rounded, -FLOAT32_MAX, FLOAT32_MAX))
