"""`gossipfl data resample`, and `--where`."""

import csv
import io
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import numpy as np
import pytest
from click.testing import CliRunner

from gossipfl.cli.main import gossipfl
from gossipfl.data.format import FileFormat
from gossipfl.data.schema import Schema
from gossipfl.data.streaming.stream import stream_rows
from gossipfl.errors import DataError
from gossipfl.tasks.reading import propose_schema

MONDAY = datetime(2026, 1, 5, tzinfo=UTC)
DAY = ("--every", "86400", "--time-zone", "UTC")


def at(minutes, start=MONDAY):
    return (start + timedelta(minutes=minutes)).isoformat()


@pytest.fixture
def resample(tmp_path):
    def run(header, rows, *options):
        path = tmp_path / "log.csv"
        path.write_text("\n".join([header, *(",".join(map(str, row)) for row in rows)]) + "\n")
        done = CliRunner().invoke(
            gossipfl, ["data", "resample", str(path), *options], catch_exceptions=False
        )
        assert done.exit_code == 0, done.output
        found = list(csv.DictReader(io.StringIO(done.stdout)))
        return {name: [row[name] for row in found] for name in found[0]} | {"notes": done.stderr}

    return run


def numbers(cells):
    return [float(cell) for cell in cells if cell]


def test_each_kind_of_column_gets_its_own_rule(resample):
    rows = [
        (at(m), 1000 * (m % 60 < 15), 0.25, 51234 + m / 600, "on" if m % 60 else "off", mode, wind)
        for m in range(0, 3 * 1440 + 1, 15)
        for mode, wind in [("eco" if m < 2000 else "boost", 350 if m % 30 else 10)]
    ]
    found = resample("time,power_W,used_kWh,meter_kWh,pump,mode,wind_direction", rows, *DAY)
    assert (found["start"][0], found["end"][0]) == (at(0), at(1440))
    expected = {"power_W": 250, "used_kWh": 24, "meter_kWh": 2.4, "pump": 0.75, "wind_direction": 0}
    for name, value in expected.items():
        assert numbers(found[name]) == pytest.approx([value] * 3, abs=1e-4), name
    assert found["mode"][:3] == ["eco", "boost", "boost"]
    assert "meter_kWh: total, so what was added" in found["notes"]


@pytest.mark.parametrize("has_zone", [True, False])
def test_the_day_on_which_clocks_go_back_has_25_hours(resample, has_zone):
    start, berlin = datetime(2025, 10, 24, 22, tzinfo=UTC), ZoneInfo("Europe/Berlin")
    times = [(start + timedelta(minutes=15 * i)).astimezone(berlin) for i in range(4 * 73)]
    rows = [(time if has_zone else time.replace(tzinfo=None), 0.25) for time in times]
    found = resample("time,kWh", rows, "--every", "86400", "--time-zone", "Europe/Berlin")
    assert numbers(found["kWh"]) == pytest.approx([24, 25, 24])
    assert found["start"][1].startswith("2025-10-26T00:00:00")


def test_amounts_are_divided_among_shorter_intervals_and_estimates_are_named(resample):
    rows = [(at(60 * hour), 2 + hour % 2) for hour in range(48) if hour != 30]
    assert numbers(resample("time,kWh", rows, "--every", "1800")["kWh"])[:3] == [1, 1, 1.5]
    assert "kWh: in 1 row, readings cover only a part" in resample("time,kWh", rows, *DAY)["notes"]


@pytest.mark.parametrize("zone", ["+00:00", ""])
def test_weeks_begin_on_monday_and_months_on_their_first_day(resample, zone):
    start = datetime(2026, 1, 1)
    rows = [(at(60 * hour, start) + zone, 1) for hour in range(24 * 90) if hour // 24 != 40]
    months = resample("time,kWh", rows, "--every", "month", "--time-zone", "UTC")
    assert numbers(months["kWh"]) == pytest.approx([31 * 24, 28 * 24, 31 * 24])
    weeks = resample("time,kWh", rows, "--every", "604800", "--time-zone", "UTC")
    assert [each[:10] for each in weeks["start"][:2]] == ["2025-12-29", "2026-01-05"]
    assert "in 1 row, readings are missing" in resample("time,kWh", rows, *DAY)["notes"]


def test_the_names_are_above_the_dashes_of_a_database_shell(resample):
    rows = [
        (f"2019-08-11T{hour:02}:00:00Z {3600 * i}",) for i, hour in enumerate((6, 7, 8, 9, 19, 21))
    ]
    found = resample("name: heat\ntime                 energy\n----                 ------", rows)
    assert numbers(found["energy"]) == [3600] * 3 + [360] * 10 + [1800] * 2


def test_codes_for_missing_readings_are_no_part_of_a_mean(resample):
    rows = [(at(m), -127 if m % 200 == 7 else 20 + m % 2) for m in range(2880)]
    found = resample("time,temperature", rows, *DAY)
    assert numbers(found["temperature"]) == pytest.approx([20.5] * 2, abs=0.01)


@pytest.mark.parametrize("factor", [1e-3, 1e3, 0])
def test_a_meter_that_shows_another_unit_for_hours_adds_what_it_did(resample, factor):
    meter = 21992 + np.arange(4 * 96 + 1) * 0.2
    meter[230:242] *= factor
    rows = [("sensor.energy", f"{each:.5f}", at(15 * i)) for i, each in enumerate(meter)]
    found = resample("entity_id,state,last_changed", rows, *DAY)
    assert numbers(found["sensor.energy"]) == pytest.approx([19.2] * 4, rel=1e-3)


REGISTERS = [(at(60 * h), r, v) for h in range(48) for r, v in (("Import", 2), ("export", 0.5))]


def test_where_keeps_the_rows_of_one_register(resample):
    with pytest.raises(DataError, match="--where register=Import"):
        resample("time,register,kWh", REGISTERS, *DAY)
    found = resample("time,register,kWh", REGISTERS, *DAY, "--where", "register=import")
    assert numbers(found["kWh"]) == [48, 48]


@pytest.mark.parametrize(
    ("where", "said"),
    [
        ("register=net", "no row has register=net.*'Import', 'export'"),
        ("room=a", "no column 'room'"),
    ],
)
def test_where_says_what_the_file_has(resample, where, said):
    with pytest.raises(DataError, match=said):
        resample("time,register,kWh", REGISTERS, "--where", where)


def test_where_also_holds_for_rows_of_a_pipe():
    lines = iter(["room,a\n", "hall,1\n", "shed,2\n", "attic,3\n", "hall,4\n"])
    given = FileFormat(where=(("room", "hall"), ("room", "attic")))
    rows = stream_rows(lines, "pipe", Schema(columns=("a",), target="y"), given, None)
    assert [values[0] for _, values, *_ in rows] == [1, 3, 4]


def test_a_rare_state_is_held_between_rows_that_other_sensors_write_together(tmp_path):
    lines = [f"{at(m)},{name},{m % 7 + 0.5}" for m in range(600) for name in ("a", "b", "c")]
    lines += [f"{at(m)},door,{'on' if m % 200 else 'off'}" for m in range(0, 600, 100)]
    (tmp_path / "log.csv").write_text("\n".join(["time,entity_id,state", *lines]) + "\n")
    schema = propose_schema(tmp_path / "log.csv", ("a",)).schema
    assert "door" in schema.row_columns
    assert schema.grid.step_s == 60
