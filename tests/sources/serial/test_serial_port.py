"""A pseudo-terminal stands for the port, and its other end for the device."""

import errno
import os
import random
import termios
from contextlib import suppress

import pytest
import trio

from gossipfl.common.addresses import parse_source_address
from gossipfl.data.records.lines.reader import LineReader
from gossipfl.errors import ConfigError, Unreachable
from gossipfl.sources.live.drivers import open_driver
from gossipfl.sources.live.listener import Listener
from gossipfl.sources.serial import port as ports
from gossipfl.sources.serial.driver import FrameLayout, Stream
from tests.sources.live.sink import ListSink, connected


class Board:
    def __init__(self, link):
        self.link, (self.end, own) = link, os.openpty()
        link.symlink_to(os.ttyname(own))
        os.close(own)
        os.set_blocking(self.end, False)

    def send(self, content):
        os.write(self.end, content)

    def has_received(self):
        with suppress(BlockingIOError):
            return bool(os.read(self.end, 1))
        return False

    def unplug(self):
        self.link.unlink(missing_ok=True)
        end, self.end = self.end, -1
        with suppress(OSError):
            os.close(end)


@pytest.fixture
def plug(tmp_path):
    boards = []

    def plug(name="ttyUSB0"):
        boards.append(Board(tmp_path / name))
        return boards[-1]

    yield plug
    for board in boards:
        board.unplug()


async def failure(address):
    with pytest.raises(Unreachable) as error:
        await open_driver(parse_source_address(address)).run(ListSink())
    return str(error.value)


async def test_a_port_is_read_without_an_echo(plug):
    board = plug()
    async with connected(f"serial://{board.link}?baud=19200") as sink:
        board.send(b"\r\nair:3,we")
        board.send(b"t:80\r\n")
        await sink.until(lambda: sink.readings)
        assert sink.readings == [("air", 3), ("wet", 80)]
        assert not board.has_received()
        _, _, control, _, speed, *_ = termios.tcgetattr(board.end)
        assert (speed, control & termios.HUPCL) == (termios.B19200, 0)


async def test_a_port_that_returns_under_another_name_is_found_by_a_pattern(plug, tmp_path):
    board, notices, waiter = plug(), [], ListSink()
    address = parse_source_address(f"serial://{tmp_path}/ttyUSB*")
    listener = Listener([address], on_notice=notices.append)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(listener.run)
        await waiter.until(lambda: listener.feeds[0].connections)
        board.unplug()
        await waiter.until(lambda: notices)
        board = plug("ttyUSB1")
        await waiter.until(lambda: listener.feeds[0].connections == 2)
        board.send(b"\nair:4\n")
        await waiter.until(lambda: listener.units)
        nursery.cancel_scope.cancel()
    assert "unplugged" in notices[0].sentence
    assert listener.table.tracks["air"].value == 4


async def test_a_missing_port_is_reported_with_those_that_are_present(plug, tmp_path, monkeypatch):
    monkeypatch.setattr(ports, "STABLE_NAMES", f"{tmp_path}/usb-*")
    first, second = plug("usb-one"), plug("usb-two")
    assert f"{first.link}, {second.link}" in await failure(f"serial://{tmp_path}/ttyUSB0")
    assert "several ports match" in await failure(f"serial://{tmp_path}/usb-*")


async def test_a_port_in_use_is_left_as_it_is(plug):
    board = plug()
    async with connected(f"serial://{board.link}?baud=19200"):
        assert "in use by" in await failure(f"serial://{board.link}?baud=300")
        assert termios.tcgetattr(board.end)[4] == termios.B19200


async def test_a_refused_port_names_the_group(plug, monkeypatch):
    def refuse(*_):
        raise PermissionError(errno.EACCES, "Permission denied")

    board = plug()
    with monkeypatch.context() as patch:
        patch.setattr(os, "open", refuse)
        assert "usermod -aG" in await failure(f"serial://{board.link}")


async def test_a_file_is_no_port():
    assert "no serial port" in await failure(f"serial://{__file__}")


@pytest.mark.parametrize(
    "rest", ["dev/ttyUSB0", "", "/x?baud=9601", "/x?bits=9", "/x?parity=mark", "/x?dtr=o", "/x?b=1"]
)
def test_addresses_that_can_never_work_are_refused(rest):
    with pytest.raises(ConfigError):
        open_driver(parse_source_address(f"serial://{rest}"))


def played(*seconds: bytes) -> ListSink:
    """Each second has these bytes, and then a pause."""
    sink = ListSink()
    stream = Stream(LineReader(parse_source_address("serial:///x"), lossy=True), sink, "9600", 0)
    for second, content in enumerate(seconds):
        stream.take(content, second)
        stream.take(b"", second + 0.5)
    return sink


def with_parity(text: bytes) -> bytes:
    return bytes(byte | byte.bit_count() % 2 << 7 for byte in text)


@pytest.mark.parametrize(
    ("seconds", "words"),
    [
        ([b""] * 11, "nothing received"),
        ([b"\xf8\x80\x00x\xfe\x98\x86\xe0"] * 3, "?baud=115200"),
        ([with_parity(b"air:3.5,wet:80\r\n")] * 3, "bits=7&parity=even"),
        ([b"sensor not found\n"] * 11, "no readings"),
    ],
)
def test_a_port_without_readings_says_why_until_they_arrive(seconds, words):
    assert words in played(*seconds).warnings[0]
    assert not played(*seconds, b"\nair:3.5,wet:80\n").warnings


def streamed(frame: bytes, query="", layout=None, *, pauses=False) -> ListSink:
    """Ten frames in each second, beginning within one."""
    sink, address = ListSink(), parse_source_address(f"serial:///x?{query}")
    stream = Stream(
        LineReader(address, lossy=True), sink, "9600", 0, layout and FrameLayout(layout)
    )
    for tenth in range(40):
        stream.take(frame[2:] if tenth == 0 else frame, tenth / 10)
        if pauses:
            stream.take(b"", tenth / 10 + 0.05)
    return sink


@pytest.mark.parametrize(
    ("frame", "query", "readings"),
    [
        (b"$21.50 -3.25 512;", "names=a,b,c", {"a": 21.5, "b": -3.25, "c": 512}),
        (b"$21.50 -3.25 512;", "pattern=${a} {b} {c};", {"a": 21.5, "b": -3.25, "c": 512}),
        (b"<12,3>", "names=a,b", {"a": 12, "b": 3}),
        (b'{"air":3.5}', "", {"air": 3.5}),
        (b"air:12;wet:3;", "end=;", {"air": 12, "wet": 3}),
        (b"air:12\4", "end=%04", {"air": 12}),
        (b"1234", "end=20ms&names=a", {"a": 1234}),
    ],
)
def test_frames_without_line_ends_are_read(frame, query, readings):
    sink = streamed(frame, query, pauses="ms" in query)
    assert (set(sink.readings), sink.warnings) == (set(readings.items()), [])


@pytest.mark.parametrize(
    ("frame", "remedy"),
    [(b"11#22#33#", "end=%23"), (b"1234", "end=20ms"), (b"SI\0\x16", "binary=")],
)
def test_bytes_that_give_no_line_are_shown_with_an_option(frame, remedy):
    sink = streamed(frame)
    assert remedy in sink.warnings[0]
    assert sink.left_out
    assert not sink.readings


def test_binary_frames_are_read_by_their_layout():
    frame, layout = b"SI\n\x09\xd9\xfe\xff\r", "53 49 x1 {oil (L):uint16} {air:int16le} 0D"
    assert set(streamed(frame, layout=layout).readings) == {("oil", 2521), ("air", -2)}
    assert "no frame fits" in streamed(frame, layout="AA {a:int8}").warnings[0]


@pytest.mark.parametrize(
    ("line", "value"), [(b"   -3.516  GS", -3.516), (b"ST,GS,+  1.5kg", 1500), (b"  2 kg", 2000)]
)
def test_a_stated_unit_wins(line, value):
    sink = streamed(line + b"\r\n", "names=weight (g)")
    assert (sink.latest, sink.sensors["weight"].unit) == ({"weight": value}, "g")


def test_noise_gives_no_reading_by_chance():
    assert not played(random.Random(0).randbytes(500_000)).readings


def test_the_noise_of_a_restart_is_no_wrong_baud_rate():
    assert not played(b"\nair:3\n", b"\xf8\x80" * 400, *[b""] * 20).warnings


def test_a_first_line_is_whole_only_after_a_silence():
    assert played(b"", b"air:3\nwet:4\n").latest == {"air": 3, "wet": 4}
    assert played(b"ir:3\nwet:4\n").latest == {"wet": 4}
    assert played(b"", b"air,wet\n1,2\n").latest == {"air": 1, "wet": 2}
    assert played(b"r,wet\n1,2\n").latest == {"column1": 1, "column2": 2}


def test_pauses_end_messages_only_of_devices_without_line_ends():
    assert played(b"air:1", b"air:2", b"air:3", b"air:4").readings == [("air", 4)]
    assert played(b"\nair:1", b"2", b"3", b"4", b"\n").readings == [("air", 1234)]


def test_a_stream_with_faults_gives_its_right_rows():
    now_s, rows = 1_900_000_020.0, []
    address = parse_source_address("serial:///x")
    listener = Listener([address], clock=lambda: now_s, on_row=rows.append)
    listener.feeds[0].connected()
    stream = Stream(LineReader(address, lossy=True), listener.feeds[0], "9600", 0)
    for line in (
        *("7.5,fan:1\nBoiler log, version 3\nflow:51.5,back:40,fan:900", ""),
        *("flow:-127.00,back:41,fan:910", "flow:5flow:52.0,ba"),
        *("flow:53,back:nan,fan:920", "flow:5"),
    ):
        now_s += 1
        stream.take(f"{line}\r\n".encode(), 0)
        now_s += 29
        listener.now_s()
    assert [row.values for row in rows] == [
        {"flow": 51.5, "back": 40, "fan": 900},
        {"back": 41, "fan": 910},
        {"flow": 53, "fan": 920},
    ]
