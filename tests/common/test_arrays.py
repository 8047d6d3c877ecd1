import numpy as np
import pytest

from gossipfl.common.arrays import quantiles, solve_ridge


@pytest.mark.parametrize("count", [1, 2, 7, 1000])
def test_quantiles_are_those_of_numpy(count):
    values = np.random.default_rng(0).normal(size=count).round(1)
    shares = [0, 0.3, 0.5, 0.999, 1]
    assert quantiles(values, shares) == pytest.approx(np.quantile(values, shares))


@pytest.mark.parametrize("rows", [3, 50])
def test_a_ridge_regression_is_least_squares_with_a_row_for_each_penalty(rows):
    rng = np.random.default_rng(0)
    inputs = rng.normal(size=(rows, 5))
    targets = rng.normal(size=(rows, 2))
    all_inputs = np.vstack([inputs, 2 * np.eye(5)])
    all_targets = np.vstack([targets, np.zeros((5, 2))])
    expected, *_ = np.linalg.lstsq(all_inputs, all_targets, rcond=None)
    assert solve_ridge(inputs.T @ inputs, inputs.T @ targets, 4) == pytest.approx(expected)
