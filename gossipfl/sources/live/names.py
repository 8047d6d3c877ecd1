"""Finds the column that a user means by a name as `only=` takes it: an entity's id, or a topic."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.machines import front_end_of, without_machine
from gossipfl.data.cells.words import Names
from gossipfl.sources.live.tracks import Track

# The domains of Home Assistant that the names of columns lack. No other first part is dropped,
# because `outdoor.temperature` is not `temperature`.
DOMAINS: Final = frozenset((
    "sensor", "binary_sensor", "switch", "input_boolean", "light", "fan", "humidifier", "number",
    "input_number", "counter", "zone", "cover", "valve", "lock", "select", "input_select", "vacuum",
    "sun", "climate", "water_heater", "weather",
))  # fmt: skip
# Domain -> the part of the column's name that has the entity's state, if it has one.
STATE_PARTS: Final = {"climate": "mode", "water_heater": "mode", "weather": "condition"}


def loose(text: str) -> str:
    """A key without case, in which blanks are underscores, and the slashes of topics are dots."""
    return text.strip().casefold().replace(" ", "_").replace("/", ".")


def find_sensor(
    given: str, columns: Iterable[str], machines: Iterable[str | None] = ()
) -> str | None:
    """The one column with this name, or None.

    columns: if they are the keys of their tracks, a topic finds them too.
    machines: names that the columns can lack.
    """
    tracks = columns if isinstance(columns, Mapping) and "/" in given else {}
    columns = list(columns)
    if exact := Names(columns).find(given):
        return exact
    keys = [loose(without_unit(each)) for each in columns]
    forms = [*spellings(loose(given))]
    short = [without_machine(form, each) for each in machines if each for form in forms]
    for form in (*forms, *short):
        if keys.count(form) == 1:
            return columns[keys.index(form)]
    return _of_topic(loose(given), [each for each in tracks.values() if isinstance(each, Track)])


def _of_topic(key: str, tracks: list[Track]) -> str | None:
    """The sensor with this topic and key, or else the only one in this topic."""
    topics = [(loose(topic), each) for each in tracks for topic in each.topics]
    found = {each.name for topic, each in topics if topic == key} or {
        each.name for topic, each in topics if each.in_rows and topic.startswith(f"{key}.")
    }
    return found.pop() if len(found) == 1 else None


def lacking_front_end(missing: Iterable[str], present: Iterable[str]) -> str:
    """What to do if missing columns are of a front end that computes no present one, or ""."""
    own = {*filter(None, map(front_end_of, present))}
    for name, version in sorted({*filter(None, map(front_end_of, missing))} - own):
        if other := dict(own).get(name):
            return f"install version {version} of the front end {name}, in place of version {other}"
        return f"add front_end={name} to the address of the signal; it needs version {version}"
    return ""


def spellings(name: str) -> Iterator[str]:
    yield name
    domain, _, rest = name.partition(".")
    if domain in DOMAINS and rest:
        entity, _, part = rest.partition(".")
        part = part or STATE_PARTS.get(domain, "")
        # Entities of two domains with the same name have the domain behind it.
        yield from (f"{head}.{part}" if part else head for head in (f"{entity}.{domain}", entity))
