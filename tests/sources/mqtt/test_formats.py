"""The messages of each format and family give the right columns, values and units."""

import pytest

from tests.sources.mqtt.replay import Replay, same

PLAIN = [
    ("21.5", 21.5),
    (" -3\r\n", -3),
    ("1e3", 1000),
    ('"21.5"', 21.5),
    ("21,5", 21.5),
    ("0,434", 0.434),
    ("1,234.5", 1234.5),
    ("1.234,5 kWh", (1234.5, "kWh")),
    ("21.5 °C", (21.5, "°C")),
    ("70F", (70, "°F")),
    ("50Hz", (50, "Hz")),
    ("21.5\0", 21.5),
    ("\ufeff7", 7),
    ("ON", True),
    ("false", False),
    ("Open", True),
    ('"closed"', False),
    ("cooling", "cooling"),
    ("nan", None),
    ("null", None),
    ("unavailable", None),
    ("1e999", None),
    ('{"value": "3,5", "unit": "bar", "time": 1772438400}', (3.5, "bar")),
    ('{"val": 4, "ts": 1772438400000, "lc": 1772438400000, "ack": true}', 4),
    ('{"value": 4, "quality": "BAD"}', None),
    ('"{\\"value\\": 2}"', 2),
]
GENERAL = [
    ('a {"b": {"c": "1.5", "d": [1, 2]}}', {"a.b.c": 1.5, "a.b.d.1": 1, "a.b.d.2": 2}),
    ('a {"t": nan, "h": 40,}', {"a.t": None, "a.h": 40}),
    ("a {'door': True, 'h': None}", {"a.door": True, "a.h": None}),
    ('a {"data": {"x": 3}, "ts": 5, "t": 1772438400, "fw": "1.2", "id": 7}', {"a.x": 3}),
    ('a {"run_time": 50, "boot_time": 1772438400, "wh": 1772438400}',
     {"a.run_time": 50, "a.wh": (1772438400, "Wh")}),
    ('a {"config": {"x": 1}, "interval": 60, "ip": "10.0.0.2", "rssi": -60}',
     {"a.interval": 60}),
    ('a {"battery": 90, "voltage": 3.0, "t": 1}', {"a.voltage": 3, "a.t": 1}),
    ('a [{"name": "x", "value": 1, "unit": "V"}, {"name": "y", "value": 2}]',
     {"a.x": (1, "V"), "a.y": 2}),
    ('a {"probes": [{"id": "p", "t": 1}, {"id": "q", "t": 2}]}',
     {"a.probes.p.t": 1, "a.probes.q.t": 2}),
    ('a [{"ts": 1, "values": {"x": 1}}, {"ts": 2, "values": {"x": 2}}]', {"a.x": 2}),
    ('a {"values": [{"id": "L1.Speed", "v": 5, "q": true}, {"id": "L1.T", "v": 0, "q": false}]}',
     {"a.L1.Speed": 5, "a.L1.T": None}),
    ('a [{"bn": "d:", "bu": "Cel", "n": "t", "v": 2}, {"n": "t", "t": -5, "v": 1}, '
     '{"n": "door", "vb": true, "u": "/"}]', {"a.d.t": (2, "°C"), "a.d.door": True}),
    ("a air,room=r1 t=3.5,n=2i,on=t 1772438400000000000\nair,room=r2 t=4",
     {"a.air.r1.t": 3.5, "a.air.r1.n": 2, "a.air.r1.on": True, "a.air.r2.t": 4}),
    ("a [1772438400, 3]", {"a.2": 3}),
    ("a T=21.5;H=40", {"a.T": 21.5, "a.H": 40}),
    ("a 21.5,40.1,7", {"a.1": 21.5, "a.2": 40.1, "a.3": 7}),
    ("a Error: 5", {}),
    ("a 2026-03-02T08:00:00Z", {}),
    ("a 0Y", {}),
    ("/a/b/state 1", {"a.b": 1}),
    ("a/b/set 1", {}),
    ('sensors/data {"device_id": "r1", "t": 1}', {"sensors.data.r1.t": 1}),
    ('room1/air {"device_id": "f00", "t": 1}', {"room1.air.t": 1}),
    ('gossipfl/cold/pi/state {"drift": 3}', {}),
]  # fmt: skip
FAMILIES = [
    ('zigbee2mqtt/cellar/air {"temperature": 3, "voltage": 2900, "temperature_calibration": 1,'
     '"update": {"state": "idle"}, "action": "single", "linkquality": 9}',
     {"cellar.air.temperature": (3, "°C")}),
    ('zigbee2mqtt/plug {"voltage": 231, "energy": 2, "state": "ON", "child_lock": "LOCK"}',
     {"plug.voltage": (231, "V"), "plug.energy": (2, "kWh"), "plug.state": True}),
    ('zigbee2mqtt/valve {"system_mode": "off"}', {"valve.system_mode": "off"}),
    ("zigbee2mqtt/air/temperature 3", {"air.temperature": (3, "°C")}),
    ('zigbee2mqtt/plug/set/state ON', {}),
    ('zigbee2mqtt/bridge/health {"os": {"load": 1}}', {}),
    ('tele/r/SENSOR {"Time": "x", "BME": {"Temperature": 70, "Pressure": 750, "Humidity": 4},'
     '"PressureUnit": "mmHg", "TempUnit": "F"}',
     {"r.BME.Temperature": (70, "°F"), "r.BME.Pressure": (750, "mmHg"),
      "r.BME.Humidity": (4, "%")}),
    ('r/tele/SENSOR {"ENERGY": {"Total": 4, "Yesterday": 1, "Period": 3, "Power": [1, 2]}}',
     {"r.ENERGY.Total": (4, "kWh"), "r.ENERGY.Power.1": (1, "W"), "r.ENERGY.Power.2": (2, "W")}),
    ('tele/r/STATE {"Sleep": 50, "LoadAvg": 19, "POWER": "ON", "Wifi": {"AP": 1}}',
     {"r.POWER": True}),
    ('stat/r/RESULT {"POWER": "OFF", "TelePeriod": 10}', {"r.POWER": False}),
    ("stat/r/POWER ON", {"r.POWER": True}),
    ('stat/r/STATUS8 {"StatusSNS": {"ANALOG": {"A0": 5}}}', {"r.ANALOG.A0": 5}),
    ('tele/zb/SENSOR {"ZbReceived": {"0x1": {"Device": "0x1", "Name": "r1", "Temperature": 2,'
     '"Endpoint": 1, "LinkQuality": 5}}}', {"zb.r1.Temperature": (2, "°C")}),
    ('tele/m/SENSOR {"SML": {"Total_in": 0, "Power_curr": 0, "Meter_number": "123"}}',
     {"m.SML.Total_in": (None, "kWh"), "m.SML.Power_curr": (0, "W")}),
    ('u/status/switch:0 {"id": 0, "source": "init", "output": true, "apower": 5,'
     '"aenergy": {"total": 7, "by_minute": [1], "minute_ts": 1}, "temperature": {"tC": 4}}',
     {"u.output": True, "u.apower": (5, "W"), "u.aenergy.total": (7, "Wh")}),
    ('u/events/rpc {"method": "NotifyStatus", "params": {"ts": 1, "switch:0": {"apower": 5},'
     '"switch:1": {"apower": 6}, "temperature:100": {"id": 100, "tC": 2, "tF": 35}, "sys": {}}}',
     {"u.apower": (5, "W"), "u.switch1.apower": (6, "W"), "u.temperature100": (2, "°C")}),
    ('u/status/em:0 {"a_act_power": 1, "total_current": 2}',
     {"u.a_act_power": (1, "W"), "u.total_current": (2, "A")}),
    ('u/status/sys {"ram_free": 1}', {}),
    ("shellies/u/relay/0 on", {"u.relay": True}),
    ("shellies/u/relay/0/energy 120", {"u.energy": (2, "Wh")}),
    ("shellies/u/emeter/1/power 3", {"u.emeter1.power": (3, "W")}),
    ("shellies/u/ext_temperature/0 999", {"u.ext_temperature0": (None, "°C")}),
    ("shellies/u/sensor/state open", {"u.state": True}),
    ("shellies/u/relay/0/command on", {}),
    ("esp/sensor/coil/state 4", {"esp.coil": 4}),
    ("esp/number/delay/state 4", {}),
    ("esp/debug \x1b[0;36m[D][sensor:093]: 'coil': Sending state 4", {}),
    ('rtl_433/pi/events {"time": "x", "model": "Nexus", "id": 9, "channel": 1, "battery_ok": 1,'
     '"temperature_C": 2, "mic": "CRC"}', {"Nexus.1.9.temperature_C": (2, "°C")}),
    ("rtl_433/pi/devices/Nexus/1/9/temperature_C 2", {"Nexus.1.9.temperature_C": (2, "°C")}),
    ('home/gw/BTtoMQTT/A4C1 {"id": "A4:C1", "model": "x", "tempc": 2, "tempf": 35, "batt": 9}',
     {"A4C1.tempc": (2, "°C")}),
    ('home/gw/BTtoMQTT/5511 {"id": "55:11", "rssi": -80, "distance": 3}', {}),
    ('v3/app@ttn/devices/r1/up {"uplink_message": {"f_cnt": 3, "decoded_payload": {"t": 2}}}',
     {"r1.t": 2}),
    ('application/1/device/ab/event/up {"deviceInfo": {"deviceName": "r1"}, "dr": 5,'
     '"object": {"t": 2}}', {"r1.t": 2}),
    ("homie/r1/air/t 2", {"r1.air.t": 2}),
    ("homie/r1/$stats/interval 60", {}),
    ('N/c0619ab00001/battery/256/Dc/0/Voltage {"value": 3.3, "min": 0}',
     {"c0619ab00001.battery.256.Dc.0.Voltage": (3.3, "V")}),
    ('W/c0619ab00001/vebus/1/Mode {"value": 3}', {}),
    ('zwave/hall/s/sensor_multilevel/endpoint_0/Air_temperature {"time": 1, "value": 2}',
     {"hall.s.Air_temperature": 2}),
    ("zwave/7/50/0/value/66049 2", {"7.power": (2, "W")}),
    ("zwave/7/112/0/3 2", {}),
    ("solar/114100000001/0/power 2", {"solar.114100000001.power": (2, "W")}),
    ("solar/114100000001/1/yieldday 2", {"solar.114100000001.dc1.yieldday": (2, "Wh")}),
    ("ebusd/bai/FlowTemp 40.5;ok", {"bai.FlowTemp": 40.5}),
    ("ebusd/bai/FlowTemp -60.4;cutoff", {"bai.FlowTemp": None}),
    ('ebusd/bai/FlowTemp {"temp": {"value": 40.5}, "sensor": {"value": "ok"}}',
     {"bai.FlowTemp": 40.5}),
    ('ems-esp/boiler_data {"curflowtemp": 40, "burngas": "on"}',
     {"ems-esp.boiler.curflowtemp": 40, "ems-esp.boiler.burngas": True}),
]  # fmt: skip


@pytest.mark.parametrize(("payload", "value"), PLAIN)
def test_a_single_value_is_named_by_its_topic(payload, value):
    assert same(Replay(f"a/b {payload}").shown, {"a.b": value})


@pytest.mark.parametrize(("line", "columns"), GENERAL + FAMILIES)
def test_a_message_gives_its_columns(line, columns):
    assert same(Replay(line).shown, columns)


@pytest.mark.parametrize(
    ("topic", "payload", "reason"),
    [
        ("cam/image", b"\xff\xd8\xff\xe0\0\x10JFIF", "binary"),
        ("a", b"\0\0\x01\x05", "binary"),
        ("spBv1.0/g/DDATA/n", b"\x08\x01", "Sparkplug"),
        ("a", b'{"t": 2', "invalid JSON"),
        ("v3/a/devices/d/up", b'{"uplink_message": {"frm_payload": "AQ=="}}', "payload formatter"),
        ("cmnd/r/POWER", b"ON", "a command"),
    ],
)
def test_what_is_left_out_has_a_reason(topic, payload, reason):
    sink = Replay()
    sink.decoder.take(topic, payload, False)
    assert not sink.readings
    assert reason in "".join(sink.left_out.values())


def test_a_number_called_host_is_a_reading_and_a_tag_is_none():
    sink = Replay('a {"charge": {"host": 87}, "host": "pi", "tags": ["fridge"], "temp_C": 3}')
    assert sink.shown == {"a.charge.host": 87, "a.temp_C": (3, "°C")}


def test_degrees_in_latin_1_are_text():
    sink = Replay()
    sink.decoder.take("a", "21.5 °C".encode("latin-1"), False)
    assert sink.shown == {"a": (21.5, "°C")}


def test_meters_are_totals():
    sink = Replay('u/status/switch:0 {"aenergy": {"total": 7}}', 'zigbee2mqtt/p {"energy": 1}')
    assert [sensor.kind for sensor in sink.sensors.values()] == ["total", "total"]


def test_a_measurement_that_is_named_like_an_id_or_a_flag_is_a_reading():
    shown = Replay('pump {"mic":43.2,"source":9.5,"err":0.4,"channel":2,"fw":1.5}').shown
    assert shown == {"pump.mic": 43.2, "pump.source": 9.5, "pump.err": 0.4}
