"""Several models as one."""

import numpy as np
import pytest

from gossipfl.answers.combined import combine, first_of
from gossipfl.learning.models.layers import Dense, ReLU, Tanh
from tests.exports.formats.models import ABC, trained

PERCEPTRON = (Dense(5), ReLU())


def models(count: int, layers=PERCEPTRON):
    found = [trained(layers, (7,), ABC) for _ in range(count)]
    for number, model in enumerate(found):
        model.parameters[:] += np.random.default_rng(number).normal(size=model.parameters.shape)
    return found


@pytest.mark.parametrize("count", [2, 3, 4])
def test_a_combined_model_has_the_mean_outputs_of_its_parts(count):
    parts = models(count)
    rows = np.random.default_rng(0).normal(20, 5, (50, 7)).astype("f4")
    expected = np.mean([each.outputs(rows) for each in parts], 0)
    np.testing.assert_allclose(combine(parts).outputs(rows), expected, rtol=1e-4, atol=1e-4)


def test_the_first_part_can_be_taken_out_again():
    parts = models(4)
    found = first_of(combine(parts))
    assert found.manifest == parts[0].manifest
    np.testing.assert_array_equal(found.parameters, parts[0].parameters)


@pytest.mark.parametrize("layers", [PERCEPTRON, (Dense(5), Tanh()), ()])
def test_a_single_model_is_its_own_first_part(layers):
    (model,) = models(1, layers)
    assert first_of(model) is model
