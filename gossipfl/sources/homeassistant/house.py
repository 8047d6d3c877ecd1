"""The entities of one Home Assistant: names them, and reports their readings to a sink."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from fnmatch import fnmatchcase
from typing import Final

from attrs import define, evolve, field

from gossipfl.common.listing import first_names
from gossipfl.common.suggestion import find_closest
from gossipfl.data.kinds import ColumnKind
from gossipfl.sources.homeassistant.connection import Message, as_mapping, as_text
from gossipfl.sources.homeassistant.entities import (
    ATTRIBUTES,
    ENTITY_ID,
    REASONS,
    STATE,
    USUAL,
    Reading,
    is_time,
    is_word,
    kept,
    parts_of,
    read_state,
)
from gossipfl.sources.homeassistant.registry import Entry, Registry
from gossipfl.sources.live.driver import Sensor, Sink, Value
from gossipfl.sources.live.names import DOMAINS, loose

ENTITIES_MAX: Final = 20_000
_UNREGISTERED: Final = Entry()
OTHER_DOMAIN: Final = "of other domains, which ?only=ID adds"


@define
class Entity:
    """The latest state of an entity, and what has been reported of it.

    sensors: by the part of their name. Empty while the entity is not wanted, or left out.
    reason: why it is left out.
    has_other_units: whether it is known to have had another unit than now.
    has_amounts: whether its history shows that its total restarts with each state.
    """

    id: str
    state: str = ""
    attributes: Message = field(factory=dict)
    sensors: dict[str, Sensor] = field(factory=dict)
    reason: str = ""
    has_text: bool = False
    has_other_units: bool = False
    has_numbers: bool = False
    has_amounts: bool = False

    @property
    def domain(self) -> str:
        return self.id.partition(".")[0]

    def value(self, reading: Reading) -> Value:
        """A text among numbers is an error message, such as "timeout"."""
        is_text = isinstance(reading.value, str) and reading.kind != "state"
        return None if is_text and self.has_numbers else reading.value


class Names:
    """Gives entities their names without the domain. An entity keeps its name while the node runs.

    If entities of several domains would have the same column, all but a `sensor` get their domain
    behind the name: `pump.switch`. Ids have no second dot, so these names are free.
    """

    def __init__(self) -> None:
        self._domains = defaultdict[str, set[str]](set)
        self._given: dict[str, str] = {}

    def note(self, ids: Iterable[str]) -> None:
        for domain, _, name in (each.partition(".") for each in ids):
            if domain in USUAL and len(self._domains) < 2 * ENTITIES_MAX:
                self._domains[name].add(domain)

    def of(self, entity_id: str) -> str:
        if entity_id.partition(".")[0] not in DOMAINS:
            return entity_id  # the rest, as in predbat.rates, often says too little
        if entity_id not in self._given:
            domain, _, name = entity_id.partition(".")
            others = self._domains.get(name, set()) - {domain}
            rivals = [each for each in others if parts_of(each) & parts_of(domain)]
            is_taken = any(self._given.get(f"{each}.{name}") == name for each in rivals)
            is_free = not rivals or (domain == "sensor" and not is_taken)
            given = name if is_free else f"{name}.{domain}"
            if len(self._given) >= 2 * ENTITIES_MAX:
                return given
            self._given[entity_id] = given
        return self._given[entity_id]


class House:
    """It outlasts connections, because a starting server does not yet know all its entities.

    is_outdated: whether the registry has changed since it was read. New entities then wait for it,
        because they may be gossipfl's own.
    """

    def __init__(self, sink: Sink, named: Named) -> None:
        self.sink = sink
        self._names = Names()
        self.named = named
        self._doubts: dict[str, str] = {}
        self.entities: dict[str, Entity] = {}
        self.registry = Registry()
        self.is_outdated = self._is_current = False

    def pause(self) -> None:
        """A new connection begins, so the states are old until `begin`."""
        self.is_outdated = self._is_current = False

    def describe(self, registry: Registry) -> None:
        """Use this registry from now on. An empty one is a failed read, and erases nothing."""
        registry = evolve(
            registry,
            entries=registry.entries or self.registry.entries,
            degrees=registry.degrees or self.registry.degrees,
        )
        former = self.registry
        self.registry = registry
        self._names.note(registry.entries)
        for each in self.entities.values() if self._is_current else ():
            is_same = former.entries.get(each.id) == registry.entries.get(each.id)
            if not (is_same and each.sensors) or former.degrees != registry.degrees:
                self._report(each)

    def begin(self, states: list[Message]) -> None:
        """Take the states of all entities."""
        present = {as_text(each.get("entity_id")): each for each in states}
        self._names.note(present)
        self._is_current = True
        for entity_id in [*(self.entities.keys() - present.keys()), *present]:
            self.take(entity_id, present.get(entity_id, {}))
        for entity_id, sentence in () if self.registry.is_starting else self.named.doubts(present):
            self._doubts[entity_id] = sentence
            self.sink.warn(sentence)

    def take(self, entity_id: str, state: Message) -> None:
        """state: empty if the entity was removed."""
        entity = self.entities.get(entity_id)
        if not state:
            if entity is not None:
                self._end(self.entities.pop(entity_id))
            return
        if entity is None:
            if not ENTITY_ID.fullmatch(entity_id):
                return
            if len(self.entities) >= ENTITIES_MAX:
                self.sink.warn(f"only the first {ENTITIES_MAX:,} entities are read; disable some")
                return
            entity = self.entities[entity_id] = Entity(entity_id)
            self._names.note([entity_id])
        given = as_mapping(state.get("attributes"))
        entity.state = as_text(state.get("state"))
        entity.attributes = kept(given, paths := self.named.attributes(entity_id))
        doubt = self.named.lacking(entity_id, given) if paths and not entity.sensors else ""
        if entity_id in self._doubts and not doubt:
            self.sink.withdraw(self._doubts.pop(entity_id))
        elif doubt and entity.state != "unavailable":
            self.sink.warn(self._doubts.setdefault(entity_id, doubt))
        self._report(entity)

    def note_renaming(self, former_id: str, entity_id: str) -> None:
        entity = self.entities.get(former_id)
        if entity is not None and entity.sensors and ENTITY_ID.fullmatch(entity_id):
            self.sink.warn(
                f"{former_id} was renamed to {entity_id}, which is another column; if a model "
                "uses the former one, give the entity its former id"
            )

    def note_amounts(self, entity: Entity) -> None:
        entity.has_amounts = True
        self._report(entity)

    def offer_again(self) -> None:
        """Report entities that are wanted by now. Their next change can be days away."""
        for each in self.entities.values():
            if not (each.reason or each.sensors):
                self._report(each)

    def _places(self, entity: Entity) -> tuple[str, ...]:
        return (*self.registry.entries.get(entity.id, _UNREGISTERED).places, entity.id)

    def _report(self, entity: Entity) -> None:
        entry = self.registry.entries.get(entity.id)
        if entry is None and self.is_outdated and not entity.sensors:
            return
        reason = self._reason(entity, entry or _UNREGISTERED)
        readings = {}
        if not reason:
            if not self.sink.wants(self._names.of(entity.id), self._places(entity)):
                self._end(entity)
                entity.reason = ""
                return
            degrees = self.registry.degrees
            readings = read_state(entity.domain, entity.state, entity.attributes, degrees)
            reason = _note_text(entity, readings.get(STATE))
            reason = "" if self.named.has(entity.id) else reason
        if reason and reason != entity.reason:
            self._end(entity)
            self.sink.leave_out(entity.id, reason)
        entity.reason = reason
        if not reason:
            self._put(entity, readings, self._is_diagnostic(entity, entry))

    def _put(self, entity: Entity, readings: dict[str, Reading], is_diagnostic: bool) -> None:
        name = self._names.of(entity.id)
        places = self._places(entity)
        for part in entity.sensors.keys() - readings.keys():
            self.sink.put(entity.sensors[part], None)
        for part, reading in readings.items():
            value = entity.value(reading)
            sensor = entity.sensors.get(part)
            # Failed and restored states can lack the unit. Thermostats have attributes that
            # never get a value.
            if value is not None or (sensor is None and part in _main_parts(entity.domain)):
                kind: ColumnKind | None = "diagnostic" if is_diagnostic else reading.kind
                kind = "amount" if kind == "total" and entity.has_amounts else kind
                column = f"{name}.{part}" if part else name
                own = (*places[:-1], f"{entity.id}.{part}", entity.id) if part else places
                if sensor is not None and sensor.unit not in ("", reading.unit):
                    entity.has_other_units = True
                sensor = entity.sensors[part] = Sensor(
                    column, reading.unit, kind, True, own, sense=reading.sense, cycle=reading.cycle
                )
            if sensor is not None:
                self.sink.put(sensor, value)

    def _end(self, entity: Entity) -> None:
        for sensor in entity.sensors.values():
            self.sink.put(sensor, None)
        entity.sensors = {}

    def _reason(self, entity: Entity, entry: Entry) -> str:
        if entry.is_own:
            return "written by gossipfl"
        if self.named.has(entity.id):
            return ""
        if entity.domain not in DOMAINS:
            return REASONS.get(entity.domain, OTHER_DOMAIN)
        if is_time(entity.attributes):
            return "a time"
        if entry.category == "config":
            return "a setting"
        return "hidden" if entry.is_hidden else REASONS.get(entity.domain, "")

    def _is_diagnostic(self, entity: Entity, entry: Entry | None) -> bool:
        if self.named.has(entity.id):
            return False
        device_class = entity.attributes.get("device_class")
        if entry is None:  # only the registry tells a sensor's cell from the battery of a house
            return device_class in ("battery", "signal_strength", "connectivity")
        return entry.category == "diagnostic" or device_class == "signal_strength"


def _main_parts(domain: str) -> set[str]:
    return parts_of(domain).difference(ATTRIBUTES.get(domain, ()))


def _note_text(entity: Entity, reading: Reading | None) -> str:
    """Tells states from free text. Returns the reason if the entity is left out."""
    if reading is not None and reading.kind != "state":
        entity.has_numbers |= isinstance(reading.value, float)
        entity.has_text |= isinstance(reading.value, str) and not is_word(reading.value)
    return "free text" if entity.has_text and not entity.has_numbers else ""


class Named:
    """The entities and attributes that `only=` names. They are read whatever their kind."""

    def __init__(self, patterns: Iterable[str]) -> None:
        self._patterns = [loose(each) for each in patterns if each.strip()]
        # Id -> what follows it: "" for the entity itself, or the path of an attribute.
        self._parts: dict[str, list[str]] = {}
        for pattern in self._patterns:
            words = pattern.split(".", 2)
            if "*" not in pattern and ENTITY_ID.fullmatch(entity_id := ".".join(words[:2])):
                self._parts.setdefault(entity_id, []).append("".join(words[2:]))

    def has(self, entity_id: str) -> bool:
        """Whether its id is given, or its column, or a pattern for a domain that is not usual."""
        domain, _, name = entity_id.partition(".")
        if entity_id in self._parts:
            return True
        if domain in USUAL:
            return name in self._patterns
        own = (each for each in self._patterns if each.startswith(f"{domain}."))
        return any(fnmatchcase(entity_id, each) for each in own)

    def attributes(self, entity_id: str) -> list[str]:
        """The paths of those that are no columns anyway."""
        usual = ("", *ATTRIBUTES.get(entity_id.partition(".")[0], ()))
        return [each for each in self._parts.get(entity_id, ()) if each not in usual]

    def doubts(self, states: Mapping[str, Message]) -> Iterator[tuple[str, str]]:
        """(Id, warning) for each name that these states lack, or that misleads."""
        domains = {each.partition(".")[0] for each in states}
        for entity_id, parts in self._parts.items():
            domain = entity_id.partition(".")[0]
            if entity_id not in states:
                if domain in domains:  # otherwise it can be a column, such as hall.setpoint
                    yield entity_id, f"there is no entity {entity_id}; {_hint(entity_id, states)}"
                continue
            if "temperature" in parts and "setpoint" in ATTRIBUTES.get(domain, ()):
                yield (
                    "",
                    f"{entity_id}.temperature is the measured one; Home Assistant's attribute of "
                    f"this name is {entity_id}.setpoint",
                )

    def lacking(self, entity_id: str, attributes: Message) -> str:
        """A warning about the named attributes that an entity does not have, or ""."""
        known = [loose(str(each)) for each in attributes]
        usual = ("mode", "condition")
        paths = (each for each in self.attributes(entity_id) if each not in usual)
        absent = [x for x in paths if x not in known and x.partition(".")[0] not in known]
        if not absent:
            return ""
        has = first_names(known, 12) or "none"
        return f"{entity_id} has no attribute {first_names(absent, 3)} at present; it has {has}"


def _hint(entity_id: str, states: Mapping[str, Message]) -> str:
    """Compares without the domain, which would make all short ids similar."""
    domain, _, name = entity_id.partition(".")
    names = [each.partition(".")[2] for each in states if each.startswith(f"{domain}.")]
    near = find_closest(name, names, 0.7)
    if near:
        return f"did you mean '{domain}.{near[:200]}'?"
    return "check that its integration has loaded; `gossipfl data show` without only= lists all"
