"""A sensor that repeats one number for days is stuck, unless the number means rest."""

import numpy as np
import pytest

import gossipfl
from gossipfl.data.quality.checks.stuck import Runs
from gossipfl.data.schema import Schema

DAY_ROWS = 96
SCHEMA = Schema(columns=("temperature", "humidity", "rain"), target="state", classes=("a", "b"))


@pytest.fixture
def weather() -> dict[str, np.ndarray]:
    """20 days with a row every 15 minutes."""
    rng, rows = np.random.default_rng(0), 20 * DAY_ROWS
    warmth = np.sin(2 * np.pi * np.arange(rows) / DAY_ROWS)
    rain = np.where(rng.random(rows) < 0.1, rng.exponential(size=rows), 0.0)
    return {
        "temperature": np.round(15 + 5 * warmth + rng.normal(0, 0.3, rows), 1),
        "humidity": np.round(60 - 20 * warmth + rng.normal(0, 2, rows)),
        "rain": np.round(rain, 1),
    }


def stuck(
    columns: dict[str, np.ndarray], parts: int = 1, *, timed: bool = True
) -> dict[str, float]:
    """Columns that are stuck, and for how many days.  parts: number of reads."""
    runs, times = Runs(SCHEMA), 900.0 * np.arange(20 * DAY_ROWS)
    for part in np.array_split(np.arange(len(times)), parts):
        new = {name: values[part] for name, values in columns.items()}
        runs.extend(new, times[part] if timed else None)
    return {name: run.lasted_s / 86_400 for name, run in runs.stuck().items()}


def test_changing_sensors_are_not_stuck(weather):
    assert stuck(weather) == {}


@pytest.mark.parametrize("parts", [1, 7])
def test_three_days_with_one_temperature_are_found(weather, parts):
    weather["temperature"][-3 * DAY_ROWS :] = 14.7
    assert stuck(weather, parts) == {"temperature": pytest.approx(3, abs=0.1)}


def test_rows_without_times_are_counted(weather):
    weather["temperature"][-3 * DAY_ROWS :] = 14.7
    assert stuck(weather, timed=False) == {"temperature": 0}


def test_a_table_without_times_that_is_sorted_by_a_setting_is_not_stuck(weather):
    weather["humidity"] = np.random.default_rng(0).choice([7.0, 28.0, 90.0], 20 * DAY_ROWS)
    weather["humidity"][-3 * DAY_ROWS :] = 28
    assert stuck(weather, timed=False) == {}


def test_some_hours_are_no_standstill(weather):
    weather["temperature"][-DAY_ROWS // 2 :] = 14.7
    assert stuck(weather) == {}


def test_a_dry_week_is_no_fault(weather):
    weather["rain"][-7 * DAY_ROWS :] = 0
    assert stuck(weather) == {}


def test_missing_readings_are_not_compared(weather):
    weather["temperature"][-3 * DAY_ROWS :] = np.nan
    assert stuck(weather) == {}


def test_a_sensor_that_works_again_is_not_stuck(weather):
    weather["temperature"][-5 * DAY_ROWS : -2 * DAY_ROWS] = 14.7
    assert stuck(weather) == {}


def test_a_machine_that_is_off_has_no_stuck_sensors(weather):
    weather["humidity"][-4 * DAY_ROWS :] = 0
    weather["rain"][-4 * DAY_ROWS :] = 0
    weather["temperature"][-4 * DAY_ROWS :] = 14.7
    assert stuck(weather) == {}


def test_rows_of_a_late_file_do_not_end_a_standstill(weather):
    weather["temperature"][-3 * DAY_ROWS :] = 14.7
    runs, times = Runs(SCHEMA), 900.0 * np.arange(20 * DAY_ROWS)
    runs.extend(weather, times)
    runs.extend({name: values[:DAY_ROWS] for name, values in weather.items()}, times[:DAY_ROWS])
    assert list(runs.stuck()) == ["temperature"]


@pytest.mark.parametrize("seed", range(4))
def test_a_steady_thermometer_costs_no_class_that_another_input_explains(tmp_path, seed):
    rng = np.random.default_rng(seed)
    steps = rng.normal(0, 0.03, 2000)
    steps[800:1200] = 0
    states = rng.choice(["idle", "runs"], 2000, p=[0.7, 0.3])
    states[830:890] = "jams"
    current = rng.normal(np.select([states == "runs", states == "jams"], [5, 9], 1), 0.3)
    rows = zip((20 + steps.cumsum()).round(1), current.round(2), states, strict=True)
    log = tmp_path / "belt.csv"
    log.write_text("room,current,state\n" + "".join(f"{a},{b},{c}\n" for a, b, c in rows))
    answer = gossipfl.train(log, target="state").ask({"room": 20 + steps[:800].sum(), "current": 9})
    assert answer["class"] == "jams"
