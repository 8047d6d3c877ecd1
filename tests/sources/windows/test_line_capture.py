"""The way from a fast sensor to a file, and from its messages to windows."""

import io
import json
import struct
import threading
from types import SimpleNamespace

import pytest
from attrs import evolve

from gossipfl.cli.support.signal_stream import record_lines
from gossipfl.common.addresses import Addresses, parse_source_address
from gossipfl.data.format import PLAIN
from gossipfl.errors import DataError, Unreachable
from gossipfl.protocol.devices.mqtt import Published
from gossipfl.sources.windows import ports
from gossipfl.sources.windows.address import parse_stream
from gossipfl.sources.windows.capture import LineCapture
from gossipfl.sources.windows.choice import stream_of
from gossipfl.sources.windows.lines import LineDecoder
from gossipfl.sources.windows.pace import Pace
from tests.sources.live.bench import Bench
from tests.sources.windows.signals import SOUND


def recorded(lines, address="stdin://"):
    """50 lines a second. One that is None is not sent."""
    file, clock = io.StringIO(), SimpleNamespace(now_s=1.0)
    capture = LineCapture(
        parse_stream(parse_source_address(address), PLAIN), file, lambda: clock.now_s
    )
    for line in lines:
        clock.now_s += 0.02
        capture.take(b"" if line is None else f"{line}\r\n".encode())
    capture.flush()
    return file.getvalue().splitlines()


@pytest.mark.parametrize(
    ("first", "line", "address", "header", "row"),
    [
        ("IMU ready", "1\t2", "stdin://", "column1,column2", "1,2"),
        ("a,b", "1,2", "stdin://", "a,b", "1,2"),
        ("battery:3.7", '{"millis":5,"X":1,"Y":2}', "stdin://", "X,Y", "1,2"),
        ("", "1,2,walk", "stdin://", "column1,column2,label", "1,2,walk"),
        ("", "9 1.5,-2,", "stdin://?names=-,x,y", "x,y", "1.5,-2"),
        ("", "9;1.5,-2,walk", "stdin://?names=-,x,y,label", "x,y,label", "1.5,-2,walk"),
        ("", "9\t1,2,3", "stdin://?names=-,x,y,z", "x,y,z", "1,2,3"),
        ("", "1,5; -2,5;", "stdin://", "column1,column2", "1.5,-2.5"),
        ("", "9 1 2", "stdin://?names=-,x,y", "x,y", "1,2"),
        ("", "A: 1, 2 | G: 3, -4e2", "stdin://", "A.1,A.2,G.1,G.2", "1,2,3,-4e2"),
        ("", "A: 1, 2 | G: 3", "stdin://?names=x,-,z", "x,z", "1,3"),
        ("", """{"a":[1,2],"g":{"x":3}}""", "stdin://", "a.1,a.2,g.x", "1,2,3"),
    ],
)
def test_each_usual_line_is_a_row_at_the_measured_rate(first, line, address, header, row):
    found = recorded([first, *[line] * 1000], address)
    assert (len(found), found[0], found[-1]) == (1001, f"time [s],{header}", f"19.98,{row}")


def test_a_pause_shows_in_the_times():
    *_, before, after = recorded([*["1"] * 200, *[None] * 100, "2"])
    assert float(after.split(",")[0]) - float(before.split(",")[0]) == pytest.approx(2, abs=0.05)


def test_a_recording_names_lines_that_are_too_long():
    with pytest.raises(DataError, match=r"longer than 1024 kB\. Send less"):
        recorded(["1," * 2**20], "stdin://?rate=10")


def test_a_rate_is_not_guessed():
    with pytest.raises(DataError, match="rate=HZ"):
        recorded(["1"] * 20)
    assert recorded(["1"] * 20, "stdin://?rate=10")[-1] == "1.9,1"


def test_messages_of_one_topic_are_lines():
    async def pass_on(handle):
        handle(Published("pump", b"0", True))
        handle(Published("pump", b'{\n"X":1\n}', False))
        raise Unreachable("closed")

    address = stream_of(Addresses([parse_source_address("mqtt://127.0.0.1/pump")]), SOUND)
    parsed = evolve(parse_stream(address, PLAIN), topic=SimpleNamespace(pass_on=pass_on))
    chunks = filter(None, ports.read_stream(parsed, threading.Event(), Pace()))
    assert next(chunks) == b'{ "X":1 }\n'
    with pytest.raises(Unreachable, match="closed"):
        next(chunks)


@pytest.mark.parametrize(("hz", "row_s", "count"), [(20, 60, 1), (10, 60, 0), (20, 1, 0)])
def test_rows_that_drop_a_fast_signal_are_reported_once(hz, row_s, count):
    bench = Bench("serial:///dev/ttyACM0", row_s=row_s)
    for step in range(20 * hz):
        bench.at(step / hz).put("x", 1.5).feed.check_rate(bench.now_s)
    advice = "record serial:///dev/ttyACM0 --every 0"
    assert [advice in str(each) for each in bench.notices] == [True] * count


@pytest.mark.parametrize(
    "samples",
    [
        [*range(2000)],
        {"x": [*range(2000)]},
        [[*range(2000)]],
        [[at] for at in range(2000)],
        [{"t": at, "x": at} for at in range(2000)],
    ],
)
def test_arrays_are_the_same_rows_in_a_file_and_for_a_model(samples):
    line = json.dumps({"sample_rate": 2000, "window_ms": 1000, "acc": samples})
    found = recorded([line])
    assert (len(found), found[-1]) == (2001, "0.9995,1999")
    (block,) = LineDecoder(SOUND, PLAIN, (), 0).feed(f"{line}\n".encode())
    assert (block.rate_hz, block.rows[:, 0].tolist()) == (2000, [*range(2000)])


@pytest.mark.parametrize(("count", "has_hint"), [(12, False), (200, True)])
def test_a_long_bare_array_gets_a_hint(monkeypatch, capsys, count, has_hint):
    monkeypatch.setattr(ports, "read_stream", lambda *_: [f"{[*range(count)]}\n".encode()])
    record_lines(Addresses([parse_source_address("mqtt://127.0.0.1/pump?rate=100")]), None, None)
    assert ('"x":[' in capsys.readouterr().err) == has_hint


def test_arrays_of_different_lengths_are_refused():
    with pytest.raises(DataError, match="arrays of 1 to 2 samples"):
        recorded(['{"x":[1,2],"y":[1]}'])


def test_structs_are_recorded_only_with_their_format():
    def record(options):
        file = io.StringIO()
        capture = LineCapture(parse_stream(parse_source_address(f"stdin://{options}"), PLAIN), file)
        capture.take(b"".join(struct.pack("<I2f", at, 0.1, at) for at in range(100)))
        capture.flush()
        return file.getvalue().splitlines()

    assert record("?pcm=f32le&rate=100&names=-,x,y")[::100] == ["time [s],x,y", "0.99,0.1,99.0"]
    for options in ("?rate=100", "?pcm=f32le&rate=100&channels=3"):
        with pytest.raises(DataError, match="names=-,x,y,z"):
            record(options)
