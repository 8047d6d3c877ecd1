"""How many lessons a device would usually have got since its newest one."""

import math
from typing import Final

from attrs import frozen

from gossipfl.common.arrays import Float64Array

# The usual time between two lessons is the mean of this many, and at least these seconds. So two
# answers within a few minutes agree, however quickly a program teaches.
GAP_ROWS: Final = 16
GAP_MIN_S: Final = 60.0
# The rows of one call lie within these seconds.
AT_ONCE_S: Final = 1.0


@frozen
class Arrival:
    """The newest lessons that came at once, at this Unix time.  gap_s: from the ones before."""

    rows: int
    at_s: float
    gap_s: float

    def followed_by(self, rows: int, now_s: float) -> Arrival:
        return Arrival(rows, now_s, now_s - self.at_s if self.rows else 0.0)

    def age(self, now_s: float) -> float:
        """Answers between two lots of labels are half a lot old on average."""
        if not self.rows:
            return math.inf
        return max(self.rows / 2, (now_s - self.at_s) / max(self.gap_s / self.rows, GAP_MIN_S))


NO_ARRIVAL: Final = Arrival(0, 0.0, 0.0)


def age_of(
    moments: Float64Array,
    arrival: Arrival,
    *,
    started_s: float,
    now_s: float,
    newest_row_s: float | None,
    delay_s: float = 0.0,
) -> float:
    """moments: of the lessons, ascending.  newest_row_s: of any row, also without a label.
    delay_s: from the question with the newest lesson's id to its label.

    Rows from before the node's start can be a log that is played back. They also age from their
    arrival, like those without dates.
    """
    newest_s = float(moments[-1])
    if newest_s <= 0:
        return arrival.age(now_s)
    newest: list[float] = moments[-1 - GAP_ROWS :].tolist()
    recent = [moment for moment in newest if moment > 0]
    gap_s = max((newest_s - recent[0]) / max(1, len(recent) - 1), GAP_MIN_S)
    by_clock = abs(now_s - newest_s) / gap_s
    if started_s <= newest_s <= now_s + GAP_MIN_S:
        # The rows of one call have no times of their own, and can be from months.
        at_once = len(moments) - int(moments.searchsorted(newest_s - AT_ONCE_S, "right"))
        return max(by_clock, min(arrival.rows, at_once) / 2 + _count_pending(moments, delay_s))
    age = min(by_clock, arrival.age(now_s))
    if newest_row_s is None or newest_row_s >= started_s:  # it can be the time of a file's change
        return age
    return max(age, (newest_row_s - newest_s) / gap_s)


def _count_pending(moments: Float64Array, delay_s: float) -> float:
    """The questions that have followed a lesson within this delay, however short their gaps."""
    span_s = float(moments[-1] - moments[0])
    if delay_s <= AT_ONCE_S or span_s <= AT_ONCE_S:
        return 0.0
    return (delay_s - AT_ONCE_S) / span_s * (len(moments) - 1)
