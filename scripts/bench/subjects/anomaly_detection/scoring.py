"""Counts false events and found faults.

- Events that are at most an hour apart count once, and so do faults.
- Healthy time is that of the judged rows, without faults, the hour before and two hours after each.
- An event is false if it lies wholly in healthy time.
- A fault is found if an event overlaps it, or the 15 minutes after it.
- Chance is the mean number of faults that the same events find when the faults are shifted in time.
"""

import statistics
from collections.abc import Iterable, Sequence
from typing import Final

import numpy as np
from attrs import astuple, frozen

from scripts.bench.subjects.anomaly_detection.logs import HOUR_S, WEEK_S, Log

SAME_EVENT_S: Final = HOUR_S
BEFORE_FAULT_S = HOUR_S
AFTER_FAULT_S = 2 * HOUR_S
LATE_S: Final = 900
# Shares of the judged time. Those near 0 and 1 are left out, because they hardly move a fault.
SHIFTS: Final = tuple((part + 0.5) / 19 for part in range(1, 18))

Stretch = tuple[float, float]  # both ends belong to it


@frozen
class Event:
    """An alarm, from the time of its first row to that of its last row."""

    since_s: float
    until_s: float
    columns: str = ""


@frozen
class Counts:
    """The result of one machine, or the sum of several.

    weeks: healthy time.  alarm_weeks: the part of it that is in alarm.
    """

    weeks: float = 0.0
    alarm_weeks: float = 0.0
    false: int = 0
    faults: int = 0
    found: int = 0
    chance: float = 0.0

    @property
    def false_a_week(self) -> float:
        return self.false / self.weeks if self.weeks else 0.0

    @property
    def alarm_percent(self) -> float:
        return 100 * self.alarm_weeks / self.weeks if self.weeks else 0.0


def total(counts: Iterable[Counts]) -> Counts:
    return Counts(*map(sum, zip(*map(astuple, counts), strict=True)))


def score(log: Log, events: Iterable[Event]) -> Counts:
    times_s = log.times_s[log.first_judged :]
    begin_s = float(times_s[0])
    span_s = float(times_s[-1] - times_s[0])
    alarms = [(max(x.since_s, begin_s), x.until_s) for x in events if x.until_s >= begin_s]
    marked = _merged((each.start_s, each.end_s) for each in log.faults)
    unhealthy = [(start - BEFORE_FAULT_S, end + AFTER_FAULT_S) for start, end in marked]
    wanted = [(start, end + LATE_S) for start, end in marked if start >= begin_s]

    def found(shift_s: float) -> int:
        moved = ((begin_s + (a - begin_s + shift_s) % span_s, b - a) for a, b in wanted)
        return sum(overlaps((start, start + length), alarms) for start, length in moved)

    is_healthy = ~_covered(times_s, unhealthy)
    row_weeks = log.step_s / WEEK_S
    return Counts(
        weeks=int(is_healthy.sum()) * row_weeks,
        alarm_weeks=int((is_healthy & _covered(times_s, alarms)).sum()) * row_weeks,
        false=sum(not overlaps(each, unhealthy) for each in _merged(alarms)),
        faults=len(wanted),
        found=found(0),
        chance=statistics.fmean(found(share * span_s) for share in SHIFTS),
    )


def overlaps(stretch: Stretch, others: Sequence[Stretch]) -> bool:
    return any(start <= stretch[1] and stretch[0] <= end for start, end in others)


def _merged(stretches: Iterable[Stretch]) -> list[Stretch]:
    found: list[Stretch] = []
    for start, end in sorted(stretches):
        if found and start - found[-1][1] <= SAME_EVENT_S:
            found[-1] = found[-1][0], max(found[-1][1], end)
        else:
            found.append((start, end))
    return found


def _covered(times_s: np.ndarray, stretches: Iterable[Stretch]) -> np.ndarray:
    is_inside = np.zeros(len(times_s), bool)
    for start, end in stretches:
        is_inside[np.searchsorted(times_s, start) : np.searchsorted(times_s, end, "right")] = True
    return is_inside
