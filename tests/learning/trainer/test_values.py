"""Regressions: learnt at their scale, whatever the unit, and shown in their own."""

import attrs
import numpy as np
import pytest

from gossipfl.data.dataset import Dataset
from gossipfl.data.transforms.targets import learnt_values, measure_scale
from gossipfl.errors import ConfigError
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential, perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.training import Trainer, predict


def rows(unit: float = 1.0, offset: float = 0.0, *, values: int = 1) -> Dataset:
    """Two thirds noise-free lines and a bend, in any unit."""
    rng = np.random.default_rng(0)
    features = rng.normal(size=(300, 3)).astype(np.float32)
    slopes = np.array([[2.0, -1.0], [0.5, 1.0], [0.0, 1.0]])[:, :values]
    targets = features @ slopes + np.abs(features[:, 2:]) + rng.normal(0, 0.1, (300, values))
    return Dataset(
        features=features,
        targets=(offset + unit * targets).astype(np.float32),
        columns=("a", "b", "c"),
        source="rows",
    )


def model(data: Dataset, *, scaled: bool = True, loss="squared-error") -> Sequential:
    scale = measure_scale(data.targets) if scaled else ()
    outputs = Dense(data.targets.shape[1])
    return Sequential(*perceptron((8,)), outputs, shape=(3,), loss=loss, target_scale=scale)


def trained(spec: Sequential, data: Dataset, fits: int = 60):
    trainer = Trainer(spec, data, data, TrainingSettings(clip_norm=4.0), seed=1)
    parameters = spec.initial(0)
    for _ in range(fits):
        parameters = trainer.fit(parameters, np.zeros_like(parameters)).parameters
    return trainer, parameters


@pytest.mark.parametrize("loss", ["squared-error", "huber"])
@pytest.mark.parametrize("values", [1, 2])
def test_it_equals_training_on_values_that_were_scaled_by_hand(loss, values):
    data = rows(500, 101_325, values=values)
    spec = model(data, loss=loss)
    by_hand = attrs.evolve(data, targets=learnt_values(spec.target_scale, data.targets))
    trainer, parameters = trained(spec, data)
    plain, expected = trained(model(by_hand, scaled=False, loss=loss), by_hand)
    np.testing.assert_array_equal(parameters, expected)
    found, learnt = trainer.evaluate(parameters), plain.evaluate(expected)
    means, deviations = np.array(spec.target_scale).T
    assert found.loss == learnt.loss
    np.testing.assert_allclose(found.errors, np.array(learnt.errors) * deviations, rtol=1e-6)
    shown = predict(trainer.spec, parameters, data.features)
    scaled = predict(plain.spec, expected, data.features)
    np.testing.assert_allclose(shown, scaled * deviations + means, rtol=1e-6)


@pytest.mark.parametrize(("unit", "offset"), [(1.5, 21), (1e-4, 0), (600, 101_325), (9e6, -2e8)])
def test_the_unit_does_not_matter(unit, offset):
    data = rows(unit, offset)
    trainer, parameters = trained(model(data), data)
    found = trainer.evaluate(parameters)
    assert found.error < 0.2 * data.targets.std()
    errors = predict(trainer.spec, parameters, data.features) - data.targets.astype(np.float64)
    assert found.error == pytest.approx(np.square(errors).mean() ** 0.5, rel=0.01)


def test_a_fault_among_the_values_costs_nothing():
    data = rows(1.5, 21)
    broken = attrs.evolve(data, targets=data.targets.copy())
    broken.targets[7] = 3e9
    trainer, parameters = trained(model(broken), broken)
    errors = predict(trainer.spec, parameters, data.features) - data.targets
    assert np.delete(errors, 7).std() < 0.2 * data.targets.std()


def test_values_that_never_vary_are_learnt_as_well():
    data = attrs.evolve(rows(), targets=np.full((300, 1), 21.5, np.float32))
    trainer, parameters = trained(model(data), data, 200)
    assert trainer.evaluate(parameters).error < 0.5


def test_a_scale_is_for_values_and_has_a_pair_for_each():
    for loss, scale in (("binary", ((0.0, 1.0),)), ("huber", ((0.0, 1.0),) * 2)):
        with pytest.raises(ConfigError, match="target scale"):
            Sequential(Dense(1), shape=(3,), loss=loss, target_scale=scale)
