"""Receives the events of all services, for the log, the status report and live views."""

import time
from collections import Counter, deque
from collections.abc import Callable
from copy import copy
from typing import Final

_Lists = list[str] | list[str | float] | list[list[float]]
Value = str | int | float | bool | None | _Lists | dict[str, float]
Event = dict[str, Value]
Sink = Callable[[Event], None]

# Latest events that are kept in memory.
RECENT_MAX: Final = 200


class Observer:
    """Receives structured events.

    They contain only counts and summaries, never data or gradients.
    outages: the connections that the node needs and lacks now, each with a problem and an advice.
    """

    def __init__(self, *sinks: Sink, wall_clock: Callable[[], float] = time.time) -> None:
        self._sinks = sinks
        self._wall_clock = wall_clock
        self._added: Event = {}
        self.counts: Counter[str] = Counter()
        self.recent: deque[Event] = deque(maxlen=RECENT_MAX)
        self.outages: dict[str, tuple[str, str]] = {}

    def adding(self, **fields: Value) -> Observer:
        """An observer with the same sinks and counts, which adds these fields to each event."""
        found = copy(self)
        found._added = self._added | fields
        return found

    def for_task(self, name: str) -> Observer:
        """The observer of a further job. Its events name the task, and are counted apart."""
        found = self.adding(task=name)
        found.counts = Counter()
        return found

    def emit(self, event_name: str, /, **fields: Value) -> None:
        """Reports an event. `fields` are plain JSON values."""
        event: Event = {"time_s": round(self._wall_clock(), 3), "event": event_name, **fields}
        event |= self._added
        self.counts[event_name] += 1
        self.recent.append(event)
        for sink in self._sinks:
            sink(event)


def observer_for_threads(
    observer: Observer, call_soon: Callable[[Callable[[], None]], object]
) -> Observer:
    """Passes its events on to `observer`, whose sinks belong to an event loop.

    call_soon: runs a function in that loop.
    """

    def pass_on(event: Event) -> None:
        fields = {key: value for key, value in event.items() if key not in ("time_s", "event")}
        call_soon(lambda: observer.emit(str(event["event"]), **fields))

    return Observer(pass_on)
