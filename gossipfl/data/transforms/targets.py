"""Scales values to mean 0 and deviation 1 for training, and back to their unit.

Squared errors and their gradients depend on the unit. Without scaling, a learning rate for °C
would be a million times too high for Pa.

The scale is signed with the schema, and a release is converted to it.
"""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.transforms.coarse import RELATIVE_FLOOR
from gossipfl.data.transforms.constants import round_constant
from gossipfl.data.transforms.outliers import faulty_readings
from gossipfl.data.transforms.steps import (
    Apply,
    Steps,
)

TargetScale = tuple[tuple[float, float], ...]
"""(mean, deviation) of each value. Empty if models learn the values themselves."""

# Values beyond this number of deviations are faults, if rows may not be compared.
VALUE_MAX: Final = 10.0
# Nearly equal values can be the rare runs of a machine. Screening judges them by their inputs.
CODE_WIDTH: Final = 0.0


def measure_scale(targets: Float32Array) -> TargetScale:
    """The scale of values f32[n, k], n >= 1. Faults, such as one 3e9 among 21 °C, are ignored."""
    faults = faulty_readings(targets, CODE_WIDTH)
    return tuple(
        _scale_of(column[~faults[place]] if place in faults else column)
        for place, column in enumerate(targets.astype(np.float64).T)
    )


def _scale_of(values: Float64Array) -> tuple[float, float]:
    mean = float(values.mean())
    deviation = float(values.std())
    if deviation <= abs(mean) * RELATIVE_FLOOR:
        mean = float(round_constant(np.array(mean)))  # all members get a definition's scales
        # The value can vary on other nodes. A scale that is too large slows down training, one
        # that is too small prevents it.
        deviation = abs(mean) or 1.0
    return mean, deviation


def learnt_values(
    scale: TargetScale,
    targets: Float32Array,
    *,
    independent: bool = False,
    reach: float = VALUE_MAX,
) -> Float32Array:
    """Values f32[n, k] at this scale. A fault becomes the nearest valid value.

    One target that is a million deviations away would otherwise dominate its whole batch.
    independent: faults are recognised by their distance alone, and not by the other rows.
    reach: that distance, in deviations.
    """
    means, deviations = _columns(scale)
    found: Float32Array = ((targets - means.astype(np.float64)) / deviations).astype(np.float32)
    if independent:
        return np.clip(found, -reach, reach)
    for place, faults in faulty_readings(targets, CODE_WIDTH).items():
        sound = found[~faults, place]
        found[:, place] = np.clip(found[:, place], sound.min(), sound.max())
    return found


def from_scale(scale: TargetScale, outputs: Float32Array) -> Float32Array:
    """Model outputs in the unit of the values.

    Product and sum are rounded to float32 separately, as in exported C code.
    """
    if not scale:
        return outputs
    means, deviations = _columns(scale)
    found: Float32Array = outputs * deviations + means
    return found


def unit_steps(scale: TargetScale) -> Steps:
    """The same as `from_scale`, for exported models."""
    return (
        tuple(map(Apply, ("multiply", "add"), _columns(scale)[::-1], strict=False)) if scale else ()
    )


def deviations_of(scale: TargetScale, values: int) -> Float64Array:
    """f64[k]: the difference, in the unit of each value, for a difference of 1 in the model's
    output.
    """
    return _columns(scale)[1].astype(np.float64) if scale else np.ones(values)


def _columns(scale: TargetScale) -> tuple[Float32Array, Float32Array]:
    columns = np.array(scale, np.float32).T
    return columns[0], columns[1]  # to unpack an array costs an exception
