import math
from statistics import NormalDist

import numpy as np
import pytest

from gossipfl.cluster.privacy import counts
from gossipfl.cluster.privacy.accountant import DELTA, delta_of
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.privacy.units import Units


@pytest.mark.parametrize("epsilon", [0.1, 1, 3, 10])
@pytest.mark.parametrize("share", [0.001, 0.1, 0.65])
@pytest.mark.parametrize("votes", [1, 8])
def test_noise_and_threshold_together_keep_delta(monkeypatch, epsilon, share, votes):
    """The rest of the budget goes to other Gaussian mechanisms."""
    privacy = Privacy(epsilon=epsilon)
    deviations = np.linspace(0, 8, 1601)
    sigmas = []

    def with_rising_noise(values, sigma, _):
        sigmas.append(sigma)
        return values + sigma * deviations

    monkeypatch.setattr(counts, "blurred", with_rising_noise)
    words = [*map(str, range(len(deviations)))]
    units = Units.rows(len(words))
    cost = share * privacy.budget
    found = counts.frequent_words(words, units, cost, bytes, privacy=privacy, votes_max=votes)
    chance = votes * NormalDist().cdf(-deviations[-len(found)])
    mu = math.sqrt(privacy.budget - cost + sigmas[0] ** -2)
    assert 0.9 * DELTA < delta_of(epsilon, mu) + chance <= DELTA


@pytest.mark.parametrize("distinct", [1, 3, 50])
def test_a_day_adds_a_vector_of_length_1_to_few_words(monkeypatch, rng, distinct):
    added = []
    monkeypatch.setattr(counts, "blurred", lambda values, *_: added.append(values) or values)
    words = [*map(str, rng.integers(distinct, size=1440))]
    day = Units(np.zeros(1440, np.int64), 1)
    assert not counts.frequent_words(
        words, day, 0.1, bytes, privacy=Privacy(epsilon=3), votes_max=8
    )
    assert np.linalg.norm(added[0]) == pytest.approx(1)
    assert len(added[0]) == min(distinct, 8)
