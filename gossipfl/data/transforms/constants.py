"""Rounds the constant readings of a device, such as its position, before they leave it.

Other means are rounded by their deviation. A constant has none, so it is rounded by its size.
Leaving it out would not work: without a mean, the cluster could not standardise a column that is
constant on each device, such as a machine's rated power.
"""

import math
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.cells.numbers import OFFSET_MIN
from gossipfl.data.transforms.coarse import ABSOLUTE_FLOOR, FLOAT32_MAX
from gossipfl.data.transforms.outliers import faulty_readings

# Significant bits of a rounded constant. Steps are 0.4 to 0.8 % of it: 28 km at the latitude 48.
KEPT_BITS: Final = 8
# A deviation below this share of the mean is jitter: 80 m at that latitude.
JITTER: Final = 2.0**-16
# That latitude in degrees, and in metres from the equator.
LATITUDE: Final = 48.0
NORTHING: Final = 5.3e6


def _size(readings: Float64Array, is_coordinate: Mask | bool) -> Float64Array:
    """A position near 0 is as private as any, so a coordinate has at least that latitude's size."""
    sizes = np.abs(readings)
    return np.maximum(sizes, is_coordinate * np.where(sizes < OFFSET_MIN, LATITUDE, NORTHING))


def is_constant(mean: Float64Array, deviation: Float64Array, is_coordinate: Mask | bool) -> Mask:
    return deviation <= np.maximum(JITTER * _size(mean, is_coordinate), ABSOLUTE_FLOOR)


def rounding_step(readings: Float64Array, is_coordinate: Mask | bool = False) -> Float64Array:
    """The distance between two rounded constants of this size. It is 0 for the size 0."""
    fractions, exponents = np.frexp(_size(readings, is_coordinate))
    return np.where(fractions == 0, 0.0, np.ldexp(1.0, exponents - KEPT_BITS))


def sound_moments(readings: Float64Array) -> tuple[Float64Array, Float64Array]:
    """The mean and the deviation, without NaN and without faults, which statistics leave out."""
    known = np.sort(readings[~np.isnan(readings)])
    distances = np.clip(known - known[len(known) // 2], -FLOAT32_MAX, FLOAT32_MAX)
    faults = faulty_readings(distances.astype(np.float32)[:, None])
    sound = known[~faults[0]] if faults else known
    return np.array(sound.mean()), np.array(sound.std())


def coarse_scale(mean: float, deviation: float) -> tuple[float, float]:
    """Rounded like published statistics: the mean in steps of 12.5 to 25 % of the deviation."""
    step = math.ldexp(1.0, math.frexp(deviation)[1] - 3)
    if mean != round_constant(np.array(mean)):  # a constant keeps its own rounding
        mean = round(mean / step) * step
    return mean, round(2 * deviation / step) * step / 2


def public_scale(mean: float, deviation: float, is_coordinate: bool) -> tuple[float, float]:
    """The mean and the deviation of an input, as a definition may hold them."""
    reading = np.array(mean)
    # `measure_scale` gives a constant its own size as its deviation.
    if deviation == abs(mean) or is_constant(reading, np.array(deviation), is_coordinate):
        step = float(rounding_step(reading, is_coordinate))
        return float(round_constant(reading, is_coordinate)), max(deviation, step)
    return mean, deviation


def round_constant(readings: Float64Array, is_coordinate: Mask | bool = False) -> Float64Array:
    exponents = np.frexp(_size(readings, is_coordinate))[1] - KEPT_BITS
    rounded = np.ldexp(np.rint(np.ldexp(readings, -exponents)), exponents) + 0.0  # never -0.0
    return np.asarray(np.clip(rounded, -FLOAT32_MAX, FLOAT32_MAX))
