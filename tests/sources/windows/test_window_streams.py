"""The bytes of a stream become windows. The clock is the test's."""

import os
import threading

import numpy as np
import pytest
from attrs import evolve

from gossipfl.common.addresses import Addresses, parse_source_address
from gossipfl.config import NodeConfig
from gossipfl.data.format import PLAIN
from gossipfl.data.records.lines.framing import LINE_BYTES_MAX
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError, Unreachable
from gossipfl.fleet.view import Silent
from gossipfl.sources.registry import open_source
from gossipfl.sources.windows import ports
from gossipfl.sources.windows.address import parse_stream
from gossipfl.sources.windows.choice import stream_of
from gossipfl.sources.windows.live import KeptWindows
from gossipfl.sources.windows.problems import Problem, Problems
from gossipfl.sources.windows.receiver import Receiver
from gossipfl.sources.windows.stream import Stream, Windows
from tests.sources.windows.signals import ROWS, SOUND, as_windows, tone, wav

MOTION = evolve(SOUND, columns=("x", "y"), windowing=Windowing(length=10, stride=10), rate_hz=100.0)


class Run:
    """All chunks arrive before the first window is computed.  timed: (seconds, bytes)."""

    def __init__(self, timed, address="stdin://", schema=SOUND, *, is_replay=False):
        self.now_s, told = 0.0, []
        parsed, problems = parse_stream(parse_source_address(address), PLAIN), Problems(told.append)
        stream = Stream(parsed, schema, PLAIN, problems, is_labelled=True)
        clocks = (lambda: self.now_s, lambda: 1e9 + self.now_s)
        stream.receiver = receiver = Receiver(parsed, schema, PLAIN, problems, clocks)
        receiver.pace.is_replay = is_replay
        receiver.read(self._chunks(timed))
        receiver.end()
        self.parts = [*stream.cut(receiver)]
        self.told = " ".join(f"{each.text}. {each.advice}" for each in told)

    def _chunks(self, timed):
        for self.now_s, content in timed:
            yield content

    def all(self, name="features"):
        return np.concatenate([getattr(each, name) for each in self.parts] or [[]])


def replay(content, size=4096, **settings):
    timed = [(0.0, content[at : at + size]) for at in range(0, len(content), size)]
    return Run(timed, is_replay=True, **settings)


def live(lines, hz=100, each=1, **settings):
    """A line that is None is not sent."""
    timed = [
        ((at + each) / hz, "".join(f"{line}\r\n" for line in lines[at : at + each]).encode())
        for at in range(0, len(lines), each)
        if lines[at] is not None
    ]
    return Run(timed, **{"schema": MOTION} | settings)


def assert_unbroken(run, count):
    """The first channel counts the lines."""
    firsts = run.all().reshape(count, 10, 2)[:, :, 0]
    assert (np.diff(firsts) == 1).all()


@pytest.mark.parametrize("length", [None, 0, 0x80000000, 0xFFFFFFFF, 0x7FFFF000, 64])
@pytest.mark.parametrize("size", [7, 4096])
def test_wav_is_read_whatever_its_header_says_of_the_length(length, size):
    run = replay(wav(tone(520), length), size)
    np.testing.assert_array_equal(run.all(), as_windows(tone(520)))
    assert run.all("ends").tolist() == [100, 200, 300, 400, 500]


@pytest.mark.parametrize(("length", "tag"), [(None, b"LIST" + 400 * b"x"), (0x80000000, b"")])
def test_a_second_header_begins_a_new_window(length, tag):
    first, second = tone(220), tone(120, seed=1)
    run = replay(wav(first, length) + tag + wav(second, length), 9)
    np.testing.assert_array_equal(run.all(), [*as_windows(first), *as_windows(second)])


def test_only_a_whole_recording_is_padded_to_a_window():
    assert len(replay(wav(tone(60))).all()) == 1
    assert not replay(wav(tone(60), 0)).parts


@pytest.mark.parametrize("name", ["s16le", "S16_LE"])
def test_raw_samples_are_read_as_stated(name):
    stereo = tone(300).repeat(2).tobytes()
    run = replay(stereo, 33, address=f"stdin://?pcm={name}&rate=1000&channels=2")
    np.testing.assert_array_equal(run.all(), as_windows(tone(300)))


def test_raw_samples_without_a_format_get_the_remedy():
    run = replay(tone(3000).tobytes())
    assert not run.parts
    assert "?pcm=s16le&rate=" in run.told


@pytest.mark.parametrize("options", ["pcm=s16le", "pcm=f16&rate=8", "channels=2", "pmc=u8"])
def test_an_incomplete_format_is_refused(options):
    with pytest.raises(ConfigError):
        parse_stream(parse_source_address(f"stdin://?{options}"), PLAIN)


@pytest.mark.parametrize("lost", [2001, 2047, 2100, 2295])
def test_no_window_of_a_port_has_samples_at_wrong_borders(lost):
    content = tone(3000, hz=10).tobytes()
    run = replay(content[1:lost] + content[lost + 1 :], address="serial:///x?pcm=s16le&rate=1000")
    assert len(run.all()) >= 20
    assert all((32768 * each).astype("<i2").tobytes() in content for each in run.all())


@pytest.mark.parametrize(
    ("header", "form", "options"),
    [
        ("Edge Impulse Inferencing Demo", "{0},{1}", ""),
        ("IMU ready", "{0}\t{1}\t", ""),
        ("", "{0} {1}", ""),
        ("", "({0}, {1})", ""),
        ("", "{0},0;{1},0", ""),
        ("", "y:{1},x:{0}", ""),
        ("", "aX:{0} aY:{1}", ""),
        ("", '{{"x": {0}, "y": {1}, "battery": 3}}', ""),
        ("time,y,x", "{0}0,{1},{0}", ""),
        ("", "7,{0},{1}", "?names=-,x,y"),
    ],
)
def test_lines_of_usual_forms_are_rows(header, form, options):
    run = live([header, *(form.format(i, -i) for i in range(30))], address=f"stdin://{options}")
    assert run.all().ravel().tolist() == [x for i in range(30) for x in (i, -i)]
    assert not run.told


@pytest.mark.parametrize("damaged", ["55", "55,", "55,5556,-56", "nan,1", "5\0,1"])
def test_no_window_contains_a_damaged_line(damaged):
    assert_unbroken(live([damaged if i == 55 else f"{i},1" for i in range(100)]), 9)


@pytest.mark.parametrize("form", ["x:{} y:1", "aX:{} aY:1", "{},1"])
@pytest.mark.parametrize(("place", "count"), [(0, 1), (55, 1), (55, 2)])
def test_no_window_contains_a_message_with_as_many_values_as_a_row(form, place, count):
    lines = [form.format(i) for i in range(106)]
    lines[place:place] = ["battery:3.7 temp:21"] * count
    assert_unbroken(live(lines), 10)


@pytest.mark.parametrize("form", ["{}", "{},hum", "hum {}"])
@pytest.mark.parametrize(("place", "count"), [(0, 1), (55, 1), (55, 2)])
def test_a_word_and_a_number_are_no_sample_of_one_channel(form, place, count):
    lines = [form.format(i) for i in range(106)]
    lines[place:place] = ["battery 3.7"] * count
    run = live(lines, schema=evolve(MOTION, columns=("x",)))
    assert (np.diff(run.all().reshape(10, 10)) == 1).all()


@pytest.mark.parametrize("form", ["{}", "{} ", "{} hum"])
@pytest.mark.parametrize("hz", [0.2, 3, 50])
def test_a_line_can_have_a_whole_window(form, hz):
    values = np.arange(6 * 2048).reshape(6, -1)
    schema = evolve(MOTION, windowing=Windowing(length=1024, stride=512))
    lines = [form.format(" ".join(f"{x}.00" for x in each)) for each in values]
    content = "\n".join([*lines, ""]).encode()
    parts = [
        (at / len(lines[0]) / hz, content[at : at + 999]) for at in range(0, len(content), 999)
    ]
    run = Run(parts, schema=schema)
    np.testing.assert_array_equal(run.all(), values)
    assert not run.told


def test_a_line_with_another_window_gets_both_numbers():
    told = live([" ".join(["1"] * 30)] * 5, hz=0.2).told
    assert "have 30 values, but a row has 2, and a window of 10 rows has 20" in told
    assert "cable" not in told
    assert not live([" ".join(["1", "2"] * each) for each in (10, 15, 10)], hz=2).told


def test_only_a_file_can_end_without_a_line_break():
    content = "\n".join(f"{i},12" for i in range(20)).encode()
    assert len(replay(content, schema=MOTION).all()) == 2
    assert len(Run([(0.2, content[:-1])], schema=MOTION).all()) == 1


@pytest.mark.parametrize(("fading", "count"), [(0, 2), (0.1, 3)])
def test_the_window_in_which_a_live_signal_is_cut_off_gets_no_answer(fading, count):
    rows = np.arange(400)
    samples = tone(400) * (rows < 260) * np.exp(-fading * np.maximum(0, rows - 220))
    assert len(Run([(0.4, wav(samples.astype("<i2")))]).all()) == count


def test_a_line_that_is_too_long_is_damaged_however_it_arrives():
    lines = [f"x:{i} y:1 " + "a" * LINE_BYTES_MAX * (i == 55) for i in range(100)]
    assert_unbroken(live(lines), 9)


def test_a_receiver_that_is_stopped_does_not_wait_for_the_first_bytes(monkeypatch):
    address = parse_stream(parse_source_address("stdin://"), PLAIN)
    receiver, answers = Receiver(address, SOUND, PLAIN, Problems()), iter([False])
    monkeypatch.setattr(ports, "has_input", lambda _: next(answers))
    receiver.stop.set()
    receiver.run()
    assert not [*receiver]


def test_a_counter_shows_a_single_lost_line():
    lines = [None if i % 25 == 24 else f"t:{i * 10} x:{i} y:1" for i in range(100)]
    run = live(lines)
    assert_unbroken(run, 8)
    assert "has lost lines" in run.told


def test_no_window_contains_a_pause():
    assert_unbroken(live([None if 55 <= i < 90 else f"{i},1" for i in range(130)]), 9)


def test_a_program_that_buffers_makes_no_pause_and_its_windows_keep_their_times():
    run = live([f"{i},{-i}" for i in range(1215)], each=405)
    assert_unbroken(run, 121)
    np.testing.assert_allclose(run.all("times") - 1e9, np.arange(1, 122) / 10, atol=1e-4)
    assert not run.told


def test_the_rate_of_lines_is_measured_and_adapted():
    waves = np.sin(2 * np.pi * 3 * np.arange(625) / 125)
    run = live([f"{each},1" for each in waves], hz=125)
    assert "has about 125 Hz" in run.told
    expected = np.sin(2 * np.pi * 3 * np.arange(500) / 100)
    np.testing.assert_allclose(run.all().ravel()[::2][30:-30], expected[30:-30], atol=0.01)


def test_a_stated_rate_that_is_wrong_is_said():
    timed = [(i / 10, tone(200, seed=i).tobytes()) for i in range(30)]
    assert "about 2,000 rows a second" in Run(timed, "stdin://?pcm=s16le&rate=1000").told


@pytest.mark.parametrize(
    ("content", "said", "count"),
    [
        (wav(np.zeros(3000, "<i2")), "is silent", 0),
        (wav(np.full(6000, 77, "<i2"), rate=2000), "is silent", 0),
        (wav(np.clip(tone(3000), -5000, 5000)), "is clipped", 30),
        (wav(tone(1500), rate=500), "misses all above 250 Hz", 30),
    ],
    ids=["zeros", "constant", "clipped", "slow"],
)
def test_a_bad_signal_is_said(content, said, count):
    run = replay(content)
    assert said in run.told
    assert len(run.all()) == count


def test_lines_with_other_values_are_said():
    run = live(["1,2,3"] * 300)
    assert "do not have x, y, such as '1,2,3'" in run.told
    assert not run.parts


def test_a_full_queue_is_dropped_and_said():
    run = live([f"{i},1" for i in range(4000)], each=7)
    assert "parts of it are dropped" in run.told
    assert_unbroken(run, 99)
    assert run.all()[-1, 0] > 3980


def test_a_window_has_one_label():
    run = live([f"{i},1,{'hum' if i < 25 else 'whine' if i < 50 else ''}" for i in range(60)])
    assert run.all("labels").tolist() == ["hum", "hum", "whine", "whine", ""]
    assert run.all()[:, 0].tolist() == [0, 10, 25, 35, 50]


def test_a_port_passes_all_bytes_and_notices_unplugging():
    board, own = os.openpty()
    address = parse_stream(parse_source_address(f"serial://{os.ttyname(own)}"), PLAIN)
    chunks, content = ports.read_port(address.path, address.port, threading.Event()), b""
    assert next(chunks) is None
    os.write(board, sent := b"\xff\xff\0\xff" + bytes(range(256)))
    while len(content) < len(sent):
        content += next(chunks) or b""
    assert content == sent
    os.close(board)
    os.close(own)
    with pytest.raises(Unreachable, match="unplugged"):
        next(chunks)


def source_of(tmp_path, schema=SOUND, **settings):
    data = Addresses([parse_source_address("stdin://")])
    return open_source(NodeConfig(state=tmp_path, data=data, **settings), schema)


def windows(count, end_s, label=""):
    times = end_s - np.arange(count)[::-1] / 10
    rows = np.ones((count, ROWS), np.float32)
    return Windows(rows, rows[:, :1], times, np.arange(count), (label,) * count)


def test_a_source_keeps_only_its_newest_windows(tmp_path):
    source = source_of(tmp_path)
    for number in range(100):
        source.add(windows(100, 1e9 + number))
    recent = source.recent("", None, lambda _: False, 0)
    assert len(recent.values) < source.room + 100 < 10_000
    assert (np.diff(recent.times) > 0).all()


def test_labelled_windows_reach_training_in_stretches(tmp_path):
    source = source_of(tmp_path)
    for label, count in (("HUM", 40), ("whine", 5), ("bang", 3)):
        source.take(windows(count, 1e9, label))
    *found, unknown = (source.read("") for _ in range(4))
    assert [each.dataset.targets.tolist() for each in found] == [[0] * 30, [0] * 10, [1] * 5]
    assert len({each.whole for each in found}) == 3
    assert (unknown, source.unknown) == (None, {"bang": 3})


def test_the_labelled_windows_of_each_class_outlast_a_restart(tmp_path, monkeypatch):
    monkeypatch.setattr("gossipfl.sources.windows.live.KEPT_BYTES_MAX", 2 * 20 * (4 * ROWS + 136))
    for label, count in (("hum", 25), ("", 9), ("whine", 5), ("hum", 3)):
        source = source_of(tmp_path)
        source.restore()
        source.take(windows(count, 1e9, label))
        found = [source.read("") for _ in range(source.stretches)]
        with (tmp_path / "windows").open("ab") as file:
            file.write(b"torn")
    assert [each.dataset.targets.tolist() for each in found] == [[0] * 20, [1] * 5, [0] * 3]
    assert not [*KeptWindows(tmp_path / "windows", evolve(SOUND, rate_hz=5)).load()]


@pytest.mark.parametrize("is_renamed", [False, True])
def test_a_long_class_name_outlasts_a_restart(tmp_path, is_renamed):
    name = "ü" * 70
    schema = SOUND if is_renamed else evolve(SOUND, classes=("hum", name))
    for count in (5, 0):
        source = source_of(tmp_path, schema, labels=((name, "whine"),) * is_renamed)
        source.restore()
        if count:
            source.take(windows(count, 1e9, name))
        assert source.read("").dataset.targets.tolist() == [1] * 5


def test_a_stream_without_good_windows_is_silent(tmp_path):
    source = source_of(tmp_path)
    source.add(windows(1, 1e9))
    assert source.silences((), (), 1e9 - 1) == ()
    (stopped,) = source.silences((), (), 1e9 + 1)
    assert (stopped.source, stopped.since_s) == (Silent.ROWS, 1e9)
    assert source_of(tmp_path).silences((), (stopped,), 0) == (stopped,)
    source.found_problems.set("clipped", Problem("is clipped", "", 1e9 - 5, "without clipping"))
    assert source.silences((), (), 1e9 - 1)[0].column == "standard input without clipping"


@pytest.mark.parametrize("jump_s", [-3000, 3000])
@pytest.mark.parametrize("kind", [Silent.ROWS, Silent.SENSOR])
def test_a_clock_that_is_set_does_not_move_a_silence(tmp_path, monkeypatch, jump_s, kind):
    source = source_of(tmp_path)
    source.add(windows(1, 1e9))
    source.found_problems.set("clipped", Problem("is clipped", "", 1e9, "without clipping"))
    for now_s, found in ((0, []), (110, []), (130, [kind])):
        wall_s = 1e9 + now_s + jump_s * bool(now_s)
        monkeypatch.setattr("time.monotonic", lambda now_s=now_s: now_s)
        monkeypatch.setattr("time.time", lambda wall_s=wall_s: wall_s)
        if kind is Silent.SENSOR:
            source.add(windows(1, wall_s))
        assert [each.source for each in source.silences((), (), wall_s - 120)] == found


def test_other_addresses_cannot_bring_a_fast_signal():
    with pytest.raises(ConfigError, match="1,000 rows a second"):
        stream_of(Addresses([parse_source_address("mqtt://127.0.0.1")]), SOUND)
