"""Under differential privacy, the public scale alone decides whether a target is blank."""

from itertools import product

import numpy as np
import pytest

from gossipfl.cluster.privacy.scales import noised_scales
from gossipfl.data.preprocessing.blanks import are_far

TARGETS = {
    "pump": lambda rng: rng.uniform(1, 105, 2000),
    "voltage": lambda rng: rng.normal(230, 3, 2000),
    "debt": lambda rng: rng.normal(-50, 10, 2000),
    "long tail": lambda rng: rng.lognormal(0, 1, 2000),
    "longer tail": lambda rng: rng.lognormal(0, 2, 2000),
    "rain": lambda rng: (rng.random(2000) < 0.1) * rng.exponential(3, 2000),
    "rare runs": lambda rng: np.where(rng.random(2000) < 0.1, 2000, rng.normal(1, 0.1, 2000)),
    "standby": lambda rng: np.where(rng.random(2000) < 0.95, rng.normal(1700, 200, 2000), 0.8),
    "rare stops": lambda rng: (rng.random(2000) < 0.8) * rng.normal(500, 50, 2000),
}


def far_share(rng, name, factor):
    scale = noised_scales(TARGETS[name](rng)[:, None], 0.05, rng.bytes)
    return are_far(factor * TARGETS[name](rng)[:, None], scale).mean()


@pytest.mark.parametrize("name", TARGETS)
def test_a_healthy_device_keeps_its_rows(rng, name):
    assert far_share(rng, name, 1) < 0.015


@pytest.mark.parametrize(
    ("name", "factor"),
    [*product(["pump", "voltage", "debt", "long tail"], [1000]), ("voltage", 0.001)],
)
def test_a_larger_or_smaller_unit_is_far(rng, name, factor):
    assert far_share(rng, name, factor) > 0.9
