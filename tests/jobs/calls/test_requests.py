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
from gossipfl.jobs.calls.limits import QUEUED_MAX, RATE_MAX, Refusal
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.calls.requests import decode, read_time
from gossipfl.jobs.calls.service import Load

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


@pytest.mark.parametrize(
    ("text", "unit", "number"),
    [("7:30", "", 27_000), ("7:30 PM", "h", 19.5), ("7:30", "s", 27_000), ("7:30", "min", 7.5)],
)
def test_a_time_of_day_is_a_number_in_the_unit_of_its_input(text, unit, number):
    schema = Schema(columns=["time"], recipe=[ColumnRule(unit=unit)], target="power")
    assert read({"time": text}, schema).inputs == [number]
    assert table_of([{"time": text}], schema.named_rules).columns[0].values == [number]
