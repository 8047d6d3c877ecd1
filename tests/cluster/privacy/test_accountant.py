"""The accountant against published values and against other formulas."""

import math
from pathlib import Path

import numpy as np
import pytest

from gossipfl.cluster.privacy.accountant import (
    best_attack,
    delta_of,
    epsilon_of,
    mu_of,
    sigma_of,
)

# (sigma, steps, epsilon at delta 1e-5) of the PLDAccountant in Google's dp-accounting 0.6.0, for
# SelfComposedDpEvent(GaussianDpEvent(sigma), steps)
PUBLISHED = [
    (26.38, 50, 0.9999812),
    (9.833, 50, 2.9999933),
    (4.2443, 50, 7.9999100),
    (1.0, 1, 4.3771781),
    (5.0, 10, 2.5943834),
    (20.0, 60, 1.5003698),
]


@pytest.mark.parametrize(("sigma", "steps", "epsilon"), PUBLISHED)
def test_epsilon_equals_that_of_another_accountant(sigma, steps, epsilon):
    assert epsilon_of(math.sqrt(steps) / sigma) == pytest.approx(epsilon, rel=1e-3)


def test_scales_sums_and_steps_add_up_as_in_that_accountant():
    """The noises of a first device's first batch with five columns, and how often each occurs."""
    noises = {13.9059: 25, 7.181: 1, 4.3303: 1, 6.4229: 1, 13.1106: 50}
    spent = sum(count / sigma**2 for sigma, count in noises.items())
    assert epsilon_of(math.sqrt(spent)) == pytest.approx(3.0000076, rel=1e-4)


@pytest.mark.parametrize("epsilon", [0.1, 1, 3, 8, 10])
def test_delta_equals_the_integral_that_defines_it(epsilon):
    mu = mu_of(epsilon, 1e-4)
    x = np.linspace(-40, 40, 800_001)
    present, absent = (np.exp(-((x - mean) ** 2) / 2) / math.sqrt(2 * math.pi) for mean in (mu, 0))
    excess = np.maximum(present - math.exp(epsilon) * absent, 0).sum() * (x[1] - x[0])
    assert excess == pytest.approx(1e-4, rel=1e-3)
    assert delta_of(epsilon, mu) == pytest.approx(excess, rel=1e-3)


@pytest.mark.parametrize("epsilon", [0.5, 1, 3, 8, 10])
def test_the_noise_for_a_promise_keeps_it_and_wastes_none(epsilon):
    sigma = sigma_of(epsilon, 50)
    assert epsilon * (1 - 1e-6) <= epsilon_of(math.sqrt(50) / sigma) <= epsilon * (1 + 1e-9)


def test_budgets_have_edges():
    assert epsilon_of(0) == 0
    assert delta_of(1, 0) == 0
    assert epsilon_of(1000) == math.inf


def test_the_best_attack_is_chance_without_a_budget_and_certain_with_an_endless_one():
    assert best_attack(0, 0.01) == pytest.approx(0.01)
    assert best_attack(12, 0.01) == pytest.approx(1)


@pytest.mark.parametrize("epsilon", [1, 3, 8])
def test_the_guide_has_the_bounds_for_a_blank_and_between_two_contents(epsilon):
    guide = (Path(__file__).parents[3] / "docs/guides/protections.md").read_text()
    mu = mu_of(epsilon)
    of_blank = round(100 * best_attack(mu, 0.01))
    of_content = round(100 * best_attack(2 * mu, 0.01))
    assert f"| {epsilon} | {of_blank} | {epsilon_of(2 * mu):.1f} | {of_content} |" in guide
