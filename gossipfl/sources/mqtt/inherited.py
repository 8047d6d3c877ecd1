"""Ends the values of the previous run, by the rules that would have ended them in that run.

Many switches are not retained and report once a day, so the decoder may know nothing of them.
"""

from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Final

from gossipfl.data.records.documents.identities import Homes
from gossipfl.sources.live.driver import Inherited, Value

OFFLINE: Final = "its device is offline"
REMOVED: Final = "its description was removed"
# Seconds after the first retained messages in which the descriptions have to arrive.
DESCRIBED_S: Final = 3.0
# The parts of `Sensor.memo`: the scopes that end the value, the topics of its retained
# descriptions, `Route.related`, and `Column.probe`, which a stored memo can lack.
SCOPES, ORIGINS, RELATED, PROBE = range(4)


class Inheritance:
    """probes: see `Column.probe`, by the column's name.  homes: of the probes, by `Route.name`."""

    def __init__(self, values: Iterable[Inherited] = ()) -> None:
        self._values = [each for each in values if len(each.memo) > RELATED]
        self._latest = {each.name: each.value for each in self._values}
        self._is_checked = False
        self._due_s: float | None = None
        self.probes = {x.name: x.memo[PROBE] for x in self._values if len(x.memo) > PROBE}
        self.homes: dict[str, Homes] = {}
        for route, name, stem, serial, key in (x for x in self.probes.values() if len(x) == 5):
            self.homes.setdefault(route, {}).setdefault((name, stem), {})[serial] = key

    @property
    def related(self) -> list[str]:
        return [topic for each in self._values for topic in each.memo[RELATED]]

    def value_of(self, name: str) -> Value:
        return self._latest.get(name)

    def end_offline(self, scopes: Collection[str]) -> None:
        for each in self._values:
            if any(scope in scopes for scope in each.memo[SCOPES]):
                each.end(OFFLINE)

    def end_below(self, name: str, why: str) -> None:
        for each in self._values:
            if each.name.startswith(f"{name}."):
                each.end(why)

    def end_removed(self, now_s: float, is_described: Callable[[str], bool]) -> Iterator[str]:
        """Yields their names, once. A broker keeps no trace of a removed description."""
        self._due_s = self._due_s or now_s + DESCRIBED_S
        if now_s >= self._due_s and not self._is_checked:
            self._is_checked = True
            for each in self._values:
                if each.memo[ORIGINS] and not is_described(each.name):
                    each.end(REMOVED)
                    yield each.name

    def reconnected(self) -> None:
        self._due_s = None
