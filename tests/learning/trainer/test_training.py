"""The trainer learns each kind of target, with every optimizer."""

import threading
from unittest.mock import Mock

import attrs
import numpy as np
import pytest

from gossipfl.data.dataset import Dataset
from gossipfl.errors import ConfigError, DataError
from gossipfl.kernels.toolchain import native
from gossipfl.learning.learner import Learner
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential, perceptron
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.trainer.training import Trainer, TrainingSettings, predict, warm
from tests.learning.trainers import OPTIMIZERS, SPEC, blobs, plane, run, trainer

VALUES = Sequential(Dense(2), shape=(4,), loss="squared-error")


@pytest.mark.parametrize("settings", OPTIMIZERS)
def test_learns_classes(settings):
    learner: Learner = trainer(settings)
    start = SPEC.initial(0)
    before = learner.evaluate(start)
    after = learner.evaluate(run(learner, start, 40))
    assert after.loss < before.loss / 2
    assert after.accuracy == pytest.approx(1.0, abs=0.02)
    assert (after.error, after.samples) == (None, 120)


def test_learns_values():
    learner = trainer(spec=VALUES, data=plane())
    found = run(learner, VALUES.initial(0), 60)
    after = learner.evaluate(found)
    assert after.error == pytest.approx(0, abs=0.05)
    assert after.accuracy is None
    assert after.loss == pytest.approx(after.error**2)
    np.testing.assert_allclose(
        predict(learner.spec, found, plane().features), plane().targets, atol=0.2
    )


def test_learns_two_classes_with_one_logit():
    data = blobs()
    data = attrs.evolve(data, targets=(data.targets == 1).astype(np.int64))
    spec = Sequential(*perceptron((8,)), Dense(1), shape=(4,), loss="binary")
    learner = trainer(spec=spec, data=data)
    after = learner.evaluate(run(learner, spec.initial(0), 40))
    assert after.accuracy == pytest.approx(1.0, abs=0.02)
    with pytest.raises(DataError, match="fewer than here"):
        trainer(spec=spec)
    with pytest.raises(DataError, match="0 and 1"):
        trainer(spec=two_logits(), data=plane())


def two_logits():
    return Sequential(Dense(2), shape=(4,), loss="binary")


def test_learns_labels_that_are_not_exclusive():
    data = plane()
    data = attrs.evolve(data, targets=(data.targets > 1).astype(np.float32))
    learner = trainer(spec=two_logits(), data=data)
    after = learner.evaluate(run(learner, two_logits().initial(0), 60))
    assert after.accuracy > 0.95
    assert after.error is None


def test_huber_is_not_drawn_away_by_outliers():
    data = plane()
    data.targets[::10] += 30
    errors = {}
    for loss in ("huber", "squared-error"):
        spec = Sequential(Dense(2), shape=(4,), loss=loss)
        learner = trainer(TrainingSettings(learning_rate=0.05), spec=spec, data=data)
        found = predict(learner.spec, run(learner, spec.initial(0), 200), data.features)
        errors[loss] = np.abs(found - plane().targets).mean()
    assert errors["huber"] < errors["squared-error"] / 4


def test_class_weights_lift_a_rare_class():
    """Two clouds that overlap, one with a tenth of the rows."""
    rng = np.random.default_rng(0)
    classes = (np.arange(400) % 10 == 0).astype(np.int64)
    features = (rng.normal(0, 1, (400, 4)) + classes[:, None]).astype(np.float32)
    data = Dataset(features=features, targets=classes, columns=tuple("abcd"), source="rare")
    spec = Sequential(Dense(2), shape=(4,), loss="cross-entropy")
    recall = {}
    for weights in ((), (1.0, 9.0)):
        learner = trainer(TrainingSettings(class_weights=weights), spec=spec, data=data)
        found = predict(learner.spec, run(learner, spec.initial(0), 100), features)
        recall[weights] = (found.argmax(1)[classes == 1] == 1).mean()
        assert learner.samples == (144 if weights else 400)  # 360 rows at 0.2, 40 at 1.8
    assert recall[1.0, 9.0] > recall[()] + 0.2


def test_newest_rows_overrule_older_ones_with_other_answers():
    """The same readings have had another name in the last tenth of the time."""
    data = blobs(rows=600)
    data.targets[540:] = (data.targets[540:] + 1) % 3
    found = {}
    for newest in (0, 60):
        learner = Trainer(SPEC, data, None, TrainingSettings(), seed=0, newest=newest)
        outputs = predict(learner.spec, run(learner, SPEC.initial(0), 100), data.features)
        found[newest] = float((outputs.argmax(1) == data.targets)[540:].mean())
    assert found[0] == 0
    assert found[60] > 0.8


@pytest.mark.parametrize("weights", [(1.0, 2.0), (1.0, 2.0, 3.0, 4.0)])
def test_class_weights_have_to_suit_the_model(weights):
    with pytest.raises(ConfigError, match="one for each of the 3 classes"):
        trainer(TrainingSettings(class_weights=weights))
    with pytest.raises(ConfigError, match="for the loss cross-entropy"):
        trainer(TrainingSettings(class_weights=weights), spec=VALUES, data=plane())


def test_no_validation_rows_weigh_nothing():
    learner = Trainer(SPEC, blobs(), None, TrainingSettings(), seed=0)
    found = learner.evaluate(SPEC.initial(0))
    assert (found.loss, found.accuracy, found.error, found.samples) == (0.0, None, None, 0)


def test_sizes():
    learner = trainer(TrainingSettings(learning_rate=0.2, local_steps=7))
    assert (learner.samples, learner.size) == (120, SPEC.parameters)
    assert learner.step_size == pytest.approx(1.4)


def test_fit_mutates_nothing():
    learner, start = trainer(), SPEC.initial(0)
    correction = np.ones_like(start)
    data = blobs()
    found = learner.fit(start, correction)
    np.testing.assert_array_equal(start, SPEC.initial(0))
    np.testing.assert_array_equal(correction, 1)
    np.testing.assert_array_equal(data.features, blobs().features)
    assert not np.shares_memory(found.parameters, start)
    assert found.steps == 5
    kept = found.parameters.copy()
    learner.fit(start, correction)
    np.testing.assert_array_equal(found.parameters, kept)


def test_fit_runs_beside_the_event_loop():
    """Two trainers in two threads agree with one after the other."""
    settings = TrainingSettings(local_steps=50)
    found = {}

    def work(seed):
        found[seed] = run(trainer(settings, seed=seed), SPEC.initial(0), 10)

    threads = [threading.Thread(target=work, args=(seed,)) for seed in (1, 2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    for seed in (1, 2):
        expected = run(trainer(settings, seed=seed), SPEC.initial(0), 10)
        np.testing.assert_array_equal(found[seed], expected)


def test_one_compilation_serves_every_architecture(monkeypatch):
    """Nothing that a trainer of perceptrons does after `warm` compiles or loads a kernel."""
    warm()
    for settings in OPTIMIZERS:
        trainer(settings)
    monkeypatch.setattr(native, "load", load := Mock())
    for settings in OPTIMIZERS:
        learner = trainer(settings)
        learner.evaluate(run(learner, SPEC.initial(0), 1))
    other = trainer(spec=VALUES, data=plane())
    other.evaluate(run(other, VALUES.initial(0), 1))
    load.assert_not_called()


def test_a_model_can_be_judged_while_a_thread_replaces_the_rows_by_fewer(monkeypatch):
    learner, losses, usual = trainer(), [], ModelRows.constant_loss

    def interrupted(rows):
        losses.append(learner.relative_loss(SPEC.initial(0)))
        return usual(rows)

    monkeypatch.setattr(ModelRows, "constant_loss", interrupted)
    learner.replace_rows(blobs().take(np.arange(30)), None)
    assert losses
    assert np.isfinite(losses).all()
