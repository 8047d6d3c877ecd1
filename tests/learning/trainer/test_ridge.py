import attrs
import numpy as np
import pytest

import gossipfl
from gossipfl.cluster.releases.settings import change_settings
from gossipfl.data.dataset import Dataset
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.errors import ConfigError
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.training import Trainer, TrainingDiverged, predict
from gossipfl.tasks.draft_options import read_specs
from gossipfl.tasks.manifests import make_manifest

RIDGE = TrainingSettings(optimizer="ridge", batch_size=64, local_steps=1, weight_decay=0.2)


def trainer_of(features, targets, settings=RIDGE):
    features = np.ascontiguousarray(features, np.float32)
    names = tuple(map(str, range(features.shape[1])))
    rows = Dataset(features=features, targets=targets, columns=names, source="test")
    is_classes = targets.ndim == 1
    outputs = int(targets.max()) + 1 if is_classes else targets.shape[1]
    loss = "cross-entropy" if is_classes else "squared-error"
    spec = Sequential(Dense(outputs), shape=(features.shape[1],), loss=loss)
    return Trainer(spec, rows, rows, settings, seed=0)


def masked_classes(count, seed):
    """The class is in a weak direction, below 30 strong ones that all features share."""
    rng, fixed = np.random.default_rng(seed), np.random.default_rng(0)
    labels = np.arange(count) % 3
    nuisance = rng.normal(size=(count, 30)) @ fixed.normal(size=(30, 300))
    weak = 0.5 * fixed.normal(size=(3, 300))[labels] + rng.normal(size=(count, 300))
    return (nuisance + weak).astype(np.float32), labels


def test_a_step_is_the_minimum_of_its_objective():
    rng = np.random.default_rng(1)
    features, values = rng.normal(size=(20, 50)), rng.normal(size=(20, 2)).astype(np.float32)
    start, correction = rng.normal(size=(2, 102)).astype(np.float32)
    reached = trainer_of(features, values).fit(start, correction).parameters
    errors = (features @ reached[:100].reshape(2, 50).T + reached[100:] - values) / 20
    slope = np.concatenate([(errors.T @ features).ravel(), errors.sum(0)]) + 0.2 * reached
    np.testing.assert_allclose(reached, start + 0.1 * (correction - slope), atol=1e-3)


def test_equal_rows_and_the_largest_rate_give_a_finite_step():
    settings = attrs.evolve(RIDGE, learning_rate=10, weight_decay=0.0)
    trainer = trainer_of(np.full((64, 2000), 1e4), np.arange(64) % 2, settings)
    zeros = np.zeros(trainer.size, np.float32)
    # The least loss is 0.69. Rounding in the products adds 0.04 with 512-bit vectors.
    assert trainer.evaluate(trainer.fit(zeros, zeros).parameters).loss < 0.8


def test_rows_that_overflow_count_as_divergence():
    trainer = trainer_of(np.full((4, 3), 1e30), np.arange(4) % 2)
    with pytest.raises(TrainingDiverged):
        trainer.fit(*np.zeros((2, trainer.size), np.float32))


@pytest.mark.parametrize("count", [40, 900])
def test_the_penalty_follows_the_noise(count):
    rng = np.random.default_rng(2)
    features, other = rng.normal(size=(2, count, 100)).astype(np.float32)
    features[:, :50], other[:, :50] = features[:, :1], other[:, :1]
    clean, noise = 3 + features[:, :1], rng.normal(size=(count, 1)).astype(np.float32)
    trainer = trainer_of(features, clean)
    assert np.abs(predict(trainer.spec, trainer.solved(), other) - 3 - other[:, :1]).mean() < 0.1
    trainer = trainer_of(features, noise)
    assert predict(trainer.spec, trainer.solved(), other).std() < 0.3


def test_few_rows_find_one_useful_feature_among_many():
    rng, labels = np.random.default_rng(3), np.arange(424) % 2
    features = rng.normal(size=(424, 200)).astype(np.float32)
    features[:, 0] = 2 * labels - 1 + 0.2 * features[:, 0]
    trainer = trainer_of(features[:24], labels[:24])
    answers = predict(trainer.spec, trainer.solved(), features[24:]).argmax(1)
    assert (answers == labels[24:]).mean() > 0.85


def test_class_weights_move_the_border():
    features, labels = np.zeros((30, 2)), (np.arange(30) < 10).astype(np.int64)
    for weights, answer in (((), 0), ((1, 5), 1)):
        trainer = trainer_of(features, labels, attrs.evolve(RIDGE, class_weights=weights))
        zeros = np.zeros(trainer.size, np.float32)
        for parameters in (trainer.solved(), trainer.fit(zeros, zeros).parameters):
            assert (
                predict(trainer.spec, parameters, np.zeros((1, 2), np.float32)).argmax() == answer
            )


@pytest.mark.long
def test_a_mesh_comes_near_ridge_regression_in_one_place():
    rows, test = masked_classes(240, 1), masked_classes(600, 2)
    options = {"linear": True, "optimizer": "ridge", "batch_size": 64, "local_steps": 1}
    one_place = gossipfl.train(rows, linear=True, optimizer="ridge").evaluate(test).score
    mesh = gossipfl.simulate(rows, nodes=4, **options).models[0].evaluate(test).score
    assert one_place > 0.95
    assert mesh > one_place - 0.05


def test_ridge_with_a_hidden_layer_is_refused():
    with pytest.raises(ConfigError, match="add linear"):
        gossipfl.train(masked_classes(30, 1), optimizer="ridge")


def waves(targets):
    noise = np.random.default_rng(4).normal(size=(len(targets), 64))
    return (np.sin(np.outer(0.3 + 0.1 * targets, np.arange(64))) + noise)[..., None], targets


@pytest.mark.long
def test_train_does_not_ignore_the_settings_of_steps():
    rows = waves(np.arange(40) % 2)
    solved, weak, strong = (
        gossipfl.train(rows, **options).probabilities(rows[0])
        for options in ({}, {"weight_decay": 0.01}, {"weight_decay": 1.0})
    )
    assert not np.allclose(weak, solved)
    assert not np.allclose(weak, strong)


def training_for(targets, **options):
    like = Arrays(source="test", examples=waves(targets)[0], targets=targets)
    return make_manifest("test", read_specs(options)[0], like=like).training


def test_values_behind_the_small_form_get_steps_that_do_not_diverge():
    values = np.linspace(0, 1, 40)
    ridge = training_for(values, front_end="small")
    assert ridge.is_implicit
    descent = training_for(values, front_end="small", optimizer="sgd")
    assert descent.learning_rate < ridge.learning_rate / 5
    assert not training_for(np.arange(40) % 2, front_end="small").is_implicit


def test_ridge_takes_no_batch_that_would_fill_the_memory():
    with pytest.raises(ConfigError, match="at most 1024"):
        change_settings(RIDGE, {"batch_size": 4096})
    assert not training_for(np.arange(40) % 2, batch_size=4096).is_implicit


def test_microcontrollers_get_gradient_steps():
    assert RIDGE.explicit().optimizer == "sgd"
    assert RIDGE.explicit().learning_rate == RIDGE.learning_rate
