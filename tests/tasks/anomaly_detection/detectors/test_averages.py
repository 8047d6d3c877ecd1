"""Faults that no single row shows: small shifts, more noise, and short cycling."""

import numpy as np
import pytest

from gossipfl.tasks.anomaly_detection.detectors.averages import SHORT
from gossipfl.tasks.anomaly_detection.detectors.normal import ReadingsLayout, measure_readings

ROWS = np.arange(200)
LEARNT = 4000
FAULT = slice(LEARNT + 100, LEARNT + 300)


def noise(deviation=1.0, seed=1):
    return np.random.default_rng(seed).normal(0, deviation, LEARNT + 400)


def cycles(shortest, longest):
    lengths = np.random.default_rng(2).integers(shortest, longest, LEARNT)
    return np.repeat(np.arange(LEARNT) % 2, lengths)[: LEARNT + 400]


def measured(readings):
    count = readings.shape[1]
    return measure_readings(readings[:LEARNT], ReadingsLayout(np.zeros(count, bool), count))


def alarms(*columns):
    """Whether each of the last 400 rows is in alarm."""
    readings = np.column_stack(columns).astype("f4")
    return measured(readings).scores(readings[LEARNT:]).is_anomaly


def assert_healthy(found):
    assert not found[np.r_[:100, 300 + SHORT + 2 : 400]].any()


@pytest.mark.parametrize("bias", [1, -1, np.sin(ROWS / 20)], ids=["up", "down", "slow"])
def test_a_bias_is_no_noise(bias):
    readings = noise()[:, None].astype("f4")
    states = measured(readings).states
    readings[FAULT, 0] += 10 * bias
    scores, _ = states.statistics(states.place(readings), readings, np.ones(len(readings), bool))
    assert abs(scores[FAULT, 1].mean()) < 0.2


@pytest.mark.parametrize("period", [2, 3, 5, 10])
def test_a_vibration_is_in_alarm_while_it_lasts(period):
    readings = noise()
    readings[FAULT] += 4 * np.cos(2 * np.pi * ROWS / period)
    found = alarms(readings)
    assert found[160:300].all()
    assert_healthy(found)


@pytest.mark.parametrize("runs", [(20, 40), (60, 90)])
def test_more_noise_is_found_in_a_machine_that_starts_and_stops(runs):
    is_on, vibration = cycles(*runs), noise(0.05)
    vibration[FAULT] *= 3
    found = alarms(is_on * (6.5 + vibration))
    assert found[100:300][is_on[FAULT] == 1].mean() > 0.4
    assert not found[:100].any()


@pytest.mark.parametrize(
    ("swing", "factor", "noisy"),
    [(0, 1, 0.1), (4, 2.2, 1), (8, 0.1, 1)],
    ids=["calm", "up", "down"],
)
def test_another_amplitude_is_found(swing, factor, noisy):
    wave, rest = swing * np.sin(np.arange(LEARNT + 400) / 10), noise()
    wave[FAULT] *= factor
    rest[FAULT] *= noisy
    found = alarms(wave + rest)
    assert found[140:300].mean() > 0.7
    assert not found[np.r_[:100, 340:400]].any()


def test_a_rare_inrush_state_does_not_hide_the_noise_of_a_run():
    is_on, vibration = np.arange(LEARNT + 400) % 400 < 300, noise(0.05)
    vibration[FAULT] *= 3
    current = is_on * (6.5 + vibration)
    current[::400] += np.linspace(0.2, 8, 11)
    found = alarms(current.round(2))
    assert found[140:300].mean() > 0.9
    assert_healthy(found)


def test_a_lasting_shift_of_two_deviations_against_another_column_is_found():
    flow = 50 + 8 * np.sin(np.arange(LEARNT + 400) / 40)
    pressure = flow / 10 + noise(0.1)
    pressure[FAULT] -= 0.22
    found = alarms(flow + noise(0.1, seed=3), pressure)
    assert found[150:300].mean() > 0.9
    assert_healthy(found)


def test_short_cycling_is_found():
    is_on = cycles(30, 60)
    is_on[FAULT] = cycles(4, 7)[:200]
    found = alarms(is_on * (40 + noise()))
    assert found[150:300].mean() > 0.9
    assert not found[:100].any()


def test_a_coarse_sensor_may_flicker_between_two_steps():
    readings = np.where(noise() > 2.5, 12.5, 12.0)
    readings[FAULT] = np.where(noise()[:200] > 0.5, 12.5, 12.0)
    assert not alarms(readings).any()


def test_a_loss_of_a_tenth_is_found_in_a_year_of_daily_solar_yields():
    rng, season = np.random.default_rng(4), np.sin(np.arange(730) * 2 * np.pi / 365)
    sun = (3.5 + 2 * season) * rng.uniform(0.45, 1.15, 730)
    warmth = 12 + 14 * season + 2.5 * sun + rng.normal(0, 2, 730)
    energy = 7 * sun * (1 - 0.004 * (warmth - 25)) * rng.normal(1, 0.01, 730)
    energy[500:530] *= 0.9
    readings = np.column_stack([sun, warmth, energy]).astype("f4")
    found = (
        measure_readings(readings[:365], ReadingsLayout(np.zeros(3, bool), 3))
        .scores(readings)
        .is_anomaly
    )
    assert found[500:530].mean() > 0.5
    assert found[np.r_[:500, 540:730]].mean() < 0.01


def test_a_counter_that_never_stood_still_may_not_rest_at_zero():
    rate = 25 + 24 * np.sin(np.arange(LEARNT + 400) / 46)
    requests = np.random.default_rng(5).poisson(rate)
    requests[FAULT] = 0
    found = alarms(requests)
    assert found[140:300].all()
    assert_healthy(found)
