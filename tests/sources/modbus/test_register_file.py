"""Lines of the file of registers, and the values that they give."""

import pytest

from gossipfl.errors import ConfigError
from gossipfl.sources.modbus.doubts import is_doubtful, line_remedy
from gossipfl.sources.modbus.places import parse_place, parse_table
from gossipfl.sources.modbus.register_file import Notation, RegisterFile
from gossipfl.sources.modbus.registers import Table
from gossipfl.sources.modbus.unit import plan_blocks

BYTES = "unless it lacks a scale, it is 99 % with the type uint8h and 99 % with uint8"


@pytest.fixture
def read(tmp_path):
    def read(content, numbering=None):
        path = tmp_path / "map.csv"
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return RegisterFile(path, 1).registers(Notation(numbering))

    return read


@pytest.mark.parametrize(
    ("columns", "cells", "words", "value"),
    [
        ("type,scale", "int16,0.1", "ff49", -18.3),
        ("type,scale", "U16,0.1", "0003", 0.3),
        ("type,scale,offset", "uint16,1/10,-273.15", "0b75", 20.15),
        ("type,missing", "int16,32767 0x8000", "8000", None),
        ("type,missing", "uint16,-1", "ffff", None),
        ("type,missing", "float32,-999.9", "c479 f99a", None),
        ("type,missing,order", "int32,0x80000000,CDAB", "0000 8000", None),
        ("type", "float32", "7fc0 0000", None),
        ("type", "float32", "4046 6666", 3.1),
        ("type,scale", "real,0.001", "4366 8000", 0.2305),
        ("type,order", "float32,cdab", "1000 44be", 1520.5),
        ("type,order", "float32,BADC", "be44 0010", 1520.5),
        ("type,order", "float32,DCBA", "0010 be44", 1520.5),
        ("type,order", "int16,BA", "49ff", -183),
        ("type,order", "uint64,GHEFCDAB", "0002 0000 0001 0000", 2**32 + 2),
        ("type", "float64", "4009 21fb 5444 2d18", 3.141592653589793),
        ("type,bits", "uint16,3", "0008", True),
        ("type,bits", "uint32,17", "0001 ffff", False),
        ("type,bits", "uint16,4..7", "12a4", 10),
        ("type,bits", "int16,8-15", "fe01", -2),
        ("type", "int8h", "fe01", -2),
        ("type", "u8", "fe81", 129),
        ("type", "int48", "ffff ffff fffe", -2),
        ("type,divisor", "signmag16,10", "8065", -10.1),
        ("type", "bcd32", "0012 3456", 123456),
        ("type", "bcd", "00a1", None),
        ("type,order", "mod10k48,CDAB", "0003 0002 0001", 100020003),
        ("type", "mod10k32", "fb2e e9d2", -12345678),
        ("type", "decade32", "fdfe 1dc0", -123.456),
        ("type", "int32", "8000 0000", None),
        ("type", "INT64U", "ffff ffff ffff ffff", None),
        ("type", "uint16", "ffff", 65535),
    ],
)
def test_registers_give_their_exact_value(read, columns, cells, words, value):
    (register,) = read(f"name,address,{columns}\nx,0,{cells}")
    found = register.decode([int(each, 16) for each in words.split()])
    assert (found, isinstance(found, bool)) == (value, isinstance(value, bool))


@pytest.mark.parametrize(
    ("cells", "words", "remedy"),
    [
        ("uint16,0.01,°C", "fff6", "with the type int16 it is -0.1 °C"),
        ("uint32,,W", "ffff fc18", "with the type int32 it is -1000 W"),
        ("int16,0.1,°C", "8065", "with the type signmag16 it is -10.1 °C"),
        ("int16,0.1,°C", "8000", "if 0x8000 means no reading, write it in the column missing"),
        ("uint32,,V", "4366 8000", "with the type float32 it is 230.5 V"),
        ("float32,,V", "0000 00e6", "with the type int32 it is 230 V"),
        ("uint32,,", "29cc 0000", None),
        ("float32,,Hz", "082e ffff", None),
        ("uint16,,%", "6363", BYTES),
        ("uint16,,%", "63F0", None),
        ("uint16,,Wh", "fff6", False),
        ("uint32,,Wh", "075b cd15", False),
        ("int32,,var", "ffff ffff", False),
        ("float32,,mbar", "3089 705f", False),
    ],
)
def test_an_implausible_value_is_noticed_and_explained(read, cells, words, remedy):
    (register,) = read(f"name,address,type,scale,unit\nx,0,{cells}")
    words = [int(each, 16) for each in words.split()]
    assert (is_doubtful(register, words) and line_remedy(register, words)) == remedy


def test_a_scale_register_is_a_power_of_ten_and_is_read_with_its_value(read):
    registers = read("name,address,type,scale_register\ncurrent,71,uint16,75\nfar,0,uint16,500")
    assert registers[0].decode([1234], [0xFFFE]) == 12.34
    assert registers[0].decode([1234], [0x8000]) is None
    spans = [each.span for each in plan_blocks(registers, 125)]
    assert [(each.start, each.count) for each in spans] == [(0, 1), (71, 5), (500, 1)]


def test_blocks_end_at_gaps_and_at_the_limit_but_never_inside_a_value(read):
    lines = [f"r{at},{at},float32" for at in (*range(0, 140, 2), 141)]
    spans = [each.span for each in plan_blocks(read("\n".join(["name,address,type", *lines])), 125)]
    assert [(each.start, each.count) for each in spans] == [(0, 124), (124, 16), (141, 2)]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "cp1252", "utf-16"])
def test_a_german_spreadsheet_is_read(read, encoding):
    text = (
        "sep=;\r\nName;Address;Data type;Scale;Unit;Slave;\r\n;;;;;;\r\nKühler;7;S16;0,1;°C;3;\r\n"
    )
    (register,) = read(text.encode(encoding))
    assert (register.sensor.name, register.sensor.unit) == ("Kühler", "°C")
    assert (register.span.unit_id, register.decode([31])) == (3, 3.1)


@pytest.mark.parametrize(
    ("text", "table", "numbering", "place"),
    [
        ("100", None, None, ("holding", 100)),
        ("100", "Input Registers", "1", ("input", 99)),
        ("0x9C41", None, None, ("holding", 40001)),
        ("0064H", "FC04", None, ("input", 100)),
        ("40001", None, "modicon", ("holding", 0)),
        ("30775", None, "0", ("holding", 30775)),
        ("30775", "holding", None, ("holding", 30775)),
        ("300011", None, None, ("input", 10)),
        ("4x0001", None, None, ("holding", 0)),
        ("0x0010", None, "modicon", ("coil", 9)),
        ("0x00010", "0x", "modicon0", ("coil", 10)),
        ("0x0010", "4x", "modicon", ("holding", 16)),
        ("0x0010", "coil", None, ("coil", 16)),
        ("10002", None, "modicon", ("discrete", 1)),
        ("30000", None, "modicon0", ("input", 0)),
        ("400000", None, "modicon0", ("holding", 0)),
        ("1002", None, "1000", ("holding", 2)),
        ("30002", None, "30000", ("input", 2)),
        ("001A", "MODBUS_INPUT_REGISTER", "hex", ("input", 26)),
        ("5", "coils", "modicon", ("coil", 4)),
        ("5", "discrete inputs", None, ("discrete", 5)),
    ],
)
def test_each_notation_of_an_address_has_one_meaning(text, table, numbering, place):
    assert parse_place(text, table and parse_table(table), numbering) == (Table[place[0]], place[1])


@pytest.mark.parametrize(
    ("columns", "cells", "remedy"),
    [
        ("type", "40001,int16", "numbering=modicon"),
        ("type,table", "30001,int16,input", "numbering=0"),
        ("type", "0100,int16", "write 0x0100 or 100"),
        ("type,table", "400001,int16,input", "not input"),
        ("type", "0x0010,bool\nair,4x0001,int16", "a coil or a hexadecimal"),
        ("type", "%MW100,int16", "is no address"),
        ("type", "40001.3,bool", "is no address"),
        ("type", "70000,int16", "0 to 65535"),
        ("type", "65535,int32", "after the last"),
        ("type", "0,int", "one of int16"),
        ("type,scale", "0,int16,0,1", "write 0.1"),
        ("type,scale", '0,int16,"1,000"', "two meanings"),
        ("type,scale", "0,int16,1e999", "no number"),
        ("type,scale", "0,int16,0", "leave it empty"),
        ("type,unit", "0,int16,3", "unit_id"),
        ("type,missing", "0,int16,3276.7", "before scaling"),
        ("type,bits", "0,int16,16", "0 to 15"),
        ("type,table", "0,int16,coil", "single bit"),
        ("type,order", "0,int32,big", "CDAB"),
        ("type", "0,int16\nx,1,int16", "twice"),
    ],
)
def test_a_wrong_line_is_named_with_a_remedy(read, columns, cells, remedy):
    with pytest.raises(ConfigError, match=r"map.csv, line [34]: ") as error:
        read(f"# a comment\nname,address,{columns}\nx,{cells}\n")
    assert remedy in str(error.value)


def test_an_export_of_a_vendor_is_read_as_it_is(tmp_path):
    path = tmp_path / "map.csv"
    path.write_text(
        "Heat pump, version 2\nTitle;Register type;Modbus address (dec);Division factor;Unit;"
        "Size of variable;Min value\nOutdoor;MODBUS_INPUT_REGISTER;1;10;-;Signed 16-bit;0\n"
    )
    file = RegisterFile(path, 1)
    (register,) = file.registers(Notation())
    assert (register.span.table, register.decode([0xFFCB])) == (Table.input, -5.3)
    assert file.ignored == ["Min value"]


def test_titles_give_the_base_of_addresses_and_the_width_of_types(read):
    header = "Quantity,Start reg (Hex),Size,Res.,Unit,Data type\n"
    power, total = read(header + "Power,1A14,2,0.01,W,Signed\nTotal,1000,4,1,kWh,Unsigned")
    assert (power.span.start, power.decode([0xFFFF, 0xFF9C])) == (0x1A14, -1)
    assert (total.sensor.name, total.span.start, total.type) == ("Total", 0x1000, "uint64")
    with pytest.raises(ConfigError, match="counts bytes"):
        read(header + "a,1,2,1,W,Signed\nb,2,2,1,W,Signed")
    (one,) = read("name,address,bytes,type\npower_W,1,2,signed")
    assert (one.type, one.sensor.unit) == ("int16", "W")


def test_all_faults_of_a_file_are_named_at_once(read):
    with pytest.raises(ConfigError, match=r"(?s)line 1: .*gain.*line 2, 3: 'int'.*line 4: 'x'"):
        read("name,address,type,gain\na,0,int\nb,1,int\nc,x,int16")


@pytest.mark.parametrize(
    ("content", "remedy"),
    [
        ("air,0,int16", "begin with a header"),
        ("Name,Where,Type", "No column is the address; not understood: 'Where'"),
        ("name,address,scael", "did you mean 'scale'"),
        ("", "has 0 registers"),
        (b"PK\3\4\0\0\0\0", "save it as CSV"),
    ],
)
def test_a_wrong_file_gets_a_remedy(read, content, remedy):
    with pytest.raises(ConfigError, match=remedy):
        read(content)


def test_only_a_bit_can_be_a_coil_of_modicon(tmp_path):
    (path := tmp_path / "r.csv").write_text("name,address,type\nfan,0x0010,bool\nair,0x0010,int16")
    spans = [each.span for each in RegisterFile(path, 1).registers(Notation("modicon"))]
    assert [(each.table, each.start) for each in spans] == [(Table.coil, 9), (Table.holding, 16)]
