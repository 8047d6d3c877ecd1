"""Lone networks learn a class of which a long log has a few rows, and keep its true odds."""

import numpy as np
import pytest

from gossipfl.learning.own.history import History
from gossipfl.learning.own.lone import train_lone_networks
from gossipfl.learning.report import probabilities
from gossipfl.learning.trainer.model_rows import ModelRows
from tests.learning.own.devices import INPUTS, RECIPE, model

SPEC = model(2, "cross-entropy")
ROWS = 100_000


def answer(features, is_fault, asked):
    """The probability of the fault."""
    history = History(ModelRows(SPEC, features, is_fault[:, None].astype("f4")))
    networks, _ = train_lone_networks(history, history.take(history.sample()[0]), RECIPE)
    return probabilities(np.mean([network.outputs(asked) for network in networks], 0))[:, 1]


def test_they_find_a_fault_of_sixteen_rows():
    rng = np.random.default_rng(0)
    features = rng.normal(size=(ROWS, INPUTS)).astype("f4")
    is_fault = np.arange(ROWS) < 16
    features[is_fault, 0] += 12
    asked = rng.normal(size=(200, INPUTS)).astype("f4")
    asked[:100, 0] += 12
    is_found = answer(features, is_fault, asked) > 0.5
    assert is_found[:100].mean() > 0.5
    assert not is_found[100:].any()


def test_they_do_not_overrate_a_rare_class_that_nothing_explains():
    rng = np.random.default_rng(0)
    features = rng.normal(size=(ROWS, INPUTS)).astype("f4")
    is_fault = rng.random(ROWS) < 0.002
    assert answer(features, is_fault, features[:5000]).mean() == pytest.approx(0.002, rel=0.6)
