"""A terminal gets one screen of `gossipfl status`, and a pipe gets everything."""

import sys
import time

import pytest

from gossipfl.cli import status
from tests.fleet.statuses import PLAIN_NODE

SCREEN_LINES = 24
NEIGHBOUR = {"address": "pi:7470", "dialled": True, "central": False, "exchanges": 90}
NEIGHBOUR |= {"cipher": "", "granted": 1.0, "silent_s": 1.0}


def wearable():
    reading = {"value": 0.1, "unit": "g", "text": "0.1 g", "is_recorded": True}
    recording = {"folder": "recording", "rows": 90, "row_s": 1.0, "first_s": time.time() - 90}
    recording |= {"model_row_s": None, "last_s": time.time(), "machine": None}
    return PLAIN_NODE | {
        "state": "training",
        "learns": "activity (classification: jog, sit, walk)",
        "neighbours": [NEIGHBOUR | {"name": f"watch{number}"} for number in range(8)],
        "sources": [
            {"address": "python://", "connected": True, "text": "connected", "readings": 1200}
        ],
        "sensors": [
            reading | {"name": f"axis{number}", "reading_s": time.time()} for number in range(30)
        ],
        "recording": recording,
        "limits": {},
    }


@pytest.fixture
def show(monkeypatch, capsys, tmp_path):
    def run(answer, *, is_terminal):
        monkeypatch.setenv("COLUMNS", "80")
        monkeypatch.setenv("TERM", "dumb")
        monkeypatch.setattr(status, "ask_node", lambda *_: answer)
        monkeypatch.setattr(sys.stdout, "isatty", lambda: is_terminal)
        status.show_status(tmp_path, as_json=False)
        return capsys.readouterr().out

    return run


def test_a_healthy_wearable_fits_one_screen(show):
    shown = show(wearable(), is_terminal=True)
    assert len(shown.splitlines()) < SCREEN_LINES
    for text in ("activity (class", "quality", "watch0, watch1 and 6 others", "and 28 more"):
        assert text in shown


def test_a_pipe_gets_each_sensor_and_neighbour(show):
    shown = show(wearable(), is_terminal=False)
    for text in ("axis29", "watch7", "recording", "traffic", "best"):
        assert text in shown


def test_what_needs_attention_is_not_folded(show):
    answer = wearable()
    answer["neighbours"][7]["granted"] = 0.2

    answer["sensors"][29]["value"] = None
    answer["sources"][0] |= {"connected": False, "text": "refused"}
    answer["limits"] = {"pulse > 150": "", "axis1 > 2": "axis1"}
    shown = " ".join(show(answer, is_terminal=True).split())
    for text in ("from watch7", "sensors: axis29", "python://: refused", "pulse > 150: nothing"):
        assert text in shown


def test_a_long_name_does_not_widen_the_labels_of_a_terminal(show):
    name = "waterworks-north-building-7-booster-pump-z"
    prediction = {"target": "activity", "label": "jog", "share": 0.9}
    answer = wearable() | {"name": name, "predictions": [prediction]}
    shown = show(answer, is_terminal=True)
    assert f"{name}: jog" in shown
    assert f"learns{' ' * 20}" not in shown
    assert len(shown.splitlines()) < SCREEN_LINES
    assert show(answer, is_terminal=False).startswith("waterworks-north")
