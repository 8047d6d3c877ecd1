"""Retained messages, offline devices, shared topics and limits."""

import gc
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.sources.mqtt import columns, directory
from tests.sources.mqtt.replay import Replay, message
from tests.sources.mqtt.test_formats import FAMILIES, GENERAL

pytestmark = pytest.mark.smoke
ONLINE = 'zigbee2mqtt/bridge/state {"state": "online"}'
OFFLINE = ONLINE.replace("online", "offline")
AIR = 'zigbee2mqtt/air {"temperature": 3, "contact": true}'


def test_a_retained_number_only_reveals_its_column_also_after_a_reconnection():
    sink = Replay("R a/t 9", "a/t 3")
    sink.decoder.reconnected()
    sink.send("R a/t 8")
    assert (sink.readings, sink.stale) == ([("a.t", 3)], {"a.t": 8})


@pytest.mark.parametrize("order", [1, -1])
def test_a_retained_switch_counts_only_while_its_device_is_online(order):
    sink = Replay(*["R esp/switch/fan/state ON", "R esp/status offline"][::order])
    assert (sink.readings, list(sink.sensors)) == ([("esp.fan", None)], ["esp.fan"])
    sink.send("esp/status online", "esp/status offline")
    assert sink.readings == [("esp.fan", None), ("esp.fan", True), ("esp.fan", None)]


def test_a_retained_message_does_not_replace_a_newer_one():
    assert Replay("a/door OFF", "R a/door ON").readings == [("a.door", False)]


@pytest.mark.parametrize(
    ("reading", "end"),
    [
        ('zigbee2mqtt/a/b {"x": 1}', "zigbee2mqtt/a/b/availability offline"),
        ('zigbee2mqtt/a {"x": 1}', OFFLINE),
        ('tele/a/SENSOR {"x": 1}', "tele/a/LWT Offline"),
        ("a/stat/POWER ON", "a/tele/LWT Offline"),
        ('a/status/switch:0 {"apower": 1}', "a/online false"),
        ("shellies/a/relay/0/power 1", "shellies/a/online false"),
        ("homie/a/n/p 1", "homie/a/$state lost"),
        ("zwave/a/49/0/Humidity 1", 'zwave/a/status {"value": false, "status": "Dead"}'),
        ("solar/114100000001/0/power 1", "solar/114100000001/status/reachable 0"),
        ("solar/114100000001/0/power 1", "solar/dtu/status offline"),
        ("ebusd/a/b 1", "ebusd/global/signal false"),
        ("a/b/c 1", 'a/status {"status": "OFFLINE"}'),
        ("a/b 1", "a/b error"),
        ("a/b 1", "a/b no answer from 0x28!"),
        ("a/b 1", "a/b "),
        ('a {"b": {"c": 1}}', 'a {"b": null}'),
        ('a {"value": 1, "time": 5}', 'a {"value": null, "time": 6}'),
        ('a {"b": 1}', "a unavailable"),
    ],
)
def test_a_failure_makes_the_value_missing_at_once(reading, end):
    sink = Replay(reading, "other/t 5", end)
    assert [value for _, value in sink.readings] == [1, 5, None]


@pytest.mark.parametrize(
    ("reading", "other"),
    [
        ('zigbee2mqtt/a/b {"x": 1}', "zigbee2mqtt/a/availability offline"),
        ('ht/status/temperature:0 {"tC": 1}', "ht/online false"),  # it sleeps
        ("shellies/ht/sensor/temperature 1", "shellies/ht/online false"),
        ("charger/power 1", "charger/connected false"),
        ("homeassistant/sensor/a/state 1", "homeassistant/status offline"),
        ('zigbee2mqtt/a {"x": 1}', 'zigbee2mqtt/a {"y": 1}'),
    ],
)
def test_other_messages_leave_a_value_alone(reading, other):
    assert None not in Replay(reading, other).latest.values()


def test_a_reading_counts_despite_an_old_last_will():
    assert Replay("R tele/a/LWT Offline", 'tele/a/SENSOR {"x": 1}').latest == {"a.x": 1}


def test_an_inverter_that_cannot_be_reached_has_no_readings():
    sink = Replay("solar/114100000001/status/reachable 0", "solar/114100000001/0/power 7")
    assert sink.readings == [("solar.114100000001.power", None)]


def test_the_cache_of_a_restarted_zigbee_bridge_is_no_reading():
    sink = Replay(AIR, OFFLINE, ONLINE, AIR)
    assert sink.latest == {"air.temperature": None, "air.contact": True}
    assert sink.send(AIR).latest["air.temperature"] == 3
    assert "air.temperature" not in Replay(f"R {OFFLINE}", ONLINE, AIR).latest
    assert Replay(ONLINE, AIR).latest["air.temperature"] == 3


def test_the_bridge_repeats_its_cache_for_home_assistant_too():
    assert len(Replay(AIR, "homeassistant/status online", AIR).readings) == 2
    changed = Replay(AIR, "homeassistant/status online", AIR.replace("3", "4"))
    assert changed.latest["air.temperature"] == 4


def test_last_seen_shows_a_repeated_message():
    lines = [message("zigbee2mqtt/a", {"x": 1, "last_seen": seen}) for seen in (5, 5, 6)]
    assert len(Replay(*lines).readings) == 2


def test_a_bridge_with_another_base_topic_is_recognised_without_new_names():
    sink = Replay('zb/air {"temperature": 3}', "zb/bridge/devices []", 'zb/air {"temperature": 4}')
    assert sink.shown == {"zb.air.temperature": (4, "°C")}
    assert sink.send("zb/bridge/state offline").latest == {"zb.air.temperature": None}


def test_zigbee_sensors_have_the_address_that_the_bridge_states():
    exposes = [{"property": "temperature", "access": 1, "unit": "°C"}]
    device = {"friendly_name": "air", "definition": {"exposes": exposes}}
    sink = Replay(AIR)
    for address in ("0x00158d0001a2b3c4", "0x00158d0001a2b3c5"):
        sink.send(message("zigbee2mqtt/bridge/devices", [device | {"ieee_address": address}]))
        assert sink.send(AIR).sensors["air.temperature"].hardware == address


def by_ids(key, values, **options):
    lines = [message("line1", {key: each, "t": at}) for at, each in enumerate(values)]
    return Replay(*lines, **options)


def test_a_second_id_gives_each_device_its_own_columns():
    sink = by_ids("sensorId", "aba")
    assert sink.latest == {"line1.b.t": 1, "line1.a.t": 2}
    assert ["?id=sensorId" in each for each in sink.warnings] == [True]
    assert by_ids("k", "ab", ids=("k",)).latest == {"line1.a.t": 0, "line1.b.t": 1}
    assert by_ids("sensorId", "ab", ids=["none"]).latest == {"line1.t": 1}


def test_an_id_that_counts_messages_names_no_device():
    assert by_ids("id", [*range(100), 0, 1]).latest == {"line1.t": 101}
    assert by_ids("id", [1, 2, 1, 2]).latest == {"line1.1.t": 2, "line1.2.t": 3}


def test_two_topics_never_share_a_shortened_name():
    sink = Replay("e/sensor/pump/state 3", "e/switch/pump/state ON")
    assert sink.latest == {"e.pump": 3, "e.switch.pump.state": True}


def test_keep_overrules_the_rules():
    sink = Replay('motor {"Id": 1.5}', "heat/set/flow 40", keep=["*.id", "heat/set/*"])
    assert sink.latest == {"motor.Id": 1.5, "heat.set.flow": 40}


def test_a_narrow_filter_asks_for_the_status_of_its_devices_and_reads_nothing_else():
    sink = Replay('tele/a/SENSOR {"x": 1}', 'tele/a/STATE {"POWER": "ON"}', pattern="+/+/SENSOR")
    assert (sink.latest, list(sink.decoder.related)) == ({"a.x": 1}, ["tele/a/LWT"])
    assert not Replay('tele/a/SENSOR {"x": 1}').decoder.related


class Choosy(Replay):
    def wants(self, name, places=()):
        return "room1" in (*name.split("."), *places)


def test_topics_that_are_not_wanted_are_not_decoded():
    sink = Choosy("room2/t 1", "room2/u {", "room1/t 2")
    assert (sink.latest, sink.left_out) == ({"room1.t": 2}, {})


def test_an_area_in_a_later_description_makes_a_topic_wanted():
    config = {"stat_t": "x/door", "dev": {"sa": "room1"}}
    sink = Choosy("R x/door ON", "R " + message("homeassistant/binary_sensor/x/config", config))
    assert "x/door" in sink.decoder.related
    assert sink.send("R x/door ON").latest == {"x.door": True}


@pytest.mark.parametrize(
    ("line", "limit"),
    [
        ("a" * 257 + " 1", "256 characters"),
        (message("a", {"x": "y" * 70_000}), "64 kB"),
        ("a " + '{"k":' * 9 + "1" + "}" * 9, "8 levels"),
        ("a " + "[" * 30_000 + "]" * 30_000, "8 levels"),
        (message("a", {f"k{each}": 1 for each in range(1001)}), "1000 values"),
    ],
    ids=range(5),
)
def test_a_limit_is_reported_once(line, limit):
    assert [limit in each for each in Replay(line, line).warnings] == [True]


def test_endless_topics_and_ids_take_bounded_memory(monkeypatch):
    monkeypatch.setattr(directory, "TOPICS_MAX", 20)
    monkeypatch.setattr(columns, "COLUMNS_MAX", 10)
    sink = Replay(*(f"t/{each} 1" for each in range(100)), "t/0 2")
    assert (len(sink.sensors), len(sink.warnings), sink.latest["t.0"]) == (10, 2, 2)
    monkeypatch.undo()
    assert len(by_ids("k", range(300), ids=("k",)).sensors) == 256


class Full(Replay):
    """Like a node with all the sensors that it can have, it keeps no beacon."""

    def has(self, name):
        return super().has(name) and not name.startswith("beacon")


def test_topics_that_pass_leave_nothing_and_sensors_keep_their_state(monkeypatch):
    def count_columns():
        gc.collect()
        return sum(isinstance(each, columns.Column) for each in gc.get_objects())

    monkeypatch.setattr(directory, "UNNEEDED_MAX", 10)
    described = {"stat_t": "late/air", "unit_of_meas": "ppm"}
    sink = Full(AIR, message("homeassistant/sensor/late/config", described))
    before = count_columns()
    retained = [f"R beacon/old{number} 1" for number in range(30)]
    sink.send("R esp/switch/fan/state ON", *retained)
    sink.send(*(f'beacon/{number} {{"distance": 2}}' for number in range(200)))
    assert count_columns() - before <= 12
    sink.send("late/air 400", OFFLINE, 'beacon/0 {"distance": 3}')
    assert sink.shown["esp.fan"] is True
    assert sink.shown["late.air"] == (400, "ppm")
    assert sink.latest["air.temperature"] is None
    assert sink.latest["beacon.0.distance"] == 3


def keys_in(line):
    return [each for each in line.split('"')[1::2] if each]


LINES = [line for line, _ in GENERAL + FAMILIES]
TOPICS = [line.partition(" ")[0] for line in LINES] + [
    *("zigbee2mqtt/bridge/devices", "homeassistant/device/a/config", "homie/5/a/$description"),
    *("homeassistant/binary_sensor/a/config", "a/status", "a/availability", "a/$unit"),
]
KEYS = [
    *sorted({key for line in LINES for key in keys_in(line)}),
    *("stat_t", "val_tpl", "avty", "avty_t", "cmps", "p", "~", "pl_on", "dev_cla", "stat_cla"),
    *("definition", "exposes", "features", "property", "access", "nodes", "properties", "state"),
]
LEAVES = st.none() | st.booleans() | st.floats() | st.sampled_from([*KEYS, 10**400, "\ud800", "²"])
DOCUMENTS = st.recursive(
    LEAVES, lambda inner: st.lists(inner) | st.dictionaries(st.sampled_from(KEYS), inner)
)


@pytest.mark.long
@given(DOCUMENTS.map(json.dumps).map(str.encode) | st.binary(), st.booleans())
def test_no_payload_breaks_a_family(payload, retained):
    sink = Replay()
    for topic in TOPICS:
        sink.decoder.take(topic, payload, retained)
    sink.decoder.settle()
    assert all(isinstance(value, float | bool | str | None) for _, value in sink.readings)
