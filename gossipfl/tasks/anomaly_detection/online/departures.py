"""Traces an event back to a column that has left its resting reading, such as a door.

A short opening is normal, so detectors notice a long one only by what follows from it: minutes
later, and in the temperature or the power.
"""

from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, stretches
from gossipfl.data.cells.wallclock import PAUSE_STEPS
from gossipfl.tasks.anomaly_detection.detectors.stays import RESTING_SHARE

# A departure explains an event if it is longer than this share of the normal ones.
LONGER_SHARE: Final = 0.9


@frozen
class Departure:
    """rows: number of the last rows in which the column was away from the reading `rest`."""

    column: int
    rows: int
    rest: float


def first_after_pause(times: Float64Array, step_s: float) -> int:
    """The place of the first row after the last pause, or 0. No departure spans a pause."""
    pauses = np.flatnonzero(np.diff(times) > PAUSE_STEPS * step_s)
    return int(pauses[-1]) + 1 if len(pauses) else 0


def find_departure(normal: Float32Array, last: Float32Array) -> Departure | None:
    """The longest unusual one that lasts until the end of the rows `last`. Both are f32[n, k]."""
    found = []
    for column, (usual, own) in enumerate(zip(normal.T, last.T, strict=True)):
        known = usual[~np.isnan(usual)]
        rest = float(np.median(known)) if len(known) else np.nan
        if not len(known) or (known == rest).mean() < RESTING_SHARE:
            continue
        # A lost reading does not end a departure, unless it is the newest one.
        latest = np.maximum.accumulate(np.where(np.isnan(own), 0, np.arange(len(own))))
        is_away = np.abs(own[[*latest[:-1], -1]] - rest) > 0
        # A column that was away all the time, such as a new setting, has not begun this event.
        rows = int(is_away[::-1].argmin())
        lengths = [end - start for start, end in stretches(known != rest)]
        if rows > (np.quantile(lengths, LONGER_SHARE) if lengths else 0):
            found.append(Departure(column, rows, rest))
    return max(found, key=lambda each: each.rows, default=None)
