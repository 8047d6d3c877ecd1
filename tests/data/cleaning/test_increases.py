"""Totals, of which models use what is added from row to row."""

import datetime as dt

import numpy as np
import pytest

from gossipfl.data.format import PLAIN
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.store import ends
from gossipfl.data.store.examples import GrowingFile
from gossipfl.data.store.recent import read_recent
from gossipfl.data.streaming.stream import stream_rows
from gossipfl.data.windows import Windowing
from gossipfl.tasks.reading import propose_schema, read, read_inputs
from gossipfl.tasks.registry import task_of

ADDED = [round(0.05 + n * 7 % 5 / 100, 3) for n in range(240)]
CHOICES = Choices(increases=("meter",))


def write(path, added, rows=None):
    """A meter that restarts at 0 after 200 rows."""
    lines, total = ["time,meter,door"], 18_234.5
    for n, step in enumerate(added):
        total = step if n == 200 else total + step
        lines.append(f"2025-03-0{1 + n // 96} {n % 96 // 4:02}:{n % 4 * 15:02},{total:.3f},{n % 3}")
    path.write_text("\n".join(lines[:rows]) + "\n")
    return lines


def test_a_total_is_replaced_by_what_was_added_since_the_previous_row(tmp_path):
    path = tmp_path / "meter.csv"
    lines = write(path, ADDED)
    schema = propose_schema(path, ("door",), choices=CHOICES).schema
    assert (schema.columns, schema.increases) == (("meter",), ("meter",))
    found = read_inputs(path, schema, PLAIN, None).values[:, 0]
    assert found[1:].tolist() == pytest.approx(ADDED[1:], abs=1e-4)
    piped = [row[0] for _, row, *_ in stream_rows(iter(lines), "pipe", schema, PLAIN, None)]
    assert piped[1:] == pytest.approx(ADDED[1:], abs=1e-4)
    write(path, ADDED, rows=230)
    file = GrowingFile(path, task_of(schema).builder)
    file.read(path.stat().st_size)
    write(path, ADDED)
    assert file.read_on().dataset.features[:, 0].tolist() == pytest.approx(ADDED[229:], abs=1e-4)


def test_forecasts_predict_what_will_be_added(tmp_path):
    path = tmp_path / "meter.csv"
    write(path, ADDED)
    found = propose_schema(path, ("meter",), Windowing(length=4, horizon=2), CHOICES)
    assert found.examples.dataset.targets[:, 0].tolist() == pytest.approx(ADDED[5:], abs=1e-4)
    again = read(path, schema=found.schema)
    assert again.targets.tolist() == found.examples.dataset.targets.tolist()


def test_rows_that_are_further_apart_than_in_the_cluster_are_remarked_on(tmp_path):
    path = tmp_path / "meter.csv"
    lines = write(path, ADDED)
    schema = propose_schema(path, ("meter",), Windowing(length=4, horizon=2), CHOICES).schema
    assert not read(path, schema=schema).notes
    path.write_text("\n".join([lines[0], *lines[1::2]]) + "\n")
    assert "a row every 30 minutes, but" in read(path, schema=schema).notes[0]


def test_a_total_is_no_input_by_default_and_a_doubtful_target(tmp_path):
    path = tmp_path / "meter.csv"
    lines = write(path, ADDED[:150])
    found = propose_schema(path, ("meter",))
    assert found.schema.columns == ("door",)
    assert "--increase meter" in found.hints[0]
    path.write_text(
        "".join(f"{line.rsplit(',', 1)[0]},{n % 7}.5\n" for n, line in enumerate(lines))
    )
    found = propose_schema(path, ("0.5",))
    assert (found.schema.columns, len(found.hints)) == (("meter",), 1)


DAYS = 40
USED = [round(0.1 + n * 7 % 9 / 10, 1) for n in range(8 * DAYS)]  # every three hours
BY_DAY = [sum(USED[8 * day : 8 * day + 8]) for day in range(DAYS)]


def write_changes(path, name, days=DAYS, minute=59, left_out=()):
    """What Home Assistant records of a meter of the day, which has restarted before each 2:59."""
    lines, shown = ["entity_id,state,last_changed"], 0.0
    for n, used in enumerate(USED[: 8 * days]):
        shown = used if n % 8 == 0 else shown + used
        if n // 8 not in left_out:
            moment = dt.datetime(2026, 9, 1) + dt.timedelta(hours=3 * n + 2, minutes=minute)
            lines.append(f"{name},{shown:.1f},{moment.isoformat()}Z")
    path.write_text("\n".join(lines) + "\n")
    return lines


def daily(path, length=2):
    choices = Choices(increases=("sensor.today",), every_s=86_400)
    return propose_schema(path, ("sensor.today",), Windowing(length=length, horizon=1), choices)


def test_a_day_has_the_sum_of_all_changes_of_a_meter_that_restarts(tmp_path):
    path = tmp_path / "history.csv"
    lines = write_changes(path, "sensor.today")
    found = daily(path).examples.dataset
    assert found.targets[:, 0].tolist() == pytest.approx(BY_DAY[2:-1], abs=1e-5)
    for changed in ([*lines[:1], *lines[:0:-1]], [*lines, *lines[100:200]]):
        path.write_text("\n".join(changed) + "\n")
        assert daily(path).examples.dataset.targets.tolist() == found.targets.tolist()


def test_a_table_with_more_rows_gives_the_same_days_as_a_log(tmp_path):
    path = tmp_path / "history.csv"
    lines = write_changes(path, "sensor.today")
    whole = daily(path).examples.dataset.targets.tolist()
    rows = [line.split(",")[:0:-1] for line in lines]
    table = ["time,sensor.today", *map(",".join, rows[1:])]
    path.write_text("\n".join(table) + "\n")
    schema = daily(path).schema
    assert read(path, schema=schema).targets.tolist() == whole
    path.write_text("\n".join(table[:210]) + "\n")
    file = GrowingFile(path, task_of(schema).builder)
    found = file.read(path.stat().st_size).dataset.targets.tolist()
    path.write_text("\n".join(table) + "\n")
    assert [*found, *file.read_on().dataset.targets.tolist()] == whole


def test_days_without_changes_have_no_increase(tmp_path):
    path = tmp_path / "history.csv"
    write_changes(path, "sensor.today", left_out=(20, 21))
    found = daily(path).examples.dataset
    known = [used for day, used in enumerate(BY_DAY) if day not in (20, 21, 22)]
    assert found.targets[:, 0].tolist() == pytest.approx(known[2:-1], abs=1e-5)


def test_a_growing_log_of_a_meter_gives_the_same_days(tmp_path):
    path = tmp_path / "history.csv"
    write_changes(path, "sensor.today")
    schema = daily(path).schema
    whole = read(path, schema=schema).targets.tolist()
    write_changes(path, "sensor.today", days=25)
    file = GrowingFile(path, task_of(schema).builder)
    found = file.read(path.stat().st_size).dataset.targets.tolist()
    for days in (26, 33, DAYS):
        write_changes(path, "sensor.today", days=days)
        found += file.read_on().dataset.targets.tolist()
    assert found == whole


@pytest.mark.parametrize("most", [3_000, 10**9])
def test_the_newest_days_of_a_large_log_are_those_of_the_whole_one(tmp_path, monkeypatch, most):
    """most: bytes that are read at a time."""
    monkeypatch.setattr(ends, "HEAD_BYTES", 300)
    monkeypatch.setattr(ends, "LOG_BYTES", 300)
    monkeypatch.setattr(ends, "PART_BYTES", most)
    monkeypatch.setattr("gossipfl.data.readers.text.appended.PART_BYTES", most)
    path = tmp_path / "history.csv"
    write_changes(path, "sensor.today")
    schema = daily(path, length=5).schema
    found = read_recent(path, task_of(schema).builder, PLAIN, None).values[-1]
    assert found.tolist() == pytest.approx(BY_DAY[-6:-1], abs=1e-5)


def test_long_windows_of_a_growing_table_know_the_increase_in_their_first_row(tmp_path):
    path = tmp_path / "meter.csv"
    lines = write(path, [0.1, 0.2, 0.5, 0.7] * 200)
    schema = propose_schema(path, ("door",), Windowing(length=210, stride=210), CHOICES).schema
    whole = read(path, schema=schema)
    path.write_text("\n".join(lines[:620]) + "\n")
    file = GrowingFile(path, task_of(schema).builder)
    found = file.read(path.stat().st_size).dataset.features.tolist()
    path.write_text("\n".join(lines) + "\n")
    found += file.read_on().dataset.features.tolist()
    assert found == whole.features.tolist()


def test_a_total_in_every_second_row_only_has_an_increase_there(tmp_path):
    path = tmp_path / "meter.csv"
    lines = write(path, ADDED[:199])
    lines[2::2] = [line.replace(line.split(",")[1], "") for line in lines[2::2]]
    path.write_text("\n".join(lines) + "\n")
    found = propose_schema(path, ("meter",), choices=CHOICES).examples.dataset
    assert found.targets[:, 0].tolist() == pytest.approx(
        [a + b for a, b in zip(ADDED[1:198:2], ADDED[2:199:2], strict=True)], abs=1e-4
    )


@pytest.mark.parametrize("order", ["newest first", "repeated", "without a date"])
def test_the_increases_do_not_depend_on_how_rows_are_written(tmp_path, order):
    path = tmp_path / "meter.csv"
    lines = write(path, ADDED)
    schema = propose_schema(path, ("meter",), Windowing(length=4, horizon=2), CHOICES).schema
    whole = read(path, schema=schema).targets.tolist()
    if order == "newest first":
        lines[1:] = lines[:0:-1]
    elif order == "repeated":
        lines[100:100] = lines[50:120]
    else:
        lines = [line.split(" ")[-1] for line in lines]
    path.write_text("\n".join(lines) + "\n")
    assert read(path, schema=schema).targets.tolist() == whole


@pytest.mark.long
def test_a_faulty_reading_in_a_stream_adds_nothing(tmp_path):
    path = tmp_path / "meter.csv"
    lines = write(path, ADDED[:199])
    schema = propose_schema(path, ("door",), choices=CHOICES).schema
    date, _, door = lines[100].split(",")
    filled = np.float32(schema.recipe[0].fill)
    for fault in ("0", "99999", "-1", ""):
        lines[100] = f"{date},{fault},{door}"
        rows = stream_rows(iter(lines), "pipe", schema, PLAIN, None)
        found = [row[0] for _, row, *_ in rows]
        assert (found[0], found[99]) == (filled, filled)
        assert found[100] == pytest.approx(ADDED[99] + ADDED[100], abs=1e-4)
        path.write_text("\n".join(lines) + "\n")
        assert read_inputs(path, schema, PLAIN, None).values[:, 0].tolist() == found


@pytest.mark.parametrize("first", ["7300.41", "0", "0.3"])
def test_the_first_rows_of_a_stream_never_add_the_whole_total(tmp_path, first):
    path = tmp_path / "meter.csv"
    lines = write(path, ADDED)
    schema = propose_schema(path, ("door",), choices=CHOICES).schema
    piped = [lines[0], f"2025-03-01 00:00,{first},1", "2025-03-01 00:15,7300.9,0"]
    found = [row[0] for _, row, *_ in stream_rows(iter(piped), "pipe", schema, PLAIN, np.zeros(1))]
    assert max(found) < 1
