"""Events: stretches of time in which the windows of a machine are unusual."""

import math
from collections import Counter, deque
from typing import Any, Final

import numpy as np
from attrs import Factory, define

from gossipfl.common.arrays import Float32Array, pack_floats, unpack_floats
from gossipfl.common.time_units import DAY_S
from gossipfl.tasks.window_anomalies.findings import Finding, Kind

# An event begins when NEEDED of the last SPAN windows are unusual, and ends when none is. So
# neither a bang nor the start of the machine is one.
NEEDED = 3
SPAN = 5
KEPT_S = 31 * DAY_S
EVENTS_MAX = 200
# Windows that are kept of an event, and the newest events that keep theirs, beside accepted ones.
WINDOWS_MAX = 32
SAMPLED_MAX = 8
ACCEPTED_MAX: Final = 16


@define(eq=False)
class Event:
    """since_s, newest_s: Unix times of its first and last unusual window.

    level: the highest score.  findings: the number of windows with each.
    windows: features of every `step`-th of its `count` unusual windows, by which it is accepted.
    """

    since_s: float
    newest_s: float
    level: float = 0.0
    is_over: bool = False
    is_accepted: bool = False
    count: int = 0
    step: int = 1
    findings: Counter[Finding] = Factory(Counter)
    windows: list[Float32Array] = Factory(list)

    @property
    def until_s(self) -> float | None:
        return self.newest_s if self.is_over else None

    @property
    def finding(self) -> Finding:
        """The most frequent one."""
        return self.findings.most_common(1)[0][0]

    def overlaps(self, from_s: float, until_s: float) -> bool:
        return self.since_s <= until_s and (self.until_s or math.inf) >= from_s

    def add(self, time_s: float, level: float, finding: Finding, features: Float32Array) -> None:
        self.level = max(self.level, level)
        self.newest_s = time_s
        self.findings = self.findings + Counter([finding])  # other threads read the former
        if self.count % self.step == 0:
            self.windows.append(features.copy())
        if len(self.windows) > WINDOWS_MAX:
            self.windows, self.step = self.windows[::2], 2 * self.step
        self.count += 1


def describe_accepted(events: list[Event]) -> str:
    """The answer to an owner who has called these normal."""
    learnt = sum(bool(each.windows) for each in events)
    old = len(events) - learnt
    parts = []
    if learnt:
        parts.append(
            f"{learnt} event{' counts' if learnt == 1 else 's count'} as normal from now on"
        )
    if old:
        parts.append(
            f"{old} event{' is' if old == 1 else 's are'} closed, but too old to learn from: only "
            f"the newest {SAMPLED_MAX} keep their windows. If the same comes again, accept it then"
        )
    return "; ".join(parts)


class Events:
    """known: the newest last. The list is replaced and not changed, because other threads read it.

    newest_s: Unix time of the newest window that was added.
    """

    def __init__(self, needed: int = NEEDED, span: int = SPAN) -> None:
        self._needed = needed
        self.known: list[Event] = []
        self.newest_s = -math.inf
        self._last: deque[tuple[float, float, Finding, Float32Array] | None] = deque(maxlen=span)

    @property
    def present(self) -> Event | None:
        return self.known[-1] if self.known and not self.known[-1].is_over else None

    def add(
        self, time_s: float, level: float, finding: Finding | None, features: Float32Array
    ) -> Event | None:
        """Take the next window, which has a finding if it is unusual.

        Returns the event that begins or ends with it.
        """
        event = self.present
        self.newest_s = time_s
        self._last.append(window := finding and (time_s, level, finding, features))
        unusual = [each for each in self._last if each]
        if event is None and len(unusual) >= self._needed:
            event = Event(unusual[0][0], time_s)
            for each in unusual:
                event.add(*each)
            self._keep([*self.known, event])
            return event
        if event is not None and window:
            event.add(*window)
        elif event is not None and not unusual and len(self._last) == self._last.maxlen:
            event.is_over = True
            return event
        return None

    def set_back(self, time_s: float) -> None:
        """The clock was set back to this time. Later events move with it, to stay in the past."""
        jump_s = self.newest_s - time_s
        self.newest_s = time_s
        self._last.clear()
        for event in self.known:
            if event.newest_s > time_s:
                event.since_s, event.newest_s = event.since_s - jump_s, event.newest_s - jump_s

    def accept(self, event: Event) -> None:
        """End the event, and mark it as normal."""
        if not event.is_over:
            self._last.clear()
        event.is_accepted = event.is_over = True

    def _keep(self, events: list[Event]) -> None:
        accepted = [each for each in events if each.is_accepted and each.windows][-ACCEPTED_MAX:]
        recent = [each for each in events[-EVENTS_MAX:] if each.newest_s > self.newest_s - KEPT_S]
        self.known = [each for each in events if each in accepted or each in recent]
        for each in self.known[:-SAMPLED_MAX]:
            each.windows = each.windows if each in accepted else []

    def encode(self) -> tuple[Any, ...]:
        events = [
            (
                (x.since_s, x.newest_s, x.level, x.is_over, x.is_accepted, x.count, x.step),
                [(*map(int, finding), count) for finding, count in x.findings.most_common(3)],
                pack_floats(np.array(x.windows, np.float32).ravel()),
            )
            for x in self.known
        ]
        return self.newest_s, events

    def restore(self, stored: Any, inputs: int) -> None:
        """Continue with what `encode` returned. Raises ValueError or TypeError for other values."""
        newest_s, events = stored
        found = []
        for plain, findings, windows in events:
            found.append(event := Event(*plain))
            event.findings.update({Finding(Kind(k), c, p): count for k, c, p, count in findings})
            event.windows = [*unpack_floats(windows).reshape(-1, inputs)]
        self.newest_s, self.known = float(newest_s), found
