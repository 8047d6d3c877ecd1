"""Passes what one connection receives to the feeds of several machines."""

from collections.abc import Callable, Mapping, Sequence
from typing import ClassVar

from gossipfl.sources.live.driver import History, Sensor, Sink, Value


def _to_all(method: str, **fixed: object) -> Callable[..., None]:
    def forward(self: Fanout, *arguments: object, **named: object) -> None:
        for feed in self._feeds:
            getattr(feed, method)(*arguments, **named, **fixed)

    return forward


class Fanout:
    """A `Sink`. Each feed selects its own sensors."""

    connected: ClassVar = _to_all("connected")
    reveal: ClassVar = _to_all("reveal")
    miss: ClassVar = _to_all("miss")
    retire: ClassVar = _to_all("retire")
    leave_out: ClassVar = _to_all("leave_out")
    withdraw: ClassVar = _to_all("withdraw")
    # Of a common sentence, only the first feed gives notice.
    warn: ClassVar = _to_all("warn", is_common=True)
    heal: ClassVar = _to_all("heal", is_common=True)

    def __init__(self, feeds: Sequence[Sink]) -> None:
        self._feeds = feeds

    def wants(self, name: str, places: Sequence[str] = ()) -> bool:
        answers = [feed.wants(name, places) for feed in self._feeds]  # each notes what it refuses
        return any(answers)

    def uses(self, sensor: Sensor) -> bool:
        return any(feed.uses(sensor) for feed in self._feeds)

    def has(self, name: str) -> bool:
        return any(feed.has(name) for feed in self._feeds)

    def put(self, sensor: Sensor, value: Value) -> None:
        for feed in self._feeds:
            feed.put(sensor, value)

    @property
    def missing_since_s(self) -> float | None:
        times = (feed.missing_since_s for feed in self._feeds)
        return min((each for each in times if each is not None), default=None)

    async def backfill(self, past: Mapping[Sensor, History], from_s: float, until_s: float) -> None:
        """A new machine needs more history than the others."""
        for feed in self._feeds:
            if feed.missing_since_s is not None and feed.missing_since_s < until_s:
                await feed.backfill(past, from_s, until_s)
