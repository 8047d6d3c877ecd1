"""A running node takes a laboratory's results for its machine and for lots, and gives them up."""

import time

import pytest

import gossipfl
from gossipfl.lab.swarm.watched import record_rows
from tests.loopback.test_calls import PATIENCE_S, QUICK, label, until
from tests.sources.lessons.test_result_files import PLAIN, TWO_DRYERS, in_utc, write_lab, write_log

__all__ = ["in_utc"]  # a fixture


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))


def test_a_first_node_asks_about_its_only_results(tmp_path):
    data = tmp_path / "data"
    data.mkdir()
    write_log(data / "log.csv")
    write_lab(data / "lab.csv", *TWO_DRYERS)
    settings = {"data": data, "target": "moisture", **QUICK}
    with pytest.raises(gossipfl.DataError, match="which lines are for this machine"):
        gossipfl.Node(tmp_path / "unnamed", **settings).start()
    events = []
    with gossipfl.Node(tmp_path / "kiln", machine=["kiln"], on_event=events.append, **settings):
        until(lambda: "which lines are for this machine" in str(events))


def test_a_first_node_waits_until_its_conflicts_are_resolved(tmp_path):
    data = tmp_path / "data"
    data.mkdir()
    write_lab(data / "log.csv", "time,flow,pressure", "{at},1{at:%H}.5,{later:%I}.2", range(200))
    write_lab(data / "lab.csv", "time,moisture", "{at},{value}\n{at},7")
    events = []
    settings = {"data": data, "target": "moisture", "on_event": events.append, **QUICK}
    with gossipfl.Node(tmp_path / "state", **settings):
        until(lambda: "which value is right" in str(events))
        write_lab(data / "lab.csv", *PLAIN, range(1, 200, 2))
        until(lambda: "training.started" in str(events))


def test_imports_results_and_lots_can_be_withdrawn(tmp_path):
    data = tmp_path / "data"
    state = tmp_path / "state"
    data.mkdir()
    write_lab(
        data / "log.csv", "time,flow,pressure", "{at}+02:00,1{at:%H}.5,{later:%I}.2", range(200)
    )
    lines = "{at}+02:00,dryer1,1{at:%H}.5\n{at}+02:00,dryer2,7"
    write_lab(data / "earlier.csv", "time,machine,moisture", lines, range(1, 200, 2))
    path = tmp_path / "lab.csv"
    with gossipfl.Node(state, data=data, target="moisture", machine=["dryer1"], **QUICK) as node:
        node.wait(1, PATIENCE_S)
        write_lab(path, *PLAIN)
        assert "which time zone" in label(state, "--import", str(path))
        with pytest.raises(gossipfl.DataError, match="which time zone"):
            node.learn(9, time="2026-06-07T10:00")
        write_lab(path, "time,machine,moisture", lines)
        assert "learns 8 of 8" in label(state, "--import", str(path))
        node.learn(9, time="2026-06-07T10:00+02:00")
        assert "7 results are withdrawn" in label(state, "--withdraw", str(path))
        corrected = "--withdraw", "moisture", "--since", "2026-06-07 08:00"
        assert "1 result is withdrawn" in label(state, *corrected)
        assert "no such result" in label(state, *corrected)
        check_lot(node)


def test_a_lot_and_its_withdrawal_need_no_model(tmp_path):
    with gossipfl.Node(tmp_path / "state", target="moisture", **QUICK) as node:
        check_lot(node)


def check_lot(node):
    for flow in (3, 4, 4):
        node.ask({"flow": flow, "pressure": 1}, id="lot")
    assert node.learn(30, id="lot")["rows"] == node.learn(40, id="lot")["rows"] == 2
    assert node.withdraw(id="lot").endswith(" 2")
    with pytest.raises(gossipfl.DataError, match="no such result"):
        node.withdraw(id="lot")
    assert node.learn(4, id="lot")["rows"] == 2


def test_a_second_import_withdraws_what_is_cancelled(tmp_path):
    data = tmp_path / "data"
    state = tmp_path / "state"
    data.mkdir()
    write_log(data / "log.csv")
    write_lab(data / "earlier.csv", *PLAIN, range(1, 200, 2))
    path = tmp_path / "lab.csv"
    header = "time,moisture,status"
    with gossipfl.Node(state, data=data, target="moisture", **QUICK) as node:
        node.wait(1, PATIENCE_S)
        write_lab(path, header, "{at},{value},ok\n{at},{row}.7,ok")
        assert "learns 16 of 16" in label(state, "--import", str(path))
        node.learn(9, time="2026-06-07T10:00")  # a repeated test
        write_lab(path, header, "{at},{value},cancelled\n{at},{row}.7,cancelled")
        said = " ".join(label(state, "--import", str(path)).split())
        assert "7 earlier results are withdrawn" in said
        assert "still teach: 1." in said
        write_lab(path, header, "{at},,cancelled")
        assert "1 earlier result is withdrawn" in label(state, "--import", str(path))


def test_a_full_recording_still_teaches_its_results_and_status_counts_the_lost(tmp_path):
    state = tmp_path / "state"
    state.mkdir(mode=0o700)
    first_s = (time.time() // 86_400 - 13) * 86_400 + 3600
    times = [first_s + 86_400 * (row // 24) + row % 24 for row in range(288)]
    lines = [(time_s, {"flow": f"{row % 23}.25"}) for row, time_s in enumerate(times)]
    record_rows(state, ["flow"], lines)
    sampled = range(3, 160, 8)
    settings = {"data": "python://", "target": "moisture", "row_s": 1, **QUICK}
    with gossipfl.Node(state, **settings) as node:
        node.put({"flow": 3})
        node.learn([row % 23 + 0.5 for row in sampled], time=[times[row] for row in sampled])
        node.wait(1, PATIENCE_S)
    for _ in range(2):
        with gossipfl.Node(state, recording_mb=0.005, **settings) as node:
            until(lambda: node.status()["validation_rows"])
            status = node.status()
    assert sum(path.stat().st_size for path in state.glob("recording/day-*")) <= 5000
    assert status["samples"] + status["validation_rows"] == len(sampled)
    assert not status["dropped"]
    with gossipfl.Node(state, recording_mb=0.0015, **settings) as node:
        until(lambda: node.status()["dropped"])
        (dropped,) = node.status()["dropped"]
    assert (dropped["kind"], dropped["count"] > 0) == ("recording", True)
