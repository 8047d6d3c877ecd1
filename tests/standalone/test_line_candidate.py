"""A line replaces the networks of `train` where they would learn noise."""

import numpy as np
import pytest

import gossipfl


@pytest.mark.parametrize("seed", range(3))
def test_a_wide_table_of_noise_is_predicted_about_as_well_as_by_its_mean(seed):
    rng = np.random.default_rng(seed)
    readings = rng.uniform(0, 10, (340, 60))
    targets = rng.normal(size=340)
    model = gossipfl.train((readings[:40], targets[:40]), seed=0)
    error = np.linalg.norm(model.predict(readings[40:]) - targets[40:])
    assert error < 1.1 * np.linalg.norm(targets[:40].mean() - targets[40:])
