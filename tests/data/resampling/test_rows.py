"""Rows at regular intervals: from logs of changes, with --every, and for anomalies."""

from zoneinfo import ZoneInfo

import attrs
import numpy as np
import pytest

from gossipfl.data.cells.zones import utc_offsets
from gossipfl.data.format import FileFormat
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.store.examples import GrowingFile
from gossipfl.data.windows import Windowing
from gossipfl.tasks.reading import propose_schema, read, read_inputs
from gossipfl.tasks.registry import task_of

MONDAY = np.datetime64("2026-01-05T00:00:00")
WINDOWS = Windowing(length=10, stride=1, horizon=1)


def write(path, header, rows, zone=""):
    lines = (
        ",".join([f"{MONDAY + np.timedelta64(int(at), 's')}{zone}", *map(str, cells)])
        for at, *cells in rows
    )
    path.write_text("\n".join([header, *lines]) + "\n")
    return path


def resampled(path, target, every_s, given=FileFormat()):  # noqa: B008
    table = propose_schema(path, (target,), choices=Choices(every_s=every_s), given=given)
    return table.examples.timeline


def heater(hours):
    """It runs for the first 6 minutes of each hour, and sends a row for each change."""
    for hour in range(hours):
        at = 3600 * hour
        yield from ((at, "switch.heater", "on"), (at + 1, "sensor.power", 2000 + hour))
        yield from ((at + 360, "switch.heater", "off"), (at + 361, "sensor.power", 0))


def test_a_level_becomes_its_mean_and_a_switch_its_share_of_the_time(tmp_path):
    path = write(tmp_path / "log.csv", "last_changed,entity_id,state", heater(30))
    table = resampled(path, "sensor.power", 1800).table
    np.testing.assert_allclose(table.find("switch.heater").numbers()[1:5], [0, 0.2, 0, 0.2])
    np.testing.assert_allclose(table.find("sensor.power").numbers()[1:5], [0, 400.2, 0, 400.4])


def test_a_switch_that_is_predicted_keeps_its_classes(tmp_path):
    path = write(tmp_path / "log.csv", "last_changed,entity_id,state", heater(30))
    assert propose_schema(path, ("switch.heater",)).schema.classes == ("off", "on")


def test_a_model_without_kinds_still_gets_the_latest_readings(tmp_path):
    path = write(tmp_path / "log.csv", "last_changed,entity_id,state", heater(30))
    schema = propose_schema(path, ("sensor.power",)).schema
    assert 0.2 in read(path, schema=schema).features.round(3)
    assert {*read(path, schema=attrs.evolve(schema, kinds=())).features.ravel()} == {0, 1}


def weather(minutes, step=1):
    for minute in minutes[::step]:
        yield 60 * minute, 10 + minute % 7 / 10, (350, 10)[minute // step % 2], 0.1 * step


@pytest.mark.parametrize("step", [1, 5])
def test_amounts_are_summed_and_angles_averaged_on_the_circle(tmp_path, step):
    path = write(tmp_path / "w.csv", "time,air,wind_dir,rain_mm", weather(range(3000), step))
    timeline = resampled(path, "air", 3600)
    assert timeline.table.find("rain_mm").numbers()[1:] == pytest.approx(6)
    assert np.cos(np.radians(timeline.table.find("wind_dir").numbers()[1:])) == pytest.approx(1)


def test_a_value_expires_when_its_logger_fails(tmp_path):
    minutes = [*range(600), *range(1200, 3000)]
    path = write(tmp_path / "w.csv", "time,air,wind_dir,rain_mm", weather(minutes))
    hours = (resampled(path, "air", 3600).times - MONDAY.astype(float)) / 3600
    assert not {*range(12, 20)} & {*hours}
    assert {10, 21} <= {*hours}


def test_a_value_of_a_log_of_changes_stays_until_its_sensor_is_unavailable(tmp_path):
    rows = [(300 * i, "sensor.air", 20 + i % 9 / 10) for i in range(900)]
    rows += [(at, "door", word) for at, word in ((0, "on"), (200_000, "unavailable"))]
    rows += [(230_100, "door", "off")]
    path = write(tmp_path / "log.csv", "last_changed,entity_id,state", sorted(rows))
    door = resampled(path, "sensor.air", 300).table.find("door").numbers()
    assert (door[:667] == 1).all()
    assert np.isnan(door[668:767]).all()
    assert (door[767:] == 0).all()


def test_a_plug_that_reports_changes_stays_in_standby(tmp_path):
    minutes = [minute for minute in range(3000) if minute % 50 <= 20 and not 1020 < minute < 1500]
    rows = ((60 * m, "sensor.power", 2 if m % 50 == 20 else 140 + m % 7) for m in minutes)
    path = write(tmp_path / "log.csv", "last_changed,entity_id,state", rows)
    windows = Windowing(length=2, stride=1, horizon=1)
    table = propose_schema(
        path, ("sensor.power",), windows, Choices(every_s=300)
    ).examples.timeline.table
    assert (table.find("sensor.power").numbers()[205:300] == 2).all()


@pytest.mark.parametrize(("name", "holds"), [("plug.power", True), ("cold.temperature", False)])
def test_the_last_zero_in_a_log_of_changes_holds_only_for_a_machine(tmp_path, name, holds):
    rows = [(60 * minute, "compressor", 300 + minute % 7) for minute in range(600)]
    rows += [(60 * minute, name, 4 + minute % 7 / 10) for minute in range(100)]
    rows.append((6000, name, 0))
    path = write(tmp_path / "log.csv", "last_changed,entity_id,state", sorted(rows))
    assert (resampled(path, "compressor", 300).table.find(name).numbers()[-1] == 0) == holds


@pytest.mark.parametrize("zone", ["Asia/Kolkata", "Europe/Berlin"])
def test_days_begin_at_local_midnight_also_when_clocks_change(tmp_path, zone):
    rows = ((1800 * i, i % 97, i % 5) for i in range(48 * 100))
    path = write(tmp_path / "log.csv", "time,air,rain_mm", rows, "Z")
    times = resampled(path, "air", 86_400, FileFormat(time_zone=zone)).times
    assert not ((times + utc_offsets(times, ZoneInfo(zone))) % 86_400).any()


def pump(seconds):
    for at in seconds:
        yield at, round(50 + 9 * np.sin(at / 999), 3), f"{(at % 86_400) / 6000:.4f}"


@pytest.fixture
def schema(tmp_path):
    path = write(tmp_path / "normal.csv", "time,flow,energy_today", pump(range(0, 300_000, 60)))
    return propose_schema(path, ("y",), WINDOWS, Choices(anomalies="levels")).schema


def measured(path, schema, seconds):
    write(path, "time,flow,energy_today", pump(seconds))
    return read_inputs(path, schema, FileFormat(), None)


def test_a_faster_logger_gives_the_rows_that_a_model_for_anomalies_has_learnt(tmp_path, schema):
    usual = measured(tmp_path / "usual.csv", schema, range(0, 9000, 60))
    faster = measured(tmp_path / "fast.csv", schema, [*range(0, 3000, 60), *range(3000, 9000, 10)])
    np.testing.assert_allclose(faster.values, usual.values, atol=1e-4)
    assert any("left out" in note for note in faster.notes)


def test_lost_rows_and_midnight_do_not_change_the_increase_of_a_step(tmp_path, schema):
    seconds = [at for at in range(80_040, 90_000, 60) if at % 3000]
    added = measured(tmp_path / "lost.csv", schema, seconds).observed.readings[:, 1]
    # What a meter adds in the step of its restart is unknown.
    assert np.flatnonzero(np.isnan(added)).tolist() == [0, seconds.index(86_400)]
    assert added[~np.isnan(added)] == pytest.approx(0.01, rel=0.02)


def test_a_growing_file_of_a_faster_logger_gives_the_same_examples(tmp_path, schema):
    path = write(tmp_path / "fast.csv", "time,flow,energy_today", pump(range(0, 30_000, 10)))
    whole, lines = read(path, schema=schema).features, path.read_text().splitlines(keepends=True)
    path.write_text("".join(lines[:2000]))
    file = GrowingFile(path, task_of(schema).builder)
    parts = [file.read(path.stat().st_size)]
    for start in range(2000, len(lines), 203):
        with path.open("a") as log:
            log.writelines(lines[start : start + 203])
        parts.append(file.read_on())
    found = np.concatenate([part.dataset.features for part in parts if part])
    np.testing.assert_allclose(found, whole, atol=1e-4)


def test_a_table_from_home_assistant_can_have_the_energy_of_each_day(tmp_path, run):
    rows = [(900 * row, "sensor.today", row % 96 / 8) for row in range(96 * 5 + 1)]
    rows += [(86_400 * day - 1, "sensor.today", 12) for day in range(1, 6)]
    lines = (
        f"{name},{value},{MONDAY + np.timedelta64(at, 's')}.000Z"
        for at, name, value in sorted(rows)
    )
    (tmp_path / "history.csv").write_text("\n".join(["entity_id,state,last_changed", *lines]))
    command = (
        "data",
        "homeassistant",
        "history.csv",
        "--entity",
        "kwh=sensor.today",
        "--every=86400",
    )
    assert "--resample" in run(*command)[2]
    _, table, errors = run(*command, "--resample")
    assert (float(table.splitlines()[3].split(",")[1]), errors) == (pytest.approx(12, abs=0.2), "")


def test_registers_with_the_same_times_are_named_and_not_added(tmp_path):
    rows = ((3600 * h, h % 7, 1 + h // 3 % 2 + more) for h in range(200) for more in (9, 0))
    timeline = resampled(write(tmp_path / "w.csv", "time,air,used_kwh", rows), "air", 10_800)
    assert timeline.table.find("used_kwh").numbers()[1:5] == pytest.approx([3, 6, 3, 6])
    assert any("used_kwh: many times have several" in note for note in timeline.table.notes)


def test_every_counts_without_a_target_and_says_if_it_has_no_effect(tmp_path, ok):
    write(tmp_path / "w.csv", "time,air,wind_dir,rain_mm", weather(range(600), 5))
    assert "a row every 2 hours" in ok("data", "show", "w.csv", "--every", "7200")
    assert "--every has no effect" in ok("data", "show", "w.csv", "--target=air", "--every=60")
