"""Tables, headings, patterns and checksums. No two things share a column, and no line is lost."""

import pytest

from gossipfl.errors import ConfigError
from tests.data.records.test_line_reader import heard, played, told

UNITS = [
    ("id=1,value=40,unit=9fe6001", "1.value=40"),
    ("air: 21.5 OK\nwind: 3 m/s NW\nload: 12 Percent Of Capacity", "air=21.5; wind=3m/s; load=12%"),
    ("code: 12abc\ntag: 4E21\nbar: 00841234567890123451", ""),
    ("P= 0.99 bara T= 24 'C", "P=0.99bara; T=24°C"),
    ("21.5 degrees C", "column1=21.5°C"),
    ("ups.status: OL", "ups.status=OL"),
]
SPELLINGS = [
    ("Water level 30 cm\nWaiting 5 more s", "Water level=30cm"),
    ("T21.5H40\nair -> 3\nCO2[400] VOC[2]", "T=21.5; H=40; air=3; CO2=400; VOC=2"),
    ("Mains Voltage........ 231 V", "Mains Voltage=231V"),
    ("Air (°C):\n21.5", "Air=21.5°C"),
    ("ok T:209.5 /210.0", "T.1=209.5; T.2=210"),
    ("air: 3, sky: light rain", "air=3"),
    ("May  6 08:15:01 pi logger[41]: air=3", "air=3"),
    ("/dev/sda: Disk 10X: 35°C\n/dev/sdb: Disk 10X: 31°C", "sda=35°C; sdb=31°C"),
]
APART = [
    ("T (Celcius): 26\nT (Kelvin): 299\nT (Fahrenheit): 58", "T=26°C; T_K=299K; T_F=58°F"),
    ("cell: 4 V 80 %", "cell=4V; cell_percent=80%"),
    ("Unit 1 T: 9C  48.2F  H: 90%", "Unit 1.T=9°C; Unit 1.H=90%"),
    ("Sensor 1\nT: 3\nSensor 2\nT: 4", "Sensor 1.T=3; Sensor 2.T=4"),
    ("Accel:\nX: 1\n--- Gyro ---\nX: 2", "Accel.X=1; Gyro.X=2"),
    ("Readings:\nX: 1\nX: 2", "X=1; X=2"),
    ("Air: 3\nAir:\nWet: 4", "Air=3; Air=None; Wet=4"),
    ("model : Th  id : 9\nair: 3\nmodel : Th  id : 8\nair: 4", "Th.9.air=3; Th.8.air=4"),
]
TREES = [
    ("a-isa-0\nt1:\n  in: 1\nCore 0:\n  in: 2\n\na-isa-1\nCore 0:\n  in: 3\n +3.3 V:\n  in: 4",
     "a-isa-0.t1.in=1; a-isa-0.Core 0.in=2; a-isa-1.Core 0.in=3; a-isa-1.+3.3 V.in=4"),
    ("hall:\n  air: 1\n  fan:\n    speed: 2\n  wet: 3\nyard:\n  air: 4\nload: 5",
     "hall.air=1; hall.fan.speed=2; hall.wet=3; yard.air=4; load=5"),
    ("Left:\nFan:\nv: 1\nPump:\nv: 2\n\nRight:\nFan:\nv: 3\nPump:\nv: 4\n\nLeft:\nFan:\nv: 5",
     "Left.Fan.v=1; Left.Pump.v=2; Right.Fan.v=3; Right.Pump.v=4; Left.Fan.v=5"),
    ("eth0\n  rx: 1\neth1\n  rx: 2\neth0\n  rx: 3", "eth0.rx=1; eth1.rx=2; eth0.rx=3"),
    ("Sensor 1\nAir:\n3\nSensor 2\nAir:\n4", "Sensor 1.Air=3; Sensor 2.Air=4"),
    ("-- Box --\nGyro:\nX: 1\nGyro:\nX: 2", "Box.Gyro.X=1; Gyro.X=2"),
]  # fmt: skip
STATES = [
    ("open\nclosed", "state=True; state=False"),
    ("Motion detected!\nMotion ended", "state=Motion detected; state=Motion ended"),
    ("Booting\nred\nred\ngreen", "state=red; state=green"),
    ("door\non", "door=True"),
    ("air: 3\ntick\ntick", "air=3"),
]
TABLES = [
    ("ID | Type | Name  | Reading\n01 | Fan  | Fan 1 | 360.0 RPM", "Fan 1=360RPM"),
    ("ID | Name | Reading | Units\n4  | CPU  | 35.00   | C", "CPU=35°C"),
    ("CPU | 45.000 | degrees C | ok | 0.000\nFan | na | | na | na", "CPU=45°C; Fan=None"),
    ("In | 04h | ok | 7.1 | 22 degrees C\nFans | 75h | ok | 7.1 | Redundant", "In=22°C"),
    ("In | 2 Volts | ok\nT | 4 Volts | ok\nT | 5 Volts | ok\nIn | 3 Volts | ok\nT | 6 Volts | ok",
     "In=2V; T=4V; T_2=5V; In=3V; T=6V"),
    ("Supply 0     OK     26 degrees C / 78 degrees F", "Supply 0=26°C"),
    ("ID# ATTRIBUTE_NAME  VALUE RAW_VALUE\n194 Heat   064   36 (Min/Max 20/45)", "Heat=36"),
    ("   all  used  free\nMem:  78  12  66\nSwap:  20  0",
     "Mem.all=78; Mem.used=12; Mem.free=66; Swap.all=20; Swap.used=0"),
    ("a-isa-0\nAdapter: ISA adapter\nt:  +45.0°C  (high = +80.0°C, crit = +99.0°C)\nt:  +40.0°C\n"
     "b-pci-0\n+3.3V:  +3.31 V  (min =  +2.98 V)  ALARM",
     "a-isa-0.t=45°C; a-isa-0.t_2=40°C; b-pci-0.+3.3V=3.31V"),
]  # fmt: skip


@pytest.mark.parametrize(
    ("stream", "readings"), UNITS + SPELLINGS + APART + TREES + STATES + TABLES
)
def test_lines_give_their_readings(stream, readings):
    assert told(heard(stream, lossy=False)) == readings


def test_a_state_takes_the_given_name():
    assert told(heard("up\nup\ndown", "names=lift")) == "lift=up; lift=down"


def test_a_column_that_is_not_wanted_gets_no_warning():
    assert not heard("45\n60\n" * 6, "without=column1").warnings


def test_two_names_that_have_become_one_are_no_new_column():
    assert told(heard("id=1,value=40,unit=9fe6\nunitid=1,value=41,unit=9f")) == "1.value=40"


def test_numbers_that_are_not_used_are_listed():
    left_out = heard("T: 9.1C 48.4F\nt: 45°C (high = 80°C)").left_out
    assert list(left_out) == ["T [°F]", "(high = …°C)"]


def test_sensors_that_take_turns_in_one_column_get_a_warning():
    stream = "index,heat\n" + "0,45\n1,60\n" * 6
    assert "heat take turns" in heard(stream).warnings[0]
    assert not heard(stream, "by=index").warnings
    assert not heard("heat:21.5\nheat:21.6\n" * 6).warnings


@pytest.mark.parametrize(
    ("stream", "options", "readings"),
    [
        ("T 21.5 H  -4", "pattern=T {air (°C)} H {wet}", "air=21.5°C; wet=-4"),
        ("a1\nb2\n3", "pattern=a{x}&pattern=b{y}", "x=1; y=2"),
        ("20;2D;ID=0A;T=00be;", "pattern={};ID={id};T={air:hex};", "0A.air=190"),
        ("02150400", "pattern={air:4}{wet:4}", "air=215; wet=400"),
        ("12;6;1;36.5", "pattern={node};{name};1;{value}", "12.6=36.5"),
        ("$D,1,,3*3F", "pattern=$D,{a},{b},{c}*{}", "a=1; b=None; c=3"),
        ("08:15:01 -> 1 of 2", "pattern={a} of {b}", "a=1; b=2"),
        ("out of order", "pattern={a} of {b}", ""),
    ],
)
def test_a_pattern_reads_any_line(stream, options, readings):
    assert told(heard(stream, options)) == readings


@pytest.mark.parametrize("pattern", ["T", "{a} {a}", "{a:x}", "{}"])
def test_wrong_patterns_are_refused(pattern):
    with pytest.raises(ConfigError):
        heard("", f"pattern={pattern}")


@pytest.mark.parametrize(
    ("line", "values"),
    [
        ("Received packet 'hello 12' with RSSI -45", [12, -45]),
        ("T=21.5;H=40;*5A", [21.5, 40]),
        ("CPS, 1, CPM, 20, uSv/hr, 0.11, SLOW", [1, 20, 0.11]),
        ("Temp: 21.5 Temp: 30.2", [21.5, 30.2]),
        ("Cell 0: Draining, 85% & 02:10:00 remain", [0, 85]),
        ("$DATA,21.5,40*3F", [21.5, 40]),
        ("Pump is stalled!", ["stalled"]),
    ],
)
def test_the_proposed_pattern_reads_the_line_that_was_not_understood(line, values):
    ((shown, option),) = played(line, "", lossy=False)[1].details().rows
    assert shown == line
    assert [value for _, value in heard(line, option).readings] == values


def block(volts: int) -> bytes:
    text = b"\r\nPID\t0xA042\r\nV\t%d\r\nLOAD\tON\r\nChecksum\t" % volts
    return text + bytes([-sum(text) % 256])


def test_each_byte_can_be_the_checksum_of_a_block():
    blocks = [block(12800).replace(b"A042", b"A042" + b"G" * n)[:-1] for n in range(256)]
    stream = b":A0102\n".join(each + bytes([-sum(each) % 256]) + b"\r\n" for each in blocks)
    assert told(heard(stream)) == "; ".join(["V=12800mV; LOAD=True"] * 256)


# Its CRC-16/ARC is from another implementation, which gives the standard's check value.
TELEGRAM = b"/XMX5 meter\r\n\r\n1-0:1.7.0(01.500*kW)\r\n!80FB\r\n"


@pytest.mark.parametrize(
    ("frame", "reading"),
    [
        (block(1500), "V=1500mV; LOAD=True"),
        (TELEGRAM, "power_import=1.5kW"),
        (TELEGRAM.replace(b"\r", b""), "power_import=1.5kW"),
    ],
)
def test_a_corrupt_frame_gives_no_value(frame, reading):
    corrupt = frame.replace(b"500", b"700")
    assert told(heard(frame + corrupt + frame)) == f"{reading}; {reading}"
    assert "checksum=ignore" in heard(corrupt).warnings[0]
    assert told(heard(corrupt, "checksum=ignore")) == reading.replace("5", "7")
