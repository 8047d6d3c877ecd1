"""Against a real pymodbus server."""

import re

import pytest
from click.testing import CliRunner

from gossipfl.cli.data_show import command as show
from gossipfl.common.addresses import parse_source_address
from gossipfl.errors import ConfigError, Unreachable
from gossipfl.sources.live.drivers import open_driver
from tests.equipment.modbus_server import modbus_line, modbus_server
from tests.sources.live.sink import ListSink, connected

REGISTERS = """name,address,type,scale,unit,table,unit_id
air,0,int16,0.1,°C
power,1,float32,,W
absent,3,uint16
speed,4,uint16
flow,0,uint16,,,input
pump,9,bool,,,coil
door,2,bool,,,discrete
other,0,uint16,,,,2
"""
VALUES = {"air": -18.3, "absent": None, "speed": 900, "flow": 7, "pump": True, "door": False}


def memory():
    holding = {0: 0xFF49, 1: 0x1000, 2: 0x44BE, 4: 900}
    return {(1, 3): holding, (1, 4): {0: 7}, (1, 1): {9: 1}, (1, 2): {2: 0}, (2, 3): {0: 5}}


@pytest.fixture
def registers(tmp_path):
    (tmp_path / "map.csv").write_text(REGISTERS)
    return f"registers={tmp_path / 'map.csv'}&poll=0.02&timeout=60"


@pytest.mark.parametrize("way", ["tcp", "rtu", "line"])
async def test_all_tables_and_units_are_read_around_an_illegal_register(registers, way):
    with (
        modbus_line(memory()) if way == "line" else modbus_server(memory(), rtu=way == "rtu") as plc
    ):
        options = {"tcp": "", "rtu": "framing=rtu", "line": "baud=115200"}[way]
        async with connected(f"{plc.address}?{registers}&{options}") as sink:
            await sink.until(lambda: len(set(sink.warnings)) == 2)
            assert sink.latest.items() >= {**VALUES, "other": 5}.items()
            plc.memory[1, 3][3] = 33
            await sink.until(lambda: sink.latest["absent"] == 33)
            plc.requests.clear()
            await sink.until(lambda: (1, 3, 0, 5) in plc.requests)  # joined again
    assert sink.sensors["air"].unit == "°C"
    assert re.match(
        r"power is 2.5e-29 W, which is implausible; with the order CDAB it is 1520.5 W",
        sink.warnings[0],
    )
    assert "absent (holding address 3): exception 2" in sink.healed[0]


async def test_a_stopped_server_makes_all_missing_and_is_read_after_its_restart(registers):
    with modbus_server(memory()) as plc:
        address, sink = f"{plc.address}?{registers}", ListSink()
        plc.stop()
        with pytest.raises(Unreachable, match="no connection to port"):
            await open_driver(parse_source_address(address)).run(sink)
        assert sink.latest["air"] is None
        plc.start()
        async with connected(address) as sink:
            await sink.until(lambda: sink.latest.get("air") == -18.3)


async def test_a_virtual_port_can_be_opened_again_with_parity(registers):
    with modbus_line(memory()) as plc:
        for _ in range(2):
            async with connected(f"{plc.address}?{registers}&parity=E") as sink:
                await sink.until(lambda sink=sink: sink.latest.get("other"))


async def test_ports_that_cannot_be_used_get_a_remedy(registers, tmp_path):
    for path, remedy in (("absent", "not plugged in"), ("map.csv", "no serial port")):
        driver = open_driver(parse_source_address(f"modbus://{tmp_path / path}?{registers}"))
        with pytest.raises(Unreachable, match=remedy):
            await driver.run(ListSink())


def test_data_show_without_a_file_shows_all_types_and_a_file_that_works(tmp_path):
    with modbus_server(memory()) as plc:
        result = CliRunner().invoke(show, [f"{plc.address}/1", "--for", "60"])
    assert re.search(r"holding +0 +0x0000 +FF49 +ABCD +-183 +65353", result.output), result.output
    assert re.search(r"CDAB .* 1520.5", result.output)
    assert re.search(r"holding +3 +0x0003 +none", result.output)
    assert re.search(r"input +0 +0x0000 +0007", result.output)
    (tmp_path / "map.csv").write_text("\n".join(re.findall(r"(?m)^    (\w+,.*)", result.output)))
    open_driver(parse_source_address(f"{plc.address}?registers={tmp_path / 'map.csv'}"))


@pytest.mark.parametrize(
    ("address", "remedy"),
    [
        ("modbus://127.0.0.1/1", "data show 'modbus://127.0.0.1/1'"),
        ("modbus://dev/ttyUSB0", "three slashes"),
        ("modbus://127.0.0.1/300", "0 to 255"),
        ("modbus://127.0.0.1/1?unit=2", "different units"),
        ("modbus://127.0.0.1?baud=9600", "in the gateway"),
        ("modbus://127.0.0.1?poll=nan", "from 0.01"),
        ("modbus://127.0.0.1?range=40001-40010", "several meanings"),
        ("modbus:///no/port?parity=X", "one of N, E, O"),
        ("modbus://127.0.0.1?registers=/no/file", "cannot read"),
    ],
)
def test_a_wrong_address_gets_a_remedy(address, remedy):
    with pytest.raises(ConfigError, match=remedy):
        open_driver(parse_source_address(address))
