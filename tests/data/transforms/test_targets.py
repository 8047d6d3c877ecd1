"""The scale of numeric targets."""

import numpy as np
import pytest

from gossipfl.data.transforms.targets import from_scale, learnt_values, measure_scale


def column(*values: float) -> np.ndarray:
    return np.array(values, np.float32).reshape(-1, 1)


def draws(mean: float, deviation: float, rows: int = 900) -> np.ndarray:
    return np.random.default_rng(0).normal(mean, deviation, (rows, 1)).astype(np.float32)


@pytest.mark.parametrize(
    ("mean", "deviation"), [(21, 1.5), (101_325, 600), (0.003, 0.0004), (1.7e9, 4000), (-40, 9)]
)
def test_targets_are_scaled_to_mean_0_and_deviation_1(mean, deviation):
    values = draws(mean, deviation)
    scale = measure_scale(values)
    learnt = learnt_values(scale, values)
    assert learnt.mean(dtype=np.float64) == pytest.approx(0, abs=0.01)
    assert learnt.std(dtype=np.float64) == pytest.approx(1, abs=0.01)
    rounding = np.spacing(np.float32(abs(mean) + 4 * deviation))
    np.testing.assert_allclose(from_scale(scale, learnt), values, atol=2 * rounding)


def test_each_target_has_its_own_scale():
    values = np.concatenate([draws(21, 1.5), draws(1400, 750)], 1)
    (first, second) = measure_scale(values)
    assert first == measure_scale(values[:, :1])[0]
    assert second == measure_scale(values[:, 1:])[0]


@pytest.mark.parametrize(("values", "size"), [(column(21), 21), (column(*[101_325] * 50), 101_376)])
def test_a_constant_target_is_scaled_by_its_rounded_size(values, size):
    (mean, deviation) = measure_scale(values)[0]
    assert mean == deviation == size
    assert measure_scale(values * 0) == ((0.0, 1.0),)


def test_faulty_targets_do_not_change_the_scale_and_are_limited():
    values = draws(21, 1.5)
    sound = measure_scale(values)
    broken = values.copy()
    broken[100], broken[500] = 3e9, -2e12
    scale = measure_scale(broken)
    np.testing.assert_allclose(scale, sound, rtol=0.01)
    learnt = learnt_values(scale, broken)
    assert learnt[100] == np.delete(learnt, (100, 500)).max()
    assert learnt[500] == np.delete(learnt, (100, 500)).min()
    expected = learnt_values(scale, values)
    np.testing.assert_array_equal(np.delete(learnt, (100, 500)), np.delete(expected, (100, 500)))


def test_rare_peaks_are_not_faulty():
    """The example is rain, which falls in few hours and with different strength."""
    rng = np.random.default_rng(0)
    values = (rng.gamma(0.5, 8, 900) * (rng.random(900) < 0.05)).astype(np.float32)[:, None]
    assert measure_scale(values)[0][1] == pytest.approx(values.std(), rel=0.01)
