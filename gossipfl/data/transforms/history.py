"""Inputs from history: the departures of each reading from its running means.

The means decay with time and not with rows, so gaps and uneven rows need no special case. A last
input says how much history is known. It is 0 in the first row and after a long gap, and so are
all departures. The exports to C and Python have the same steps for one row.

The state after a row is f64[3 * k + 1]: the means of each of k sensors, and that last input.
"""

from collections.abc import Sequence
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.common.durations import describe_exactly
from gossipfl.common.time_units import DAY_S, HOUR_S
from gossipfl.data.recipe import STEP_MAX_S, STEP_MIN_S

# The half-lives of the means, in multiples of the shortest one, which is `Schema.history_s`.
HALF_LIVES: Final = np.array([1.0, 4.0, 16.0])
# The shortest half-life, in the usual steps from row to row. 2 and 4 do about as well.
STEPS: Final = 3
KNOWN: Final = "history is known"
_UNITS: Final = ((DAY_S, "day"), (HOUR_S, "hour"), (60, "minute"), (1, "second"))


def half_life_for(step_s: float) -> float:
    """The shortest half-life for rows that are this far apart. Its rounding hides the clock."""
    return min(max(STEPS * float(f"{step_s:.2g}"), STEP_MIN_S), STEP_MAX_S)


def history_names(sensors: Sequence[str], half_life_s: float) -> tuple[str, ...]:
    """The names of the inputs from history."""
    spans = [describe_exactly(each) for each in (half_life_s * HALF_LIVES).tolist()]
    return *(f"{name}, above its mean of {span}" for name in sensors for span in spans), KNOWN


def describe_span(half_life_s: float) -> str:
    """Such as "the last 2 minutes", for the longest half-life."""
    seconds = half_life_s * HALF_LIVES[-1]
    length, name = next((unit for unit in _UNITS if seconds >= unit[0]), _UNITS[-1])
    count = round(seconds / length)
    return f"the last {count} {name}s" if count > 1 else f"the last {name}"


def empty_state(sensors: int) -> Float64Array:
    """The state before any row."""
    return np.append(np.full(sensors * len(HALF_LIVES), np.nan), 0.0)


def advance(
    state: Float64Array, steps_s: Float64Array, readings: Float32Array, half_life_s: float
) -> Float64Array:
    """The states f64[n, 3 * k + 1] after each of these rows.

    steps_s: f64[n], the seconds since the row before. 0 moves nothing.
    readings: f32[n, k]. A missing one is NaN, and moves no mean.
    """
    decays = np.exp2(steps_s[:, None] / (-half_life_s * HALF_LIVES))
    readings = readings.repeat(len(HALF_LIVES), axis=1)
    kept = np.empty((len(readings), len(state)))
    goals = np.empty_like(kept)
    kept[:, :-1] = np.tile(decays, len(state) // len(HALF_LIVES))
    goals[:, :-1] = readings
    # The known share moves as the middle mean does, towards what the longest mean has kept.
    kept[:, -1] = decays[:, 1]
    goals[:, -1] = decays[:, 2]
    gaps = np.isnan(goals)
    # The means of a sensor begin with its first reading.
    before = np.where(np.isnan(state), goals[gaps.argmin(0), np.arange(len(state))], state)
    kept[gaps] = 1
    goals[gaps] = 0
    return _scan(before, kept, (1 - kept) * goals)


def _scan(before: Float64Array, kept: Float64Array, added: Float64Array) -> Float64Array:
    """Each row is the one before it times `kept`, plus `added`. It overwrites both.

    The rows are combined in doubling distances (Hillis and Steele 1986), which takes few calls.
    """
    added[0] += kept[0] * before
    distance = 1
    while distance < len(added):
        added[distance:] += kept[distance:] * added[:-distance]
        kept[distance:] = kept[distance:] * kept[:-distance]
        distance *= 2
    return added


def inputs_of(states: Float64Array, readings: Float32Array) -> Float32Array:
    """f32[n, 3 * k + 1] for the rows of `advance`. A missing reading has no departure."""
    inputs = states.astype(np.float32)
    inputs[:, :-1] = readings.repeat(len(HALF_LIVES), axis=1) - states[:, :-1]
    inputs[np.isnan(inputs)] = 0
    return inputs
