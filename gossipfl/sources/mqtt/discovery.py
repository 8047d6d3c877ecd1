"""Reads the discovery messages that devices publish for Home Assistant.

https://www.home-assistant.io/integrations/mqtt/#mqtt-discovery
"""

import re
from collections.abc import Iterator
from functools import partial
from typing import Any, Final

import attrs

from gossipfl.common.vocabulary.conditions import sense_of_name
from gossipfl.common.vocabulary.kinds import names_setpoint
from gossipfl.data.cells.senses import sense_of_class
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.records.documents.leaves import VALUES_MAX
from gossipfl.data.records.documents.loading import load_json
from gossipfl.data.records.keys import TIME
from gossipfl.data.records.values import canonical_unit, read_value
from gossipfl.sources.homeassistant.sensor_model import TIMES, kind_of_classes, unit_of_class
from gossipfl.sources.mqtt.route import (
    COMMAND,
    EVENT,
    SETTING,
    Availability,
    Description,
    Levels,
    Route,
    Trait,
    as_list,
    as_object,
    as_text,
    left_out,
)
from gossipfl.sources.mqtt.templates import LENGTH_MAX, Template, mentioned, read_template
from gossipfl.sources.mqtt.topics import is_topic

PREFIX: Final = "homeassistant"
FILTERS: Final = (f"{PREFIX}/+/+/config", f"{PREFIX}/+/+/+/config")
_SWITCHES: Final = ("binary_sensor", "switch")
# Only their availability is used.
_WITH_STATE: Final = ("cover", "lock", "valve")
_REASONS: Final = {
    **dict.fromkeys(("number", "select", "text"), SETTING),
    **dict.fromkeys(("event", "button", "scene", "device_automation", "tag"), EVENT),
}
_DESCRIBED: Final = ("sensor", *_SWITCHES, *_REASONS)
# The keys of one entity that name topics with readings, also abbreviated, and how many count.
_READ_TOPIC: Final = re.compile(r"(?!availability|json_attr|set_|.*(?:command|cmd)_).+_t(?:opic)?")
_TOPICS_MAX: Final = 20
_PLATFORMS: Final = frozenset(
    {
        *("device", "sensor", *_SWITCHES, *_REASONS, "climate", "cover", "fan", "light", "lock"),
        *("update", "valve", "water_heater", "humidifier", "siren", "device_tracker", "vacuum"),
    }
)
_LONG: Final = {
    **{"avty": "availability", "avty_mode": "availability_mode", "avty_t": "availability_topic"},
    **{"avty_tpl": "availability_template", "cmd_t": "command_topic", "cmps": "components"},
    **{"dev": "device", "dev_cla": "device_class", "ent_cat": "entity_category", "o": "origin"},
    **{"off_dly": "off_delay", "ops": "options", "p": "platform", "sa": "suggested_area"},
    **{"pl_avail": "payload_available", "pl_not_avail": "payload_not_available", "t": "topic"},
    **{"pl_on": "payload_on", "pl_off": "payload_off", "stat_cla": "state_class"},
    **{"stat_on": "state_on", "stat_off": "state_off", "stat_t": "state_topic"},
    **{"unit_of_meas": "unit_of_measurement", "val_tpl": "value_template"},
    **{"e": "encoding", "exp_aft": "expire_after", "lrst_val_tpl": "last_reset_value_template"},
}
# The keys that the entities of a device inherit.
_SHARED: Final = (
    *("~", "device", "state_topic", "command_topic", "encoding", "availability"),
    *("availability_mode", "availability_template", "availability_topic"),
    *("payload_available", "payload_not_available"),
)
_ENCODINGS: Final = ("utf-8", "utf8", "ascii")
# (off, on) as devices send them, to find out what a template does with a switch.
_PROBES: Final = (
    *((False, True), (0, 1), ("0", "1"), ("OFF", "ON"), ("off", "on"), ("false", "true")),
    *(("closed", "open"), ("close", "open"), ("CLOSED", "OPEN"), ("no", "yes")),
)
_AS_SENT: Final = "so its values are read as they are sent"


def route(levels: Levels) -> Route | None:
    """PREFIX/PLATFORM/[NODE/]OBJECT/config, with any prefix."""
    if levels[-1] != "config" or len(levels) < 4:
        return None
    for place in (1, -4, -3):
        if levels[place] in _PLATFORMS:
            return Route(has_values=False, descriptions=partial(_descriptions, levels[place]))
    if levels[0] != PREFIX:
        return None
    return Route(has_values=False, descriptions=partial(_descriptions, levels[1]))


def _spelled_out(config: object) -> dict[str, Any]:
    return {_LONG.get(key, key): value for key, value in as_object(config).items()}


def _descriptions(platform: str, text: str) -> Iterator[Description]:
    config = _spelled_out(load_json(text))
    if platform != "device":
        yield from _of_entity(platform, config)
        return
    shared = {key: config[key] for key in _SHARED if key in config}
    for entity in list(as_object(config.get("components")).values())[:VALUES_MAX]:
        own = _spelled_out(entity)
        if len(own) > 1:  # the platform alone removes an entity
            yield from _of_entity(as_text(own.get("platform")), shared | own)


def _of_entity(platform: str, config: dict[str, Any]) -> Iterator[Description]:
    topic = _topic(config, config, "state_topic")
    command = _topic(config, config, "command_topic")
    if command and command != topic:
        yield Description(command, (), left_out(COMMAND))
    if platform not in _DESCRIBED:
        yield from _unsupported(platform, config)
    if not topic or platform not in (*_DESCRIBED, *_WITH_STATE):
        return
    doubts = list[str]()
    mode = _class(config, "availability_mode") or "latest"
    template = _template(config, "value_template")
    text = str(config.get("value_template"))
    device = _spelled_out(config.get("device"))
    places = (as_text(device.get("name")), as_text(device.get("suggested_area")))
    # They hold also if the value is not understood.
    trait = Trait(places=tuple(filter(None, places)), valid_s=_seconds(config, "expire_after"))
    paths = [template.path] if isinstance(template, Template) else mentioned(text)
    if platform in _WITH_STATE:
        entries = tuple(_availability(config, topic, doubts))
        yield Description(topic, paths[0], trait, False, entries, mode, tuple(doubts))
        return
    meaning = template if isinstance(template, str) else _meaning(platform, config, template, trait)
    if isinstance(meaning, str):
        doubts.append(f"{meaning}, {_AS_SENT}")
    else:
        trait = attrs.evolve(meaning, reset=_reset(config, doubts))
        paths = [trait.formula.column_path] if trait.formula else paths
    entries = tuple(_availability(config, topic, doubts))
    is_shown = not isinstance(meaning, str) and platform not in _REASONS
    is_reading = not trait.reason and platform not in _REASONS
    is_told = is_reading and _kind(platform, config) != "diagnostic"
    for path in paths:
        yield Description(topic, path, trait, is_shown, entries, mode, tuple(doubts) * is_told)


def _unsupported(platform: str, config: dict[str, Any]) -> Iterator[Description]:
    """Names the platform for the topics with its readings, such as `current_temperature_topic`."""
    if platform == "update" or config.get("entity_category") in ("config", "diagnostic"):
        return  # they have no readings
    doubt = f"the platform {platform[:40]!r}, {_AS_SENT}"
    for key in [key for key in config if _READ_TOPIC.fullmatch(key)][:_TOPICS_MAX]:
        if is_topic(topic := _topic(config, config, key)):
            yield Description(topic, None, Trait(), doubts=(doubt,))


def _template(config: dict[str, Any], key: str) -> Template | str:
    """The template, or what is not supported."""
    encoding = as_text(config.get("encoding", "utf-8"))
    text = config.get(key)
    if encoding.lower() not in _ENCODINGS:
        return f"the encoding {encoding[:20]!r}"
    found = read_template(text[: LENGTH_MAX + 1] if isinstance(text, str) else "")
    return f"{found!r} in {key}" if isinstance(found, str) else found


def _meaning(
    platform: str, config: dict[str, Any], template: Template, trait: Trait
) -> Trait | str:
    """Adds what the values mean, or returns what is not supported."""
    topic = _topic(config, config, "state_topic")
    device_class = _class(config)
    unit = as_text(config.get("unit_of_measurement"))
    trait = attrs.evolve(
        trait,
        unit=unit_of_class(device_class, canonical_unit(unit)),
        kind=_kind(platform, config),
        reason=_reason(platform, config, str(template.path[-1]) if template.path else topic),
        has_modes=platform == "select" or device_class == "enum",
    )
    if platform in _SWITCHES:
        return _switch(config, template, trait)
    if template.makes_words:
        return "a value_template that makes words"
    return attrs.evolve(trait, formula=template if template.tree else None)


def _switch(config: dict[str, Any], template: Template, trait: Trait) -> Trait | str:
    """A column must not turn over when discovery arrives, so only its sense does.

    Zigbee2MQTT, for one, calls `contact: false` on.
    """
    on = _word(config.get("state_on", config.get("payload_on", "ON")))
    off = _word(config.get("state_off", config.get("payload_off", "OFF")))
    is_inverse = on in ("false", "off", "0", "closed") or off in ("true", "on", "1", "open")
    off_s = _seconds(config, "off_delay")
    if not template.keeps_scale:
        outputs = {pair: [_word(template.apply(each)) for each in pair] for pair in _PROBES}
        pair = next((each for each in _PROBES if {*outputs[each]} == {on, off}), None)
        if pair is None or off_s or template.column_path != template.path:
            return "a value_template that computes a switch from other values"
        # Another entity can read the same value as a number.
        kind = None if trait.kind == "state" else trait.kind
        is_inverse = outputs[pair][0] == on
        trait = attrs.evolve(trait, kind=kind)
    else:
        trait = attrs.evolve(trait, words=((on, not is_inverse), (off, is_inverse)), off_s=off_s)
    device_class = _class(config) or sense_of_name(str(template.path[-1]) if template.path else "")
    return attrs.evolve(trait, sense=sense_of_class(device_class, is_inverse=is_inverse))


def _reset(config: dict[str, Any], doubts: list[str]) -> Template | None:
    if not config.get("last_reset_value_template"):
        return None
    found = _template(config, "last_reset_value_template")
    if isinstance(found, str):
        doubts.append(f"{found}, so it is read as a meter")
    return None if isinstance(found, str) else found


def _seconds(config: dict[str, Any], key: str) -> float | None:
    seconds = read_value(config.get(key))[0]
    return seconds if type(seconds) is float and seconds > 0 else None


def _class(config: dict[str, Any], key: str = "device_class") -> str:
    return as_text(config.get(key)).lower()


def _topic(config: dict[str, Any], within: dict[str, Any], key: str) -> str:
    """`~` stands for a text of the configuration, at the beginning or the end of a topic."""
    topic = as_text(within.get(key))
    base = as_text(config.get("~"))
    if base and topic.startswith("~"):
        return base + topic[1:]
    return topic[:-1] + base if base and topic.endswith("~") else topic


def _word(payload: object) -> str:
    return str(payload)[:100].lower() if isinstance(payload, str | int) else ""


def _kind(platform: str, config: dict[str, Any]) -> ColumnKind | None:
    device_class = _class(config)
    if device_class == "signal_strength" or config.get("entity_category") == "diagnostic":
        return "diagnostic"
    if platform in _SWITCHES:
        return "diagnostic" if device_class in ("battery", "connectivity", "update") else "state"
    return kind_of_classes(device_class, _class(config, "state_class"))


def _reason(platform: str, config: dict[str, Any], key: str) -> str:
    if _class(config) in TIMES:
        return TIME
    reason = SETTING if config.get("entity_category") == "config" else _REASONS.get(platform, "")
    return "" if reason == SETTING and names_setpoint(key) else reason


def _availability(
    config: dict[str, Any], state_topic: str, doubts: list[str]
) -> Iterator[Availability]:
    listed = config.get("availability")
    entries = list(map(_spelled_out, [listed] if isinstance(listed, dict) else as_list(listed)[:8]))
    if "availability_topic" in config:
        template = config.get("availability_template")
        entries.append(config | {"topic": config["availability_topic"], "value_template": template})
    for entry in entries:
        topic = _topic(config, entry, "topic")
        parsed = _template(entry, "value_template")
        if isinstance(parsed, str) or not is_topic(topic):
            part = parsed if isinstance(parsed, str) else f"the topic {topic[:60]!r}"
            doubts.append(f"{part} of its availability, so it can be offline unnoticed")
        else:
            online = _word(entry.get("payload_available", "online"))
            offline = _word(entry.get("payload_not_available", "offline"))
            yield Availability(topic, online, offline, parsed, topic == state_topic)
