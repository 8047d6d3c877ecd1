"""Finds the family of a topic. Topics of no family follow the general rules."""

import re
from collections.abc import Iterator
from functools import partial
from typing import Final

from gossipfl.common.vocabulary.kinds import names_setpoint
from gossipfl.data.readers.text.messages import COMMANDS
from gossipfl.data.records.documents.loading import load_json
from gossipfl.data.records.values import canonical_unit
from gossipfl.sources.mqtt import discovery
from gossipfl.sources.mqtt.families import energy, radio, shelly, tasmota
from gossipfl.sources.mqtt.families.zigbee import Zigbee2Mqtt
from gossipfl.sources.mqtt.route import (
    ABOUT_DEVICE,
    COMMAND,
    EVENT,
    SETTING,
    SPARKPLUG,
    SWITCH,
    Description,
    Levels,
    Route,
    Trait,
    always,
    as_object,
    as_text,
    dotted,
    left_out,
    skipped,
    status_of,
)
from gossipfl.sources.mqtt.topics import beginnings

_HOME_ASSISTANT: Final = (f"{discovery.PREFIX}/status", "hass/status")
_FIRST_LEVELS: Final = {
    "gossipfl": "written by gossipfl",
    "spBv1.0": SPARKPLUG,
    "esphome/discover": ABOUT_DEVICE,
    "esphome/ping": COMMAND,
    "tasmota/discovery": ABOUT_DEVICE,
}
_ONLY_STATUS: Final = frozenset(
    {"availability", "available", "lwt", "will", "online", "alive", "$state", "$online", "avty_t"}
    | {"lastwill", "last_will", "last-will", "testament", "isonline", "is_online", "reachable"}
)
_MAYBE_STATUS: Final = re.compile(
    r"(?:(?:connection|conn|device|mqtt|online)[_-]?)?(?:status|state)|(?:is_?)?connected|connection"
)
_UNITS: Final = frozenset({"$unit", "unit", "units", "uom", "unit_of_measurement"})
_NO_NAME: Final = frozenset({"state", "stat_t", "value"})
_COMPONENTS: Final = {
    "sensor": None,
    "binary_sensor": SWITCH,
    "switch": SWITCH,
    **dict.fromkeys(("number", "select", "text"), left_out(SETTING)),
    **dict.fromkeys(("button", "event"), left_out(EVENT)),
    "update": left_out(ABOUT_DEVICE),
    **dict.fromkeys(("text_sensor", "light", "fan", "cover", "lock", "valve")),
}


class Router:
    def __init__(self) -> None:
        self._zigbee = Zigbee2Mqtt()
        self._families = (
            *(_unread, discovery.route, self._zigbee.route, tasmota.route, shelly.route),
            *radio.FAMILIES,
            *energy.FAMILIES,
            *(_homie, _esphome),
        )

    @property
    def bridges(self) -> int:
        """The number of bridges that are known. A new one changes the routes below its topic."""
        return len(self._zigbee.bases)

    def route(self, topic: str) -> Route:
        if topic in _HOME_ASSISTANT:
            return status_of(topic)
        levels = topic.split("/")
        for family in self._families:
            found = family(levels)
            if found is not None:
                return found
        return _general(levels)

    def note_start(self, topic: str, was_offline: bool, now_s: float) -> None:
        """A program has just announced itself online in this topic."""
        if topic in _HOME_ASSISTANT or topic.endswith("/bridge/state"):
            self._zigbee.expect_repeats(topic, was_offline, now_s)


def _unread(levels: Levels) -> Route | None:
    for count in (1, 2):
        reason = _FIRST_LEVELS.get("/".join(levels[:count]))
        if reason:
            return skipped([*levels[:count], "#"], reason)
    return None


def _general(levels: Levels) -> Route:
    last = levels[-1].lower()
    parent = "/".join(levels[:-1])
    if not COMMANDS.isdisjoint(map(str.lower, levels)):
        return skipped(levels, COMMAND)
    if parent and last in _ONLY_STATUS:
        return status_of(parent)
    if parent and last in _UNITS:
        return Route(has_values=False, descriptions=partial(_unit, parent))
    named = levels[:-1] if parent and last in _NO_NAME else levels
    if named[0] == discovery.PREFIX and len(named) > 2:
        named = named[2:]
    above = beginnings(parent)[-2:] if parent else ()
    return Route(
        name=dotted(named),
        status=parent if _MAYBE_STATUS.fullmatch(last) else "",
        related=tuple(f"{a}/{b}" for a in above for b in ("status", "availability", "LWT")),
    )


def _unit(topic: str, text: str) -> Iterator[Description]:
    if text:
        yield Description(topic, (), Trait(canonical_unit(text[:40].strip('"'))))


def _esphome(levels: Levels) -> Route | None:
    """NODE/COMPONENT/OBJECT/state."""
    if len(levels) < 4 or levels[-1] != "state" or levels[-3] not in _COMPONENTS:
        return None
    node = levels[:-3]
    trait = _COMPONENTS[levels[-3]]
    if trait is not None and trait.reason == SETTING and names_setpoint(levels[-2]):
        trait = None
    named = [level for level in node if level not in ("esphome", discovery.PREFIX)]
    return Route(
        name=dotted([*named, levels[-2]]),
        describe=always(trait),
        related=("/".join([*node, "status"]),),
    )


def _homie(levels: Levels) -> Route | None:
    """homie/[5/]DEVICE/NODE/PROPERTY. Attributes begin with `$`, also below another prefix."""
    topic = "/".join(levels)
    parent = "/".join(levels[:-1])
    if levels[-1] == "$description":
        return Route(has_values=False, descriptions=partial(_homie_description, parent))
    if levels[-1] in ("$state", "$online", "$unit"):
        return None
    if any(level.startswith("$") for level in levels[1:]):
        return Route(has_values=False)
    start = 2 if levels[1:2] == ["5"] else 1
    if levels[0] != "homie" or len(levels) != start + 3:
        return None
    device = "/".join(levels[: start + 1])
    related = (f"{device}/$state", f"{device}/$description" if start == 2 else f"{topic}/$unit")
    return Route(name=dotted(levels[start:]), related=related)


def _homie_description(device: str, text: str) -> Iterator[Description]:
    for node, content in as_object(as_object(load_json(text)).get("nodes")).items():
        for name, each in as_object(as_object(content).get("properties")).items():
            about = as_object(each)
            trait = Trait(
                unit=canonical_unit(as_text(about.get("unit"))),
                reason=EVENT if about.get("retained") is False else "",
                has_modes=about.get("datatype") == "enum",
            )
            yield Description(f"{device}/{node}/{name}", (), trait, exists=True)
