"""`gossipfl status` begins with what the model says."""

import time

import pytest

from gossipfl.cli.output.machine_status import prediction_lines
from gossipfl.cli.output.moments import describe_moment, name_zone
from gossipfl.cli.status import _facts, _learning, _state, describe_privacy, describe_quality
from gossipfl.common.json_records import from_json
from gossipfl.tasks.live.predictions import Prediction
from gossipfl.tasks.live.registry import maker_of
from tests.fleet.statuses import status_of

TODAY_S = time.mktime((2026, 12, 24, 0, 12, 0, 0, 0, -1))
CLASS = {"target": "state", "label": "clogged", "share": 0.974, "value": None}
CLASS |= {"task": "classification", "unit": "", "since_s": None}
VALUE = {"target": "heat", "label": None, "share": None, "value": 21.349, "unit": "°C"}
VALUE |= {"task": "regression"}
CONDITION = {**CLASS, "target": "condition", "label": "normal", "share": None, "learnt": 1.0}
CONDITION |= {"task": "anomaly_detection", "column": "", "expected": None, "measured": None}
AHEAD = {name: [1.0] * 24 for name in ("times_s", "values", "low", "high")}
AHEAD |= {
    "times": ["2026-12-24T00:00"] * 24,
    "step_s": 3600.0,
    "level": 90,
    "of_a_later_release": 1,
}
UNUSUAL = {**CONDITION, "label": "unusual", "since_s": TODAY_S, "column": "Pressure"}


@pytest.fixture(autouse=True)
def today(monkeypatch):
    monkeypatch.setattr(time, "time", lambda: TODAY_S + 3600)


def first_lines(answer):
    return prediction_lines(answer["name"], status_of(answer).watched)


def learning_lines(answer):
    status = status_of(answer)
    return _learning(status, status.watched)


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
        ({**CONDITION, "learnt": 0.12}, "seems normal, still learning: 12 %"),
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
    found = from_json(Prediction, prediction)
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
    assert first_lines({"name": "pump3", "predictions": predictions}) == [("pump3", text)]


def test_an_unusual_reading_has_a_line_of_its_own():
    answer = {"name": "pump3", "predictions": [{**CLASS, "unusual": "flow"}]}
    _, (heading, text) = first_lines(answer)
    assert (heading, text) == ("unusual", "flow: this reading is far from all training data")


def test_the_owner_learns_that_the_weather_of_the_next_hours_is_missing():
    answer = {"state": "training", "samples": 5, "readings": 6, "files_refused": [], "drift": None}
    for unknown in (0, 9):
        forecast = {"task": "forecasting", "target": "power", "ahead": AHEAD | {"unknown": unknown}}
        found = dict(learning_lines(answer | {"predictions": [forecast]}))
        assert ("missing" in found) == bool(unknown)
    assert "for 9 of the next 24 steps" in found["missing"]


def test_the_owner_learns_that_a_forecast_has_no_unit():
    answer = {"state": "training", "samples": 5, "readings": 6, "files_refused": [], "drift": None}
    for unit in ("W", ""):
        forecast = {"task": "forecasting", "target": "power", "ahead": AHEAD, "unit": unit}
        found = dict(learning_lines(answer | {"predictions": [forecast]}))
        assert ("--unit" in found.get("unit", "")) == (not unit)


@pytest.mark.parametrize(
    ("rows", "text"),
    [
        (40, "40 validation rows"),
        (4, "4 validation rows, too few to be reliable"),
        (None, "validation rows"),
    ],
)
def test_the_best_model_names_the_rows_that_chose_it(rows, text):
    lines = dict(learning_lines({"best_round": 1, "best_error": 0.27, "best_rows": rows}))
    assert lines["best"] == (
        f"checkpoint of the shared model from round 1: root mean squared error 0.27 on {text}"
    )


def test_nodes_without_predictions_have_no_such_line():
    assert first_lines({"name": "pump3"}) == []


def test_a_lasting_change_has_a_line_beside_a_normal_machine():
    change = {"column": "flow", "way": "higher", "since_s": TODAY_S, "of_a_later_release": 1}
    lines = first_lines({"name": "pump3", "predictions": [CONDITION | {"changes": [change]}]})
    assert lines[0] == ("pump3", "normal")
    assert lines[1][1].startswith("flow has been higher since 00:12\nthis is not an alarm; accept")


def test_normal_is_qualified_for_a_young_machine_and_during_an_alarm():
    answer = {"name": "pump3", "predictions": [CONDITION | {"is_young": True}]}
    ((_, young),) = first_lines(answer)
    assert young == "normal so far; still unsure, reports only gross deviations"
    ((_, alarmed),) = first_lines(answer | {"alarms": [{"rule": "flow > 8", "since_s": 0}]})
    assert alarmed == "normal in the newest row, but an alarm is on"


def quality(answer):
    status = status_of(answer)
    return describe_quality(status.job, status.errors)


@pytest.mark.parametrize(
    ("accuracy", "error", "loss", "expected"),
    [
        (0.0, None, 2.0, "accuracy 0.0 % on validation rows"),
        (None, 0.5, 0.25, "root mean squared error 0.5 on validation rows"),
        (None, None, 0.25, "loss 0.25 on validation rows; no accuracy is measured"),
        (None, None, None, "not evaluated yet"),
    ],
)
def test_only_measured_quality_is_shown(accuracy, error, loss, expected):
    answer = {"accuracy": accuracy, "error": error, "validation_loss": loss}
    assert quality(answer) == expected


@pytest.mark.parametrize(
    ("steps", "epsilon", "expected"),
    [
        (31, 6.04, "31 of 50 training steps with noise; epsilon 6 of 8 spent on each row"),
        (50, 8.0, "training has ended, exchanges continue"),
    ],
)
def test_the_progress_of_private_training_is_shown(steps, epsilon, expected):
    spent = {"steps": steps, "planned_steps": 50, "epsilon": epsilon, "promised_epsilon": 8.0}
    ((label, text),) = describe_privacy(status_of({"privacy": spent}))
    assert label == "privacy"
    assert expected in text
    assert describe_privacy(status_of({})) == describe_privacy(status_of({"privacy": None})) == []


LATER = {"rounds": 50, "constant_loss": 1.0}
MEASURED = {"accuracy": None, "error": 41.23, "validation_loss": 0.08} | LATER


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        (
            MEASURED | {"errors": {"power": 41.23}},
            "root mean squared error 41.23 in power on validation rows",
        ),
        (
            MEASURED | {"errors": {"power": 41.234, "temperature": 0.31}},
            "root mean squared error 41.23 in power, 0.31 in temperature on validation rows",
        ),
        (
            MEASURED | {"errors": {"power": 900}, "error": 900, "validation_loss": 1.01},
            "root mean squared error 900 in power on validation rows, "
            "no better than a fixed answer",
        ),
        (
            LATER | {"accuracy": 0.5, "error": None, "validation_loss": 1.2},
            "accuracy 50.0 % on validation rows, no better than a fixed answer",
        ),
        (
            LATER
            | {"accuracy": 0.7, "error": None, "validation_loss": 1.2, "beats_largest_class": True},
            "accuracy 70.0 % on validation rows",
        ),
        (
            LATER | {"accuracy": 0.5, "error": None, "validation_loss": 1.2, "rounds": 3},
            "accuracy 50.0 % on validation rows",
        ),
    ],
)
def test_errors_are_shown_with_the_names_of_their_targets(answer, expected):
    assert quality(answer) == expected


@pytest.mark.parametrize(("rows", "lacks"), [(None, False), (0, True)])
def test_a_restarted_node_lacks_validation_rows_only_if_it_has_looked(rows, lacks):
    answer = dict.fromkeys(("accuracy", "error", "validation_loss"))
    text = quality({**answer, "rounds": 70, "validation_rows": rows})
    assert ("no validation rows" in text) == lacks


def test_the_zone_is_named_only_beside_times():
    assert name_zone(["air > 8, since 2026-12-18 15:00"]) == time.strftime("%Z")
    assert name_zone(["training, 30 rounds", "10.0.0.2:7411"]) == ""


def test_a_node_with_a_link_is_not_called_alone():
    link = {"name": "b", "address": "b:1", "dialled": True, "central": False, "exchanges": 1}
    link |= {"cipher": "", "granted": 1.0, "silent_s": 0.0}
    for links, words in (([], "alone"), ([link], "with too few neighbours")):
        assert f"training, {words}," in _state(status_of({"mode": "alone", "neighbours": links}))


def test_condition_and_advice_come_before_results_and_details():
    status = status_of({"release": None, "settings_release": None})
    lines = _facts(status, [("backup", "run `gossipfl cluster backup`")])
    labels = " ".join(label or "|" for label, _ in lines)
    assert labels == "node state members backup | quality best readings | model traffic memory"


def test_the_pace_says_what_follows_from_its_reason():
    pace = {"interval_s": 0.16, "reason": "the model no longer improves"}
    assert dict(_facts(status_of({"pace": pace})))["pace"] == (
        "a training round every 0.16 s: slowed down, because the model no longer improves"
    )


@pytest.mark.parametrize(("days", "date"), [(0, ""), (365, "2025-12-24 00:12")])
def test_the_prediction_for_an_old_row_has_its_date(days, date):
    prediction = VALUE | {"row_s": TODAY_S - days * 86_400}
    lines = dict(first_lines({"name": "pump", "predictions": [prediction]}))
    assert lines.get("as of", "").partition(",")[0] == date
