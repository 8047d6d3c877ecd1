"""Rows from live readings: values, expiry, codes, clocks and restarts."""

import json
import math
from collections.abc import Iterable

import numpy as np
import pytest

from gossipfl.data.resampling.signal import Signal
from gossipfl.sources.live.driver import Sensor
from gossipfl.sources.live.rows import (
    Row,
    RowMaker,
    cell_text,
    csv_line,
    header_line,
    time_text,
)
from tests.sources.live.bench import EIGHT, Bench


def row_line(row: Row, names: Iterable[str]) -> str:
    return csv_line([time_text(row.time_s), *(cell_text(row.values.get(each)) for each in names)])


@pytest.mark.parametrize(
    ("readings", "cells"),
    [
        ([(5, 100.0), (90, 1500.0)], [100, 1500, 1500]),
        ([(5, 2.5), (80, None), (170, 3.5)], [2.5, None, 3.5]),
        ([(5, 2.5), (80, math.nan), (130, 3.4e38)], [2.5, None, None]),
        ([(5, 2.5), (80, "probe error"), (170, 3.5)], [2.5, None, 3.5]),
        ([(5, "booting"), (80, 2.5)], ["booting", 2.5, 2.5]),
        ([(20, True), (75, False), (105, True)], [1, 0.5, 1]),
        ([(0, False), (70, True), (80, None)], [0, 0.5, None]),
        ([(5, "heat"), (100, "cool\x1b[2J"), (150, "unknown")], ["heat", "cool", None]),
    ],
)
def test_a_row_has_the_last_valid_value_or_the_share_of_a_switch(readings, cells):
    bench = Bench()
    for seconds, value in readings:
        bench.at(seconds).put("a", value)
    assert bench.at(180).column("a") == cells
    assert [row.time_s - EIGHT for row in bench.rows] == [60, 120, 180]


def test_a_stale_value_reveals_its_column_and_is_in_no_row():
    bench = Bench()
    bench.feed.reveal(Sensor("air", "°C"), 9.9)
    assert not bench.at(60).rows
    assert bench.put("b", 1.5).at(120).rows == [
        Row(EIGHT + 120, {"b": 1.5}, {"air": "°C", "b": ""})
    ]


def test_means_of_long_steps_equal_those_of_the_resampler():
    rng, bench = np.random.default_rng(0), Bench(row_s=300)
    times = np.append(0, np.sort(rng.uniform(0, 6000, 99)))
    values = np.where(rng.random(100) < 0.3, np.nan, rng.uniform(0, 360, 100))
    for seconds, value in zip(times.tolist(), values.tolist(), strict=True):
        bench.at(seconds).put("power", value, holds=True).put("wind_direction", value, holds=True)
    bench.at(6000)
    signal = Signal(times, np.append(times[1:], 6000), values).take(np.isfinite(values))
    edges = np.arange(0, 6001, 300.0)
    for name, right in (("power", signal.means), ("wind_direction", signal.directions)):
        np.testing.assert_allclose(np.array(bench.column(name), float), right(edges), atol=1e-3)
    assert None in bench.column("power")


def test_in_long_steps_a_meter_keeps_its_reading_and_amounts_add_up():
    bench = Bench(row_s=300)
    for seconds, value in ((0, 2.0), (200, 5.0)):
        bench.at(seconds).put("meter", value, unit="kWh").put("rain", value, kind="amount")
    assert [row.values for row in bench.at(600).rows] == [
        {"meter": 5, "rain": 7},
        {"meter": 5, "rain": 0},
    ]


def test_in_long_steps_only_0_and_1_without_a_unit_are_not_averaged():
    bench = Bench(row_s=300).put("leak", 0.0).put("flow", 0.5).put("power", 0.0, unit="W")
    bench.at(150).put("leak", 1.0).put("flow", 1.0).put("power", 1.0, unit="W")
    assert bench.at(300).rows[0].values == {"leak": 1, "flow": 0.75, "power": 0.5}


def play(gaps, value=lambda number: 20 + number % 7 / 10):
    """The bench after the last reading, its time, and the gaps in which the value had expired."""
    bench, seconds, expired = Bench(row_s=3600).put("a", value(0)), 0.0, []
    for number, gap in enumerate(gaps, 1):
        seconds += gap
        if bench.at(seconds).value("a") is None:
            expired.append(gap)
        bench.put("a", value(number))
    return bench, seconds, expired


ZIGBEE = np.random.default_rng(1).uniform(1800, 3600, 60).tolist()


@pytest.mark.parametrize(
    ("gaps", "expired", "valid_s"),
    [
        ([], [], 7200),
        ([1] * 8, [], 10),
        ([0.1] * 100, [], 10),
        ([60] * 25, [], 180),
        ([1] * 30 + [5000] + [1] * 30, [5000], 20),
        ([600] + [2] * 3100, [], 10),
        ([10] * 12 + [3000], [], 7200),
        ([3600, 100, 900, 2000] * 15 + [10] * 30, [], 7200),
        ([1] * 1100 + [1800] * 4, [1800, 1800], 3600),
        ([100, 900, 30, 400] * 70, [], 1800),
    ],
)
def test_a_number_expires_by_the_pace_of_its_sensor(gaps, expired, valid_s):
    bench, seconds, found = play(gaps)
    assert found == expired
    assert bench.at(seconds + valid_s - 1).value("a") is not None
    assert bench.at(seconds + valid_s + 1).value("a") is None


def test_a_sensor_that_reports_changes_in_bursts_never_expires():
    gaps = [each for pause in ZIGBEE for each in (0.01, 0.02, pause, *[10] * int(pause % 30))]
    assert not play(gaps)[2]


@pytest.mark.parametrize(
    ("value", "holds"),
    [
        (lambda number: number % 2 == 0, True),
        (lambda number: number < 30, False),
        (lambda number: 0.0, False),
    ],
)
def test_switches_hold_unless_a_timer_has_stopped(value, holds):
    bench, _, _ = play([1] * 30, value)
    assert (bench.at(50_000).value("a") is not None) == holds


@pytest.mark.parametrize(
    ("name", "unit", "holds"),
    [
        ("plug.power", "", [True, True]),
        ("washer", "W", [True, True]),
        ("washer", "", [False, True]),
        ("cold.temperature", "", [False, False]),
        ("room", "°C", [False, False]),
    ],
)
def test_a_last_zero_holds_for_a_machine_and_for_a_sensor_that_has_come_back(name, unit, holds):
    bench = Bench(row_s=3600)
    found = []
    for start_s in (0, 60_000):
        for second in range(31):
            value = 4.0 + second / 100 if second < 30 else 0.0
            bench.at(start_s + second).put(name, value, unit=unit)
        found.append(bench.at(start_s + 50_000).value(name) is not None)
    assert found == holds


@pytest.mark.parametrize(
    ("name", "unit", "values", "missing"),
    [
        ("supply", "", [-127, 16.4, -127, -127, -127, 16.5], [0, 2, 3, 4]),
        ("t", "°C", [85, 21.5, 85, 21.6], [0, 2]),
        ("boiler", "°C", [83.5, 84.5, 85, 85, 85, 86], []),
        ("probe", "", [4.2, 32767 * 0.1, -3276.8, 65535], [1, 2, 3]),
        ("humidity", "%", [85, 50.5, 50.6, 85], []),
        ("grid", "W", [-127, 500, -900, -999], []),
        ("l2", "W", [-999, 40, 41, 40.5, 999, 40, -127, 65535], [7]),
        ("meter", "kWh", [655.34, 655.35, 655.35], []),
    ],
)
def test_error_codes_are_missing_and_the_same_numbers_can_be_readings(name, unit, values, missing):
    bench = Bench()
    found = [bench.put(name, float(each), unit=unit).value(name) for each in values]
    assert [place for place, each in enumerate(found) if each is None] == missing


def test_missing_names_the_only_code_of_a_sensor():
    bench = Bench(missing=[("t", "-50")])
    assert [bench.put("t", each).value("t") for each in (-127.0, -50.0)] == [-127, None]
    assert not bench.notices


def test_missing_can_name_several_codes_of_a_sensor():
    bench = Bench(missing=[("t", "-50"), ("t", "2e8")])
    assert [bench.put("t", each).value("t") for each in (3.0, -50.0, 2e8)] == [3, None, None]


def test_no_row_is_made_before_the_clock_is_set_and_the_values_survive_it():
    bench = Bench(start_s=100).put("door", True)
    for bench.now_s in (150, 200, EIGHT + 10):
        bench.listener.now_s()
    assert bench.at(60).rows == [Row(EIGHT + 60, {"door": 1}, {"door": ""})]


def test_a_clock_that_is_set_back_repeats_no_row():
    bench = Bench().put("a", 1.5).at(190)
    bench.now_s -= 150
    bench.listener.now_s()
    assert [row.time_s - EIGHT for row in bench.at(300).rows] == [60, 120, 180, 240, 300]


def test_a_suspended_computer_invents_no_rows_and_no_values():
    bench = Bench().put("a", 1.5).put("door", True).at(30)
    bench.now_s += 3600
    bench.put("b", 2.5).at(3660)
    assert [(row.time_s - EIGHT, row.values) for row in bench.rows] == [
        (60, {"a": 1.5, "door": 1}),
        (3660, {"b": 2.5}),
    ]


@pytest.mark.parametrize(
    ("again_s", "rows"),
    [
        (45, [{"air": 1.5, "door": 0.5}, {"air": 1.5, "door": 0}]),
        (700, [{"air": 1.5, "door": 0.75}, {}]),
    ],
)
def test_a_restart_keeps_the_unfinished_row_and_the_machine(again_s, rows):
    first = Bench(device="room2").put("room2_air", 1.5).put("room2_door", True)
    state = first.at(30).put("room2_door", False).at(40).listener.encode()
    second = Bench(device="room2", start_s=EIGHT + again_s)
    assert second.listener.restore(state)
    second.feed.connected()
    second.put("room1_air", 7.5).at(again_s + 75)
    assert [row.values for row in second.rows] == rows


def test_a_damaged_state_or_one_of_other_settings_is_not_restored():
    state = Bench().put("a", 1.5).listener.encode()
    assert not Bench(machine="room2").listener.restore(state)
    assert not Bench().listener.restore(state[:-9])
    for key in json.loads(state)["tracks"][0]:
        for wrong in (None, "x", [], {}, math.nan):
            damaged = json.loads(state)
            damaged["tracks"][0][key] = wrong
            bench = Bench()
            bench.listener.restore(json.dumps(damaged).encode())
            assert bench.put("b", 2.5).at(60).column("b") == [2.5]


@pytest.mark.parametrize(
    ("value", "text"),
    [(-183 * 0.1, "-18.3"), (-0.0, "0"), (1234567890123456.0, "1234567890123456"), (None, "")],
)
def test_numbers_are_written_without_noise(value, text):
    assert cell_text(value) == text


def test_names_and_words_stay_text_in_spreadsheets():
    row = Row(EIGHT + 0.5, {"=a,b": "@x"}, {"air": "°C", "=a,b": ""})
    assert header_line(row.units) == 'time,air [°C],"\'=a,b"\n'
    assert row_line(row, row.units) == "2026-03-02T08:00:00.500Z,,'@x\n"


@pytest.mark.parametrize("step_s", [0.01, 0.04999995, 1 / 3, 60.0])
def test_each_step_ends_after_it_begins(step_s):
    maker = RowMaker(list, step_s, 1.9e9)
    for _ in range(10_000):
        maker.begin(maker.due_s)
        assert maker.due_s - maker.began_s == pytest.approx(step_s, abs=0.0011)
