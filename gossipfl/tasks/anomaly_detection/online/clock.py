"""Decides whether a clock that has gone back was wrong before, or is wrong now.

Rows are judged in the order of time, so one date in the next year would stop all events.
"""

from typing import Final

from gossipfl.common.arrays import Exact
from gossipfl.tasks.anomaly_detection.readings import SLOW
from gossipfl.tasks.live.predictions import AHEAD_S

# After a smaller step back, events wait without a note until the clock has caught up.
SET_BACK_S: Final = 2 * 3600


def is_set_back(judged_s: float, now_s: float) -> bool:
    """judged_s: Unix time of the newest row that has been judged."""
    return judged_s > now_s + SET_BACK_S


def find_present(times: Exact, judged_s: float, now_s: float, step_s: float) -> float | None:
    """The Unix time after which rows have to be judged again, or None to wait for the clock.

    The later rows had a wrong date if they are the minority, and last for less time than the leap
    to them.  times: those of the history, ascending.
    """
    is_present = times <= now_s + AHEAD_S
    if is_present.sum() <= len(times) / 2:
        return None
    last_s = min(float(times[is_present][-1]), now_s)
    next_s = float(times[~is_present].min(initial=judged_s))
    is_logging = now_s - last_s <= AHEAD_S + SLOW * step_s
    has_leapt = next_s - last_s > judged_s - next_s
    return last_s - 1 if is_logging and has_leapt else None


def describe(judged_s: float, now_s: float) -> str:
    """A sentence while events wait for the clock, or ""."""
    if not is_set_back(judged_s, now_s):
        return ""
    hours = (judged_s - now_s) / 3600
    return (
        f"no new events: the clock is {hours:.0f} hours behind rows that were already judged, "
        "so check the date of this device"
    )
