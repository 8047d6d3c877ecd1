"""An own model keeps only the hidden units that change its answers, here or elsewhere."""

import attrs
import numpy as np
import pytest

from gossipfl.learning.own.history import History
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.pruning import prune
from gossipfl.learning.own.training import Moment, OwnTraining, Terms
from tests.learning.own.devices import judged
from tests.learning.own.test_tables import TABLE, classes, own_model, straight, values


def alone(rows):
    return own_model(rows, np.zeros(rows.spec.parameters, np.float32))


def test_a_device_answers_a_straight_law_with_a_small_model():
    rows = values(400, 0, straight)
    training = OwnTraining(lambda: (rows, None), Terms(recipe=TABLE))
    nothing = np.zeros(rows.spec.parameters, np.float32)
    training.finish(nothing, Moment(rounds=1, has_shared=False, has_company=False))
    assert len(alone(rows).term.biases) == 96
    assert len(training.model.vector) < rows.spec.parameters
    assert judged(training.model, values(1000, 1, straight)).error < 0.11


@pytest.mark.parametrize("law", [straight, lambda x: x[:, 0] * x[:, 1]])
def test_the_error_stays(law):
    rows = values(400, 0, law)
    whole = alone(rows)
    pruned = prune(whole, History(rows), TABLE, None)
    later = values(1000, 1, law)
    assert judged(pruned, later).error == pytest.approx(judged(whole, later).error, rel=0.02)


def test_the_classes_stay():
    rows = classes(400, 0)
    whole = alone(rows)
    pruned = prune(whole, History(rows), TABLE, None)
    later = classes(2000, 1)
    assert len(pruned.vector) < len(whole.vector)
    assert np.mean(pruned.outputs(later).argmax(1) != whole.outputs(later).argmax(1)) < 0.003


def test_a_unit_that_no_own_row_reaches_stays():
    rows = values(1000, 0, straight)
    rows = rows.take(np.flatnonzero(rows.features[:, :2].sum(1) < 0))
    whole = alone(rows)
    weights = np.zeros((1, rows.spec.inputs), np.float32)
    weights[0, :2] = 1
    flat = whole.term.times(0.0)
    taught = attrs.evolve(flat, weights=weights, biases=np.float32([-1]), heads=np.ones((1, 1)))
    term = Term.sum([whole.term, taught])
    whole = attrs.evolve(whole, vector=term.parameters(rows.spec), term=term)
    pruned = prune(whole, History(rows), TABLE, None)
    elsewhere = values(1000, 1, straight)
    assert len(pruned.vector) < len(whole.vector) / 2
    assert pruned.outputs(elsewhere) == pytest.approx(whole.outputs(elsewhere), abs=0.2)
