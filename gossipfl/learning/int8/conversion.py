"""Converts a model that was trained with rounding to 8-bit integers."""

import math
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.kernels import layout
from gossipfl.kernels.reference.fake_quantisation import step_of, weight_codes
from gossipfl.learning.int8.float_runtimes import exact_in_floats
from gossipfl.learning.int8.inference import SHIFT_MAX, SUM_MAX, Int8Model
from gossipfl.learning.int8.stages import Stage, stages_of
from gossipfl.learning.models.layers import FakeQuantise
from gossipfl.learning.models.sequential import Sequential


def to_int8(spec: Sequential, parameters: Float32Array) -> Int8Model:
    """The 8-bit model for finite parameters f32[d].

    Raises ConfigError if the model was not trained for int8.
    """
    stages = stages_of(spec)
    tensors = spec.layer_tensors(parameters)
    exponents = [
        step_of(tensors[place][0][0], layer.signed)
        for place, layer in enumerate(spec.layers)
        if isinstance(layer, FakeQuantise)
    ]
    steps = iter(exponents)
    step = next(steps)
    arrays: dict[str, NDArray[Any]] = {"step": np.array([step], "<f4")}
    for number, stage in enumerate(stages.stages):
        if not stage.computes:
            continue
        sums = _sums(arrays, number, stage, float(step), tensors[stage.place])
        if stage.codes is None:
            least = np.finfo(np.float32).tiny
            arrays[f"steps{number}"] = np.maximum(sums, least).astype("<f4")
        else:
            step = next(steps)
            factors = exact_in_floats(sums / float(step), stage.codes)
            multipliers, shifts = rescaling(factors)
            arrays[f"multipliers{number}"] = multipliers
            arrays[f"shifts{number}"] = shifts
    return Int8Model(spec, arrays)


def _sums(
    arrays: dict[str, NDArray[Any]],
    number: int,
    stage: Stage,
    step: float,
    own: tuple[Float32Array, ...],
) -> Float64Array:
    """Add the arrays of a stage. Returns the value of one unit of its sums, f64[steps]."""
    if stage.kind == layout.AVERAGE_POOL:
        return np.array([step / math.prod(stage.kernel)])
    weights, biases, steps = weight_codes(own[0].reshape(-1, stage.taps), own[1], np.float32(step))
    arrays[f"weights{number}"] = weights.astype("i1")
    arrays[f"biases{number}"] = biases.astype("<i4")
    worth: Float64Array = step * steps.astype(np.float64)
    return worth


def rescaling(factors: Float64Array) -> tuple[NDArray[np.int32], NDArray[np.uint8]]:
    """(multipliers, shifts) such that multiplier / 2**shift equals the factor to 2**-31 of it.

    factors: f64, above 0. Extreme factors, which give only 0 or only the largest code, are
    clipped.
    """
    fractions, exponents = np.frexp(factors)
    multipliers = np.rint(fractions * 2.0**31).astype(np.int64)
    exponents = exponents + (multipliers > SUM_MAX)
    multipliers = np.where(multipliers > SUM_MAX, 2**30, multipliers)
    shifts = 31 - exponents.astype(np.int64)
    multipliers = np.where(shifts < 1, SUM_MAX, np.where(shifts > SHIFT_MAX, 0, multipliers))
    return multipliers.astype("<i4"), np.clip(shifts, 1, SHIFT_MAX).astype("u1")
