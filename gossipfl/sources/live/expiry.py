"""Decides for how long a reading is valid, from the readings before it.

`data/resampling/expiry.py` decides the same for files, where the later readings are known too.
"""

import math
from collections import deque
from itertools import pairwise
from typing import Final

from attrs import define, field

from gossipfl.common.time_units import DAY_S
from gossipfl.data.resampling.expiry import HOLD_S, READINGS_MIN, STANDBY

# Readings that follow each other more quickly are one report. Zigbee2MQTT sends a message for each
# value of a sensor, and repeats the others in it.
BURST_S: Final = 0.5
# No value expires sooner. Networks and busy computers delay messages by seconds.
VALID_MIN_S: Final = 10.0
# Validity until a sensor's pauses are known: after a day, or after this number of reports.
FIRST_S = 2 * 3600.0
REPORTS_KNOWN = 1000
# Regular gaps that show a timer. A sensor that reports changes also looks regular for a few
# reports while its value moves, but sensors with batteries never report as often as `FAST_S`.
# It lies between the usual intervals, so that jitter decides nothing.
GAPS = 20
FAST_S = 7.0
# Seconds by which the gaps of any timer can differ. Its readings must span as many.
JITTER_S: Final = 2.0
# The share of a timer's gaps that are regular.
REGULAR_MIN: Final = 0.75
# Gaps of a timer, and longest pauses of other sensors, after which a value expires.
TIMER_GAPS = 3
PAUSES = 2
# Pauses were failures if regular reports have lasted this many times as long since.
OUTLASTS: Final = 10


def has_fallen_to_zero(recent: deque[float]) -> bool:
    last = [*recent][-4:]
    return len(last) == 4 and last[-1] < STANDBY * min(last[:-1]) and min(recent) >= 0


@define
class Pace:
    """When one sensor has reported.

    report_s: time of the latest report, or None if the gap until the next one says nothing.
    pauses: day since 1970 -> the longest gap that ended on it, for the last week.
    observed_s: sum of all gaps.
    timed_s: sum of the latest gaps, as far as they are alike.
    has_rested: whether it has ever fallen to 0, paused, and come back.
    """

    report_s: float | None = None
    gaps: deque[float] = field(factory=lambda: deque(maxlen=GAPS))
    pauses: dict[int, float] = field(factory=dict)
    readings: int = 0
    reports: int = 0
    observed_s: float = 0.0
    timed_s: float = 0.0
    has_rested: bool = False

    def note(self, now_s: float, valid_s: float) -> None:
        """A reading has arrived.  valid_s: for how long the previous one was valid."""
        self.readings += 1
        if self.report_s is None:
            self.report_s = now_s
        gap = now_s - self.report_s
        if gap < BURST_S:
            return
        # A failure must not hide the next one, so it only doubles the validity. Two long gaps in
        # a row are no failure, but a slower pace.
        is_slower = bool(self.gaps) and self.gaps[-1] > gap / 4
        pause = min(gap, max(valid_s, FIRST_S * is_slower))
        day = int(now_s // DAY_S)
        is_alike = bool(self.gaps) and abs(gap - self.gaps[-1]) <= max(gap / 4, FAST_S)
        self.timed_s = self.timed_s + gap if is_alike else 0.0
        if self.timed_s > OUTLASTS * self._longest_s:
            self.pauses.clear()
        if day not in self.pauses:
            self.pauses = {each: own for each, own in self.pauses.items() if 0 < day - each <= 7}
        self.pauses[day] = max(pause, self.pauses.get(day, 0.0))
        self.gaps.append(gap)
        self.report_s = now_s
        self.reports = self.reports + 1
        self.observed_s += pause

    def _timer_s(self) -> float | None:
        """The interval of the timer that sends the readings, or None if there seems to be none."""
        if self.readings < READINGS_MIN or len(self.gaps) < 2 or sum(self.gaps) < JITTER_S:
            return None
        usual = sorted(self.gaps)[(len(self.gaps) - 1) // 2]
        # Of a sensor with several readings a second, each gap holds more than one.
        needed = GAPS if usual >= FAST_S else READINGS_MIN - 1 if usual > JITTER_S else 0
        if len(self.gaps) < needed:
            return None
        if self.gaps[-1] > max(TIMER_GAPS * usual, VALID_MIN_S):
            return None
        # A lost message doubles a gap.
        errors = (min(abs(gap - usual), abs(gap - 2 * usual)) for gap in self.gaps)
        regular = sum(error <= max(usual / 3, JITTER_S) for error in errors)
        return usual if regular >= REGULAR_MIN * len(self.gaps) else None

    def valid_s(self, recent: deque[float], *, is_state: bool, stops: bool | None) -> float:
        """Seconds for which the latest reading is valid.

        recent: the latest values.  stops: see `stops_when_off`.
        """
        timer_s = self._timer_s()
        if is_state:
            # A compressor can switch regularly too, but only a timer repeats most states.
            repeats = sum(a == b for a, b in pairwise(recent))
            if timer_s is None or 2 * repeats < len(recent):
                return math.inf
        elif (self.has_rested if stops is None else stops) and has_fallen_to_zero(recent):
            # A plug reports each second while its machine runs, and then one 0. A thermometer
            # whose battery dies does the same, so the readings alone do not show a rest.
            return HOLD_S
        valid_s = max(TIMER_GAPS * (timer_s or 0.0), VALID_MIN_S)
        if timer_s is None or self._longest_s > 0.9 * valid_s:  # more than a late or lost message
            valid_s = max(PAUSES * self._longest_s, valid_s)
        if timer_s is None:
            is_sure = self.observed_s >= DAY_S or self.reports >= REPORTS_KNOWN
        else:  # A state also looks timed while it is sent along with a number that moves.
            is_sure = not is_state or timer_s < FAST_S
        return min(valid_s if is_sure else max(valid_s, FIRST_S), HOLD_S)

    @property
    def _longest_s(self) -> float:
        return max(self.pauses.values(), default=0.0)
