"""The function that exported Python programs have for a model with history."""

from typing import Any

import numpy as np

from gossipfl.data.transforms.history import advance, empty_state, inputs_of


def predict_at(
    time_s: float,
    readings: Any,
    state: dict[str, Any],
    *,
    network: Any,
    sensors: Any,
    half_life_s: float,
) -> Any:
    """The answer for one row, with the running means of the earlier calls.

    time_s: seconds since any start. An older or repeated time moves nothing. One that is more than
        a day older begins anew, because the clock was wrong.
    state: an empty dict at first, one for each machine. It can be stored as JSON.
    """
    if not np.isfinite(time_s):
        raise ValueError(f"a time is a number of seconds, not {time_s}")
    row = np.asarray(readings, np.float64).reshape(1, -1)
    sensed = np.full((1, len(sensors)), np.nan, np.float32)
    for sensor, (place, offset, codes) in enumerate(sensors):
        reading = np.float32(row[0, place] - offset)
        if np.isfinite(reading) and reading not in codes:
            sensed[0, sensor] = reading
    if time_s < state.get("time_s", time_s) - 86_400:
        state.clear()
    step_s = max(float(time_s) - state.get("time_s", -np.inf), 0.0)
    before = np.array(state.get("means", empty_state(len(sensors))), np.float64)
    after = advance(before, np.array([step_s]), sensed, half_life_s)
    answer = network(row, inputs_of(after, sensed))[0]
    if step_s:
        state.update(time_s=float(time_s), means=after[0].tolist())
    return answer
