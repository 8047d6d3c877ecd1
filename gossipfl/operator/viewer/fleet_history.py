"""What has happened in the fleet, from the events of the viewer."""

from collections import deque
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossipfl.errors import StateError
from gossipfl.fleet.notes.notes import Note, write_notes
from gossipfl.runtime.event_reader import EventReader, day_of
from gossipfl.runtime.observer import Event

EVENTS_MAX: Final = 20_000
# Events about a device. All others are about the viewer itself.
FLEET_EVENTS: Final = frozenset({
    "member.joined", "member.died", "member.revived", "fleet.problem", "fleet.recovered",
    "link.revoked", "alarm.began", "alarm.quiet", "alarm.ended", "alarm.acknowledged",
    "silence.began", "silence.ended", "fleet.release",
})  # fmt: skip


class History:
    """A sink of the observer, which keeps the events about devices."""

    def __init__(self, log: Path) -> None:
        """log: the event log of earlier runs."""
        self._events: deque[Event] = deque(maxlen=EVENTS_MAX)
        with suppress(StateError):  # the first run
            for event in EventReader(log).read():
                self(event)

    def __call__(self, event: Event) -> None:
        if event["event"] in FLEET_EVENTS:
            self._events.append(event)

    def notes(self, *names: str) -> list[Note]:
        """Those about these devices, machines and their cluster, or all. The newest is last."""
        chosen = (each for each in self._events if not names or each.get("peer") in (None, *names))
        return write_notes(chosen, day_of)
