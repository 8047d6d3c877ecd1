"""Decides whether a clock that has gone back was wrong before, or is wrong now.

Rows are judged in the order of time, so one date in the next year would stop all events.
"""

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array
from gossipfl.common.time_units import DAY_S
from gossipfl.tasks.anomaly_detection.readings import SLOW
from gossipfl.tasks.live.predictions import AHEAD_S

# After a smaller step back, events wait without a note until the clock has caught up.
SET_BACK_S: Final = 2 * 3600


def is_set_back(judged_s: float, now_s: float) -> bool:
    """judged_s: Unix time of the newest row that has been judged."""
    return judged_s > now_s + SET_BACK_S


def since_return(times: Float64Array, lines: NDArray[np.int64]) -> Float64Array:
    """The Unix times that a logger has written since its clock went back, or else its last one.

    times: ascending.  lines: the place of each in its file.
    """
    is_newest_first = (np.diff(lines) < 0).sum() > len(lines) / 2
    written = times[np.argsort(-lines if is_newest_first else lines, kind="stable")]
    later = np.flatnonzero(written > written[-1] + SET_BACK_S)
    return written[later[-1] + 1 :] if len(later) else written[-1:]


def agree(written_s: float, now_s: float, judged_s: float, step_s: float) -> bool:
    """Whether the logger confirms the node's time.  written_s: Unix time of its last row.

    A logger that has gone back by more than a day may differ by a time zone.
    """
    allowed_s = AHEAD_S + SLOW * step_s
    if judged_s - written_s > DAY_S:
        allowed_s += DAY_S
    return abs(now_s - written_s) <= allowed_s


def was_ahead(times: Float64Array, written_s: float, judged_s: float) -> bool:
    """Whether the rows that are later than the last line have a wrong date.

    They have if they are the minority, and last for less time than the leap to them.
    times: those of the history.
    """
    later = times[times > written_s]
    next_s = float(later.min(initial=judged_s))
    return len(later) < len(times) / 2 and next_s - written_s > judged_s - next_s


def describe(judged_s: float, now_s: float) -> str:
    """A sentence while events wait for the clock, or ""."""
    if not is_set_back(judged_s, now_s):
        return ""
    hours = (judged_s - now_s) / 3600
    return (
        f"no new events: the clock is {hours:.0f} hours behind rows that were already judged, "
        "so set the date of this device, or delete the rows with a wrong one"
    )
