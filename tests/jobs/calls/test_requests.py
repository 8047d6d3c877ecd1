"""The parts of a call that need no node."""

from datetime import UTC
from types import SimpleNamespace

import numpy as np
import pytest
import trio
from attrs import astuple

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.preprocessing.named_rows import table_of
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.jobs.calls.answerer import check_task
from gossipfl.jobs.calls.client import encode
from gossipfl.jobs.calls.limits import QUEUED_MAX, RATE_MAX, WAITING_MAX, Refusal
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.calls.requests import decode, read_time
from gossipfl.jobs.calls.service import Load
from gossipfl.jobs.calls.waiting import LOT_MAX, Asked, WaitingIds
from gossipfl.sources.lessons.results.lot_index import LotIndex

RULES = {
    "air": ColumnRule(unit="°C", fill=7.0, marked=True),
    "hours": ColumnRule(offset=1e6),
    "door": ColumnRule(kind="flag"),
    "mode": ColumnRule.of_texts(["eco", "boost"]),
}
SCHEMA = Schema(columns=RULES, recipe=RULES.values(), target="power")
ROW = {"hours": 1_000_000.25, "door": "on", "mode": "boost"}


def read(readings, schema=SCHEMA, given=PLAIN):
    reader = Reader(schema, given)
    inputs, states, ignored, refusals = astuple(reader.read([readings], None, 2e9), recurse=False)
    if refusals:
        raise refusals[0]
    return SimpleNamespace(inputs=inputs[0], gaps=[*reader.gaps_of(states)], ignored=ignored[0])


@pytest.mark.parametrize(
    ("readings", "given"),
    [
        ({"air": 20.5}, PLAIN),
        ({"AIR": "20.5", "door": 0, "mode": "Eco"}, PLAIN),
        ({"air [°F]": 68}, PLAIN),
        ({"air": "", "mode": "turbo"}, PLAIN),
        ({"t": 68}, FileFormat(columns=(("air", "t"),), unit=(("air", "°F:°C"),))),
        ({"air": 205}, FileFormat(unit=(("air", "0.1"),))),
        ({"air": -50}, FileFormat(missing=(("air", "-50"),))),
    ],
)
def test_readings_give_the_same_inputs_as_in_a_file(tmp_path, readings, given):
    row = ROW | readings
    path = tmp_path / "row.csv"
    path.write_text(f"{','.join(row)}\n{','.join(map(str, row.values()))}\n")
    wanted = ExampleBuilder(SCHEMA).read_inputs(path, given, None)
    example = read(row, given=given)
    np.testing.assert_allclose(example.inputs, wanted.values[0], rtol=1e-6)
    assert example.gaps == [*wanted.gaps]


def test_missing_and_ignored_readings_are_named():
    example = read(ROW | {"aire": 3, "mode": "turbo"})
    assert (example.gaps, example.ignored) == (["air"], ["aire"])


def test_a_window_takes_its_rows_in_a_list():
    schema = Schema(columns=["a"], target="y", windowing=Windowing(length=3))
    assert read([{"a": 1}, {"a": 2}, {"a": 3}], schema).inputs.tolist() == [1, 2, 3]
    with pytest.raises(Refusal, match="a list of 3 successive rows"):
        read({"a": 1}, schema)


def test_the_time_of_a_row_reaches_a_model_with_a_clock():
    rules = ColumnRule(), ColumnRule(kind="clock", unit="day")
    schema = Schema(columns=["a", "time of day"], recipe=rules, target="y")
    example = read({"a": 5, "time": "2026-01-01T05:00Z"}, schema, FileFormat(time_zone="CET"))
    assert example.inputs == pytest.approx([5, 1, 0], abs=1e-6)


@pytest.mark.parametrize("unit", ["m", "s", "ns"])
def test_a_time_of_numpy_is_read_like_its_text(unit):
    request = decode(encode({"time": np.datetime64("2027-01-15T08:00", unit)}).encode())
    assert read_time(request, "time", UTC) == 1_800_000_000


def test_other_tasks_get_a_clear_message():
    with pytest.raises(Refusal, match="this model is for anomaly detection: use"):
        check_task(Schema(columns=["a"], target="y", anomalies="levels"))


def add(waiting, name, flow, learnt=None):
    return waiting.add(name, Asked([{"flow": float(flow)}], 2e9), learnt or {})


def flows(lot):
    return [request.readings[0]["flow"] for request in lot]


def test_the_readings_of_one_id_form_a_lot_also_after_a_restart():
    waiting = WaitingIds([], LotIndex())
    for name, flow in ("same", 1.0), ("same", 1.0), ("twice", 1.0), ("twice", 2.0):
        add(waiting, name, flow)
    restarted = WaitingIds(waiting.take_unsaved()[0], LotIndex())
    assert len(restarted.find("same", {})) == 1
    lot = restarted.find("twice", {})
    assert [request.readings for request in lot] == [({"flow": 1.0},), ({"flow": 2.0},)]
    learnt = {"twice": [request._replace(values=(5.0,)) for request in lot]}
    waiting = WaitingIds(lot, LotIndex([("twice", lot[0].lot_s)]))
    assert waiting.find("twice", learnt) == learnt["twice"]
    for flow in range(3, 200):
        assert bool(add(waiting, "twice", flow, learnt)) == (flow == 3)
    waiting = WaitingIds([*lot, *waiting.take_unsaved()[0]], LotIndex([("twice", lot[0].lot_s)]))
    assert flows(waiting.find("twice", learnt)) == [*range(100, 200)]


def test_a_lot_that_is_asked_again_after_a_restart_counts_once_and_only_with_those_readings():
    waiting = WaitingIds([], LotIndex())
    for flow in 1, 2, 3:
        add(waiting, "a", flow)
    lot = [request._replace(values=(5.0,)) for request in waiting.find("a", {})]
    waiting = WaitingIds([], LotIndex([("a", lot[0].lot_s)]), lot[-1].since_s)
    for flow in 1, 3, 3:
        assert add(waiting, "a", flow, {"a": lot}) is None
    assert [request.key for request in waiting.find("a", {"a": lot})] == [lot[0].key, lot[2].key]


def learn_lot(*asked):
    waiting = WaitingIds([], LotIndex())
    for each in asked:
        waiting.add("a", each, {})
    lot = [request._replace(values=(5.0,)) for request in waiting.find("a", {})]
    for lesson in lot:
        waiting.settle(lesson)
    return waiting, {"a": lot}


def test_an_id_that_returns_with_one_of_its_rows_leaves_the_others_their_result():
    waiting, learnt = learn_lot(Asked([{"flow": 1.0}], 2e9), Asked([{"flow": 2.0}], 2e9))
    add(waiting, "a", 1, learnt)
    assert [request.key for request in waiting.find("a", learnt)] == [learnt["a"][0].key]
    assert not waiting.is_new("a")
    add(waiting, "a", 3, learnt)
    (request,) = waiting.find("a", learnt)
    assert request.lot_s > learnt["a"][0].lot_s


@pytest.mark.parametrize(("time_s", "is_repeated"), [(2e9, True), (None, True), (2e9 + 60, False)])
def test_equal_readings_of_another_time_are_a_new_lesson(time_s, is_repeated):
    asked = Asked([{"flow": 1.0}], 2e9, time_s=2e9)
    waiting, learnt = learn_lot(asked)
    waiting.add("a", asked._replace(time_s=time_s), learnt)
    (request,) = waiting.find("a", learnt)
    assert (request.key == learnt["a"][0].key) == is_repeated


@pytest.mark.parametrize(("time_s", "is_repeated"), [(2e9, True), (None, True), (2e9 + 60, False)])
def test_a_lesson_of_another_time_replaces_none_with_its_id_and_readings(time_s, is_repeated):
    asked = Asked([{"flow": 1.0}], 2e9, time_s=2e9)
    waiting, learnt = learn_lot(asked)
    request = waiting.take("a", asked._replace(time_s=time_s), learnt)
    assert (request.key == learnt["a"][0].key) == is_repeated
    assert request.lot_s == learnt["a"][0].lot_s


def test_a_reading_that_is_held_displaces_no_other_row_of_its_lot():
    flows = [1.0] + [2.0] * LOT_MAX
    asked = (Asked([{"flow": flow}], 2e9, time_s=2e9 + row) for row, flow in enumerate(flows))
    _, learnt = learn_lot(*asked)
    assert [lesson.readings for lesson in learnt["a"]] == [({"flow": 1.0},), ({"flow": 2.0},)]


def test_a_lesson_after_a_long_pause_leaves_the_last_lot_of_its_id_alone():
    waiting, learnt = learn_lot(*(Asked([{"flow": flow}], 2e9, time_s=2e9) for flow in (1.0, 2.0)))
    next_day_s = 2e9 + 86_400
    request = waiting.take("a", Asked([{"flow": 1.0}], next_day_s, time_s=next_day_s), learnt)
    assert request.lot_s > learnt["a"][0].lot_s


def test_lessons_with_one_id_and_equal_readings_begin_another_lot_when_theirs_is_full():
    waiting = WaitingIds([], LotIndex())
    lots = {}
    learnt = {}
    for minute in range(LOT_MAX + 1):
        waiting.begin_call()
        lesson = waiting.take("a", Asked([{"flow": 1.0}], 2e9, time_s=2e9 + 60 * minute), learnt)
        waiting.settle(lesson)
        learnt = {"a": lots.setdefault(lesson.lot_s, [])}
        learnt["a"].append(lesson)
    assert [*map(len, lots.values())] == [LOT_MAX, 1]


def test_a_forgotten_id_does_not_fall_back_to_its_former_row():
    waiting = WaitingIds([], LotIndex())
    add(waiting, "a", 1)
    lesson = waiting.find("a", {})[0]._replace(values=(5.0,))
    waiting.settle(lesson)
    learnt = {"a": [lesson]}
    assert add(waiting, "a", 2, learnt)
    for number in range(WAITING_MAX):
        add(waiting, str(number), 3)
    assert waiting.find("0", {})[0].key != waiting.find("1", {})[0].key
    with pytest.raises(Refusal, match="ask again with its readings"):
        waiting.find("a", learnt)


async def test_too_many_requests_are_refused_until_time_has_passed(autojump_clock):
    load = Load()
    load.admit(RATE_MAX)
    with pytest.raises(Refusal, match="requests a second"):
        load.admit(1)
    await trio.sleep(0.5)
    load.admit(RATE_MAX // 2)


async def test_long_calls_leave_half_of_the_time_and_a_full_queue_refuses_at_once(autojump_clock):
    load = Load()
    refused_s = []

    async def call():
        try:
            async with load.turn():
                await trio.sleep(1)
        except Refusal:
            refused_s.append(trio.current_time())

    async with trio.open_nursery() as nursery:
        for _ in range(QUEUED_MAX + 3):
            nursery.start_soon(call)
    assert refused_s == [0, 0, 0]
    assert trio.current_time() == 2 * QUEUED_MAX - 1


def test_a_request_that_powershell_has_stripped_of_quotes_works_from_its_file():
    with pytest.raises(Refusal, match="shell has removed the double quotes"):
        decode(b"{readings: {flow: 3.1}}")
    assert decode('{"readings": {}}\r\n'.encode("utf-16")) == {"readings": {}}


def test_numbers_that_a_table_has_as_texts_lose_their_offset_too():
    table = table_of([{"hours": "1000000.25"}, {"hours": 1_000_002.0}], {"hours": RULES["hours"]})
    schema = Schema(columns=["hours"], recipe=[RULES["hours"]], target="power")
    assert ExampleBuilder(schema).inputs(table, PLAIN, None).values.tolist() == [[0.25], [2]]


@pytest.mark.parametrize(("pause_s", "rows"), [(3600, 2), (86_400, 1)])
@pytest.mark.parametrize("is_stated", [False, True])
def test_an_id_collects_no_rows_across_a_long_pause(pause_s, rows, is_stated):
    waiting = WaitingIds((), LotIndex())
    for flow, time_s in (1.0, 2e9), (2.0, 2e9 + pause_s):
        asked = Asked([{"flow": flow}], time_s)
        waiting.add("7", asked._replace(now_s=2e9, time_s=time_s) if is_stated else asked, {})
    assert len(waiting.find("7", {})) == rows


@pytest.mark.parametrize(
    ("text", "unit", "number"),
    [("7:30", "", 27_000), ("7:30 PM", "h", 19.5), ("7:30", "s", 27_000), ("7:30", "min", 7.5)],
)
def test_a_time_of_day_is_a_number_in_the_unit_of_its_input(text, unit, number):
    schema = Schema(columns=["time"], recipe=[ColumnRule(unit=unit)], target="power")
    assert read({"time": text}, schema).inputs == [number]
    assert table_of([{"time": text}], schema.named_rules).columns[0].values == [number]
