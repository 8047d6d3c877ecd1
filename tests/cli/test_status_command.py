"""`gossipfl status` begins with what the model says."""

import time

import pytest

from gossipfl.cli.output.durations import describe_moment
from gossipfl.cli.output.machine_status import prediction_lines
from gossipfl.cli.status import _learning
from gossipfl.tasks.live.predictions import decode_prediction
from gossipfl.tasks.live.registry import maker_of

TODAY_S = time.mktime((*time.localtime()[:3], 0, 12, 0, 0, 0, -1))
CLASS = {"target": "state", "label": "clogged", "share": 0.974, "value": None}
CLASS |= {"unit": "", "since_s": None}
VALUE = {"target": "heat", "label": None, "share": None, "value": 21.349, "unit": "°C"}
CONDITION = {**CLASS, "target": "condition", "label": "normal", "share": None, "learnt": 1.0}
CONDITION |= {"column": "", "expected": None, "measured": None}
AHEAD = {name: [1.0] * 24 for name in ("times", "times_s", "values", "low", "high")}
AHEAD |= {"step_s": 3600.0, "level": 90, "of_a_later_release": 1}
UNUSUAL = {**CONDITION, "label": "unusual", "since_s": TODAY_S, "column": "Pressure"}


@pytest.mark.parametrize(
    ("prediction", "text"),
    [
        ({**CLASS, "since_s": TODAY_S}, "clogged since 00:12 (97 %)"),
        (
            {**CLASS, "since_s": 1e9},
            f"clogged since {time.strftime('%Y-%m-%d', time.localtime(1e9))}",
        ),
        ({**CLASS, "since_s": None}, "clogged (97 %)"),
        ({**CLASS, "label": "unknown"}, "unknown (97 %)"),
        (
            {**CLASS, "label": None, "share": 0.62, "since_s": TODAY_S},
            "not sure since 00:12 (62 %)",
        ),
        (VALUE, "21.35 °C"),
        ({**VALUE, "unit": "kWh", "is_increase": True}, "21.35 kWh increase per row"),
        ({**VALUE, "is_young": True}, "21.35 °C, still learning"),
        ({**CLASS, "is_young": True}, "clogged (97 %), still learning"),
        ({**VALUE, "unit": ""}, "21.35"),
        ({**VALUE, "value": None}, "unknown"),
        ({**CONDITION, "label": None, "learnt": 0.627}, "learning what is normal: 62 %"),
        ({**CONDITION, "learnt": 0.12}, "normal, still learning: 12 %"),
        (UNUSUAL, "unusual since 00:12: Pressure"),
        (
            {**UNUSUAL, "expected": 2.1, "measured": 3.4},
            "unusual since 00:12: Pressure, expected 2.1, is 3.4",
        ),
        (
            {**UNUSUAL, "expected": 101.32, "measured": 101.4},
            "unusual since 00:12: Pressure, expected 101.32, is 101.4",
        ),
    ],
)
def test_a_prediction_is_a_few_words(prediction, text):
    found = decode_prediction(prediction)
    assert maker_of(found).describe(found, describe_moment).startswith(text)


@pytest.mark.parametrize(
    ("predictions", "text"),
    [
        ([CLASS], "clogged (97 %)"),
        ([{**CLASS, "label": "1"}], "state: 1 (97 %)"),
        ([{**VALUE, "target": "heat (°C)"}], "heat: 21.35 °C"),
        ([CLASS, VALUE], "state: clogged (97 %)\nheat: 21.35 °C"),
        ([CONDITION], "normal"),
        ([{**CLASS, "label": "\x1b[2J[red]"}], "state: [red] (97 %)"),
    ],
)
def test_the_first_line_has_the_name_of_the_device(predictions, text):
    assert prediction_lines({"name": "pump3", "predictions": predictions}) == [("pump3", text)]


def test_an_unusual_reading_has_a_line_of_its_own():
    answer = {"name": "pump3", "predictions": [{**CLASS, "unusual": "flow"}]}
    _, (heading, text) = prediction_lines(answer)
    assert (heading, text) == ("unusual", "flow: the model has learnt from no such reading")


def test_the_owner_learns_that_the_weather_of_the_next_hours_is_missing():
    answer = {"state": "training", "samples": 5, "readings": 6, "files_refused": [], "drift": None}
    for unknown in (0, 9):
        forecast = {"target": "power", "ahead": AHEAD | {"unknown": unknown}}
        found = dict(_learning(answer | {"predictions": [forecast]}))
        assert ("missing" in found) == bool(unknown)
    assert "for 9 of the next 24 steps" in found["missing"]


def test_the_owner_learns_that_a_forecast_has_no_unit():
    answer = {"state": "training", "samples": 5, "readings": 6, "files_refused": [], "drift": None}
    for unit in ("W", ""):
        forecast = {"target": "power", "ahead": AHEAD, "unit": unit}
        found = dict(_learning(answer | {"predictions": [forecast]}))
        assert ("--unit" in found.get("unit", "")) == (not unit)


def test_nodes_without_predictions_have_no_such_line():
    assert prediction_lines({"name": "pump3"}) == []


def test_a_lasting_change_has_a_line_beside_a_normal_machine():
    change = {"column": "flow", "way": "higher", "since_s": TODAY_S, "of_a_later_release": 1}
    lines = prediction_lines({"name": "pump3", "predictions": [CONDITION | {"changes": [change]}]})
    assert lines[0] == ("pump3", "normal")
    assert lines[1][1].startswith("flow has been higher since 00:12\nno alarm; accept it")


def test_normal_is_qualified_for_a_young_machine_and_during_an_alarm():
    answer = {"name": "pump3", "predictions": [CONDITION | {"is_young": True}]}
    ((_, young),) = prediction_lines(answer)
    assert young == "normal so far; still unsure, reports only gross deviations"
    ((_, alarmed),) = prediction_lines(answer | {"alarms": [{"rule": "flow > 8"}]})
    assert alarmed == "normal in the newest row, but an alarm is on"
