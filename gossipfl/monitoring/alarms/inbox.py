"""Keeps the readings that arrive between two sets of limits, as when the model has been loaded."""

from collections import deque
from typing import Final

import trio

from gossipfl.sources.live.driver import Value
from gossipfl.sources.live.listener import Listener
from gossipfl.sources.live.tracks import Track

# Readings of one sensor that wait to be judged. The oldest are dropped.
WAITING_MAX: Final = 10_000

Reading = tuple[float, Value]


class Inbox:
    """A subscriber that stays with its listener.

    idle: the sensors that no rule watches, although their type is known.
    has_dropped: the sensors that have had more than WAITING_MAX readings between two looks.
    """

    def __init__(self) -> None:
        self.waiting: dict[Track, deque[Reading]] = {}
        self.idle: set[Track] = set()
        self.has_dropped: set[str] = set()
        self.news = trio.Event()

    @classmethod
    def of(cls, listener: Listener) -> Inbox:
        found = next((each for each in listener.subscribers if isinstance(each, cls)), None)
        if found is None:
            listener.subscribers.append(found := cls())
        return found

    def __call__(self, track: Track) -> None:
        if track in self.idle or track.at_s is None:
            return
        if (own := self.waiting.get(track)) is None:
            own = self.waiting[track] = deque(maxlen=WAITING_MAX)
        if len(own) == WAITING_MAX:
            self.has_dropped.add(track.name)
        own.append((track.at_s, track.value))
        self.news.set()

    def take(self) -> dict[Track, deque[Reading]]:
        """The readings since the last call. It replaces `news`."""
        waiting, self.waiting, self.news = self.waiting, {}, trio.Event()
        return waiting
