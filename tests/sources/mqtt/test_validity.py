"""The keys of discovery that change what a value means, or whether it is valid."""

import json

import pytest

from gossipfl.data.cells.senses import words_of
from gossipfl.sources.live.state import TrackEncoder, decode_track
from gossipfl.sources.mqtt.decoder import Decoder
from tests.sources.live.bench import Bench
from tests.sources.mqtt.replay import Replay, message
from tests.sources.mqtt.test_discovery import config, exposing


class Home(Bench):
    """A decoder in front of real tracks."""

    def __init__(self, *lines):
        super().__init__()
        self.decoder = Decoder(self.feed)
        self.send(*lines)

    def send(self, *lines):
        for line in lines:
            topic, _, payload = line.partition(" ")
            self.decoder.take(topic, payload.encode(), False, self.now_s)
        return self


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize(
    ("platform", "template", "state", "name"),
    [
        ("binary_sensor", "", "a OFF", "a"),
        ("sensor", "", "a 0", "a"),
        ("sensor", "{{ value_json.x | unknown_filter }}", 'a {"x": 0}', "a.x"),
    ],
)
def test_a_value_expires_when_its_device_says_so(platform, template, state, name, order):
    home = Home(*[config(platform, stat_t="a", exp_aft=3, val_tpl=template), state][::order])
    assert [home.at(seconds).value(name) for seconds in (2, 4)] == [0, None]


def test_a_stated_validity_replaces_the_learnt_one_and_survives_a_restart():
    home = Home(config(stat_t="a", expire_after="20000"), "a 1")
    (track,) = map(decode_track, json.loads(TrackEncoder().encode(home.listener.table)))
    assert [track.value_at(home.now_s + each) for each in (19_000, 21_000)] == [1, None]


def test_each_message_of_its_topic_renews_a_value():
    home = Home(config(stat_t="a", val_tpl="{{ value_json.x }}", exp_aft=5), 'a {"x": 1}')
    assert home.at(4).send('a {"y": 2}').at(8).value("a.x") == 1


def test_a_switch_goes_off_after_its_delay():
    sink = Replay(config("binary_sensor", stat_t="a", off_dly=5), "R a ON")
    assert not sink.readings
    sink.send("a ON", "a other", "a ON").decoder.advance(sink.now_s + 4)
    assert sink.latest == {"a": True}
    sink.decoder.advance(sink.now_s + 5)
    assert sink.readings == [("a", True), ("a", True), ("a", False)]


@pytest.mark.parametrize(
    ("mode", "lines", "is_valid"),
    [
        ("all", ["p/up online", "q/up offline", "p/up online"], False),
        ("any", ["p/up online", "q/up offline"], True),
        ("any", ["p/up online", "q/up offline", "p/up offline"], False),
        ("latest", ["q/up offline", "p/up online"], True),
        ("latest", ["p/up online", "q/up offline"], False),
    ],
)
def test_availability_follows_its_mode(mode, lines, is_valid):
    described = config("switch", stat_t="a", avty=[{"t": "p/up"}, {"t": "q/up"}], avty_mode=mode)
    assert Replay(described, *lines, "R a ON").latest.get("a") == (is_valid or None)


def test_a_message_can_declare_its_own_value_unavailable():
    template = "{{ 'online' if value_json.fine == 1 else 'offline' }}"
    described = config(stat_t="a", val_tpl="{{ value_json.t }}", avty_t="a", avty_tpl=template)
    sink = Replay(described, *(message("a", {"t": t, "fine": t % 2}) for t in (1, 2, 3)))
    assert [value for name, value in sink.readings if name == "a.t"] == [1, None, 3]


def test_entities_can_read_one_availability_topic_in_two_ways():
    parts = {
        key: {"p": "sensor", "stat_t": key, "avty_tpl": f"{{{{ value_json.{key} }}}}"}
        for key in "ab"
    }
    described = config("device", avty_t="hub/up", cmps=parts)
    sink = Replay(described, "a 1", "b 2", message("hub/up", {"a": "offline", "b": "online"}))
    assert sink.latest == {"a": None, "b": 2}


@pytest.mark.parametrize(
    ("keys", "named"),
    [
        ({"val_tpl": "{{ value | reverse }}"}, "'reverse' in value_template"),
        ({"val_tpl": "{{ 'low' if value | int < 5 else 'high' }}"}, "makes words"),
        ({"e": "utf-16"}, "the encoding 'utf-16'"),
        ({"avty_t": "+/up", "unit_of_meas": ""}, "'+/up' of its availability"),
        ({"lrst_val_tpl": "{{ now() }}", "unit_of_meas": ""}, "'now' in last_reset"),
        ({"stat_t": "+"}, "+ or # in state_topic"),
    ],
)
def test_what_is_not_supported_is_named_and_not_guessed(keys, named):
    sink = Replay(config(**{"stat_t": "a", "unit_of_meas": "W"} | keys), "a 12")
    assert sink.shown == {"a": 12}
    assert [named in each for each in sink.warnings] == [True]


@pytest.mark.parametrize(
    ("platform", "keys", "is_named"),
    [
        ("climate", {"~": "room", "curr_temp_t": "~/a", "mode_stat_t": "~/b"}, True),
        ("light", {"brightness_state_topic": "room/a"}, True),
        ("cover", {"stat_t": "room/a"}, True),
        ("lawn_mower", {"activity_state_topic": "room/a"}, True),
        ("fan", {"stat_t": "other/a", "pct_cmd_t": "room/b", "avty_t": "room/up"}, False),
        ("update", {"stat_t": "room/a"}, False),
    ],
)
def test_another_platform_is_named_once_if_its_readings_are_used(platform, keys, is_named):
    described = (message(f"homeassistant/{platform}/{each}/config", keys) for each in "xy")
    sink = Replay(*described, "room/a 12", pattern="room/#")
    assert sink.shown == {"room.a": 12}
    assert [f"the platform {platform!r}" in each for each in sink.warnings] == [True] * is_named


@pytest.mark.parametrize(
    ("keys", "payload", "shown", "kind"),
    [
        ({"val_tpl": "{{ value | int(base=16) / 10 }}"}, "01A0", 41.6, None),
        ({"val_tpl": "{{ value | float(0) * 2 }}", "unit_of_meas": "W"}, "err", (None, "W"), None),
        ({"dev_cla": "temperature_delta", "unit_of_meas": "°F"}, "9", (9, "Δ°F"), None),
        ({"dev_cla": "power_factor"}, "0.9", (0.9, "ratio"), None),
        ({"stat_cla": "measurement", "unit_of_meas": "L"}, "5", (5, "L"), "level"),
        ({"dev_cla": "wind_direction"}, "5", 5, "angle"),
    ],
)
def test_templates_and_classes_give_value_unit_and_kind(keys, payload, shown, kind):
    sink = Replay(config(stat_t="a", **keys), f"a {payload}")
    assert (sink.shown["a"], sink.sensors["a"].kind) == (shown, kind)


@pytest.mark.parametrize(
    ("readings", "kind", "rows"),
    [
        ([(0.3, 1), (0.2, 2), (0.4, 3), (0.4, 3), (0.5, 4)], "amount", [0.3, 0.2, 0.4, 0, 0.5]),
        ([(5, 1), (0.1, 2), (0.2, 2), (0.1, 3), (0.2, 3)], "total", [5, 0.1, 0.2, 0.1, 0.2]),
    ],
)
def test_a_total_that_restarts_with_each_reading_has_amounts(readings, kind, rows):
    templates = {"val_tpl": "{{ value_json.e }}", "lrst_val_tpl": "{{ value_json.since }}"}
    home = Home(config(stat_t="a", stat_cla="total", **templates))
    for minute, (used, since) in enumerate(readings):
        home.at(60 * minute + 30).send(message("a", {"e": used, "since": f"2026-01-0{since}"}))
    assert (home.at(301).column("a.e"), home.listener.table.tracks["a.e"].kind) == (rows, kind)


def binary(**keys):
    return config("binary_sensor", stat_t="a", **keys)


CONTACT = {"property": "contact_1", "access": 1, "value_on": False, "value_off": True}
GATE = {"property": "gate", "access": 1, "description": "It is closed (= true) or open (= false)"}
INVERTING = "{{ 'OFF' if value_json.x else 'ON' }}"


@pytest.mark.parametrize(
    ("lines", "word"),
    [
        (['zigbee2mqtt/d {"contact": true}'], "closed"),
        ([exposing(CONTACT), 'zigbee2mqtt/a/b {"contact_1": true}'], "closed"),
        ([exposing(GATE), 'zigbee2mqtt/a/b {"gate": true}'], "closed"),
        (['zigbee2mqtt/d {"garage_door_contact": true}'], "closed"),
        (['zigbee2mqtt/d {"water_leak": true}'], "wet"),
        (['zigbee2mqtt/d {"occupancy": true}'], "occupied"),
        (["shellies/d/sensor/state open"], "open"),
        (["shellies/d/sensor/flood true"], "wet"),
        (['d/status/flood:0 {"alarm": true}'], "wet"),
        (['tele/d/SENSOR {"ZbReceived": {"0x1": {"Water": 1}}}'], "wet"),
        ([binary(dev_cla="lock"), "a ON"], "unlocked"),
        ([binary(dev_cla="window", pl_on="0", pl_off="1"), "a 1"], "closed"),
        ([binary(dev_cla="moisture", val_tpl=INVERTING), 'a {"x": true}'], "dry"),
        ([binary(val_tpl="{{ value_json.leak }}", pl_on=0, pl_off=1), 'a {"leak": 1}'], "dry"),
        (['d {"contact": true}'], None),
        (["stat/d/POWER ON"], None),
    ],
)
def test_a_switch_is_recorded_as_sent_and_knows_what_1_means(lines, word):
    sink = Replay(*lines)
    ((name, value),) = sink.latest.items()
    assert (value, next(iter(words_of(sink.sensors[name].sense)[1]), None)) == (1, word)


def test_a_lock_follows_its_availability():
    sink = Replay(config("lock", stat_t="a", avty_t="hub/up"), "a LOCKED", "hub/up offline")
    assert sink.readings == [("a", "LOCKED"), ("a", None)]
