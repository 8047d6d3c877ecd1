"""Zigbee2MQTT: BASE/FRIENDLY_NAME with a JSON object, and BASE/bridge/..."""

import json
import math
import re
from collections.abc import Collection, Iterator
from functools import partial
from typing import Any, Final

from attrs import evolve

from gossipfl.common.vocabulary.kinds import names_setpoint
from gossipfl.data.cells.senses import sense_of_class
from gossipfl.data.records.documents.leaves import VALUES_MAX
from gossipfl.data.records.values import canonical_unit
from gossipfl.sources.live.driver import Value
from gossipfl.sources.mqtt.discovery import PREFIX
from gossipfl.sources.mqtt.route import (
    ABOUT_DEVICE,
    COMMAND,
    DIAGNOSTIC,
    EVENT,
    SETTING,
    Description,
    Levels,
    Route,
    Trait,
    as_list,
    as_object,
    as_text,
    dotted,
    left_out,
    skipped,
    status_of,
    table,
    total,
)

BASE: Final = "zigbee2mqtt"
_BASES_MAX: Final = 16
# Seconds within which the bridge repeats its cache, after it or Home Assistant has started.
REPEATS_S: Final = 60.0
_PUBLISHED = 1
_SETTABLE = 2
_TRAITS: Final = table(
    ("temperature local_temperature", "°C"),
    ("occupied_heating_setpoint current_heating_setpoint occupied_cooling_setpoint", "°C"),
    ("humidity soil_moisture pi_heating_demand", "%"),
    ("pressure", "hPa"),
    ("co2", "ppm"),
    ("illuminance_lux", "lx"),
    ("power", "W"),
    ("current", "A"),
    ("ac_frequency", "Hz"),
    ("energy produced_energy", total("kWh")),
    ("battery", Trait("%", "diagnostic")),
    ("device_temperature", Trait("°C", "diagnostic")),
    ("linkquality battery_low battery_state power_outage_count tamper trigger_count", DIAGNOSTIC),
    ("contact garage_door_contact", Trait(sense=sense_of_class("door", is_inverse=True))),
    ("running_state", Trait(has_modes=True)),
    ("update_available elapsed", left_out(ABOUT_DEVICE)),
)
# How the description of a switch states its sense.
_WHEN_TRUE: Final = re.compile(r"\b(open|closed) \(= ?true\)")
_EVENTS: Final = re.compile(r"action(?:_.*)?|click")
_SETTINGS: Final = re.compile(
    r".*(?:calibration|sensitivity|_timeout|_memory|_lock|_behaviou?r|_unit|_startup|_threshold"
    r"|_convert|indicator_mode|backlight_mode|operation_mode|switch_type|countdown|_limit)"
    r"|led_.*|auto_off|(?:min|max)_temperature|(?:comfort|eco|holiday)_temperature|schedule.*"
)
_ADDRESS: Final = re.compile(r"0x[0-9a-f]{16}")
_ABOUT: Final = ("update", "device", "color", "level_config", "color_options")


class Zigbee2Mqtt:
    """bases: the base topics. Others than the usual one are known by their `bridge` topics."""

    def __init__(self) -> None:
        self.bases: list[str] = []
        # Topic of a status -> when it came online, and whether it had been offline.
        self._starts: dict[str, tuple[float, bool]] = {}

    def expect_repeats(self, topic: str, was_offline: bool, now_s: float) -> None:
        if topic in self._starts or len(self._starts) < 2 * _BASES_MAX:
            self._starts[topic] = now_s, was_offline

    def route(self, levels: Levels) -> Route | None:
        topic = "/".join(levels)
        base = self._base(levels, topic)
        if base is None:
            return None
        rest = topic[len(base) + 1 :].split("/")
        scope = f"{base}/bridge"
        bridge = f"{base}/bridge/state"
        if rest[0] == "bridge":
            if rest[1:] == ["devices"]:
                return Route(has_values=False, descriptions=partial(_descriptions, base))
            return status_of(scope) if topic == bridge else skipped([scope, "#"], "of the bridge")
        if "set" in rest[1:] or "get" in rest[1:]:
            return skipped(levels, COMMAND)
        if rest[-1] == "availability":
            return status_of(topic.rpartition("/")[0])
        # With `output: attribute`, each value has a topic below that of its device.
        is_value = len(rest) > 1 and (rest[-1] in _TRAITS or rest[-1] in ("state", "contact"))
        device = topic.rpartition("/")[0] if is_value else topic
        related = (bridge, f"{base}/bridge/devices", f"{device}/availability", f"{PREFIX}/status")
        return Route(
            name=dotted(level for level in levels if level != BASE),
            shape=_without_objects,
            describe=_describe,
            is_repeated=_Cache(self._starts, bridge).is_repeated,
            scopes=(scope, device, topic),
            related=related,
            owner=topic if not is_value else device,
        )

    def _base(self, levels: Levels, topic: str) -> str | None:
        for place, level in enumerate(levels[:-1]):
            if level.lower().startswith((BASE, "z2m")):
                return "/".join(levels[: place + 1])
        known = next((each for each in self.bases if topic.startswith(f"{each}/")), None)
        is_bridge = len(levels) > 2 and levels[-2:] in (["bridge", "devices"], ["bridge", "groups"])
        if known is None and is_bridge and len(self.bases) < _BASES_MAX:
            self.bases.append(known := "/".join(levels[:-2]))
        return known


class _Cache:
    """Recognises the old values that the bridge publishes for a device as if they were new."""

    def __init__(self, starts: dict[str, tuple[float, bool]], bridge: str) -> None:
        self._starts = starts
        self._bridge = bridge
        self._values: dict[str, Any] = {}
        self._message_s = -math.inf

    def is_repeated(self, document: Any, retained: bool, now_s: float) -> bool:
        new = document if isinstance(document, dict) else {"": document}
        old = self._values
        before_s = self._message_s
        self._message_s = self._message_s if retained else now_s
        starts = self._starts_since(before_s, now_s)
        is_repeated = False
        if new.get("last_seen") and old.get("last_seen"):
            is_repeated = _is_unchanged(new, old)
        elif starts:
            is_repeated = _is_unchanged(new, old) if old else any(starts)
        self._values = old | new if len(old) < VALUES_MAX else new
        return is_repeated

    def _starts_since(self, before_s: float, now_s: float) -> list[bool]:
        """Says for each recent start after `before_s` whether the own bridge had been offline."""
        starts = []
        for topic, (start_s, was_offline) in self._starts.items():
            is_own_bridge = topic == self._bridge
            is_other_bridge = topic.endswith("/bridge/state") and not is_own_bridge
            is_new = start_s > before_s
            is_recent = start_s >= now_s - REPEATS_S
            if is_new and is_recent and not is_other_bridge:
                starts.append(was_offline and is_own_bridge)
        return starts


def _is_unchanged(new: dict[str, Any], old: dict[str, Any]) -> bool:
    return all(
        value is None or isinstance(value, dict) or old.get(key, value) == value
        for key, value in new.items()
        if not _EVENTS.fullmatch(key)
    )


def _without_objects(document: Any) -> Any:
    if isinstance(document, dict) and not document.keys().isdisjoint(_ABOUT):
        return {key: value for key, value in document.items() if key not in _ABOUT}
    return document


def _describe(name: str, value: Value, beside: Collection[str]) -> Trait | None:
    key = name.rpartition(".")[2]
    if _EVENTS.fullmatch(key):
        return left_out(EVENT)
    if _SETTINGS.fullmatch(key):
        return left_out(SETTING)
    if key != "voltage":
        return _TRAITS.get(key) or _TRAITS.get(re.sub(r"_(?:l\d|[abc]|phase_[abc]|\d)$", "", key))
    if not isinstance(value, float):
        return None
    if value >= 1000:
        return Trait("mV", "diagnostic")
    return Trait("V", "diagnostic" if "battery" in beside and "power" not in beside else None)


def _descriptions(base: str, text: str) -> Iterator[Description]:
    """Reads `bridge/devices` one device at a time. As objects, all would take tens of megabytes."""
    decoder = json.JSONDecoder()
    gap = re.compile(r"\s*[\[,]\s*")
    place = 0
    while found := gap.match(text, place):
        try:
            device, place = decoder.raw_decode(text, found.end())
        except ValueError, RecursionError:
            return
        topic = f"{base}/{as_text(as_object(device).get('friendly_name'))}"
        address = as_text(as_object(device).get("ieee_address")).lower()
        hardware = address if _ADDRESS.fullmatch(address) else ""
        definition = as_object(as_object(device).get("definition"))
        for expose in map(as_object, as_list(definition.get("exposes"))):
            # The features of a switch, a light or a thermostat are keys of the message itself.
            is_group = "property" not in expose
            for each in map(as_object, as_list(expose.get("features")) if is_group else [expose]):
                key = as_text(each.get("property"))
                access = each.get("access")
                if key and isinstance(access, int) and "features" not in each:
                    trait = _trait(each, key, bool(access & _SETTABLE) and not is_group)
                    trait = evolve(trait, hardware=hardware)
                    yield Description(topic, (key,), trait, exists=bool(access & _PUBLISHED))


def _trait(expose: dict[str, Any], key: str, is_setting: bool) -> Trait:
    category = expose.get("category")
    unit = canonical_unit(as_text(expose.get("unit")))
    is_setting = is_setting and not names_setpoint(key) and not key.startswith("state")
    if category == "config" or is_setting:
        return left_out(SETTING)
    is_diagnostic = category == "diagnostic" or (key == "voltage" and unit == "mV")
    on = expose.get("value_on")
    off = expose.get("value_off")
    has_words = isinstance(on, str) and isinstance(off, str) and on.lower() != "off"
    said = _WHEN_TRUE.search(as_text(expose.get("description")))
    is_shut = said[1] == "closed" if said else key.startswith("contact") and on is False
    return Trait(
        unit=unit,
        kind="diagnostic" if is_diagnostic else None,
        words=((str(on).lower(), True), (str(off).lower(), False)) if has_words else (),
        sense=sense_of_class("opening", is_inverse=is_shut) if said or is_shut else "",
        has_modes=expose.get("type") == "enum",
    )
