"""A value is limited if its inputs do not explain it, and never because it is rare."""

import numpy as np
import pytest

from gossipfl.data.quality.finding import Reference
from gossipfl.data.quality.screen import Screen, screen
from tests.data.quality.test_nonsense import HEAT, HONEST, changed, heat

CONDITIONS = {
    "frost": lambda a, b: a < -9.75,
    "frequent frost": lambda a, b: a < -8,
    "two inputs": lambda a, b: (a < -7) & (b > 2.8),
    "both ends": lambda a, b: abs(b - 2) > 0.98,
}


def heater(seed: int, condition: str = "frost"):
    rng = np.random.default_rng(seed)
    rows = heat(rng, 2000)
    is_on = CONDITIONS[condition](*rows.features.T[:2])
    rows.targets[:, 0] = np.where(is_on, rng.normal(3000, 30, 2000), rng.normal(5, 0.5, 2000))
    return rows


@pytest.mark.parametrize("condition", CONDITIONS)
def test_rare_values_that_follow_from_inputs_stay(condition):
    assert not any(screen(heater(seed, condition), HEAT, Reference()).findings for seed in range(8))


def test_the_same_values_at_random_inputs_are_limited():
    rows = heater(0)
    np.random.default_rng(0).shuffle(rows.targets)
    assert screen(rows, HEAT, Reference()).rows.targets.max() < 8


def test_a_fault_is_told_from_rare_values_in_other_rows_too():
    checks = Screen(HEAT, (), "feature", judges_rows=True)
    checks.look(heater(0))
    later = heater(1)
    later.targets[7] = 65535
    assert np.flatnonzero(checks.apply(later).limited).tolist() == [7]


@pytest.mark.parametrize("value", [0, 65535])
@pytest.mark.parametrize("places", [[3], [749], range(600, 612), range(5, 750, 15)])
def test_failed_readings_get_values_near_the_true_ones(value, places):
    sound = heat(np.random.default_rng(0))
    screened = screen(changed(sound, lambda *_: value, places), HEAT, Reference())
    assert np.flatnonzero(screened.limited).tolist() == [*places]
    assert not screened.skipped.any()
    assert np.abs(screened.rows.targets - sound.targets).max() < sound.targets.std() / 2


@pytest.mark.parametrize(("kind", "rows"), [("level", 4), *((kind, 50) for kind in HONEST)])
def test_a_change_of_the_machine_is_not_limited(kind, rows):
    log = changed(heat(np.random.default_rng(0)), HONEST[kind], slice(-rows, None))
    assert screen(log, HEAT, Reference()).limited.sum() <= (kind == "noise") * 5


def compressor(seed: int, law, loads, count: int = 100):
    """It mostly runs at a load below 15."""
    rng = np.random.default_rng(seed)
    rows = heat(rng, count)
    rows.features[:, 0] = rng.uniform(0, 15, count)
    rows.features[np.linspace(5, 0.8 * count, len(loads)).astype(int), 0] = loads
    rows.targets[:, 0] = rng.normal(law(rows.features[:, 0]), 2)
    return rows


@pytest.mark.parametrize("loads", [[80], [20, 33], [60, 100, 80], [-60, -100, -80]])
@pytest.mark.parametrize("law", [lambda x: 100 + 2 * x, lambda x: 100 + x**3 / 100])
def test_rare_peak_loads_stay_beside_a_failed_reading(law, loads):
    for seed in range(4):
        rows = compressor(seed, law, loads)
        rows.targets[50] = 0
        assert np.flatnonzero(screen(rows, HEAT, Reference()).limited).tolist() == [50]


def test_three_rows_of_a_resonance_stay():
    rows = heat(np.random.default_rng(0), 200)
    rows.targets[np.argsort(rows.features[:, 1])[100:103]] += 200
    assert not screen(rows, HEAT, Reference()).findings


def test_the_long_tail_of_noise_stays():
    rows = heat(np.random.default_rng(0))
    rows.targets[50::100, 0] += np.linspace(15, 38, 7)
    assert not screen(rows, HEAT, Reference()).findings


def test_limited_values_judge_answers_as_logged_unless_they_are_codes():
    rows = heat(np.random.default_rng(0))
    rows.targets[[100, 200], 0] = 600, 65535
    screened = screen(rows, HEAT, Reference())
    assert screened.limited.sum() == 2
    assert np.array_equal(screened.answerable.targets, np.delete(rows.targets, 200, 0))
    assert screened.logged.targets.max() == 600


@pytest.mark.parametrize(("days", "limited"), [(1, 1), (7, 0)])
def test_lessons_that_agree_at_one_hour_are_a_new_habit(days, limited):
    rows = heat(np.random.default_rng(0), 500)
    rows.features[:, 2] = np.arange(500) % 5
    rows.targets[503 - 5 * days :: 5] += 100
    assert screen(rows, HEAT, Reference()).limited.sum() == limited
