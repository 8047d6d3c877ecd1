"""Things that share a topic, text with numbers, lists, and what is left out."""

import json
import struct

import pytest

from gossipfl.errors import ConfigError
from gossipfl.sources.live.overview import overview
from gossipfl.sources.mqtt.decoder import Decoder
from gossipfl.sources.mqtt.wishes import Wishes
from tests.sources.live.bench import Bench
from tests.sources.mqtt.replay import Replay, message, same

NOW = 1772438400
TEXTS = [
    ('{"s": "20.5;70;0"}', {"s.1": 20.5, "s.2": 70, "s.3": 0}),
    ('{"s": "a=1,b=2"}', {"s.a": 1, "s.b": 2}),
    ('{"msg": "{\\"t\\": 3}"}', {"msg.t": 3}),
    ('{"fw": "1,2,3", "at": "02/03/2026 08:00", "t": "1,5"}', {"t": 1.5}),
    ("X01Y0002,00-00-00,021.5,070.3,0D0A", {"3": 21.5, "4": 70.3}),
    ("512,498,730", {"1": 512, "2": 498, "3": 730}),
    ("21.5|40", {"1": 21.5, "2": 40}),
    ("21.5 40", {"1": 21.5, "2": 40}),
    ("(21.5, 40)", {"1": 21.5, "2": 40}),
    (f"{NOW}.25:0.5:3\0", {"2": 0.5, "3": 3}),
    (f"{NOW} 21.5", {"2": 21.5}),
    ("2026-03-02 08:00:00,21.5,40", {"1": 21.5, "2": 40}),
    ("Temp: 21.5 C Humidity: 40 %", {"Temp": (21.5, "°C"), "Humidity": (40, "%")}),
    ("Temp: 21.5", {"Temp": 21.5}),
    ("field1=2&field2=3.5&status=ok", {"field1": 2, "field2": 3.5, "status": "ok"}),
    ("t=1 h=2", {"t": 1, "h": 2}),
    ("temp 21.5 hum 40", {"temp": 21.5, "hum": 40}),
    ("t: 1\nh: 2", {"t": 1, "h": 2}),
    (f"time,t,h\n{NOW + 1},3,4\n{NOW},1,2", {"t": 3, "h": 4}),
    ('{"t": 1}\n{"t": 2}', {"t": 2}),
    ("{t: 21., h: 040, mode: eco, x: 1e-3, on: true}",
     {"t": 21, "h": 40, "mode": "eco", "x": 0.001, "on": True}),
    ("{“t”: 1}", {"t": 1}),
    ('<m><t unit="C">2.5</t><ch1><w>0345</w></ch1></m>', {"t": (2.5, "°C"), "ch1.w": 345}),
    ("t|21.5|h|40", {"t": 21.5, "h": 40}),
    ("T=00cf;H=16", {"H": 16}),
    ('{"p": "qmcBAO0LAwBEAP4="}', {}),
    ('{"v": 230.5, "u": 5}', {"v": 230.5, "u": 5}),
    ("Received 203 bytes, all is well", {}),
    ("10.0.0.2:80", {}),
    ("aa:bb:cc:00:11:22", {}),
    ("08:15:00", {}),
]  # fmt: skip
LISTS = [
    ({"v": [0, 2] * 20}, {"v.last": 2, "v.min": 0, "v.max": 2, "v.mean": 1, "v.std": 1}),
    ([{"x": 3}] * 30, {"x.last": 3, "x.min": 3, "x.max": 3, "x.mean": 3, "x.std": 0}),
    ([{"ts": NOW + 1, "t": 2}, {"ts": NOW, "t": 1}], {"t": 2}),
    ([{"id": 900, "ts": NOW, "t": 1}, {"id": 901, "ts": NOW + 1, "t": 2}], {"t": 2}),
    ([{"ts": NOW, "t": 1}, {"ts": NOW, "t": 2}], {"1.t": 1, "2.t": 2}),
    ({"t": [[NOW + 1, 2], [NOW, 1]]}, {"t": 2}),
    ({"time": [NOW, NOW + 1], "t": [1, 2]}, {"t": 2}),
    ({str(NOW): {"t": 1}, str(NOW + 1): {"t": 2}}, {"t": 2}),
    ({"columns": ["time", "t"], "values": [[NOW, 1], [NOW + 1, 2]]}, {"t": 2}),
    ({"names": ["t", "p"], "values": [1, 2], "units": ["C", "bar"]},
     {"t": (1, "°C"), "p": (2, "bar")}),
    ([{"values": [1, 2], "dsnames": ["rx", "tx"], "dstypes": ["derive"] * 2, "time": NOW,
       "host": "pi", "plugin": "net", "plugin_instance": "eth0", "type": "octets",
       "type_instance": ""}],
     {"pi.net.eth0.octets.rx": 1, "pi.net.eth0.octets.tx": 2}),
    ([["t", 1], ["h", 2]], {"t": 1, "h": 2}),
    ({"grid": [230, "V"]}, {"grid": (230, "V")}),
    ({"t": 1, "t_unit": "C", "p": 2, "pQuality": "bad"}, {"t": (1, "°C"), "p": None}),
    ({"t": 70, "unit": "F", "ts": NOW}, {"t": (70, "°F")}),
    ({"t": 1, "units": {"t": "C"}}, {"t": (1, "°C")}),
    ({"t": 0, "valid": False}, {"t": None, "valid": False}),
    ({"t": 1.5, "data": {"t": 2.5}}, {"t": 1.5, "data.t": 2.5}),
    ([{"ort": "nord", "t": 1}, {"ort": "west", "t": 2}], {"nord.t": 1, "west.t": 2}),
    ([{"name": "t", "value": 1}, {"name": "t", "value": 2}], {"t.1": 1, "t.2": 2}),
    ([{"type": "coil", "address": 1, "value": 5}, {"type": "coil", "address": 2, "value": 6}],
     {"1.coil": 5, "2.coil": 6}),
    ({"messages": [{"measurementId": "1", "measurementValue": 3, "type": "Air"}]}, {"Air": 3}),
    ({"m": [{"meter": "P_1In", "E": 3}]}, {"m.P_1In.E": 3}),
    ({"sensor_type": "soc", "value": 8, "unit": "%"}, {"soc": (8, "%")}),
]  # fmt: skip


def below_a(columns):
    return {f"a.{name}": value for name, value in columns.items()}


@pytest.mark.parametrize(("payload", "columns"), TEXTS + [(json.dumps(a), b) for a, b in LISTS])
def test_a_payload_gives_its_columns(payload, columns):
    sink = Replay(f"a {payload}")
    assert same(sink.shown, below_a(columns))
    assert not sink.warnings


@pytest.mark.parametrize(
    ("form", "ids", "name"),
    [
        ('{"sensorId": "%s", "t": %s}', "pq", "%s.t"),
        ('{"raum": "%s", "t": %s}', ("bad", "flur"), "%s.t"),
        ('{"k": %s, "t": %s}', "12", "%s.t"),
        ('{"type": "%s", "reading": %s}', ("temp", "hum"), "%s.reading"),
        ('{"meta": {"src": "%s"}, "t": %s}', "pq", "%s.t"),
        ('{"device": {"id": %s}, "data": {"t": %s}}', "47", "%s.t"),
        ('{"data": {"addr": %s, "t": %s}}', "47", "%s.t"),
        ('{"x": {"y": {"id": "%s", "t": %s}}}', "pq", "x.y.%s.t"),
        ('{"m": [{"wo": "%s", "E": %s}]}', ("P_1x", "P_2x"), "m.%s.E"),
        ("%s;%s", ("left", "right"), "%s.2"),
        ("node=%s,t=%s", "47", "%s.t"),
    ],
)
def test_things_that_take_turns_get_their_own_columns(form, ids, name):
    sink = Replay(*[f"a {form % pair}" for pair in zip(ids, (3.5, 20.5), strict=True)] * 2)
    assert sink.shown == below_a({name % ids[0]: 3.5, name % ids[1]: 20.5})
    assert ["?id=" in each for each in sink.warnings] == [True]


@pytest.mark.parametrize(
    "documents",
    [
        [{"state": "idle", "w": 0}, {"state": "heating", "w": 900}],
        [{"humidity": 20, "t": 3.1}, {"humidity": 21, "t": 3.2}],
        [{"type": "air", "t": 3}, {"type": "plug", "w": 9}],
        [{"raw": "0A1B", "t": 3}, {"raw": "0A1C", "t": 4}],
        [{"s": "1.5;2", "n": 0}, {"s": "1.6;2", "n": 0}],
    ],
)
def test_readings_that_take_turns_are_no_ids(documents):
    assert not Replay(*[message("a", each) for each in documents] * 10).warnings


def test_a_random_id_of_each_message_names_nothing():
    lines = [message("a", {"id": each**7 % 10**9 + 10**8, "t": 1}) for each in range(20, 40)]
    assert Replay(*lines).shown == {"a.t": 1}


def test_a_renamed_sensor_leaves_no_column_behind():
    bench = Bench()
    decoder = Decoder(bench.feed)
    for each in (5, 6):
        decoder.take("a", b'{"idx": %d, "t": %d, "token": "x9_"}' % (each, each), False)
    assert (bench.at(60).rows[0].units, bench.column("a.5.t")) == ({"a.5.t": "", "a.6.t": ""}, [5])
    assert "x9_" not in str(overview(bench.listener))


def test_a_doubtful_id_is_reported_and_renames_nothing():
    lines = [message("a", {"k": each % 2, "t": 9.5 * (each % 2)}) for each in range(8)]
    sink = Replay(*lines)
    assert (list(sink.shown), ["?id=k" in each for each in sink.warnings]) == (
        ["a.k", "a.t"],
        [True],
    )
    assert Replay(*lines, ids=["k"]).shown == {"a.0.t": 0, "a.1.t": 9.5}


def probes(*pairs):
    found = {f"DS18B20-{at}": {"Id": a, "T": b} for at, (a, b) in enumerate(pairs, 1)}
    return message("tele/r/SENSOR", found)


def test_a_renumbered_probe_keeps_its_column():
    lines = probes(("A1", 1), ("B2", 2), ("C3", 3)), probes(("B2", 4), ("C3", 5))
    sink = Replay(*lines)
    assert sink.shown == {"r.DS18B20-1.T": None, "r.DS18B20-2.T": 4, "r.DS18B20-3.T": 5}
    assert ["renumbered" in each for each in sink.warnings] == [True]
    assert sink.send(probes(("D4", 6), ("B2", 4))).shown["r.DS18B20.D4.T"] == 6
    named = {"r.DS18B20.A1.T": 1, "r.DS18B20.B2.T": 4, "r.DS18B20.C3.T": 5}
    assert Replay(*lines, ids=["Id"]).shown == named
    reply = lines[1].replace("tele/r/SENSOR", "stat/r/STATUS10")
    assert Replay(lines[0], reply).shown["r.DS18B20-2.T"] == 4


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("level", ["value", "state"])
def test_the_topics_beside_a_value_describe_it(order, level):
    sink = Replay(*[f"a/{level} 230", "a/unit V"][::order])
    assert (sink.shown, sink.warnings) == ({"a": (230, "V")}, [])
    assert sorted(Replay(*[f"a/{level} 1", "a 2"][::order]).shown.values()) == [1, 2]


@pytest.mark.parametrize(
    ("end", "why"),
    [
        ("a/quality Bad", "its quality is bad"),
        ('a/value {"value": 0, "q": false}', "its quality is bad"),
        ("a/LWT Offline", "its device is offline"),
        ("a/value nan", "it sent nan"),
    ],
)
def test_a_missing_value_has_its_reason(end, why):
    sink = Replay("a/value 1", end)
    assert (sink.latest, sink.why) == ({"a": None}, {"a": why})


@pytest.mark.parametrize(
    ("line", "name", "columns"),
    [
        ("a it is now -2.5 degrees outside", "a", {"a": -2.5}),
        ("a T21.5H40", "a", {"a.1": 21.5, "a.2": 40}),
        ('a {"batch": "MX05_C1"}', "a.batch", {"a.batch": "MX05_C1"}),
        ('a {"value": 1, "max": 9}', "a.max", {"a.max": 9}),
        (message("a", [7] * 25), "a", {"a.25": 7}),
        (
            'u/status/switch:0 {"temperature": {"tF": 9}}',
            "u.temperature.tF",
            {"u.temperature.tF": 9},
        ),
    ],
)
def test_what_is_left_out_has_a_sample_and_keep_reads_it(line, name, columns):
    assert Replay(line).samples[name]
    assert Replay(line, keep=[name]).shown.items() >= columns.items()


def test_options_that_match_nothing_are_known():
    wishes = Replay(
        'a {"b": {"k": 1, "t": 2}}', ids=["k", "x"], keep=["a/b/1/t", "y"]
    ).decoder.wishes
    assert [applies for _, applies in wishes.sentences()] == [False, True, False, True]


def test_one_comma_between_whole_numbers_is_reported():
    assert ["?decimal=point" in each for each in Replay("a 23,45").warnings] == [True]
    assert Replay("a 23,45", decimal="point").shown == {"a.1": 23, "a.2": 45}
    assert not Replay("a 23,45", decimal="comma").warnings


@pytest.mark.parametrize(
    ("types", "payload", "columns"),
    [
        ("float32le", struct.pack("<f", 21.3), {"a": 21.3}),
        ("int16be skip uint8", b"\xff\xfe\0\0", {"a.1": -2, "a.2": 0}),
        ("uint16be", b"010a", {"a": 266}),
        ("uint16be", b"\0\0\1", {}),
    ],
)
def test_binary_payloads_are_read_with_stated_types(types, payload, columns):
    sink = Replay(binary=types.split())
    sink.decoder.take("a", payload, False)
    assert sink.shown == columns


def test_a_binary_type_needs_its_byte_order():
    with pytest.raises(ConfigError, match="byte order"):
        Wishes(binary=["int16"])
