"""Logs whose times count from the start of their device."""

import math
import re

import attrs
import numpy as np
import pytest

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.format import PLAIN
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.opening import survey_file
from gossipfl.data.store.examples import GrowingFile
from gossipfl.data.windows import Windowing

PLAIN_MODEL = Schema(columns=("a",), target="b")
DATE = re.compile(r"\d{4}-\d\d-\d\d")


def write(tmp_path, name, counts):
    path = tmp_path / "log.csv"
    rows = (f"{count},{row % 7},{row % 5}\n" for row, count in enumerate(counts))
    path.write_text(f"{name},a,b\n" + "".join(rows))
    return path


def timeline(path, schema=PLAIN_MODEL):
    return ExampleBuilder(schema).read_examples(path, PLAIN).timeline


@pytest.mark.parametrize(
    ("name", "first", "step"),
    [
        ("Timestamp_ms", 0, 600_000),
        ("millis", 1_200_000_000, 600_000),  # as large as Unix seconds
        ("time_ms", 1_700_000_000, 600_000),
        ("Time (us)", 1_700_000_000_000, 600_000_000),
        ("micros", 7, 600_000_000),
        ("Time (min)", 1000, 10),
        ("t [h]", 0, 1 / 6),
        ("Time (h)", 20_000, 1 / 6),
    ],
)
def test_the_name_gives_the_unit_and_no_command_shows_a_date(run, tmp_path, name, first, step):
    path = write(tmp_path, name, first + step * np.arange(600))
    assert np.diff(timeline(path).times) == pytest.approx(600)
    status, hours, _ = run("data", "resample", str(path), "--every", "3600")
    assert (status, len(hours.splitlines())) == (0, pytest.approx(101, abs=1))
    assert not DATE.search(hours + run("data", "show", str(path))[1])


def test_a_forecast_goes_on_in_seconds_since_the_start(run, tmp_path):
    path = str(write(tmp_path, "Time (h)", 20_000 + np.arange(200)))
    run("train", path, "--target", "b", "--ahead", "2", "--epochs", "1", "--output", "b.gfl")
    _, out, notes = run("predict", path, "--model", "b.gfl")
    assert out.splitlines()[1].startswith(f"{20_200 * 3600},")
    assert not DATE.search(notes)


def test_a_name_such_as_epoch_overrules_its_unit(tmp_path):
    found = timeline(write(tmp_path, "epoch_ms", 1_780_000_000 + 60 * np.arange(50)))
    assert (found.utc, found.times[1]) == (True, 1_780_000_060)


def test_a_row_that_is_appended_to_a_large_counter_has_no_date_either(tmp_path):
    path = write(tmp_path, "time_ms", 1_780_000_000 + 600 * np.arange(50))
    growing = GrowingFile(path, ExampleBuilder(PLAIN_MODEL))
    assert not growing.read(path.stat().st_size).has_dates
    for row in 50, 51, 52:
        with path.open("a") as log:
            log.write(f"{1_780_000_000 + 600 * row},1,2\n")
        arrival = growing.read_on()
        assert (len(arrival), arrival.has_dates) == (1, False)


@pytest.mark.parametrize(
    ("name", "step"),
    [("Time (ms)", 1000), ("time_us", 10_000), ("timestamp_ms", 10), ("time_ms", 300)],
)
def test_a_counter_of_the_size_of_unix_times_gets_a_note_and_no_date(run, tmp_path, name, step):
    path = write(tmp_path, name, 1_700_000_000 + step * np.arange(50))
    shown = "".join(run("data", "show", str(path))[1:])
    assert f"{name}: taken for a counter" in shown
    assert not DATE.search(shown)


def test_a_large_counter_without_a_unit_is_no_date(run, tmp_path):
    path = write(tmp_path, "timestamp", 45_147 * 10**9 + 20_000_000 * np.arange(50))
    assert timeline(path).newest_s(None) is None
    assert not DATE.search(run("data", "show", str(path))[1])


@pytest.mark.parametrize(
    ("name", "cells"),
    [
        ("cycle_time_ms", [900, 1100, 950, 1020] * 15),
        ("micros", [900, 1100, 950, 1020] * 15),
        ("t_min", np.arange(60) // 3),  # a temperature that climbs
    ],
)
def test_readings_with_such_names_stay_inputs(tmp_path, name, cells):
    assert survey_file(write(tmp_path, name, cells))[0].is_input


def test_a_model_that_has_the_counter_as_an_input_keeps_its_numbers(tmp_path):
    path = write(tmp_path, "micros", 1000 * np.arange(50))
    rows = ExampleBuilder(Schema(columns=("micros",), target="b")).read(path)
    assert rows.features[-1] == [49_000]


@pytest.mark.parametrize("lengths", [(200, 200, 200), (30, 400, 50, 120)])
def test_the_runs_of_a_logger_that_restarts_are_not_mixed(tmp_path, lengths):
    runs = [1200 + 3100 * run + 10_000 * np.arange(rows) for run, rows in enumerate(lengths)]
    path = write(tmp_path, "millis", np.concatenate(runs))
    schema = attrs.evolve(PLAIN_MODEL, windowing=Windowing(length=4, stride=1), step_s=10.0)
    examples = ExampleBuilder(schema).read_examples(path, PLAIN)
    assert np.diff(examples.timeline.starts, append=sum(lengths)).tolist() == [*lengths]
    assert not examples.dataset.notes


@pytest.mark.parametrize(
    ("name", "first", "step", "key", "last"),
    [
        ("millis", 200_000_001, 1001, 8903943185852468398, 200_049_050),
        ("time_ms", 1_700_000_000, 1000, 18107871836760728805, 1_700_049_000),
        ("time_us", 1_700_000_000_000, 10**6, 11522858670148728601, 1_700_049_000),
        ("micros", 1_500_000_000, 10**6, 10733591700756914917, 1_549_000_000),
        ("Time (min)", 7, 10, 351343778147785411, math.inf),
    ],
)
def test_rows_keep_the_keys_and_the_spans_by_which_release_0_12_has_charged_them(
    tmp_path, name, first, step, key, last
):
    path = write(tmp_path, name, first + step * np.arange(50))
    arrival = GrowingFile(path, ExampleBuilder(PLAIN_MODEL)).read(path.stat().st_size)
    assert (arrival.origin.keys[-1], arrival.spans[-1, 1]) == (key, last)


def test_microseconds_are_no_dates_to_the_privacy_ledger(tmp_path):
    path = write(tmp_path, "micros", 200_000_000 + 1_000_000 * np.arange(50))
    arrival = GrowingFile(path, ExampleBuilder(PLAIN_MODEL)).read(path.stat().st_size)
    assert not np.isfinite(arrival.spans).any()


@pytest.mark.parametrize("step_s", [2.0, 2000.0])
def test_a_model_of_release_0_12_keeps_its_step_in_counts(tmp_path, step_s):
    path = write(tmp_path, "millis", 2000 * np.arange(50))
    found = timeline(path, attrs.evolve(PLAIN_MODEL, step_s=step_s))
    assert np.diff(found.times) == pytest.approx(step_s)


def test_a_model_of_classes_with_windows_stores_its_interval(run, tmp_path):
    path = tmp_path / "log.csv"
    rows = (f"{2 * row},{row % 7},{('idle', 'busy')[row // 50 % 2]}\n" for row in range(300))
    path.write_text("time,a,state\n" + "".join(rows))
    run(
        "train",
        str(path),
        "--target",
        "state",
        "--window",
        "4",
        "--epochs",
        "1",
        "--output",
        "m.gfl",
    )
    slower = write(tmp_path, "time", 60 * np.arange(50))
    assert "made for one every 2 s" in run("predict", str(slower), "--model", "m.gfl")[2]
