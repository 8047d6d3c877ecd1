"""Intervals hold what they claim if labels come hours after their rows, and the law drifts."""

import numpy as np
import pytest

from gossipfl.jobs.answering import late_labels
from gossipfl.jobs.answering.quick.age import Arrival, age_of
from scripts.bench.subjects.calls.late_intervals import HELD_MAX, WAYS, share_held
from scripts.bench.subjects.calls.taught import Log, simulate

HISTORY = 120
ROWS = HISTORY + 720
# The errors grow fifteenfold here, so the intervals lag behind those on real logs.
HELD_MIN = 80


def drifting_log():
    """Its level wanders ever faster, so a label says much only about the next few rows."""
    rng = np.random.default_rng(1)
    readings = rng.normal(10, 1, (ROWS, 2)).round(2)
    steps = rng.normal(0, np.linspace(0.02, 0.3, ROWS))
    truth = 20 + readings @ [2.0, -1.0] + steps.cumsum() + rng.normal(0, 0.1, ROWS)
    return Log(["flow", "heat"], "power", readings, truth.round(2))


def held(way):
    return simulate(lambda cluster: share_held(drifting_log(), way, cluster, history=HISTORY))


@pytest.mark.long
@pytest.mark.parametrize("way", WAYS)
def test_late_labels_widen_the_intervals_until_they_hold(monkeypatch, way):
    tracked = held(way)
    monkeypatch.setattr(late_labels, "RATE", 0.0)
    control = held(way)
    print(tracked, control)
    assert max(control + 5, HELD_MIN) < tracked < HELD_MAX


def test_labels_by_id_are_late_also_if_the_rows_are_quick():
    """A row each second, whose label comes a minute later."""
    moments = 1000.0 + np.arange(200)
    now_s = moments[-1] + 60
    clocks = {"started_s": 0.0, "now_s": now_s, "newest_row_s": now_s}
    arrival = Arrival(1, now_s, 1.0)
    assert age_of(moments, arrival, **clocks, delay_s=60) == pytest.approx(60, abs=2)
    assert age_of(moments, arrival, **clocks, delay_s=0.1) < 2
