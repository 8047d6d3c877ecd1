"""Own models and their gain are judged fairly. These claims hold for any method."""

import attrs
import numpy as np
import pytest

from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential, perceptron
from gossipfl.learning.own.comparison import compare_with_alone
from gossipfl.learning.own.copies import Copy, Recipe, train_copy
from gossipfl.learning.own.weighing import Contender, weigh
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.model_rows import ModelRows

LINE = Sequential(Dense(1), shape=(1,), loss="squared-error")


def zeros(spec: Sequential, count: int) -> ModelRows:
    """Rows whose inputs are 1 and whose targets are 0."""
    return ModelRows(spec, np.ones((count, 1), "f4"), np.zeros((count, 1), "f4"))


def constant(answer: float) -> Copy:
    """A copy of LINE with this answer for the input 1."""
    return Copy(networks=(np.full(2, answer / 2, "f4"),))


@pytest.mark.parametrize(
    ("answers", "error"),
    [((0.2, 2.0), 0.2), ((2.0, 0.2), 0.2), ((1.0, -1.4), 0.2)],
    ids=["first", "last", "mean"],
)
def test_the_gain_is_over_the_best_that_the_device_has_learnt_alone(answers, error):
    together = np.full((60, 1), 0.5, "f4")
    gain = compare_with_alone(zeros(LINE, 60), together, [*map(constant, answers)], "")
    assert gain.alone == pytest.approx(error)
    assert gain.verdict == "worse"


def test_errors_are_in_the_unit_of_the_target():
    watts = Sequential(Dense(1), shape=(1,), loss="squared-error", target_scale=((900.0, 40.0),))
    gain = compare_with_alone(zeros(watts, 60), np.full((60, 1), 0.5, "f4"), [constant(2.0)], "W")
    assert (gain.together, gain.alone, gain.unit) == (pytest.approx(20), pytest.approx(80), "W")


@pytest.mark.parametrize(
    ("loss", "targets", "error"),
    [
        ("cross-entropy", [[1], [1], [1], [0]], 0.25),
        ("binary", [[0, 1], [0, 1], [0, 1], [1, 1]], 0.125),
        ("squared-error", [[-0.5, 0.5]] * 3 + [[1.5, 2.5]], 1.0),
    ],
)
def test_the_error_is_the_share_of_wrong_answers_or_the_root_mean_square(loss, targets, error):
    spec = Sequential(Dense(2), shape=(1,), loss=loss)
    held = ModelRows(spec, np.ones((4, 1), "f4"), np.array(targets, "f4"))
    together = np.array([[-0.5, 0.5]] * 4, "f4")
    gain = compare_with_alone(held, together, [Copy(networks=(np.zeros(4, "f4"),))], "")
    assert gain.together == pytest.approx(error)


def test_no_row_is_judged_with_weights_that_it_has_helped_to_choose():
    rng = np.random.default_rng(0)
    held = attrs.evolve(zeros(LINE, 20), targets=rng.normal(size=(20, 1)).astype("f4"))
    contenders = [
        Contender(outputs=rng.normal(size=(20, 1)).astype("f4"), margin=1.0, prior=1.0)
        for _ in range(3)
    ]

    def judged(rows: ModelRows) -> np.ndarray:
        return weigh(rows, contenders, np.zeros(1, np.bool_), None, 1.0)[1]

    before = judged(held)
    for row in (0, 7, 19):
        targets = held.targets.copy()
        targets[row] += 5
        after = judged(attrs.evolve(held, targets=targets))
        assert after[row] == before[row]
        assert (after != before).any(), "the row counts for the others"


def test_a_copy_does_not_learn_noise_by_heart():
    """The network could fit these few rows exactly, and only other rows can show the harm."""
    spec = Sequential(*perceptron((64,)), Dense(1), shape=(20,), loss="squared-error")
    rng = np.random.default_rng(0)
    features = rng.normal(size=(120, 20)).astype("f4")
    noise = ModelRows(spec, features, rng.normal(size=(120, 1)).astype("f4"))
    settings = TrainingSettings(learning_rate=0.1, batch_size=32, clip_norm=1.0)
    recipe = Recipe(settings=settings, readings=20)
    copy = train_copy(noise, np.zeros(spec.parameters, "f4"), 0, recipe, 3, 1e12)
    assert noise.judge_outputs(copy.outputs(noise)).error > 0.6 * noise.targets.std()
