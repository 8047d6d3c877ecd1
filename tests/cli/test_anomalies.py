"""`gossipfl train --anomalies`, and what `predict` and `evaluate` do with such models."""

import csv
import io
import json
from pathlib import Path

import numpy as np
import pytest

from gossipfl.data.format import PLAIN
from gossipfl.exports.model_files import decode_trained
from gossipfl.tasks.anomaly_detection import long_logs
from gossipfl.tasks.anomaly_detection.builder import NextRowBuilder
from gossipfl.tasks.output import Output
from gossipfl.tasks.predictions import Stream
from gossipfl.tasks.registry import task_of
from tests.tasks.anomaly_detection.detectors import motor

FAULT = range(1500, 1560)


def write(path, rows, **columns):
    lines = [",".join(["pressure", "flow", *columns])]
    lines += [",".join(map(str, row)) for row in zip(*rows.T, *columns.values(), strict=True)]
    path.write_text("\n".join(lines) + "\n")
    return str(path)


@pytest.fixture(scope="session")
def pump(tmp_path_factory):
    """(normal rows, later rows with a fault): pressure and flow rise together, until a fault."""
    rng, steps = np.random.default_rng(4), np.arange(2000)
    load = np.sin(steps / 15)
    rows = np.stack([3 + load, 40 + 5 * load], 1) + rng.normal(size=(2000, 2)) * [0.05, 0.2]
    rows[FAULT, 1] -= 4
    folder, marks = tmp_path_factory.mktemp("pump"), np.isin(steps, FAULT).astype(int)
    normal = write(folder / "normal.csv", rows[:1200].round(3))
    return normal, write(folder / "later.csv", rows[1200:].round(3), anomaly=marks[1200:])


@pytest.fixture
def model(run, pump, tmp_path):
    path = str(tmp_path / "pump.model")
    status, _, errors = run(
        *("train", "--data", pump[0], "--anomalies", "--epochs", "8", "--output", path)
    )
    assert status == 0, errors
    return path


@pytest.fixture
def predict(run):
    def printed(*arguments: str) -> str:
        status, output, errors = run("predict", *arguments)
        assert status == 0
        (note,) = errors.splitlines()
        assert note.endswith("no line for the first 10 rows: no forecast yet, and nothing unusual")
        return output

    return printed


def test_predict_says_which_rows_are_unusual_and_why(predict, pump, model):
    found = list(csv.DictReader(io.StringIO(predict(pump[1], "--model", model))))
    assert list(found[0]) == ["line", "unusual", "level", "column"]
    assert found[0]["line"] == "12", "the first one with a forecast from ten rows before"
    first = FAULT[0] - 1200 + 2  # with the header
    unusual = {int(row["line"]): row["column"] for row in found if row["unusual"] == "yes"}
    assert unusual[first + 3] == "flow"
    assert sum(line not in range(first, first + 75) for line in unusual) < 20
    assert all((row["unusual"] == "yes") == (float(row["level"]) >= 1) for row in found)


def co2_log(path, values) -> str:
    times = np.datetime64("2025-01-06T00:00:00") + 120 * np.arange(len(values))
    cells = ["unavailable" if np.isnan(each) else f"{each:.0f}" for each in values]
    path.write_text("time,co2\n" + "".join(f"{t},{c}\n" for t, c in zip(times, cells, strict=True)))
    return str(path)


def test_a_jump_out_of_a_daily_rhythm_is_found_without_a_forecast(run, tmp_path):
    steps, model = np.arange(2880), str(tmp_path / "co2.model")
    co2 = 520 + 90 * np.sin(steps * 2 * np.pi / 720) + np.random.default_rng(5).normal(0, 6, 2880)
    co2[2595] = np.nan
    co2[2600:2700] += 350
    normal, later = co2_log(tmp_path / "a.csv", co2[:2160]), co2_log(tmp_path / "b.csv", co2[2160:])
    status, output, _ = run("train", normal, "--anomalies", "--epochs", "8", "--output", model)
    assert status == 0
    assert "drifts" not in output
    assert "--range has no effect" in run("predict", later, "--model", model, "--range", "80")[2]
    _, output, notes = run("predict", later, "--model", model)
    rows = csv.DictReader(io.StringIO(output))
    unusual = {int(row["line"]) - 2 for row in rows if row["unusual"] == "yes"}
    assert set(range(440, 540)) <= unusual <= set(range(440, 555))
    assert "no line for 11 rows, the first in line 2" in notes


def test_train_names_the_wide_limits_of_a_column_that_drifts(run, tmp_path):
    co2 = np.linspace(400, 600, 2160) + np.random.default_rng(5).normal(0, 2, 2160)
    normal, model = co2_log(tmp_path / "a.csv", co2), str(tmp_path / "co2.model")
    _, output, _ = run("train", normal, "--anomalies", "--epochs", "1", "--output", model)
    (line,) = (each for each in output.splitlines() if each.startswith("normal co2"))
    low, high = line.split("it drifts, so an alarm is certain only outside of ")[1].split(" to ")
    # Four ranges beyond the range would be -400 to 1400. That holds only after four weeks: this
    # file has a few days, so calibration widens the margin by a factor of 1.6.
    assert (float(low), float(high)) == pytest.approx((-880, 1880), abs=50)


def test_json_has_what_was_expected(predict, pump, model):
    lines = predict(pump[1], "--model", model, "--json").splitlines()
    row = json.loads(lines[FAULT[0] - 1200 - 10])
    assert row["line"] == FAULT[0] - 1200 + 2
    assert set(row) == {"line", "unusual", "level", "column", "columns"}
    assert row["columns"]["flow"]["expected"] == pytest.approx(40, abs=6)


@pytest.mark.long
def test_rows_from_a_pipe_get_the_same_levels(predict, pump, model):
    trained = decode_trained(Path(model).read_bytes())
    with Path(pump[1]).open() as lines:
        live = io.StringIO()
        given, output = PLAIN.after(trained.known), Output(file=live, note=[].append, now_s=0)
        task_of(trained.manifest.schema).printer(trained, output).predict_stream(
            Stream(lines, "the pipe"), given
        )
    assert live.getvalue() == predict(pump[1], "--model", model)


def test_evaluate_counts_known_events_and_false_alarms(ok, pump, model):
    found = json.loads(ok("evaluate", pump[1], "--model", model, "--json"))
    assert (found["events"], found["found"]) == (1, 1)
    assert found["unusual"] < 0.05 * found["normal"]
    assert "found 1 of 1 event" in ok("evaluate", pump[1], "--model", model)


def test_evaluate_without_known_events_says_what_to_do(refused, pump, model):
    assert "name it with --events" in refused("evaluate", pump[0], "--model", model)


def test_train_names_what_it_does_not_judge_and_a_fault_at_the_end(run, tmp_path):
    rows = motor.motor(1000, 1, cycles=False)
    rows["flow"][800:] *= 1.5
    rows |= {"mode": np.resize(["eco", "boost"], 1000), "firmware": np.full(1000, 7)}
    path = str(motor.write(tmp_path / "motor.csv", rows))
    _, _, errors = run("train", path, "--anomalies", "--epochs", "1")
    assert "not scored: mode (only tells the state of the machine), firmware (" in errors
    assert "rows, flow is unlike in the older ones" in errors


def test_train_says_what_it_judges_and_warns_only_of_another_zone(run, tmp_path):
    rows = motor.motor(400, 1, cycles=False)
    rows["time"] = np.char.add(rows["time"].astype(str), "+01:00")
    path = str(motor.write(tmp_path / "motor.csv", rows))
    train = "train", path, "--anomalies", "--epochs", "1", "--clock", "day", "--without", "Flow"
    _, output, errors = run(*train, "--time-zone", "UTC", "--judge", "changes")
    assert "only the changes from row to row of current, pressure" in output
    assert "no better" not in output
    assert "written in UTC+1, but --clock counts in UTC+0" in errors
    assert "flow (" not in errors
    _, output, errors = run(*train, "--time-zone", "Europe/Berlin")
    assert "scores the levels of current, pressure" in output
    assert "--time-zone" not in errors


def test_a_model_file_holds_what_is_usual(model):
    found = decode_trained(Path(model).read_bytes())
    assert found.state is not None
    assert decode_trained(found.encode()).state.encode() == found.state.encode()


def test_options_that_do_not_fit_are_refused(refused, pump, tmp_path):
    train = "train", "--data", str(pump[0]), "--output", str(tmp_path / "m")
    assert "leave --target out" in refused(*train, "--anomalies", "--target", "flow")
    create = "cluster", "create", "pumps", "--like", str(pump[0])
    assert "times the error" in refused(*create, "--anomalies", "--privacy", "epsilon=3")


def test_a_cluster_without_a_file_cannot_judge(refused):
    assert "--like" in refused("cluster", "create", "pumps", "--features", "3", "--anomalies")


def test_a_long_log_is_judged_in_parts_with_the_same_answers(
    predict, pump, model, tmp_path, monkeypatch
):
    """A fault and a frozen sensor last from one part into the next."""
    rows = np.loadtxt(pump[1], delimiter=",", skiprows=1)[:, :2]
    rows[450:700, 0] = rows[450, 0]
    path = write(tmp_path / "long.csv", rows)
    whole = predict(path, "--model", model, "--json")
    monkeypatch.setattr(long_logs, "ROWS_MAX", 220)
    monkeypatch.setattr(long_logs, "STRETCH_ROWS", 44)
    monkeypatch.setattr(long_logs, "STRETCH_WINDOWS", 4)
    schema = decode_trained(Path(model).read_bytes()).manifest.schema
    assert len(list(NextRowBuilder(schema).read_parts(Path(path), PLAIN, None, print))) == 7
    assert predict(path, "--model", model, "--json").splitlines() == whole.splitlines()


def test_a_meter_counts_by_its_increase_and_a_spike_is_no_wrong_unit(run, tmp_path):
    rows, model = motor.motor(500, 1, cycles=False), str(tmp_path / "motor.model")
    rows["energy (kWh)"] = rows["current"].cumsum()
    path = str(motor.write(tmp_path / "motor.csv", rows))
    output = run("train", path, "--anomalies", "--epochs", "1", "--output", model)[1]
    assert "the increase from row to row of energy (kWh)" in output
    for factors, is_doubted in (1 + 20 * (np.arange(500) == 99), False), (21, True):
        motor.write(tmp_path / "motor.csv", rows | {"flow": rows["flow"] * factors})
        errors = run("predict", path, "--model", model)[2]
        assert "far from all" in errors
        assert ("--unit" in errors) == is_doubted
