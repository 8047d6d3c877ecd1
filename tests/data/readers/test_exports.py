"""Exports of suppliers, inverters and weather stations with their habits."""

import json

import numpy as np

import gossipfl
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.format import FileFormat
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.opening import open_file
from gossipfl.data.windows import Windowing
from gossipfl.tasks.reading import propose_schema
from gossipfl.tasks.registry import task_of

DAY = np.timedelta64(1, "D")
DAYS = np.datetime64("2026-01-01") + DAY * np.arange(60)
WINDOWS = Windowing(length=4, stride=1, horizon=1)


def write(path, *lines):
    path.write_text("\n".join(lines) + "\n")
    return path


def test_daily_files_that_begin_on_1_january_show_the_order_of_their_dates(tmp_path):
    for day in range(1, 15):
        rows = (f"{day:02}/01/2026,{hour:02}:00,{hour / 7:.1f}" for hour in range(24))
        write(tmp_path / f"day{day:02}.csv", "date,time,temp", *rows)
    assert np.ptp(order(open_file(tmp_path)).times) == 14 * 86_400 - 3600


def test_rows_that_sum_a_month_or_all_are_no_readings(tmp_path):
    rows = [f"{day},{day + DAY},{5 + row % 3 / 2}" for row, day in enumerate(DAYS)]
    rows.insert(31, "2026-01-01,2026-02-01,170")
    path = write(tmp_path / "year.csv", "from,to,kWh", *rows, f"{DAYS[0]},{DAYS[-1] + DAY},330")
    table = open_file(path)
    assert (len(table), table.find("kWh").values.max()) == (60, 6)


def test_a_month_in_one_row_before_daily_ones_is_a_reading(tmp_path):
    rows = [f"{day},{day + DAY},5" for day in DAYS]
    path = write(tmp_path / "year.csv", "from,to,kWh", "2025-12-01,2026-01-01,150", *rows)
    assert len(open_file(path)) == 61


def test_year_day_of_the_year_and_time_are_a_date(tmp_path):
    rows = (f"2026,{day},{100 * hour},{hour % 7}.5" for day in (61, 62, 70) for hour in range(24))
    timeline = order(open_file(write(tmp_path / "station.csv", "Year,DOY,HHMM,temp", *rows)))
    assert str(np.datetime64(int(timeline.times[1]), "s")) == "2026-03-02T01:00:00"
    assert timeline.starts.tolist() == [0, 48]


def test_a_second_column_of_the_same_name_gets_a_number(tmp_path):
    rows = (f"{row}.5,{2 * row % 7}.5,{row % 9}.5" for row in range(30))
    path = write(tmp_path / "inverter.csv", "dc (W),dc (W),grid", *rows)
    schema = propose_schema(path, ("grid",)).schema
    assert schema.row_columns == ("dc (W)", "dc 2 (W)")
    dataset = task_of(schema).builder.read_examples(path, given=FileFormat()).dataset
    assert dataset.features[1].tolist() == [1.5, 2.5]
    assert "another column named 'dc (W)' is called 'dc 2 (W)'" in dataset.notes


def test_two_registers_are_named_also_when_an_hour_is_repeated(tmp_path):
    hours = [*range(3), 2, *range(3, 24)]
    rows = (
        f"2025-10-26 {hour:02}:00,{name},{row / 9 + share:.2f}"
        for row, hour in enumerate(hours)
        for name, share in (("offtake", 1), ("injection", 0))
    )
    path = write(tmp_path / "meter.csv", "time,register,kWh", *rows)
    hints = propose_schema(path, ("kWh",), WINDOWS).hints
    assert any("different register" in hint for hint in hints)


def test_a_column_with_the_unit_names_that_of_a_forecast(tmp_path):
    times = DAYS[0] + np.arange(24 * 12) * np.timedelta64(60, "m")
    values = np.random.default_rng(0).uniform(1, 2, len(times))
    rows = (f"{time},{value:.3f},kWh" for time, value in zip(times, values, strict=True))
    path = write(tmp_path / "meter.csv", "time,Volume,Unit", *rows)
    schema = propose_schema(path, ("Volume",), choices=Choices(ahead_h=24)).schema
    assert (schema.units, schema.kind_of("Volume")) == (("kWh",), "amount")


def test_train_learns_from_all_files_that_it_is_given(tmp_path, run):
    for name, states in (("monday", ("idle", "off")), ("tuesday", ("idle", "busy"))):
        rows = (f"{len(states[row % 2]) + row / 99},{states[row % 2]}" for row in range(40))
        write(tmp_path / f"{name}.csv", "power,state", *rows)
    options = "--target", "state", "--epochs", "1", "--models", "1", "--output", "m.model"
    _, _, errors = run("train", "--data", "monday.csv", "--data", "tuesday.csv", *options)
    assert "all 2 files are read" in errors
    assert gossipfl.load(tmp_path / "m.model").classes == ("busy", "idle", "off")


def test_a_folder_of_daily_json_documents_is_read(tmp_path):
    for day in DAYS[:3]:
        rows = [{"time": f"{day}T{hour:02}:00:00Z", "power": hour + 0.5} for hour in range(24)]
        write(tmp_path / f"{day}.json", json.dumps({"data": rows}))
    assert len(open_file(tmp_path)) == 72
