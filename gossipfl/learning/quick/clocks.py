"""A clock is two inputs, a sine and a cosine. An evening is a range of neither, but of its phase.

A ReLU of both inputs is a bump on an arc of the circle. Two bumps for each knot make a curve that
is straight between the knots.
"""

import math
from collections.abc import Sequence
from functools import cache
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array

# The steps of a period, which are hours for a day.
PHASES: Final = 24
PHASE_KNOTS: Final = np.arange(-1.0, PHASES + 1)
_STEP: Final = 2 * math.pi / PHASES


def phases_of(sines: Float32Array, cosines: Float32Array) -> Float64Array:
    """From -0.5 on, so that rounding cannot move a full hour to the other end."""
    phases: Float64Array = (
        np.arctan2(sines, cosines, dtype=np.float64) / _STEP + 0.5
    ) % PHASES - 0.5
    return phases


def with_phases(readings: Float32Array, clocks: Sequence[int]) -> Float32Array:
    """f32[n, width] with the phase in place of each of these sines, and 0 for its cosine."""
    if not clocks:
        return readings
    readings = readings.copy()
    for sine in clocks:
        readings[:, sine] = phases_of(readings[:, sine], readings[:, sine + 1])
        readings[:, sine + 1] = 0
    return readings


def as_bumps(heights: Float64Array) -> tuple[Float64Array, Float64Array, Float64Array]:
    """Weights f64[u, 2], biases f64[u] and heads f64[u, outputs] of ReLUs of sine and cosine.

    heights: f64[PHASES, outputs] at the knots. Where they are 0, there are no units.
    """
    weights, biases, mixing = _bumps()
    heads = mixing @ heights
    is_used = heads.any(1)
    return weights[is_used], biases[is_used], heads[is_used]


@cache
def _bumps() -> tuple[Float64Array, Float64Array, Float64Array]:
    """A wide one around each knot, and a narrow one that corrects the middle of each step."""
    centres = _STEP * np.concatenate([np.arange(PHASES), np.arange(PHASES) + 0.5])
    wide = math.cos(_STEP)
    narrow = math.cos(_STEP / 2)
    knots = np.eye(PHASES)
    excess = (narrow - wide) / (1 - wide) - 0.5
    middles = -excess * (knots + np.roll(knots, 1, axis=1))
    mixing = np.concatenate([knots / (1 - wide), middles / (1 - narrow)])
    weights = np.column_stack([np.sin(centres), np.cos(centres)])
    return weights, -np.repeat([wide, narrow], PHASES), mixing
