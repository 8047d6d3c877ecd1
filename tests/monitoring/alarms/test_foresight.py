"""A rule with `within` warns by the trend of its sensor, and by the model's forecast."""

from types import SimpleNamespace

import numpy as np

from gossipfl.fleet.alarm_rules.board import Board
from gossipfl.fleet.alarm_rules.language import parse_rule
from gossipfl.fleet.alarm_rules.message import Origin, describe
from gossipfl.fleet.alarm_rules.rows import Judged
from gossipfl.fleet.alarm_rules.subjects import Subjects
from gossipfl.monitoring.alarms.foresight import Foresight
from gossipfl.tasks.live.predictions import Ahead, NewestRow, Prediction

HOUR, START = 3600, 1_800_000_000


def messages(text, hourly, jobs=()):
    """(hour, message) of a node that gets these readings, the last one at START."""
    rule = parse_rule(text, Subjects(readings={"level": "%", "power": "kW"}))
    board, context = Board([rule]), SimpleNamespace(name="pi", saved=SimpleNamespace(kept={}))
    foresight, found = Foresight(context, board, jobs), []
    board.prime("pi", rule, 0)
    for hour, value in enumerate(hourly):
        time_s, values = START + (hour + 1 - len(hourly)) * HOUR, np.array([float(value)])
        rows = Judged(times=np.array([time_s]), verdicts=rule.judge(values), values=values)
        changes = board.see("pi", rule, rows, time_s, time_s)
        changes += foresight.look({text: rule}, time_s, time_s)
        found += [(hour, describe(each, Origin(cluster="farm"), time_s)) for each in changes]
    return found


def test_a_tank_warns_once_before_each_refill():
    hours = np.arange(24 * 24)
    levels = 50 - hours % 264 / 6 + np.random.default_rng(0).normal(0, 0.3, len(hours))
    found = messages("level < 10 within 2 days", levels)
    assert [each["event"] for _, each in found] == ["alarm.began", "alarm.ended"] * 2
    for (hour, began), empty in zip(found[::2], (240, 504), strict=True):
        assert 44 <= empty - hour <= 54
        assert "and is expected to reach the limit in about" in began["body"]
        assert abs(began["due_s"] - began["time_s"] - 48 * HOUR) <= 2 * HOUR


def test_the_forecast_of_a_load_counts_as_far_as_the_rule_looks():
    times = tuple(START + HOUR * hour for hour in range(1, 7))
    values = (1.0, 1.0, 1.0, 6.0, 1.0, 1.0)
    ahead = Ahead(
        times=(), times_s=times, step_s=HOUR, values=values, low=values, high=values, level=90
    )
    job = SimpleNamespace(
        task=SimpleNamespace(targets=SimpleNamespace(measured=("power",))),
        latest=NewestRow(row_s=START, predictions=(Prediction(target="power", ahead=ahead),)),
    )
    assert messages("power > 5 within 3 h", [1], [job]) == []
    ((_, message),) = messages("power > 5 within 6 h", [1], [job])
    assert message["body"] == "power is 1 kW, and is expected to reach the limit in about 4 h."
