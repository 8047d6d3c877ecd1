"""A line replaces the networks of `train` where they would learn noise."""

import numpy as np
import pytest

import gossipfl
from gossipfl.offline_training import line_candidate


@pytest.mark.parametrize("seed", range(3))
def test_a_wide_table_of_noise_is_predicted_about_as_well_as_by_its_mean(seed):
    rng = np.random.default_rng(seed)
    readings = rng.uniform(0, 10, (340, 60))
    targets = rng.normal(size=340)
    model = gossipfl.train((readings[:40], targets[:40]), seed=0)
    error = np.linalg.norm(model.predict(readings[40:]) - targets[40:])
    assert error < 1.1 * np.linalg.norm(targets[:40].mean() - targets[40:])


@pytest.mark.parametrize("odds", [-0.1, 0.1])
def test_a_logistic_line_votes_only_if_the_evidence_is_for_it(monkeypatch, odds):
    monkeypatch.setattr(line_candidate, "_log_odds", lambda *_: odds)
    rng = np.random.default_rng(0)
    rows = rng.normal(size=(60, 3)), rng.choice(["dry", "wet"], 60)
    later = rng.normal(0, 5, (200, 3))
    chosen = gossipfl.train(rows, seed=0).predict(later)
    of_networks = gossipfl.train(rows, seed=0, models=4).predict(later)
    assert np.array_equal(chosen, of_networks) == (odds < 0)
