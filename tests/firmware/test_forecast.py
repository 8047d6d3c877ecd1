"""A device makes its own examples from single readings, in C and in MicroPython."""

from collections.abc import Iterable
from pathlib import Path

import numpy as np
import pytest
from attrs import evolve

from gossipfl.microcontrollers.forecasts import forecast_manifest
from gossipfl.microcontrollers.header import device_header, device_module
from gossipfl.protocol.devices.messages import Report
from gossipfl.tasks.regression.own_sensor.builder import find_plausible
from tests.firmware.library import COMPILER, NO_COMPILER, Firmware
from tests.firmware.values import (
    FORECASTING,
    STEP_MS,
    TEMPERATURE,
    ValueBoard,
    ValueDevice,
    compile_for,
    connect,
    facts_for,
    run_rounds,
)

FACTS = facts_for(FORECASTING)
DAY = 96
Chip = ValueDevice | ValueBoard


def room(steps: int) -> np.ndarray:
    """A temperature with a daily course and some noise, one for each quarter of an hour."""
    noise = np.random.default_rng(0).normal(0, 0.03, steps)
    return 21 + 3 * np.sin(2 * np.pi * np.arange(steps) / DAY) + noise


@pytest.fixture(scope="module")
def library(tmp_path_factory: pytest.TempPathFactory) -> Firmware:
    if COMPILER is None:
        pytest.skip(NO_COMPILER)
    return compile_for(FACTS, tmp_path_factory.mktemp("forecast"))


@pytest.fixture(params=["c", "micropython"])
def chip(request: pytest.FixtureRequest, tmp_path: Path) -> Chip:
    if request.param == "c":
        return ValueDevice(request.getfixturevalue("library"), FACTS, "forecast")
    return ValueBoard(request.getfixturevalue("interpreter"), tmp_path, FACTS, "forecast")


def expected_examples(readings: np.ndarray) -> np.ndarray:
    """The examples as the reference describes them, the newest first. NaN is a missing step."""
    now = readings[-7 * DAY :]

    def before(steps: int) -> np.ndarray:
        return np.r_[np.full(steps, np.nan), now][: len(now)]

    def mean(changes: list[np.ndarray]) -> np.ndarray:
        return np.nansum(changes, 0) / (np.isfinite(changes).sum(0) + 0.5)

    days, target = range(DAY, 7 * DAY, DAY), np.r_[now[4:], [np.nan] * 4] - now
    step = np.nan_to_num(now - before(1))
    squares = np.square(step[np.isfinite(target)]).sum()
    inertia = np.nansum(step * target) / (squares + 4 * np.nanmean(target**2))
    columns = [
        now - before(1),
        now - before(4),
        mean([now - before(steps) for steps in range(1, 97)]) / 4,
        inertia * step,
        mean([before(day - 4) - before(day) for day in days]),
        mean([before(day) - before(day + 1) for day in days]),
        mean([before(day) - before(day + 4) for day in days]),
        mean([now - before(day) for day in days]) / 4,
        target,
    ]
    rows = np.nan_to_num(np.array(columns).T[np.isfinite(target)][::-1])
    return np.clip(rows / np.sqrt(np.nanmean(target**2)), -6, 6)


@pytest.mark.long
def test_the_examples_are_those_of_the_last_week_without_its_gaps(chip: Chip) -> None:
    readings = room(8 * DAY)
    readings[300:320] = np.nan
    for reading in readings:
        chip.observe(reading)
    np.testing.assert_allclose(chip.examples(), expected_examples(readings), atol=0.02)
    assert chip.score().left_out == 20


@pytest.mark.long
def test_readings_at_any_times_are_interpolated_and_short_gaps_are_bridged(chip: Chip) -> None:
    pauses_ms = np.random.default_rng(1).choice([0, 1, 61_000, 400_000, 3_000_000], 60)
    steps = np.cumsum(np.r_[0, pauses_ms]) / STEP_MS
    for pause_ms, step in zip([12345, *pauses_ms.tolist()], steps, strict=True):
        chip.observe(10 + 0.5 * step, pause_ms)
    expected = expected_examples(10 + 0.5 * np.arange(int(steps[-1]) + 1))
    np.testing.assert_allclose(chip.examples(), expected, atol=0.01)


@pytest.mark.parametrize(
    ("readings", "left_out"),
    [
        ([20, np.nan, np.inf, -127, 1e30, 20.1], [1, 2, 3, 4]),
        ([85, 85, 20, 85, 85, 85, 20.1], [0, 1, 3, 4, 5]),
        ([78, 85, 78.5, 84.5, 85], [1]),  # a boiler can really have 85 °C
        ([20, 60, 20.1], [1]),
        ([40, 0, 0, 0, 40.1], [1, 2, 3]),  # another error code
        ([20, 60, 60.5, 61], [1]),  # a real jump
        ([60, 60.5, 0, 0, 0, 0, 0], [2, 3, 4]),  # a real jump to a constant
        ([20, *[85] * 30, 20.1], list(range(1, 31))),
        ([76, 53.33, 76.1, 53.33, 53.33, 76, 53.33, 76.2], [1, 3, 4, 6]),  # an ESP32's false value
        ([76, *[40, 76.1, 76] * 9], list(range(1, 28, 3))),  # it does not make the sensor broken
        ([76, 60, 76, 77, *[60] * 14, 76, 60], [1, *range(4, 16)]),  # its value becomes true
        ([76, 60, 76, 70, 64, 60], [1]),  # the readings pass through it
        ([76, *[60] * 4, 76, 60], [1, 2, 3]),  # a level is no spike
        ([20, 28, 20.1, 20, 42, 20.1, 20, 33, 35, 20.1], [1, 4, 7, 8]),  # spikes that differ
        ([20, 30, 40, 50, 60, 61, 50, 40], [1]),  # a fast sensor
        ([20, 30, 40, 40.1, 55, 40, 40.1, 52, 40], [1, 7]),  # its first spike ends the trust
        ([20, 40, *[40.1] * 121, 20, -99, -99, 40], [1, 123, 124, 125]),  # a warm-up, much later
    ],
)
def test_faults_of_a_sensor_are_left_out(chip: Chip, readings: list, left_out: list) -> None:
    found = [chip.observe(each, 60_000) for each in readings]
    assert [place for place, each in enumerate(found) if each is None] == left_out
    assert found[-1] == pytest.approx(readings[-1])
    assert chip.score().left_out == len(left_out)
    assert np.flatnonzero(~find_plausible(np.array(readings), TEMPERATURE)).tolist() == left_out


@pytest.mark.parametrize(("unit", "code"), [("°C", 85), ("C", 85), ("°F", 185), ("%", None)])
def test_only_temperatures_have_the_error_code_of_a_ds18b20(unit: str, code: int | None) -> None:
    forecast, readings = evolve(TEMPERATURE, unit=unit, high=2000), np.array([80.0, 85, 185])
    assert readings[~find_plausible(readings, forecast)].tolist() == [code] * bool(code)
    facts = facts_for(forecast_manifest("home", forecast))
    assert (f"GFL_POWER_ON {code}.0f" in device_header(facts)) == bool(code)
    assert (f"'power_on': {code}" in device_module(facts)) == bool(code)


def test_deep_sleep_keeps_what_is_known_of_faults(chip: Chip) -> None:
    for reading in (76, 53.33, 76.1):
        chip.observe(reading, 60_000)
    chip.wake_from_deep_sleep()
    assert chip.observe(53.33, 60_000) is None


def test_spikes_of_any_height_do_not_reach_the_examples(chip: Chip) -> None:
    readings, heights = room(DAY), np.random.default_rng(3).uniform(8, 22, DAY)
    spiky = np.where(np.arange(DAY) % 9 == 4, readings + heights, readings)
    for reading in spiky:
        chip.observe(reading)
    sound = np.flatnonzero(spiky == readings)
    bridged = np.interp(np.arange(DAY), sound, readings[sound])
    np.testing.assert_allclose(chip.examples(), expected_examples(bridged), atol=0.02)


def sunshine(steps: int) -> np.ndarray:
    """Exactly 0 from 18:00 to 6:00, and weaker on the third day."""
    course = np.sin(2 * np.pi * (np.arange(steps) / DAY - 0.25)).clip(0).round(4)
    return np.where(np.arange(steps) < 2 * DAY, 60, 20) * course


def test_a_reading_at_rest_is_predicted_to_stay_until_it_usually_changes(chip: Chip) -> None:
    wire, found = connect(chip, FORECASTING), []
    for step, reading in enumerate(sunshine(3 * DAY)):
        found.append(chip.observe(reading))
        if step % 48 == 47:
            run_rounds(wire, 1)
    last_day = found[2 * DAY :]
    assert last_day[: 5 * 4] + last_day[19 * 4 :] == [0] * 40
    assert last_day[6 * 4] > 1


def test_a_negative_time_counts_like_the_previous_one(chip: Chip) -> None:
    readings = room(30)
    for step, reading in enumerate(readings):
        chip.observe(reading, -1_234_000 if step == 20 else STEP_MS)
    np.testing.assert_allclose(chip.examples(), expected_examples(readings), atol=0.02)


def test_the_report_counts_the_last_readings_on_one_side_of_the_range(chip: Chip) -> None:
    found = []
    for reading in (101_325, np.nan, 101_300, -127, -127, 20):
        chip.observe(reading)
        found.append(chip.score().outside)
    assert found == [1, 1, 2, -1, -2, 0]


def test_a_frozen_sensor_is_reported_and_neither_teaches_nor_lowers_the_error(chip: Chip) -> None:
    wire = connect(chip, FORECASTING)

    def report_after(readings: Iterable[float]) -> tuple[Report, int]:
        for reading in readings:
            chip.observe(reading)
        run_rounds(wire, 2)
        reports = [each for each in wire.messages if isinstance(each, Report)]
        return reports[-1], len(chip.examples())

    for reading in room(8):
        chip.observe(reading)
    run_rounds(wire, 1)
    before, examples = report_after([22] * 16)
    assert (before.unchanged_s, before.checked) == (0, 12)
    assert report_after([22] * 40) == (evolve(before, unchanged_s=55 * 900), examples)
    after, more = report_after([22.5])
    assert (after.unchanged_s, after.checked, more) == (0, 13, examples + 1)


def test_a_sensor_that_is_stuck_or_reads_noise_gives_almost_no_examples(chip: Chip) -> None:
    for _ in range(30):
        chip.observe(22.5)
    assert not len(chip.examples())
    chip.observe(22.5, 2**31 - 1)  # longer than the history
    for reading in np.random.default_rng(2).uniform(-20, 100, 300):
        chip.observe(reading)
    assert len(chip.examples()) < 15


def test_a_chip_beats_the_same_as_now_through_deep_sleep_and_notices_a_fall(chip: Chip) -> None:
    wire, readings, found = connect(chip, FORECASTING), room(2 * DAY), []
    for step, reading in enumerate(readings):
        found.append(chip.observe(reading))
        if step % 24 == 23:
            run_rounds(wire, 1)
            chip.wake_from_deep_sleep()
    error = np.sqrt(np.mean(np.square(found[-52:-4] - readings[-48:])))
    naive = np.sqrt(np.mean(np.square(readings[4:] - readings[:-4])))
    assert error < 0.6 * naive
    report = [each for each in wire.messages if isinstance(each, Report)][-1]
    assert (report.checked, report.unusual) == (2 * DAY - 28, 0)
    assert error < report.error < 0.9 * report.naive_error
    assert report.naive_error == pytest.approx(naive, rel=0.1)
    chip.observe(readings[0] - 5)
    assert (chip.score().unusual, chip.score().is_unusual) == (1, 1)
