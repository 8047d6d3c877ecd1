"""Keeps a target out of the present rows if its message is stamped with another time.

The stamp is believed, unless the other sensors have the same delay, or its sender's clock is wrong.
"""

import math
from collections import deque
from collections.abc import Callable, Sequence
from typing import Final

from attrs import define

from gossipfl.common.durations import describe_exactly
from gossipfl.common.time_units import HOUR_S
from gossipfl.sources.live.feed import Notice
from gossipfl.sources.live.listener import Listener
from gossipfl.sources.live.names import find_sensor
from gossipfl.sources.live.tracks import Track

# Seconds that a message can take without being late, unless a row is longer.
DELAY_S: Final = 10.0
ZONE_OFFSET_MAX_S: Final = 14 * HOUR_S
# The delay of a wrong clock can change by this, because some stamps have only minutes.
SPREAD_S: Final = 60.0
# An analyser is late by a few of its cycles. A steady delay of more cycles is a slow clock.
CYCLES_MAX: Final = 10
# A result is seldom corrected more often. Further values with one stamp show a stopped clock.
CORRECTIONS_MAX: Final = 2
WAITING_MAX: Final = 10_000
# The column, the Unix time that it is for, and the value. None cancels the result.
LateValue = tuple[str, float, float | str | None]


@define
class _Streak:
    """A sender's messages with the delay or the stamp of the first.  changes: of `latest`."""

    delay_s: float
    stamp_s: float
    latest: object
    changes: int = 0


def _stamp_s(track: Track) -> float:
    return round((track.at_s or 0.0) - track.delay_s, 3)


class LateValues:
    """Collects them for the jobs of one machine.

    expected: the names of targets, also before a job runs.
    unclaimed: the values for these while no job does. The recorder empties it.
    """

    def __init__(self, listener: Listener, targets: Sequence[str]) -> None:
        self.unclaimed: deque[LateValue] = deque(maxlen=WAITING_MAX)
        self.expected = [*targets]
        self._listener = listener
        self._targets: dict[str, Callable[[], Sequence[str]]] = {}
        self._waiting: dict[str, deque[LateValue]] = {}
        self._reported: set[tuple[str, bool]] = set()
        self._streaks: dict[str, _Streak] = {}
        self._late_s: float | None = None  # the stamp of the latest late target
        listener.subscribers.append(self._examine)

    def follow(self, task: str, targets: Callable[[], Sequence[str]]) -> None:
        """targets: returns the recorded names of a job's targets."""
        self._targets[task] = targets
        self._waiting.setdefault(task, deque(maxlen=WAITING_MAX))

    def take(self, task: str) -> list[LateValue]:
        """Those since the last call, with the names of the job's targets."""
        targets = self._targets[task]()
        values = [value for value in self._waiting[task] if value[0] in targets]
        self._waiting[task].clear()
        return values

    def _examine(self, track: Track) -> None:
        if (track.value is None and not track.is_invalid) or track.at_s is None:
            return
        if not track.delay_s:
            track.lag_s = 0.0
            return
        track.is_late = _stamp_s(track) == self._late_s
        claims = [
            (self._waiting[task], name)
            for task, targets in self._targets.items()
            for name in targets()
            if self._means(name, track)
        ]
        if not claims and any(self._means(name, track) for name in self.expected):
            claims = [(self.unclaimed, track.name)]
        if not claims:
            return
        prompt_s = max(DELAY_S, self._listener.row_s)
        if track.delay_s - self._usual_delay_s(track) <= prompt_s:
            return
        is_known = track.lag_s and abs(track.delay_s - track.lag_s) <= SPREAD_S
        is_wrong = self._shows_wrong_clock(track, track.at_s) or is_known
        track.lag_s = track.delay_s if is_wrong and not track.is_sample else 0.0
        track.is_late = not track.lag_s
        self._report_once(track)
        if not track.is_late:
            return
        # The rest of its message, such as a laboratory's status, is no present reading either.
        self._late_s = _stamp_s(track)
        for other in self._listener.table:
            other.is_late |= _stamp_s(other) == self._late_s and other.delay_s > prompt_s
        value = None if track.is_invalid else track.value
        value = value if value is None or isinstance(value, str) else float(value)
        for queue, name in claims:
            queue.append((name, self._late_s, value))

    def _shows_wrong_clock(self, track: Track, now_s: float) -> bool:
        stamp_s = _stamp_s(track)
        message = stamp_s, track.value
        streak = self._streaks.get(track.name)
        is_steady = streak is not None and abs(track.delay_s - streak.delay_s) <= DELAY_S
        if streak is None or not (is_steady or stamp_s == streak.stamp_s):
            streak = self._streaks[track.name] = _Streak(track.delay_s, stamp_s, message)
        streak.changes += message != streak.latest
        streak.latest = message
        lasted_s = now_s - (streak.stamp_s + streak.delay_s)
        if lasted_s <= 2 * DELAY_S:  # the results of one batch look like either
            return False
        if not is_steady:
            return streak.changes > CORRECTIONS_MAX
        is_whole_hours = abs(math.remainder(track.delay_s, HOUR_S)) <= DELAY_S
        is_zone = is_whole_hours and track.delay_s <= ZONE_OFFSET_MAX_S + DELAY_S
        return is_zone or track.delay_s > CYCLES_MAX * lasted_s / streak.changes

    def _report_once(self, track: Track) -> None:
        if (track.name, track.is_late) in self._reported:
            return
        self._reported.add((track.name, track.is_late))
        stamped = f"stamped {describe_exactly(round(track.delay_s))} before its arrival"
        if track.is_late:
            sentence = (
                f"{track.name} is {stamped}, so it labels the row of that time; if it is a "
                "present value, correct its sender's clock or time zone"
            )
        else:
            sentence = (
                f"{track.name} is always {stamped}, as by a wrong clock, so it counts by arrival; "
                "if it is a result for that earlier time, name the time sampled_at"
            )
        self._listener.on_notice(Notice("warning", "", sentence))

    def _means(self, name: str, track: Track) -> bool:
        return find_sensor(name, {track.name: track}, [self._listener.machine]) is not None

    def _usual_delay_s(self, target: Track) -> float:
        """That of the busiest other sensor. If all clocks are wrong alike, nothing is late."""
        others = (each for each in self._listener.table if each.in_rows and each is not target)
        busiest = max(others, key=lambda track: track.readings, default=None)
        if busiest is None or abs(busiest.delay_s - target.delay_s) > DELAY_S:
            return 0.0
        return busiest.delay_s
