"""Other programs hand readings over, through standard input or from Python."""

import os
import re
import threading
import time

import numpy as np
import pytest
import trio

import gossipfl
from gossipfl.common.addresses import parse_data, parse_source_address
from gossipfl.errors import ConfigError, DataError
from gossipfl.sources.live.drivers import open_driver
from gossipfl.sources.program import driver
from gossipfl.sources.program.inbox import MERGED, WAITING_MAX, MergeWatch, with_inbox
from tests.data.recordings.files import tone, wav_bytes
from tests.sources.live.sink import ListSink, connected


@pytest.fixture(params=["pipe", "file"])
def piped(request, monkeypatch, tmp_path):
    def piped(text, options=""):
        if request.param == "pipe":
            source, end = os.pipe()
        else:
            end = os.open(tmp_path / "input", os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
            source = os.open(tmp_path / "input", os.O_RDONLY)
        os.write(end, text.encode() if isinstance(text, str) else text)
        os.close(end)
        monkeypatch.setattr(driver, "STANDARD_INPUT", source)
        sink = ListSink()
        trio.run(open_driver(parse_source_address(f"stdin://?{options}")).run, sink)
        os.close(source)
        return sink

    return piped


def test_the_first_and_the_last_line_count_and_the_end_is_said(piped):
    sink = piped("air\n3\n4")
    assert sink.readings == [("air", 3), ("air", 4)]
    assert "has ended" in sink.warnings[-1]


@pytest.mark.parametrize(
    "form",
    ["{iso} air:{v}", "t,air\n{s},{v}", "air,time\n{v},{iso}", '{{"ts":{s}000,"air":{v}}}'],
)
def test_a_line_with_an_old_time_of_its_own_is_no_reading(piped, form):
    def line(age_s, value):
        then_s = int(time.time() - age_s)
        iso = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(then_s))
        return form.format(iso=iso, s=then_s, v=value) + "\n"

    text = line(7200, 1) + line(0, 2)
    sink = piped(text)
    assert sink.readings == [("air", 2)]
    assert "time=ignore" in sink.warnings[0]
    assert piped(text, "time=ignore").readings == [("air", 1), ("air", 2)]


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("wet:2," * 2000, "longer than 8 kB"),
        ('{"a":' * 30 + "1" + "}" * 30, "nested deeper"),
    ],
    ids=["long", "deep"],
)
def test_a_line_beyond_a_limit_gets_the_warning_of_mqtt(piped, line, reason):
    sink = piped(f"air:1\n{line}\nair:3\n")
    assert sink.readings == [("air", 1), ("air", 3)]
    assert re.fullmatch(f".* is left out: {reason}.*; send less in it", sink.warnings[0])


def test_sound_gives_no_readings_but_lines_after_noise_do(piped):
    samples = (tone(120, 7) * 32768).astype("<i2").tobytes()
    samples = samples[:9000] + b"\nq:7\n" + samples[9000:]
    for content, remedy in (wav_bytes(samples), "RECORDING.wav"), (samples, "pcm=s16le"):
        sink = piped(content)
        assert (sink.readings, remedy in sink.warnings[0]) == ([], True)
    assert piped(samples[:5000] + b"\0\1\n" + b"air:3.5\n" * 9).readings == [("air", 3.5)] * 9


async def test_threads_put_readings_before_and_while_the_node_runs():
    (address,), inbox = with_inbox(parse_data("python://"))
    inbox.put({"air": np.float32(3.1), "door": np.bool_(True), "wet": np.nan}, {"air": "c"})
    async with connected(str(address)) as sink:
        await sink.until(lambda: sink.readings)
        assert sink.readings == [("air", 3.1), ("door", True), ("wet", None)]
        assert sink.sensors["air"].unit == "°C"

        def count(name):
            for number in range(1000):
                inbox.put({name: np.int64(number)}, {})

        for name in "ab":
            threading.Thread(target=count, args=(name,)).start()
        await sink.until(lambda: len(sink.readings) == 2003)
    assert [value for name, value in sink.readings if name == "b"] == list(range(1000))


async def test_each_node_has_its_own_bounded_inbox():
    _, other = with_inbox(parse_data("python://"))
    (address,), inbox = with_inbox(parse_data("python://"))
    other.put({"foreign": 1}, {})
    for number in range(WAITING_MAX + 5):
        inbox.put({"air": number}, {})
    async with connected(str(address)) as sink:
        await trio.lowlevel.checkpoint()
    assert (len(sink.readings), sink.readings[0]) == (WAITING_MAX, ("air", 5))
    assert "dropped" in sink.warnings[0]


@pytest.mark.parametrize("readings", [[3.1], {"a": [1, 2]}, {"a": np.ones(2)}, {1: 2}, {"a": 1j}])
def test_other_values_are_refused(readings, tmp_path):
    with pytest.raises(DataError):
        gossipfl.Node(tmp_path, data="python://").put(readings)


def test_put_needs_the_address_and_the_address_needs_a_program(tmp_path):
    with pytest.raises(ConfigError, match="python://"):
        gossipfl.Node(tmp_path, data="readings.csv").put({"air": 1})
    with pytest.raises(ConfigError, match="--data -"):
        open_driver(parse_source_address("python://absent"))


@pytest.mark.parametrize(
    ("name", "pause_s", "merged", "warnings"),
    [("Setpoint", 30, 6, [MERGED]), ("Setpoint", 60, 0, []), ("air", 30, 6, [])],
)
def test_merged_calls_are_counted_and_a_lost_label_is_a_warning(name, pause_s, merged, warnings):
    watch = MergeWatch()
    texts = []
    for number in range(12):
        texts += watch.note({name: number}, number * pause_s, 60, lambda: ["setpoint"])
    assert (watch.merged, texts) == (merged, warnings)


def test_put_knows_the_target_by_the_name_that_the_program_uses(tmp_path, monkeypatch):
    node = gossipfl.Node(tmp_path, data="python://", target="setpoint", columns=["setpoint=wish"])
    monkeypatch.setattr(node, "_ask", lambda _: {})
    node.put({"air": 3, "wish": 21})
    node.put({"air": 3, "wish": 21})
    with pytest.warns(UserWarning, match="become one row"):
        node.put({"air": 4, "wish": 21})
    assert node.status()["merged_puts"] == 1
