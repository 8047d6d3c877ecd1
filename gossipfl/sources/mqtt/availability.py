"""Follows the topics in which described entities say whether they are available."""

from collections.abc import Callable, Sequence
from typing import Final

from gossipfl.sources.mqtt.payloads import PAYLOAD_BYTES_MAX, read_text
from gossipfl.sources.mqtt.route import Availability

ENTRIES_MAX: Final = 2000
# Different ways to read one topic, and groups with one scope.
_WAYS_MAX: Final = 64


class Availabilities:
    """Passes the status of each scope on, and that of the groups which it belongs to."""

    def __init__(self, set_online: Callable[[str, bool], None]) -> None:
        self._set_online = set_online
        self._topics: dict[str, dict[Availability, str]] = {}
        self._groups: dict[str, dict[str, tuple[str, Sequence[str]]]] = {}
        self._states: dict[str, bool] = {}

    def __contains__(self, topic: str) -> bool:
        return topic in self._topics

    def has_only_status(self, topic: str) -> bool:
        return topic in self._topics and not any(each.has_values for each in self._topics[topic])

    def scope_of(self, entry: Availability) -> str:
        """The scope whose status an entry reports, or "" if it has not been added."""
        return self._topics.get(entry.topic, {}).get(entry, "")

    def add(self, entry: Availability) -> bool:
        """False beyond the limits."""
        ways = self._topics.get(entry.topic, {})
        if len(ways) >= _WAYS_MAX or (not ways and len(self._topics) >= ENTRIES_MAX):
            return False
        # No topic has a #, so this scope is not that of the topics below this one.
        is_first = not ways and not entry.has_values
        self._topics[entry.topic] = ways
        ways[entry] = entry.topic if is_first else f"{entry.topic}#{len(ways)}"
        return True

    def combine(self, mode: str, scopes: Sequence[str]) -> Sequence[str]:
        """The scopes of which none must be offline.  mode: `all`, `any` or `latest`."""
        if mode == "all" or len(scopes) < 2 or len(self._groups) >= ENTRIES_MAX:
            return scopes
        group = "#".join([mode, *scopes])
        for scope in scopes:
            groups = self._groups.setdefault(scope, {})
            if group not in groups and len(groups) >= ENTRIES_MAX:
                return scopes
            groups[group] = mode, scopes
        return [group]

    def take(self, topic: str, payload: bytes) -> None:
        text = read_text(payload[:PAYLOAD_BYTES_MAX]) or ""
        for entry, scope in self._topics[topic].items():
            word = entry.template.render(text).lower()
            if word in (entry.online, entry.offline):
                self.set_online(scope, word == entry.online)

    def set_online(self, scope: str, is_online: bool) -> None:
        self._set_online(scope, is_online)
        if scope in self._groups:
            self._states[scope] = is_online
            for group, (mode, scopes) in self._groups[scope].items():
                is_any = mode == "any" and any(map(self._states.get, scopes))
                self._set_online(group, is_online or is_any)

    def forget_states(self) -> None:
        self._states.clear()
