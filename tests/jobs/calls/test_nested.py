"""Objects and lists among the readings of a call."""

import sys

import pytest

from gossipfl.data.format import PLAIN
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.jobs.calls.lessons import (
    all_readings,
    find_ignored,
    has_readings,
    mark_question,
    read_lesson,
)
from gossipfl.jobs.calls.limits import READINGS_MAX
from gossipfl.jobs.calls.nested import flatten_row
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.calls.requests import read_question
from gossipfl.jobs.calls.times import find_time


@pytest.mark.parametrize(
    ("row", "readings", "left_out"),
    [
        ({"a": 1, "weather": {"wind": 2}}, {"a": 1, "weather.wind": 2}, []),
        ({"phases": [230, 231]}, {"phases.1": 230, "phases.2": 231}, []),
        ({"air": {"value": 68, "unit": "°F"}}, {"air [°F]": 68}, []),
        ({"a": 1, "data": {"a": 2, "b": 3}}, {"a": 1, "b": 3}, ["a"]),
        ({"oven": {"time": 90, "token": "abc"}}, {"oven.time": 90}, ["oven.token"]),
        ({"a": 1, "rain": {"time": 1_800_000_000}, "b": []}, {"a": 1}, ["b", "rain.time"]),
    ],
)
def test_each_part_is_a_reading_or_is_named(row, readings, left_out):
    flat = flatten_row(row)
    assert (flat.readings, [*flat.left_out]) == (readings, left_out)


def test_a_large_object_takes_no_room_from_the_plain_readings():
    plain = {f"a{number}": 1 for number in range(100)}
    flat = flatten_row({"more": {f"b{number}": 2 for number in range(5000)}, **plain})
    assert plain.items() <= flat.readings.items()
    assert (len(flat.readings), flat.left_out) == (READINGS_MAX, ("*",))


def test_an_object_stands_for_an_input_only_if_it_is_its_value():
    schema = Schema(columns=["air", "b"], recipe=[ColumnRule(unit="°C"), ColumnRule()], target="y")

    def read(air):
        return Reader(schema, PLAIN).read([{"air": air, "b": 1}], None, 2e9)

    assert read({"value": 68, "unit": "°F"}).inputs[0] == pytest.approx([20, 1])
    assert "readings.air: must be a number" in str(read([1, 2]).refusals[0])


def test_a_long_text_in_place_of_a_time_does_not_stay_in_memory():
    text = "x".ljust(200_000)
    references = sys.getrefcount(text)
    question = read_question({"readings": {"a": 1, "time": text}}, None)
    mark_question(question, {}, ["y"], None, (0, 0))
    del question
    assert sys.getrefcount(text) == references


def test_a_lesson_names_the_readings_that_it_loses():
    row = {"y": 1, "a": 2, "gap": None, "time": 1.8e9, "note": "x" * 200, "huge": 1e99, "none": {}}
    request = {"value": row, "id": 7}
    assert has_readings(request, ["y"])
    question, value = read_lesson(request, ["y"], None)
    kept = all_readings(question, find_time(question, 0, None), ["y"], PLAIN)
    assert value == {"y": 1}
    assert find_ignored(question, kept, ["y"], PLAIN) == ["note", "huge", "none"]


@pytest.mark.parametrize(
    ("plain", "inputs", "names", "ignored"),
    [
        ({"a": 1}, ["a"], ["a"], ["radio"]),
        ({"a": 1}, ["a", "radio.level"], ["a", "radio.level"], ["radio.noise"]),
        ({"y": 1}, [], ["radio.level", "radio.noise"], []),
    ],
)
def test_an_object_beside_plain_readings_adds_no_input(plain, inputs, names, ignored):
    question = read_question({"readings": plain | {"radio": {"level": 3, "noise": 4}}}, None)
    kept = all_readings(question, find_time(question, 0, None), ["y"], PLAIN, inputs)
    assert [*kept] == names
    assert find_ignored(question, kept, ["y"], PLAIN) == ignored


def test_a_wrapped_message_keeps_all_its_readings():
    question = read_question({"readings": {"data": {"a": 1, "weather": {"wind": 2}}}}, None)
    assert all_readings(question, find_time(question, 0, None), ["y"], PLAIN) == {
        "a": 1,
        "weather.wind": 2,
    }


def test_the_values_of_several_targets_are_no_row():
    assert not has_readings({"value": {"y": 1, "z": 2}, "id": 7}, ["y", "z"])
