"""Finds the keys that say which sensor a line is of, as `id` in `id:7,air:3`."""

from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from gossipfl.data.cells.words import name_words
from gossipfl.data.records.lines.values import Field
from gossipfl.data.records.readings import Readings

# Key -> the largest whole number that is an id. `room:21` and `sensor=512` are measurements.
KEYS: Final = {
    **dict.fromkeys(("model", "location", "room"), -1.0),
    **dict.fromkeys(("device", "sensor"), 16.0),
    **dict.fromkeys(("node", "node id", "nodeid", "device id", "sensor id", "id"), 1e15),
    **dict.fromkeys(("addr", "address", "mac", "channel"), 1e15),
}
# More senders than this are the numbers of messages.
SENDERS_MAX: Final = 100
# An id stands early in its line. The `id` of vmstat is the idle time.
PLACES_MAX: Final = 10
_words: Final = lru_cache(1024)(name_words)


class Senders:
    """by: the keys with commas between them, or None for the usual ones."""

    def __init__(self, by: str | None) -> None:
        self._order = list(KEYS) if by is None else [_words(e) for e in by.split(",") if e]
        # The first value of a usual key decides, so that the names of columns stay.
        self._is_id = {} if by is None else dict.fromkeys(self._order, True)
        self._seen: set[int] = set()

    def is_key(self, name: str) -> bool:
        return self._is_id.get(_words(name), False)

    def name_of(self, fields: Sequence[Field], sink: Readings) -> str:
        """The text before the names of a line, or ""."""
        values = {_words(each.name): each.value for each in fields}
        parts = []
        for key in filter(values.__contains__, self._order):
            value = values[key]
            if isinstance(value, bool) or not isinstance(value, str | int | float):
                continue
            if key not in self._is_id:
                self._is_id[key] = isinstance(value, str) or (
                    (0 <= value <= KEYS[key] and value % 1 == 0 and len(fields) > 1)
                    and list(values).index(key) < PLACES_MAX
                )
            if self._is_id[key]:
                parts.append(f"{value:.15g}" if isinstance(value, float) else str(value))
        name = ".".join(parts)
        if len(self._seen) < SENDERS_MAX:
            self._seen.add(hash(name))
        else:
            sink.warn(
                f"the lines name more than {SENDERS_MAX} sensors; add ?by=KEY with the keys that "
                "tell sensors apart, or ?by= if all lines are of one"
            )
        return name
