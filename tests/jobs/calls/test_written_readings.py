"""Readings that state a unit, are written as texts, or are several rows."""

import pytest

from gossipfl.api.readings import as_named
from gossipfl.data.format import PLAIN
from gossipfl.data.preprocessing.named_rows import table_of
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.jobs.calls.lessons import all_readings, with_numbers
from gossipfl.jobs.calls.limits import Refusal
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.calls.requests import has_local_time, read_question, read_time
from gossipfl.jobs.calls.times import find_time
from gossipfl.sources.live.columns import Columns
from gossipfl.sources.live.rows import Row
from tests.sources.live.bench import Bench

AIR = "air [°C]"
FAHRENHEIT = {"value": 68, "unit": "°F"}


def reader_of(name=AIR):
    schema = Schema(columns=[name, "b"], recipe=[ColumnRule(), ColumnRule()], target="y")
    return Reader(schema, PLAIN)


@pytest.mark.parametrize(
    ("name", "key", "value", "number"),
    [
        (AIR, AIR, FAHRENHEIT, 20),
        (AIR, AIR, [68, "°F"], 20),
        (AIR, "air [°F]", {"value": 20, "unit": "°C"}, 20),
        ("temp_c", "temp_c", FAHRENHEIT, 20),
        ("power_kW", "power_kW", {"value": 500, "unit": "W"}, 0.5),
        (AIR, AIR, "8,2", 8.2),
        (AIR, "air", "68 °F", 20),
        (AIR, "air [°F]", "20,0 °C", 20),
        ("flow", "flow", "8.2 l/s", 8.2),
    ],
)
def test_a_reading_has_the_unit_and_the_number_that_it_states(name, key, value, number):
    examples = reader_of(name).read([{key: value, "b": 1}], None, 2e9)
    assert examples.inputs[0] == pytest.approx([number, 1])


@pytest.mark.parametrize(
    ("row", "reason"),
    [
        ({AIR: {"value": 3, "unit": "bar"}}, "measured in bar"),
        ({AIR: {"value": 3, "unit": "notches"}}, "is unknown"),
        ({AIR: "3 bar"}, "It is in bar"),
        ({AIR: "1,500"}, "decimals or thousands"),
        ({AIR: "3 eggs"}, "must be a number"),
        ({AIR: [1, 2], "b": [3, 4]}, "a list of dicts"),
        ({"time": [1.8e9, 1.9e9], AIR: [1, 2], "b": [3, 4]}, "the columns of 2 rows"),
    ],
)
def test_a_refusal_says_why(row, reason):
    assert reason in str(reader_of().read([row], None, 2e9).refusals[0])


def test_a_batch_in_an_object_still_gives_its_newest_values():
    row = {"data": {"time": [1.8e9, 1.9e9], AIR: [1, 2], "b": [3, 4]}}
    assert reader_of().read([row], None, 2e9).inputs.tolist() == [[2, 4]]


@pytest.mark.parametrize(
    ("value", "stored"), [(FAHRENHEIT, {"air [°F]": 68}), ("68 °F", {AIR: 20})]
)
def test_a_lesson_keeps_the_meaning_of_a_stated_unit(value, stored):
    question = read_question({"readings": {AIR: value}}, None)
    row = all_readings(question, find_time(question, 0, None), ["y"], PLAIN)
    kept = with_numbers(row, question, lambda: reader_of().check(question, 2e9))
    assert kept == pytest.approx(stored)


def test_a_text_that_was_stored_before_the_first_model_keeps_its_unit():
    rows = [{AIR: cell} for cell in ("69 °F", 21.0, "3 bar")]
    (column,) = table_of(rows, {AIR: ColumnRule()}).columns
    assert column.numbers() == pytest.approx([20.5556, 21, float("nan")], abs=1e-3, nan_ok=True)


def test_a_live_reading_without_a_unit_has_that_of_its_name():
    bench = Bench().put(AIR, 21.0).put(AIR, 68.0, unit="°F")
    assert bench.value(AIR) == pytest.approx(20)
    assert bench.put(AIR, 22.0).value(AIR) == 22
    columns = Columns(b"")
    rows = [Row(1.8e9, {AIR: 68.0}, {AIR: "°F"}), Row(1.9e9, {AIR: 20.0}, {AIR: ""})]
    first, second = columns.lines(rows, bench.listener.table)
    assert first[1] == second[1]


@pytest.mark.parametrize("text", ["13.02.2024 10:30", "13/02/2024 10:30", "02/13/2024 10:30 AM"])
def test_a_time_with_one_meaning_is_read(text):
    request = {"time": text, "since": "2024-02-13T10:30"}
    assert read_time(request, "time", None) == read_time(request, "since", None)
    assert has_local_time({"time": text})


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("01/02/2024 10:30", "a day in two months"),
        ("01/02/03 10:30", "write a time"),
        ("31.02.2024 10:30", "write a time"),
        ("1 February 2024", "write a time"),
    ],
)
def test_other_times_are_refused(text, reason):
    with pytest.raises(Refusal, match=reason):
        read_time({"time": text}, "time", None)


def test_a_row_of_pandas_has_readings_by_name_but_a_signal_has_none():
    pd = pytest.importorskip("pandas")
    assert as_named(pd.Series({"a": 1, "mode": "eco"})) == [{"a": 1, "mode": "eco"}]
    assert as_named(pd.Series([1.0, 2.0])) is None


def test_a_model_of_windows_says_how_to_pass_its_rows():
    reader = reader_of()
    reader.rows_needed = 6
    assert "ask([rows])" in str(reader.read([{AIR: 1}], None, 2e9).refusals[0])
