"""Claimed probabilities agree with the share of right answers."""

import attrs
import numpy as np
import pytest

from gossipfl.learning.calibration import Claims, find_temperature
from gossipfl.learning.evaluation import evaluate_outputs


def answers(claimed: float, right: int, rows: int, classes: int = 3) -> Claims:
    return Claims(np.full(rows, claimed), np.arange(rows) < right, classes)


def corrected(claimed: float, temperature: float, classes: int) -> float:
    """The probability after the logits were divided by the temperature."""
    shares = np.array([claimed, *[(1 - claimed) / (classes - 1)] * (classes - 1)])
    powers = shares ** (1 / temperature)
    return float(powers[0] / powers.sum())


@pytest.mark.parametrize("classes", [2, 7, 1000])
@pytest.mark.parametrize(("claimed", "share"), [(0.96, 0.8), (0.9375, 0.7), (0.75, 0.9)])
def test_a_model_claims_as_much_as_it_is_right(claimed, share, classes):
    claims = answers(claimed, round(2000 * share), 2000, classes)
    temperature = find_temperature(claims)
    assert corrected(claimed, temperature, classes) == pytest.approx(share, abs=0.03)


def test_few_rows_change_little():
    assert 0.5 < find_temperature(answers(0.96, 3, 3)) < 2
    assert find_temperature(answers(0.96, 0, 20)) > 3


@pytest.mark.parametrize(
    ("rows", "least", "most"), [(3, 0.7, 0.81), (12, 0.85, 0.94), (1000, 0.995, 0.9992)]
)
def test_only_many_right_answers_justify_certainty(rows, least, most):
    sure = 1 - 1e-9
    claims = answers(sure, rows, rows)
    for temperature in find_temperature(claims), find_temperature(None, claims):
        assert least < corrected(sure, temperature, 3) < most


def test_successive_rows_that_are_alike_count_less():
    claimed = 1 - np.geomspace(1e-4, 1e-8, 100)
    shuffled = np.random.default_rng(0).permutation(claimed)
    right = np.ones(100, bool)
    assert find_temperature(Claims(claimed, right)) > 1.5 * find_temperature(
        Claims(shuffled, right)
    )


def test_later_rows_outweigh_a_long_cross_validation():
    temperature = find_temperature(answers(0.99, 700, 1000), answers(0.99, 5000, 5000))
    assert corrected(0.99, temperature, 3) == pytest.approx(0.7, abs=0.05)


@pytest.mark.parametrize("loss", ["cross-entropy", "binary"])
def test_an_evaluation_has_what_the_model_claims(loss):
    logits = np.log(np.array([[9], [9], [1 / 9], [1.5]], np.float32))  # 0.9, 0.9, 0.1 and 0.6
    ones = np.array([[1], [0], [0], [1]], np.float32)
    if loss == "cross-entropy":
        logits = np.concatenate([np.zeros_like(logits), logits], 1)
    found = evaluate_outputs(loss, logits, ones)
    assert found.claims is not None
    np.testing.assert_allclose(found.claims.claimed.ravel(), [0.9, 0.9, 0.9, 0.6], rtol=1e-5)
    assert found.claims.right.ravel().tolist() == [True, False, True, True]
    assert found.temperature == find_temperature(found.claims) != 1


def test_an_evaluation_of_values_claims_nothing():
    found = evaluate_outputs("squared-error", np.ones((4, 1), "f4"), np.zeros((4, 1), "f4"))
    assert (found.claims, found.temperature) == (None, 1)


def test_rows_of_a_stratified_sample_count_by_their_weights():
    claims = answers(0.98, 500, 1000)
    weighted = attrs.evolve(claims, weights=np.where(claims.right, 1, 0.02))
    assert corrected(0.98, find_temperature(weighted), 3) == pytest.approx(0.98, abs=0.01)


def test_the_answers_of_a_diverged_model_have_a_temperature():
    assert 0 < find_temperature(answers(np.nan, 5, 10)) < np.inf
