"""Messages that can be taken for something else."""

import time

import pytest

from gossipfl.common.addresses import parse_source_address
from gossipfl.data.records.keys import unit_of_key
from gossipfl.sources.live.driver import Sensor
from gossipfl.sources.live.listener import Listener
from gossipfl.sources.live.overview import omissions
from gossipfl.sources.mqtt.decoder import Decoder
from tests.sources.mqtt.replay import Replay, message, same


@pytest.mark.parametrize(
    ("payload", "shown"),
    [
        ('[{"res_name": "0.1.85", "value": 3}]', {"0.1.85": 3}),
        ('[{"was": "air", "wert": 3}]', {"air.wert": 3}),
        ('[{"value": 3, "status": "ok"}]', {"1": 3, "1.status": "ok"}),
        ('{"m": [{"p": 1, "is_valid": true}, {"p": 0, "is_valid": false}]}',
         {"m.1.p": 1, "m.1.is_valid": True, "m.2.p": None, "m.2.is_valid": False}),
        ('{"ok": false, "in": {"t": 0}}', {"ok": False, "in.t": None}),
        ('{"t": 0, "error": "read failed"}', {"t": None, "error": "read failed"}),
        ('{"t": 90, "error": "overheated"}', {"t": 90, "error": "overheated"}),
        ('{"t": 0, "quality": "bad"}', {"t": None, "quality": "bad"}),
        ('{"co2": 2000, "quality": "bad"}', {"co2": 2000, "quality": "bad"}),
        ('{"leak": "none", "waterState": "None", "temp": "none"}',
         {"leak": "none", "waterState": "None", "temp": None}),
        ('{"p": 1.5, "o": , "u": ${7_0}, "s": "a:,b", "t": 3°C}',
         {"p": 1.5, "o": None, "u": None, "t": (3, "°C")}),
        ("1772438400.9:1514962432\0", {"2": 1514962432}),
        ("9526575104;3", {"1": 9526575104, "2": 3}),
    ],
)  # fmt: skip
def test_a_payload_gives_the_values_that_it_means(payload, shown):
    assert same(Replay(f"a {payload}").shown, {f"a.{key}": each for key, each in shown.items()})


def test_a_later_cell_is_a_time_if_it_follows_the_clock():
    assert Replay(f"a 3;{time.time():.0f}").shown == {"a.1": 3}


def test_keep_disables_a_flag():
    assert Replay('a {"t": 1, "ok": false}', keep=["a.ok"]).shown["a.t"] == 1


@pytest.mark.parametrize(
    ("key", "unit"),
    {
        "current_A": "A",
        **{"dewpoint_C": "°C", "chill_f": "°F", "cloudbase_meter": "m", "sun_Wpm2": "W/m²"},
        **{
            "rainRate_cm_per_hour": "cm/h",
            "wind_mile_per_hour": "mph",
            "v_meter_per_second": "m/s",
        },
        **dict.fromkeys(("phase_C", "current_C", "oven_C", "gas_meter", "cost_per_kWh"), ""),
    }.items(),
)
def test_the_end_of_a_key_is_its_unit(key, unit):
    assert unit_of_key(key, ["oven_B"]) == unit


@pytest.mark.parametrize("ids", [[], ["did"]])
@pytest.mark.parametrize("burst", [1, 4])
def test_a_counter_of_messages_is_neither_an_id_nor_advised(ids, burst):
    sink = Replay(ids=ids)
    for at in range(24):
        device, resource = divmod(at % 4, 2)
        params = [{"res_name": f"0.{resource}.85", "value": 100 * (at % 4)}]
        report = {"id": 300 + at // burst, "did": f"lumi{device}", "params": params}
        sink.send(message("zigbee/send", report))
    assert sink.shown == {
        f"zigbee.send.lumi{at // 2}.params.0.{at % 2}.85": 100 * at for at in range(4)
    }
    assert all("?id=did " in each for each in sink.warnings)


@pytest.mark.parametrize("payloads", [[b"5\0"], [b"\xfa\x31", b"51"], [b"51", b"\xfa\x31", b"51"]])
def test_raw_numbers_are_not_read_as_digits(payloads):
    sink = Replay()
    for payload in payloads:
        sink.decoder.take("a", payload, False)
    assert (sink.latest.get("a"), sink.left_out) == (None, {"a": "binary data"})


def test_a_family_has_readings_under_unusual_topics():
    meters = [{"power": 5, "is_valid": True}, {"power": 0, "is_valid": False}]
    sink = Replay(message("shellies/e/info", {"emeters": meters, "ram_free": 9}), "tele/p/OWN 3")
    powers = {"e.info.emeters.1.power": (5, "W"), "e.info.emeters.2.power": (None, "W")}
    flags = {"e.info.emeters.1.is_valid": True, "e.info.emeters.2.is_valid": False}
    assert sink.shown == powers | flags | {"p.OWN": 3}


def test_surprising_omissions_are_named_once():
    listener, told = Listener([parse_source_address("mqtt://127.0.0.1")]), set()
    decoder = Decoder(listener.feeds[0])
    decoder.take("raw", b"\xfa\0", False)
    decoder.take("a", b'{"id": 7, "t": 0, "valid": false}', False)
    assert [each.partition(";")[0] for each in omissions(listener, told)] == [
        "missing (its quality is bad): a.t",
        "left out (binary data): raw",
    ]
    assert not omissions(listener, told)


def test_silence_of_a_connected_broker_is_reported_and_heals():
    now_s, notices = 1.8e9, []
    address = parse_source_address("mqtt://127.0.0.1")
    feed = Listener([address], clock=lambda: now_s, on_notice=notices.append).feeds[0]
    feed.connected()
    for second in range(60):
        now_s += 1
        if not 20 < second < 50:
            feed.put(Sensor("t"), 20.0)
        feed.check_silence(now_s)
    assert [each.kind for each in notices] == ["warning", "healed"]
