"""Keeps a target out of the present rows if its message is stamped with another time.

A wrong clock or time zone delays all messages alike, whereas a laboratory's delays vary. So a
sender that lags steadily counts by arrival.
"""

from collections import deque
from collections.abc import Callable, Sequence
from typing import Final

from attrs import define

from gossipfl.common.durations import describe_exactly
from gossipfl.sources.live.feed import Notice
from gossipfl.sources.live.listener import Listener
from gossipfl.sources.live.names import find_sensor
from gossipfl.sources.live.tracks import Track

# Seconds that a message can take without being late, unless a row is longer.
DELAY_S: Final = 10.0
# Messages with the same delay that show a wrong clock.
STEADY_MESSAGES: Final = 3
# Seconds by which these delays can differ if rows are as long. Some stamps have only minutes.
SPREAD_MAX_S: Final = 60.0
WAITING_MAX: Final = 10_000
# The column, the Unix time that it is for, and the value. None cancels the result.
LateValue = tuple[str, float, float | str | None]


@define
class _Streak:
    """The latest messages of a sender, as far as they have the delay of the first of them."""

    delay_s: float
    since_s: float
    messages: int = 0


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
            self._streaks.pop(track.name, None)
            return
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
        self._follow_clock(track, track.at_s, prompt_s)
        if track.delay_s - self._usual_delay_s(track) <= prompt_s:
            return
        delay_s = track.delay_s - track.lag_s
        allowed_s = max(prompt_s, SPREAD_MAX_S) if track.lag_s else prompt_s
        track.is_late = delay_s > allowed_s
        self._report_once(track)
        if not track.is_late:
            return
        value = None if track.is_invalid else track.value
        value = value if value is None or isinstance(value, str) else float(value)
        for queue, name in claims:
            queue.append((name, round(track.at_s - delay_s, 3), value))

    def _follow_clock(self, track: Track, now_s: float, prompt_s: float) -> None:
        """Updates `track.lag_s`.  prompt_s: the longest delay that is not late."""
        spread_s = min(prompt_s, SPREAD_MAX_S)
        streak = self._streaks.get(track.name)
        if streak is None or abs(track.delay_s - streak.delay_s) > spread_s:
            streak = self._streaks[track.name] = _Streak(track.delay_s, now_s)
        streak.messages += 1
        # Results in one batch, and repetitions of one result, have similar delays for a moment.
        has_lasted = now_s - streak.since_s > 2 * spread_s
        if track.is_sample:
            track.lag_s = 0.0
        elif has_lasted and streak.messages >= STEADY_MESSAGES:
            track.lag_s = track.delay_s
        elif track.delay_s < track.lag_s - 2 * spread_s:  # the clock was set
            track.lag_s = 0.0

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
