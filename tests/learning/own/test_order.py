"""An order that follows the target is no change of the law, and a true change is still one."""

import attrs
import numpy as np
import pytest

from gossipfl.data.transforms.pieces import Pieces
from gossipfl.learning.own.disturbance import is_sorted_last
from gossipfl.learning.own.ensemble import Change, Evidence, fit_ensemble
from gossipfl.learning.own.history import History
from gossipfl.learning.own.training import OwnTraining, Terms
from gossipfl.learning.own.weights import Kind
from gossipfl.learning.trainer.model_rows import ModelRows
from tests.learning.own.devices import (
    INPUTS,
    RECIPE,
    VALUES,
    classes,
    joined,
    judged,
    usual_law,
    values,
)

TABLE = attrs.evolve(RECIPE, table=Pieces(((),) * INPUTS))


def by_target(rows, sign=1, jitter=0.0):
    keys = sign * rows.targets[:, 0] + np.random.default_rng(0).normal(0, jitter, len(rows))
    return rows.take(np.argsort(keys, kind="stable"))


def noisy(count, seed):
    return values(count, seed, noise=0.6)


def slow(shift):
    """A smooth target, which noisy sensors measure. Its last 150 values are shifted."""
    targets = 2 * np.sin(np.arange(600) / 15)[:, None]
    features = targets + np.random.default_rng(0).normal(0, 0.7, (600, INPUTS))
    targets[-150:] += shift
    return ModelRows(VALUES, features.astype("f4"), targets.astype("f4"))


def count_changed(rows):
    return OwnTraining(lambda: (rows, None), Terms(recipe=TABLE)).count_changed(None)


def alone(rows, evidence):
    """The mix of a device without a shared model."""
    nothing = np.zeros(rows.spec.parameters, np.float32)
    return fit_ensemble(History(rows), nothing, TABLE, evidence).mix(evidence.weights)


@pytest.mark.parametrize("sign", [1, -1])
@pytest.mark.parametrize("jitter", [0, 0.05])
def test_sorted_values_are_no_change_before_the_first_start(sign, jitter):
    assert count_changed(by_target(noisy(600, 1), sign, jitter)) == 0


@pytest.mark.parametrize(
    "rows",
    [
        joined(values(450, 1), values(150, 2, lambda x: usual_law(x) + 5)),
        joined(values(450, 1), values(150, 2, lambda x: np.full(len(x), -6), noise=0)),
        slow(3),
    ],
    ids=["level", "constant setpoint", "slow process"],
)
def test_a_true_change_before_the_first_start_is_found(rows):
    assert count_changed(rows) == pytest.approx(150, abs=3)


@pytest.mark.parametrize("sign", [1, -1])
def test_a_grown_error_of_sorted_values_spoils_no_other_answers(sign):
    rows = noisy(600, 1)
    test = noisy(1000, 2)
    evidence = Evidence(has_rows=True, change=Change(0, 200, 3.0))
    error = judged(alone(by_target(rows, sign), evidence), test).error
    assert error < 1.05 * judged(alone(rows, Evidence()), test).error


def test_the_last_class_of_a_recording_is_not_preferred():
    rows = by_target(classes(400, 1))
    nothing = np.zeros(rows.spec.parameters, np.float32)
    evidence = Evidence(has_rows=True, change=Change(0, 100, 0.5))
    assert fit_ensemble(History(rows), nothing, TABLE, evidence).models.keys() == {Kind.OWN}


def test_runs_of_all_classes_can_follow_a_change():
    rows = joined(classes(300, 1), by_target(classes(200, 2)))
    assert not is_sorted_last(History(rows), TABLE, 200)


def test_a_ramp_after_a_shuffled_history_is_no_drift():
    rows = joined(noisy(500, 1), by_target(noisy(300, 2)))
    assert is_sorted_last(History(rows), TABLE, 200)
