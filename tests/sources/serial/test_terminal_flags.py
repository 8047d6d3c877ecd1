"""No flag of termios changes a byte, whatever another program has left on the port."""

import os
import struct
import termios
import threading

import pytest
import trio

from gossipfl.common.addresses import parse_source_address
from gossipfl.data.records.lines.reader import LineReader
from gossipfl.sources.modbus.link import SerialPort
from gossipfl.sources.modbus.settings import Settings as ModbusSettings
from gossipfl.sources.serial.driver import FrameLayout, SerialDriver, Stream
from gossipfl.sources.serial.port import Marks, _configure
from gossipfl.sources.windows.ports import read_port
from tests.sources.live.sink import ListSink, connected

ALL = bytes(range(256)) + b"\xff\xff\0\xff\0\0\r\n"
INPUT = "IGNBRK BRKINT IGNPAR PARMRK INPCK ISTRIP INLCR IGNCR ICRNL IUCLC IXON IXANY IXOFF IMAXBEL"


@pytest.fixture
def cooked():
    """The device's end and the name of a port on which all flags are set."""
    end, port = os.openpty()
    found = termios.tcgetattr(port)
    found[0] = sum(getattr(termios, name, 0) for name in INPUT.split())
    found[1] = termios.OPOST | termios.ONLCR
    found[3] = termios.ICANON | termios.ISIG | termios.IEXTEN | termios.ECHO
    termios.tcsetattr(port, termios.TCSANOW, found)
    yield end, os.ttyname(port)
    os.close(end)
    os.close(port)


async def test_each_byte_of_a_frame_is_read_as_it_was_sent(cooked):
    end, name = cooked
    async with connected(f"serial://{name}?binary=AA C0 {{v:uint8}} {{air:int16}}") as sink:
        os.write(end, b"".join(struct.pack(">HBh", 0xAAC0, byte, -1 - byte) for byte in ALL))
        await sink.until(lambda: len(sink.readings) >= 2 * len(ALL))
    assert [value for _, value in sink.readings] == [x for b in ALL for x in (b, -1 - b)]


def test_each_byte_of_a_fast_stream_is_read_as_it_was_sent(cooked, monkeypatch):
    monkeypatch.setattr("gossipfl.sources.windows.ports.WAIT_S", 0.01)
    (end, name), received = cooked, b""
    settings = SerialDriver(parse_source_address(f"serial://{name}")).settings
    chunks = read_port(name, settings, threading.Event())
    assert next(chunks) is None
    os.write(end, ALL)
    for _ in range(3000):
        if len(received := received + (next(chunks) or b"")) >= len(ALL):
            break
    chunks.close()
    assert received == ALL


async def test_each_byte_of_modbus_is_read_and_written_as_it_is(cooked):
    pytest.importorskip("serial")
    (end, name), received = cooked, b""
    async with SerialPort(ModbusSettings(parse_source_address(f"modbus://{name}")).line) as port:
        os.write(end, ALL)
        with trio.fail_after(30):
            while len(received) < len(ALL):
                received += await port.receive_some()
        await port.send_all(b"\r\n\t")
        assert (received, os.read(end, 99)) == (ALL, b"\r\n\t")


def test_settings_that_an_adapter_does_not_take_are_refused(cooked):
    settings = SerialDriver(parse_source_address("serial:///x?bits=7&parity=even")).settings
    with pytest.raises(termios.error):  # A pseudo-terminal always has 8 bits without parity.
        _configure(cooked[0], settings, is_real=True)


@pytest.mark.parametrize("cut", range(11))
def test_a_mark_can_be_split_between_two_reads(cut):
    marks, content = Marks(), b"a\xff\xff\0b\xff\0\xffc\xff\xff"
    found = b"".join(b"|".join(marks.split(part)) for part in (content[:cut], content[cut:]))
    assert found == b"a\xff\0b|c\xff"


def taken(content, layout=None):
    sink, reader = ListSink(), LineReader(parse_source_address("serial:///x"), lossy=True)
    Stream(reader, sink, "9600", 0, layout and FrameLayout(layout)).take(content, 0)
    return sink


def test_a_frame_with_a_damaged_byte_is_left_out():
    sink = taken(b"\xaa\0\1" + b"\xaa\xff\0\7\2" + b"\xaa\0\3", "AA {v:uint16}")
    assert sink.readings == [("v", 1), ("v", 3)]


def test_an_overlong_line_is_a_warning_and_costs_no_other_line():
    sink = taken(b"\nair:1\n" + b"wet:2," * 2000 + b"\nair:3\n")
    assert sink.readings == [("air", 1), ("air", 3)]
    assert sink.warnings == ["a line is left out: longer than 8 kB; send less in it"]
