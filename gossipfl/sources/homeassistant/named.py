"""The entities and attributes that `only=` names. They are read whatever their kind."""

from collections.abc import Iterable, Iterator, Mapping
from fnmatch import fnmatchcase

from gossipfl.common.listing import first_names
from gossipfl.common.suggestion import find_closest
from gossipfl.sources.homeassistant.connection import Message
from gossipfl.sources.homeassistant.entities import ATTRIBUTES, ENTITY_ID, USUAL
from gossipfl.sources.live.names import loose


class Named:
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
