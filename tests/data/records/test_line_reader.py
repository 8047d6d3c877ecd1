"""Each form of line gives its readings, and other lines give none."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gossipfl.common.addresses import parse_source_address
from gossipfl.data.records.documents.loading import load_json
from gossipfl.data.records.lines.patterns import propose
from gossipfl.data.records.lines.reader import LineReader
from gossipfl.data.records.values import read_value
from gossipfl.errors import ConfigError
from tests.sources.live.sink import ListSink


def played(stream: str | bytes, options: str, *, lossy: bool) -> tuple[ListSink, LineReader]:
    reader = LineReader(parse_source_address(f"stdin://?{options}"), lossy=lossy)
    sink, framer = ListSink(), reader.framer()
    content = (stream if isinstance(stream, bytes) else stream.encode()) + b"\n"
    for start in range(0, len(content), 3):
        for line in framer.feed(content[start : start + 3]):
            reader.read(line, sink)
    return sink, reader


def heard(stream: str | bytes, options: str = "", *, lossy: bool = True) -> ListSink:
    return played(stream, options, lossy=lossy)[0]


def told(sink: ListSink) -> str:
    return "; ".join(
        f"{name}={f'{value:.10g}' if isinstance(value, float) else value}{sink.sensors[name].unit}"
        for name, value in sink.readings
    )


PAIRS = [
    ("a:1,b:2", "a=1; b=2"),
    ("a=1 b=-2.5e1", "a=1; b=-25"),
    ("a = 1; b = 2;", "a=1; b=2"),
    ("a:1\tb:.5\rb:2\ta:3", "a=1; b=0.5; b=2; a=3"),
    ("a=1&b=2", "a=1; b=2"),
    ("Temp: 21.5 °C  Humidity: 40%", "Temp=21.5°C; Humidity=40%"),
    ("Temp: 21.5 C Heat index: 22 C", "Temp=21.5°C; Heat index=22°C"),
    ("Temp: 21.5 Heat index: 22", "Temp=21.5; Heat index=22"),
    ("out temp: 3 in temp: 21", "out temp=3; in temp=21"),
    ("Temp: 21.5C - Hum: 40 %RH", "Temp=21.5°C; Hum=40%"),
    ("T: 20.0°C 68.0°F  Dew point: 9.0°C 48.2°F", "T=20°C; Dew point=9°C"),
    ("T: 20 C, T: 68 F", "T=20°C"),
    ("Air = 21.5 *C\nApprox. Altitude = 88.1 m", "Air=21.5°C; Approx. Altitude=88.1m"),
    ("The level is: 12 cm.", "level=12cm"),
    ("air (°C): 4.5 | flow [L/min]: 3", "air=4.5°C; flow=3L/min"),
    ("PM2.5: 12 ug/m3, CO2: 600ppm", "PM2.5=12ug/m3; CO2=600ppm"),
    (b"air: 4.5\xb0C", "air=4.5°C"),
    ("air: 4,5 °C; wet: 80,25", "air=4.5°C; wet=80.25"),
    ("air:4,5,wet:80,25", "air=4.5; wet=80.25"),
    ("p: 1,013.2 hPa", "p=1013.2hPa"),
    ("p: 1.013,2 hPa", "p=1013.2hPa"),
    ("a:nan,b:ovf,c:-inf,d:ERR,e:,f:nan°C", "a=None; b=None; c=None; d=None; e=None; f=None°C"),
    ("door:open,pump:OFF,mode:cooling,bits:0x1F", "door=True; pump=False; mode=cooling; bits=31"),
    ("acc: 1.5,2,3", "acc.1=1.5; acc.2=2; acc.3=3"),
    ("Accel: x=1 y=2 Gyro: x=3 y=4", "Accel.x=1; Accel.y=2; Gyro.x=3; Gyro.y=4"),
    ("Turn X: 1, Y: 2 rad/s", "Turn.X=1; Turn.Y=2rad/s"),
    ("Probe 1: t=3\nProbe 2: t=4", "Probe 1.t=3; Probe 2.t=4"),
    ("Probe 1 temp=3 hum=4", "Probe 1.temp=3; Probe 1.hum=4"),
    ("id:7,air:3\nid:8,air:4", "7.air=3; 8.air=4"),
    ("sensor = 512\tout = 7\nsensor = 2\tout = 0", "sensor=512; out=7; sensor=2; out=0"),
    ("sensor:1,air:3\nsensor:2,air:4", "1.air=3; 2.air=4"),
    ("room:21,yard:3", "room=21; yard=3"),
    ("Light: 512 (bright)", "Light=512"),
    ("mac=AA:BB:CC:00:11:22 air=3", "AA:BB:CC:00:11:22.air=3"),
    ("28FF4A1B00160312: 3.5", "28FF4A1B00160312=3.5"),
    ("name=air value=3.1 unit=C", "air=3.1°C"),
    ("MSG:17,Vrms:239.1,P1:-12", "MSG=17; Vrms=239.1; P1=-12"),
    ("time=12:30:05 air=3", "air=3"),
    ("millis:5000,air:3", "air=3"),
    ("air 3.5 wet 80", "air=3.5; wet=80"),
    ("Level is 12 cm", "Level=12cm"),
    ("air,3.5,wet,80", "air=3.5; wet=80"),
    ("hall/air 3.5", "hall.air=3.5"),
]
LOGGED = [
    ("\x1b[0;32mI (512) main: air=3 wet=4\x1b[0m", "air=3; wet=4"),
    ("I (512) bme: air=3\nI (513) sht: air=4", "bme.air=3; sht.air=4"),
    ("[  1021][I][app.cpp:20] loop(): air: 3", "air=3"),
    ("08:15:01.250 -> air:3", "air=3"),
    ("[2031-05-06 08:15:01] air:3", "air=3"),
    (">air:3", "air=3"),
    ("\x02air:3\x03\x02air:4\x03", "air=3; air=4"),
    ("air:3\r\0air:4", "air=3; air=4"),
]
DOCUMENTS = [
    ('{"air":3,"box":{"lid":true},"ts":1900000000}', "air=3; box.lid=True"),
    ("{'air': nan}", "air=None"),
    ('{\n  "air": 3,\n  "box": {\n    "wet": 4\n  }\n}', "air=3; box.wet=4"),
    ('{"model":"Th","id":9,"air":3}', "Th.9.air=3"),
    ('{"sensor":"air","value":3,"unit":"°C"}', "air=3°C"),
    ('hall/box {"air":3}', "hall.box.air=3"),
    ("room,place=north air=3.5,n=2i,lid=t 1900000000000000000",
     "room.north.air=3.5; room.north.n=2; room.north.lid=True"),
    ("north air=3,wet=4", "north.air=3; north.wet=4"),
]  # fmt: skip
ROWS = [
    ("1,2.5", "column1=1; column2=2.5"),
    ("1 2\t", "column1=1; column2=2"),
    ("1,5;2,25", "column1=1.5; column2=2.25"),
    ("1,5 2,25", "column1=1.5; column2=2.25"),
    ("(1, nan)", "column1=1; column2=None"),
    ("21.5 °C", "column1=21.5°C"),
    ("air,wet\n1,2\n3,", "air=1; wet=2; air=3; wet=None"),
    ("air,wet,\n1,2,\n1\n1,21,2,3", "air=1; wet=2"),
    ("Logger, ready\nair (°C)\twet\n1\t2", "air=1°C; wet=2"),
    ("# air;wet\n°C;%\n1,5;2", "air=1.5°C; wet=2%"),
    ("air wet fan\n1 2 3", "air=1; wet=2; fan=3"),
    ("Air handler logger\n1 2 3", "column1=1; column2=2; column3=3"),
    ("Starting\n512", "column1=512"),
    ("millis,air,mode\n5000,3,cooling", "air=3; mode=cooling"),
    ("time,air\n2031-05-06T08:15:01Z,3\n1900000000,4", "air=3; air=4"),
    ("date,time,air\n2031-05-06,08:15:01,3", "air=3"),
    ('"air","when"\n"3","2031-05-06 08:15:01"', "air=3"),
    ("1900000000,3,4", "column1=3; column2=4"),
    ("time,sensor,value\n08:15:01,air,3\n08:15:01,wet,4", "air=3; wet=4"),
    ("1,2\n3\n4,5", "column1=1; column2=2; column1=4; column2=5"),
    ("air,wet\n1,2\nHeating up, please hold\n3,4", "air=1; wet=2; air=3; wet=4"),
    ("\x021,2\x0316\r\n\x023,4\x0317", "column1=1; column2=2; column1=3; column2=4"),
    ("DATA,1,2", "DATA.column1=1; DATA.column2=2"),
]
INSTRUMENTS = [
    ("ST,GS,+  12.34kg\nUS,NT,-   0.50kg", "weight=12.34kg; net=-0.5kg"),
    ("OL,GS,+ ------kg", "weight=None"),
    ("S S     100.25 g", "weight=100.25g"),
    ("-   3,5 g  ", "weight=-3.5g"),
    ("PAPP 00750 -\nPAPP 00751 -", "PAPP=750VA"),
    ('heat{chip="a"} 45.5', "heat.a=45.5"),
    ("/XMX5 meter\n1-0:1.8.1(000123.400*kWh)\n0-0:96.1.1(4B38)\n1-0:52.7.0(229.0*V)\n"
     "0-1:24.2.1(310506081500S)(00012.500*m3)\n!",
     "energy_import_tariff1=123.4kWh; voltage_l2=229V; meter1=12.5m³"),
    ("$WIMWV,90.0,R,5.5,N,A*1A", "wind_angle=90°; wind_speed=5.5kn"),
]  # fmt: skip


@pytest.mark.parametrize(("stream", "readings"), PAIRS + LOGGED + DOCUMENTS + ROWS + INSTRUMENTS)
def test_lines_give_their_readings(stream, readings):
    assert told(heard(stream)) == readings


@pytest.mark.parametrize(
    "line",
    [
        "4.75,fan:900",
        "air:3.air:3.5,we",
        "air:3,wet:4air:3,wet:4",
        "air:3,wet:4,air:3,wet:4",
        "air:3,we",
        "air:3.",
        "air:3.54.1",
        "p: 1,013",
        "Cold room logger, version 2",
        "Firmware: 1.2",
        "IP address: 192.0.2.7",
        "Failed to read from sensor 2!",
        "Error: no sensor at 0x76",
        "rst:0x1 (POWERON_RESET),boot:0x13 (SPI_FAST_FLASH_BOOT)",
        "load:0x3fff0030,len:1344",
        "mode:DIO, clock div:1",
        "I (30) boot: chip revision: 3",
        "I (45) cpu_start: cpu freq: 160000000 Hz",
        '{"air":3,"we',
        '3,"wet":4}',
        '{"air":3{"air":3}',
        "$WIMWV,90.0,R,5.5,N,A*1B",
        "OK 5 12 0 200 1 (-45)",
        b"air:3\xff\x005",
        b"air:" + b"1" * 8200,
    ],
    ids=lambda line: repr(line[:30]),
)
def test_other_lines_are_listed_and_give_no_reading(line):
    sink = heard(line)
    assert not sink.readings
    assert sink.left_out


@pytest.mark.parametrize(
    "torn", ["supply=1", "pply=1 back=2 fan=3", "supply=13 fan=3", "supply=1 back=2 fa",
             "basupply=1 back=2 fan=3"]
)  # fmt: skip
def test_a_line_that_parses_is_torn_if_it_is_a_part_of_earlier_ones(torn):
    sink = heard(f"supply=15 back=25 fan=35\n{torn}")
    assert told(sink) == "supply=15; back=25; fan=35"
    assert list(sink.left_out.values()) == ["a torn line"]


def test_shorter_lines_count_if_they_repeat_or_come_through_a_pipe():
    assert told(heard("a:1,b:2\na:3\na:4\na:5")) == "a=1; b=2; a=5"
    assert told(heard("a:1,b:2\na:3", lossy=False)) == "a=1; b=2; a=3"


@pytest.mark.parametrize(
    ("stream", "options", "readings"),
    [
        ("1,2,3\n4,5", "names=air (°C),-,wet", "air=1°C; wet=3"),
        ("x,y\n1,2", "names=air,wet", "air=1; wet=2"),
        ("Q,229,2.7,M", "names=-,angle,wind,-", "angle=229; wind=2.7"),
        ("21,5", "names=air", "air=21.5"),
        ("28FF641E;21.5;28FF0B2C;4.25", "names=air,coil", "air=21.5; coil=4.25"),
        ("28FF641E;nan;28FF0B2C;4\n28FF641E;21.5", "names=air,coil", "air=None; coil=4"),
        ("2031-05-06 08:15:01 1 2", "names=air,wet", "air=1; wet=2"),
        ("DATA,1,2", "names=air,wet", "air=1; wet=2"),
        ("ST,GS,+ 2.5kg", "names=silo", "silo=2.5kg"),
        ("    10.30 GN\n-  450.38 GN", "names=load", "load=10.3GN; load=-450.38GN"),
        ("p: 1,013", "decimal=comma", "p=1.013"),
        ("p: 1,013", "decimal=point", "p=1013"),
        ("id:7,air:3", "by=", "air=3"),
        ("probe:7,air:3", "by=probe", "7.air=3"),
    ],
)
def test_options_settle_what_lines_leave_open(stream, options, readings):
    sink = heard(stream, options)
    assert (told(sink), sink.warnings) == (readings, [])


@pytest.mark.parametrize(("names", "fitting"), [("a", "a,v2"), ("a,b,c", "a,b")])
def test_a_wrong_count_of_names_gets_the_counts_and_an_option_that_works(names, fitting):
    line = "28FF641E;21.5;28FF0B2C;4.25"
    sink, reader = played(line, f"names={names}", lossy=True)
    assert f"line: 2, names: {names.count(',') + 1}; add ?names={fitting} " in sink.warnings[0]
    assert reader.details().rows == [(line, f"names={fitting}")]
    assert len(heard(line, f"names={fitting}").readings) == 2


@pytest.mark.parametrize(
    "id", ["28FF641E8216C3A1", "28-0316a2794bff", "A4:C1:38:0F:22:9B", "3FA2C1", "e88da6f35f1b"]
)
def test_a_proposed_pattern_keeps_an_identifier_whole(id):
    assert propose(f"{id}/21.5/T21H40") == f"pattern={id}/{{v1}}/T{{v2}}H{{v3}}"


@pytest.mark.parametrize(
    ("text", "where"),
    [('{"a": {"t": 2}', "it ends too early, after 14 characters"), ('{"t"; 2}', "character 5 of")],
)
def test_invalid_json_says_where(text, where):
    assert where in load_json(text).raw


def test_numbered_columns_come_with_a_hint():
    assert "?names=" in heard("1,2").warnings[0]


@pytest.mark.parametrize("options", ["names=a,a", "decimal=x"])
def test_wrong_options_are_refused(options):
    with pytest.raises(ConfigError):
        heard("", options)


@settings(max_examples=300)
@given(st.lists(st.sampled_from([*'ab1 ,.;:=\t\n"{}[]()-+e$*#|%', "nan", "0x", "kg", "08:15:01"])))
def test_no_text_raises(pieces):
    heard("".join(pieces))
    heard("".join(pieces), "names=a,b", lossy=False)


@pytest.mark.parametrize(
    ("stream", "options"),
    [("entry 0x400805e4\nentry 8x400805e4\na:1", ""), ("rst ;a:1;", "end=;")],
)
def test_a_garbled_message_of_the_board_does_not_end_the_stream(stream, options):
    assert heard(stream, options, lossy=False).latest["a"] == 1


@pytest.mark.parametrize("unit", ["mW", "MPa", "Nm", "µA"])
def test_a_number_keeps_a_unit_that_is_not_converted(unit):
    assert read_value(f"5 {unit}") == (5, unit)


@pytest.mark.parametrize(
    ("line", "pattern"),
    [("-  4.5 GN", "{v1} GN"), ("W:- 4.5/x", "W:{v1}/x"), ("Tank - 4.5/x", "Tank - {v1}/x")],
)
def test_a_proposed_pattern_keeps_a_padded_sign_with_its_number(line, pattern):
    assert propose(line) == f"pattern={pattern}"


def test_lines_with_hexadecimal_fields_get_one_pattern_that_asks_for_the_bases():
    form = "20;{};Alecto V4;ID={};TEMP={};HUM=66;BAT=OK;"
    cells = ["10 5810 0080", "0B 58d0 0080", "1A 5810 0100", "AB 58d0 00e1", "11 5810 8019"]
    lines = [form.format(*each.split()) for each in cells]
    details = played("\n".join(lines), "", lossy=False)[1].details()
    option = "pattern={v1:?};{v2:?};Alecto V4;ID={v3:?};TEMP={v4:?};HUM={v5:?};BAT=OK;"
    assert details.rows == [(lines[1], option)]
    assert "{name:hex} if" in details.note
    with pytest.raises(ConfigError, match="hex} if the value is hexadecimal"):
        heard("", option)
    decided = option.replace("v5:?", "v5").replace("?", "hex")
    assert heard(lines[1], decided).latest.items() >= {"v4": 128, "v5": 66}.items()


@pytest.mark.parametrize(
    ("line", "pattern"),
    [
        ("rx 2D/0100/21.5", "rx {v1:?}/{v2:?}/{v3}"),
        ("rx ab12/10", "rx {v1:?}/{v2:?}"),
        ("ADC1 21C/0A/60dB/21.5F/7*3B", "ADC1 {v1}C/{v2}A/{v3}dB/{v4}F/{v5}*{}"),
    ],
)
def test_a_proposed_pattern_tells_hexadecimal_fields_from_units(line, pattern):
    assert propose(line) == f"pattern={pattern}"
