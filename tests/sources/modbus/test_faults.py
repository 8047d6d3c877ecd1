"""Devices that misbehave, as scripts under virtual time."""

import random
import re
import struct
from contextlib import suppress

import pytest
import trio
from pymodbus.framer.base import FramerRTU
from trio.testing import memory_stream_pair

from gossipfl.common.addresses import parse_source_address
from gossipfl.errors import Unreachable
from gossipfl.sources.live.drivers import open_driver
from tests.sources.live.sink import ListSink

TWO_BLOCKS = "name,address,type\na,10,uint16\nb,20,uint16"
FRAMINGS = pytest.mark.parametrize("framing", ["tcp", "rtu"])


class Device:
    """Each register holds its own address. It answers one request after the other."""

    def __init__(self, nursery, tmp_path):
        self.nursery, self.file = nursery, tmp_path / "map.csv"
        self.requests, self.connections, self.rtu = [], 0, False

    async def connect(self, line):
        ours, theirs = memory_stream_pair()
        self.connections, self.rtu = self.connections + 1, line.rtu
        self.nursery.start_soon(self._serve, theirs)
        return ours

    async def _serve(self, wire):
        with suppress(trio.BrokenResourceError, trio.ClosedResourceError):
            while request := await wire.receive_some(8 if self.rtu else 12):
                number = 0 if self.rtu else int.from_bytes(request[:2])
                asked = struct.unpack(">BBHH", request[:6] if self.rtu else request[6:])
                assert asked[1] in (1, 2, 3, 4), "a source only reads"
                self.requests.append((trio.current_time(), *asked))
                await self.answer(wire, number, *asked)

    async def answer(self, wire, number, unit, function, start, count):
        await wire.send_all(self.frame(number, unit, function, start, count))

    def frame(self, number, unit, function, start, count):
        words = struct.pack(f">{count}H", *range(start, start + count))
        return self.wrap(number, bytes([unit, function, 2 * count]) + words)

    def wrap(self, number, content):
        if self.rtu:
            return content + FramerRTU.compute_CRC(content).to_bytes(2)
        return struct.pack(">HHH", number, 0, len(content)) + content

    async def read(self, registers, seconds, options="", unit=1, explores=False):
        """Reconnects after failures, as a node does."""
        self.file.write_text(registers)
        address = f"modbus://127.0.0.1/{unit}?registers={self.file}&{options}"
        driver, sink = open_driver(parse_source_address(address), explores=explores), ListSink()
        sink.problems, sink.driver = [], driver
        with trio.move_on_after(seconds):
            while True:
                try:
                    await driver.run(sink)
                except Unreachable as error:
                    sink.problems.append(str(error))
                await trio.sleep(1)
        return sink


@pytest.fixture
def device(nursery, tmp_path, monkeypatch):
    device = Device(nursery, tmp_path)
    monkeypatch.setattr("gossipfl.sources.modbus.link.open_wire", device.connect)
    return device


def values(sink, name):
    return [value for each, value in sink.readings if each == name]


async def test_a_busy_device_is_missing_and_an_old_answer_is_skipped(device, autojump_clock):
    async def answer(wire, number, unit, function, start, count):
        if number == 3:
            await wire.send_all(device.frame(1, unit, function, 77, count))
        busy = device.wrap(number, bytes([unit, function | 0x80, 6]))
        await wire.send_all(busy if number == 2 else device.frame(number, 1, 3, start, count))

    device.answer = answer
    sink = await device.read("name,address,type\na,10,uint16", 11)
    assert values(sink, "a") == [10, None, 10]
    assert "busy" in sink.healed[0]


@pytest.mark.long
@FRAMINGS
@pytest.mark.parametrize("late_s", [3, 4.5, 6, 7.9, 9, 11, 14, 21])
@pytest.mark.parametrize("every", [1, 5])
async def test_a_late_answer_is_never_taken_for_another_register(
    device, autojump_clock, framing, late_s, every
):
    async def answer(wire, *request):
        await trio.sleep(0.05 if len(device.requests) % every else late_s)
        await wire.send_all(device.frame(*request))

    device.answer = answer
    sink = await device.read(TWO_BLOCKS, 200, f"framing={framing}")
    assert set(sink.readings) <= {("a", 10), ("b", 20), ("a", None), ("b", None)}
    if late_s < 8:  # the timeout has grown
        assert sink.latest == {"a": 10, "b": 20}


@pytest.mark.parametrize("wrong", [(1, 4, 99, 1), (1, 3, 99, 2), (7, 3, 99, 1)])
@FRAMINGS
async def test_an_answer_of_another_table_length_or_unit_is_no_reading(
    device, autojump_clock, framing, wrong
):
    device.answer = lambda wire, number, *_: wire.send_all(device.frame(number, *wrong))
    sink = await device.read(TWO_BLOCKS, 20, f"framing={framing}")
    assert {value for _, value in sink.readings} == {None}
    assert "do not fit" in sink.problems[0]
    assert not sink.connections


async def test_an_answer_is_found_after_an_echo_and_noise_and_in_pieces(device, autojump_clock):
    async def answer(wire, number, *asked):
        echo = device.wrap(0, struct.pack(">BBHH", *asked))
        for byte in echo + b"\1\3\xff\0" + device.frame(number, *asked) + b"\0":
            await wire.send_all(bytes([byte]))
            await trio.sleep(0.002)

    device.answer = answer
    assert (await device.read(TWO_BLOCKS, 4, "framing=rtu")).readings == [("a", 10), ("b", 20)]


async def test_lines_of_one_name_are_added_and_signed(device, autojump_clock):
    lines = "e,7,u16,1000 e,30,u16,0.01,add p,9,u16 p,1,bool,,sign q,9,u16 q,0,bool,,sign"
    sink = await device.read("\n".join(["name,address,type,scale,combine", *lines.split()]), 4)
    assert sorted(sink.readings) == [("e", 7000.3), ("p", -9), ("q", 9)]


async def test_ascii_frames_are_read_after_their_echo(device, autojump_clock):
    async def serve(wire):
        while request := await wire.receive_some():
            assert request == b":0103000A0001F1\r\n"
            await wire.send_all(request + b":010302002AD0\r\n")

    device._serve = serve
    sink = await device.read("name,address,type\na,10,uint16", 4, "framing=ascii")
    assert sink.readings == [("a", 42)]


async def test_an_echo_alone_is_silence(device, autojump_clock):
    device.answer = lambda wire, _, *asked: wire.send_all(
        device.wrap(0, struct.pack(">BBHH", *asked))
    )
    assert "bytes arrive" not in (await device.read(TWO_BLOCKS, 20, "framing=rtu")).problems[0]


async def test_a_device_that_always_answers_as_transaction_0_of_unit_255_is_read(
    device, autojump_clock
):
    device.answer = lambda wire, _, __, *asked: wire.send_all(device.frame(0, 255, *asked))
    assert (await device.read(TWO_BLOCKS, 4)).latest == {"a": 10, "b": 20}


@FRAMINGS
async def test_a_dead_unit_does_not_silence_the_others_and_comes_back(
    device, autojump_clock, framing
):
    async def answer(wire, number, unit, *asked):
        if unit == 2 or trio.current_time() > 60:
            await wire.send_all(device.frame(number, unit, *asked))

    device.answer = answer
    lines = "name,address,type,unit_id\na,0,uint16,1\nb,1,uint16,1\nc,5,uint16,2"
    sink = await device.read(lines, 120, f"framing={framing}")
    assert set(values(sink, "c")) == {5}
    assert len(values(sink, "c")) >= 18
    assert (values(sink, "b")[0], values(sink, "b")[-1]) == (None, 1)
    assert sink.healed[0].startswith("unit 1 does not answer")
    assert [each[3:] for each in device.requests if each[1] == 1][-1] == (0, 2)


@FRAMINGS
async def test_a_register_that_the_device_ignores_is_singled_out(device, autojump_clock, framing):
    async def answer(wire, number, unit, function, start, count):
        if not start <= 2 < start + count:
            await wire.send_all(device.frame(number, unit, function, start, count))

    device.answer = answer
    lines = "name,address,type\n" + "".join(f"r{at},{at},uint16\n" for at in range(6))
    sink = await device.read(lines, 200, f"framing={framing}")
    assert sink.latest == {f"r{at}": None if at == 2 else at for at in range(6)}
    assert "ignores r2 (holding address 2)" in sink.warnings[-1]


async def test_a_device_that_closes_after_each_answer_loses_no_poll(device, autojump_clock):
    async def answer(wire, *request):
        await wire.send_all(device.frame(*request))
        await wire.aclose()

    device.answer = answer
    sink = await device.read(TWO_BLOCKS, 12)
    assert (sink.readings, sink.problems) == ([("a", 10), ("b", 20)] * 3, [])


async def test_delay_pause_and_close_are_kept(device, autojump_clock):
    await device.read(TWO_BLOCKS, 9, "delay=2&pause=0.5&close=yes")
    assert [each[0] for each in device.requests] == [2, 2.5, 7, 7.5]
    assert device.connections == 2


async def test_addresses_of_one_gateway_share_its_connection(device, autojump_clock):
    async with trio.open_nursery() as nursery:
        for unit in (1, 2):
            nursery.start_soon(device.read, TWO_BLOCKS, 12, "", unit)
    assert (device.connections, len(device.requests)) == (1, 12)


async def test_a_warning_ends_some_minutes_after_its_fault(device, autojump_clock):
    async def answer(wire, number, *asked):
        busy = device.wrap(number, b"\1\x83\6")
        await wire.send_all(busy if number == 1 else device.frame(number, *asked))

    device.answer = answer
    assert not (await device.read(TWO_BLOCKS, 400, "poll=60")).warnings


@pytest.mark.parametrize(("deaf_s", "from_s"), [(0.1, 0), (0.4, 60)])
async def test_the_pause_adapts_to_a_unit_that_is_deaf_after_another_one(
    device, autojump_clock, deaf_s, from_s
):
    async def answer(wire, *request):
        before, now = [(-9, 0), *device.requests][-2:]
        if before[1] == now[1] or now[0] - before[0] > deaf_s:
            await wire.send_all(device.frame(*request))

    device.answer = answer
    lines = "name,address,type,unit_id\na,1,uint16,1\nb,2,uint16,2"
    sink = await device.read(lines, from_s + 49, "framing=rtu")
    assert (list(sink.stale), sink.latest) == (["a", "b"], {"a": 1, "b": 2})
    assert [each[1] for each in device.requests if each[0] >= from_s].count(2) == 10


def meter(device, function, *values, swapped=False, zeros=()):
    """values: address, format and number. Other addresses are refused."""
    memory = dict.fromkeys(zeros, 0)
    for at, form, value in values:
        content = struct.pack(f">{form}", value)
        words = struct.unpack(f">{len(content) // 2}H", content)
        memory |= dict(enumerate(words[::-1] if swapped else words, at))

    async def answer(wire, number, unit, asked, start, count):
        words = [memory.get(at) for at in range(start, start + count)]
        content = bytes([unit, asked | 0x80, 2])
        if asked == function and None not in words:
            content = struct.pack(f">BBB{count}H", unit, asked, 2 * count, *words)
        await wire.send_all(device.wrap(number, content))

    device.answer = answer


PHASES = ((0, "f", 229.37), (2, "f", 231.41), (4, "f", 228.93))
MIXED = ((9, "f", 49.98), (19, "q", 987654321), (29, "f", 229.37), (31, "f", 231.41))


@pytest.mark.parametrize(
    ("lines", "held", "layout", "advice"),
    [
        ("u,0,float32,V v,2,float32,V", (4, *PHASES), {}, "table=input (229.37 V, 231.41 V)"),
        ("u,30001,float32,V v,30005,float32,V", (4, *PHASES), {}, "numbering=modicon (229.37 V"),
        (
            "u,30000,float32,V v,30004,float32,V",
            (4, *PHASES),
            {"swapped": True},
            "numbering=modicon0&order=CDAB (229.37 V, 228.93 V)",
        ),
        (
            "f,10,float32,Hz e,20,int64,Wh u,30,float32,V",
            (3, *MIXED),
            {"zeros": range(40)},
            "numbering=1 (49.98 Hz, 987654321 Wh and 1 more)",
        ),
        (
            "i,5,uint16,A p,12,uint32,W",
            (3, (5, "H", 16), (12, "I", 4200)),
            {"swapped": True, "zeros": range(20)},
            "order=CDAB (16 A, 4200 W)",
        ),
        (
            "e,3,uint32,Wh",
            (3, (3, "I", 0x0085BFF8)),
            {"swapped": True},
            "order=CDAB (8765432 Wh)",
        ),
        ("u,40083,float32,V", (3, (40083, "f", 229.37)), {}, "numbering=0 (229.37 V)"),
        # Zeros, a neighbour's value and the other lines' neighbours are no remedy.
        ("u,20,float32,V", (3, (20, "f", 3e30)), {"zeros": range(40)}, None),
        ("t,1,uint16,°C", (3, (0, "h", 5), (1, "h", -20), (2, "h", 7)), {}, None),
        (
            "a,1,int16, b,2,int16, c,3,int16, d,4,int16,",
            (3, *((at, "h", at + 1) for at in range(4))),
            {},
            None,
        ),
    ],
)
async def test_data_show_names_the_option_that_makes_the_whole_file_plausible(
    device, autojump_clock, lines, held, layout, advice
):
    meter(device, *held, **layout)
    file = "\n".join(["name,address,type,unit", *lines.split()])
    sink = await device.read(file, 4, explores=True)
    first = (sink.warnings or sink.problems)[0]
    if advice is None:
        assert not re.search("are plausible|options fit", first)
    else:
        assert re.search(f"(plausible with|first:) {re.escape(advice)}", first)


async def test_codes_for_no_value_are_no_reason_for_another_order(device, autojump_clock):
    meter(device, 3, (10, "i", -(2**31)), (20, "I", 2**32 - 1), (30, "i", -(2**31)))
    file = "name,address,type,unit\np,10,S32,W\nu,20,U32,V\nq,30,S32,W"
    sink = await device.read(file, 4, explores=True)
    assert not re.search("are plausible|options fit", str([*sink.warnings, *sink.problems]))


async def test_types_are_judged_together_with_numberings(device, autojump_clock):
    held = (40011, "H", 0x5A32), (40020, "h", -500), (40021, "h", 200), (40022, "h", -40)
    meter(device, 3, *held, zeros=range(40000, 40030))
    lines = "a,40021,u16,W b,40022,u16,W c,40023,u16,W own,40012,u16,%"
    sink = await device.read(
        "\n".join(["name,address,type,unit", *lines.split()]), 4, explores=True
    )
    assert re.search("(plausible with|first:) numbering=1 ", sink.problems[0])
    assert re.search(
        "(?s)int16 it is -500 W.*90 % with the type uint8h", sink.driver.details().note
    )


@pytest.mark.long
@pytest.mark.parametrize("seed", range(60))
async def test_advice_never_withholds_the_true_numbering_and_order(device, autojump_clock, seed):
    rng = random.Random(seed)
    numbering, written, wire = rng.choice(
        [
            ("modicon", 40101, 100),
            ("modicon0", 40100, 100),
            ("0", 40100, 40100),
            ("1", 40101, 40100),
        ]
    )
    swapped, digits = rng.random() < 0.5, rng.choice([0, 1, 2, 9])
    kinds = rng.choices([("V", 220, 240), ("W", -900, 9000), ("Hz", 49, 51), ("A", 1, 30)], k=12)
    step = rng.choice([2, 2, 4])
    held = [(wire + step * n, "f", round(rng.uniform(*e[1:]), digits)) for n, e in enumerate(kinds)]
    meter(device, 3, *held, swapped=swapped, zeros=range(wire - rng.choice([0, 9]), wire + 50))
    chosen = rng.sample(range(12), rng.randint(1, 6))
    lines = [f"v{n},{written + step * n},float32,{kinds[n][0]}" for n in chosen]
    sink = await device.read("\n".join(["name,address,type,unit", *lines]), 0.9, explores=True)
    advice = sink.problems[0].partition("On this device")[2]
    assert f"numbering={numbering}{'&order=CDAB' * swapped} (" in advice


async def test_a_right_file_is_compared_only_on_request_and_a_node_reads_only_its_lines(
    device, autojump_clock
):
    meter(device, 3, *PHASES)
    file = "name,address,type,unit\nu,2,float32,V"
    assert not (await device.read(file, 4, explores=True)).warnings
    assert (await device.read(file, 4, "order=CDAB")).warnings
    assert {each[2:] for each in device.requests} == {(3, 2, 2)}
    sink = await device.read(file, 4, "compare=yes", explores=True)
    assert sink.driver.details().rows[0][:4] == ["u", "holding 2", "4367 68F6", "231.41 V"]
    assert not sink.warnings
