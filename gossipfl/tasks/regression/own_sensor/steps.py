"""Makes the examples of microcontrollers/firmware/src/forecast.c from a whole log.

A linear model predicts the change over the horizon, from the recent readings and from the changes
at this time on earlier days. Readings are scaled by their typical change, so that a room and a
boiler can share one model. That file has the reasons for the constants.
"""

from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.common.time_units import DAY_S
from gossipfl.data.transforms.chip_forecast import INPUTS, ChipForecast

AHEAD = 4
DAYS = 6
MEAN_STEPS = 96
HISTORY_MAX = 2048
FLAT_STEPS = 16
LIMIT: Final = 6.0


@frozen(eq=False)
class Steps:
    """The m steps of a log that have a reading.

    rows: i64[m], the row whose reading completes each step.
    inputs: f32[m, 8].  targets: f32[m], NaN if unknown or flat. Both are in typical changes.
    typical: f64[m], in the unit of the readings; 0 if the sensor is stuck or has no target yet.
    target_rows: i64[m], the row that completes the target, where it is known.
    """

    rows: IndexArray
    inputs: Float32Array
    targets: Float32Array
    typical: Float64Array
    target_rows: IndexArray

    def output_units(self) -> Float64Array:
        """f64[m]: the change that an output of 1 predicts. It is 0 for a reading at rest."""
        signs = [INPUTS.index(each) for each in ("last step", "last change", "usual next change")]
        return np.where(self.inputs[:, signs].any(axis=1), self.typical, 0)


def history_steps(forecast: ChipForecast) -> int:
    """Number of steps that a chip keeps."""
    return min(int((DAYS + 1) * DAY_S * AHEAD // forecast.ahead_s), HISTORY_MAX)


def history_s(forecast: ChipForecast) -> float:
    return history_steps(forecast) * forecast.ahead_s / AHEAD


def make_steps(times_s: Float64Array, readings: Float64Array, forecast: ChipForecast) -> Steps:
    """times_s: ascending.  readings: plausible ones, at least one.

    Steps are at multiples of their duration, so every part of a log gives the same ones.
    """
    places = times_s / (forecast.ahead_s / AHEAD)
    # Only steps near a reading can have one. All steps would be millions after a wrong clock.
    numbers = np.unique(np.unique(np.floor(places))[:, None] - np.arange(AHEAD + 1))
    numbers = numbers[numbers >= places[0]]
    rows = np.searchsorted(places, numbers)
    is_known = (places[rows] == numbers) | (places[rows] - places[rows - 1] <= AHEAD + 1)
    numbers = numbers[is_known]
    rows = rows[is_known]
    columns = _changes(numbers, np.interp(numbers, places, readings), forecast)
    typical = _scale(columns, numbers, history_steps(forecast))
    scaled = np.clip(columns, -LIMIT, LIMIT).astype(np.float32)
    later = np.minimum(np.searchsorted(numbers, numbers + AHEAD), len(numbers) - 1)
    return Steps(rows, np.ascontiguousarray(scaled[:, :-1]), scaled[:, -1], typical, rows[later])


def _changes(numbers: Float64Array, levels: Float64Array, forecast: ChipForecast) -> Float64Array:
    """f64[m, 9]: the inputs, with the last step in place of the own trend, and the target."""
    day = int(DAY_S * AHEAD // forecast.ahead_s)
    history = history_steps(forecast)
    days = range(day, (DAYS + 1) * day, day)

    def before(steps: int) -> Float64Array:
        found = np.minimum(np.searchsorted(numbers, numbers - steps), len(numbers) - 1)
        is_kept = (numbers[found] == numbers - steps) & (steps < history)
        return np.where(is_kept, levels[found], np.nan)

    def mean(spans: list[tuple[int, int]], prior: float = 0.5) -> Float64Array:
        total = np.zeros(len(levels))
        count = np.zeros(len(levels))
        for later, earlier in spans:
            change = before(later) - before(earlier)
            total += np.nan_to_num(change)
            count += np.isfinite(change)
        return total / np.maximum(count + prior, 1)

    step = mean([(0, 1)], 0)
    later = before(-AHEAD)
    moves = np.any([abs(later - before(each - AHEAD)) > 0 for each in range(1, FLAT_STEPS + 1)], 0)
    return np.column_stack(
        [
            step,
            mean([(0, AHEAD)], 0),
            mean([(0, 1 + each) for each in range(MEAN_STEPS)]) / 4,
            step,
            mean([(each - AHEAD, each) for each in days]),
            mean([(each, each + 1) for each in days]),
            mean([(each, each + AHEAD) for each in days]),
            mean([(0, each) for each in days]) / 4,
            np.where(moves, later - levels, np.nan),
        ]
    )


def _scale(columns: Float64Array, numbers: Float64Array, history: int) -> Float64Array:
    """Scales the columns in place, a chip's history at a time. Returns the typical changes."""
    typical = np.zeros(len(numbers))
    parts = (numbers[-1:] - numbers) // history
    for places in np.split(np.arange(len(numbers)), np.flatnonzero(np.diff(parts)) + 1):
        known = places[np.isfinite(columns[places, -1])]
        step = columns[known, 0]
        change = columns[known, -1]
        if change.any():
            square = float(np.mean(change**2))
            columns[places, INPUTS.index("own trend")] *= step @ change / (step @ step + 4 * square)
            typical[places] = square**0.5
            columns[places] /= square**0.5
    return typical
