"""A device's own model, for a given shared model and given rows."""

import attrs
import numpy as np
import pytest

from gossipfl.learning.independence import independence_of
from gossipfl.learning.models.layers import GRU, Dense
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.own.basis import Basis
from gossipfl.learning.own.history import History
from gossipfl.learning.own.networks import train_network
from gossipfl.learning.own.own_model import OwnModel, Term, layers_for
from gossipfl.learning.own.regression import regress
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.execution import forward
from gossipfl.learning.trainer.model_rows import ModelRows
from tests.learning.own.devices import (
    CLASSES,
    INPUTS,
    RECIPE,
    SETTINGS,
    VALUES,
    classes,
    joined,
    judged,
    learnt,
    model,
    own_model,
    usual_law,
    values,
)


@pytest.fixture(scope="module")
def shared():
    """The model of a large cluster that follows the usual law."""
    return learnt(values(3000, 0))


def other_law(x):
    return x[:, 4] * x[:, 5] + x[:, 0]


def test_a_device_with_few_rows_takes_the_law_of_a_large_cluster(shared):
    test = values(1000, 3)
    assert judged(own_model(values(20, 1), shared), test).error < 1.2 * test.judge(shared).error


def test_a_level_and_a_slope_of_its_own_need_no_lone_networks(shared):
    def law(x):
        return usual_law(x) + 3 + 0.5 * x[:, 5]

    own = own_model(values(200, 1, law), shared)
    assert judged(own, values(1000, 2, law)).error < 0.16
    hidden, _ = layers_for(VALUES, len(own.vector))
    assert hidden.units < 120


def test_the_cluster_answers_in_a_range_that_the_device_has_not_met(shared):
    def law(x):
        return usual_law(x) + 0.5

    rows = values(600, 1, law)
    test = values(2000, 2, law)
    own = own_model(rows.take(np.flatnonzero(rows.features[:, 0] < -0.3)), shared)
    assert judged(own, test.take(np.flatnonzero(test.features[:, 0] > 0.5))).error < 0.2


def test_a_device_with_another_law_is_as_good_as_alone(shared):
    rows = values(600, 1, other_law)
    test = values(1000, 2, other_law)
    assert judged(own_model(rows, shared), test).error < 1.2 * test.judge(learnt(rows)).error


@pytest.mark.parametrize("size", [0.1, 20])
def test_a_device_of_another_size_is_as_good_as_alone(shared, size):
    def sized(rows):
        return ModelRows(VALUES, size * rows.features - 1, size * rows.targets - 1)

    own = own_model(sized(values(600, 1)), shared)
    assert judged(own, sized(values(1000, 2))).error < 0.16 * size


def test_a_device_with_other_classes_is_as_good_as_alone():
    def turned(rows):
        return attrs.evolve(rows, targets=(rows.targets + 1) % 4)

    rows = turned(classes(200, 1))
    test = turned(classes(1000, 2))
    own = own_model(rows, learnt(classes(2000, 0)))
    assert judged(own, test).accuracy >= test.judge(learnt(rows)).accuracy > 0.8


def test_held_out_rows_show_that_the_shared_model_has_learnt_the_others_by_heart():
    wide = model(1, "squared-error", (64,))
    rows, held, test = (
        values(count, seed, lambda x: x[:, 0], 0.05, wide)
        for seed, count in enumerate((60, 20, 1000))
    )
    nonsense = values(120, 5, lambda x: 0, 1.5, wide)
    adam = TrainingSettings(optimizer="adam", learning_rate=0.02, batch_size=64)
    shared = learnt(joined(rows, nonsense), adam)
    assert rows.judge(shared).error < 0.2 < 1 < test.judge(shared).error
    assert judged(own_model(rows, shared, held), test).error < 0.2


@pytest.mark.parametrize("recent", [8, 240])
def test_answers_follow_the_rows_since_a_change_of_the_level(shared, recent):
    def higher(x):
        return usual_law(x) + 5

    rows = joined(values(3000, 1), values(recent, 2, higher))
    test = values(500, 3, higher)
    assert judged(own_model(rows, shared, recent=recent), test).error < 0.2
    assert judged(own_model(rows, shared), test).error > 4


def test_rows_since_a_change_of_the_law_outweigh_many_older_ones(shared):
    def steeper(x):
        return usual_law(x) + 2 * x[:, 5]

    rows = joined(values(3000, 1), values(900, 2, steeper))
    assert judged(own_model(rows, shared, recent=900), values(500, 3, steeper)).error < 0.35


def test_the_order_of_time_decides_which_rows_are_recent(shared):
    def higher(x):
        return usual_law(x) + 5

    rows = joined(values(30, 2, higher), values(300, 1))
    own = own_model(rows, shared, order=np.roll(np.arange(330), -30), recent=30)
    assert judged(own, values(500, 3, higher)).error < 0.2


@pytest.mark.parametrize("hidden", [(16,), (), (16, 8)], ids=["joined", "linear", "deep"])
@pytest.mark.parametrize(("rows", "among"), [(400, (0, 1)), (20, (0, 1)), (20, (0,))])
def test_classes_that_only_others_have_seen_are_still_recognised(hidden, rows, among):
    spec = model(4, "cross-entropy", hidden)
    shared = learnt(classes(2000, 0, spec=spec))
    own = own_model(classes(rows, 1, among, spec), shared)
    unseen = classes(1000, 3, (2, 3), spec)
    assert judged(own, unseen).accuracy > unseen.judge(shared).accuracy - 0.03 > 0.85


def patients(count, ill, seed, spec):
    """The classes overlap: the best model for equal shares gets 95 % of each right."""
    rng = np.random.default_rng(seed)
    targets = (rng.permutation(count) < ill).astype("f4")[:, None]
    features = rng.normal(size=(count, INPUTS))
    features[:, :2] += (2 * targets - 1) * [1.4, 0.8]
    return ModelRows(spec, features.astype("f4"), targets)


@pytest.mark.parametrize(("hidden", "recall"), [((16,), 0.5), ((), 0.75)], ids=["joined", "linear"])
@pytest.mark.parametrize(("count", "ill"), [(40, 1), (200, 5)])
def test_a_fault_is_still_found_after_its_first_cases_are_labelled(hidden, recall, count, ill):
    spec = model(2, "cross-entropy", hidden)
    shared = learnt(patients(2000, 1000, 0, spec))
    models = [own_model(patients(count, ill, seed, spec), shared) for seed in (1, 2, 3)]
    assert np.mean([judged(own, patients(500, 500, 9, spec)).accuracy for own in models]) > recall
    assert np.mean([judged(own, patients(500, 0, 9, spec)).accuracy for own in models]) > 0.97


def test_a_label_that_only_others_have_seen_is_left_to_the_shared_model():
    spec = model(2, "binary")
    features = np.random.default_rng(0).normal(size=(2000, INPUTS)).astype("f4")
    rows = ModelRows(spec, features, (features[:, :2] > 0).astype("f4"))
    own = own_model(rows.take(np.flatnonzero(features[:300, 1] < 0)), learnt(rows))
    assert judged(own, rows).accuracy > 0.95


def loads(count, seed, among):
    """A machine that is off, idle or working. Each state draws more than the one before."""
    rng = np.random.default_rng(seed)
    targets = rng.choice(among, (count, 1))
    features = np.array([0.05, 0.4, 2.5])[targets] * rng.normal(1, 0.3, (count, INPUTS)) - 1
    return ModelRows(model(3, "cross-entropy"), features.astype("f4"), targets.astype("f4"))


@pytest.mark.parametrize("seed", range(3))
def test_a_class_of_others_is_recognised_far_beyond_a_usual_class(seed):
    own = own_model(loads(270, 3, (0, 1)), learnt(loads(600, seed, (0, 1, 2))))
    assert judged(own, loads(500, 5, (2,))).accuracy > 0.99
    assert judged(own, loads(500, 6, (0, 1))).accuracy > 0.99


def test_a_class_of_others_is_lowered_if_it_raises_many_false_alarms():
    shared = learnt(classes(2000, 0))
    test = classes(1000, 2, (0, 1))
    shared[-1] += 14
    assert test.judge(shared).accuracy < 0.6
    own = own_model(classes(400, 1, (0, 1)), shared)
    assert judged(own, test).accuracy > 0.9


def test_false_alarms_must_not_gather_in_one_small_class():
    shared = learnt(classes(2000, 0))
    shared[-1] += 14
    for counts in ((100, 900), (900, 100)):
        rows = joined(*(classes(count, 1, (each,)) for each, count in enumerate(counts)))
        is_alarm = own_model(rows, shared).outputs(rows).argmax(1) > 1
        assert max(is_alarm[rows.targets[:, 0] == each].mean() for each in (0, 1)) <= 0.06


def test_probabilities_are_calibrated_without_held_out_rows():
    too_sure = 3 * learnt(classes(2000, 0))
    own = own_model(classes(400, 1), too_sure)
    test = classes(2000, 2)
    calibrated = test.judge_outputs(own.outputs(test) / np.float32(own.temperature))
    assert calibrated.loss < 0.95 * judged(own, test).loss


@pytest.mark.long
def test_a_model_that_cannot_be_joined_is_trained_on():
    spec = Sequential(GRU(8), Dense(4), shape=(3, 2), loss="cross-entropy")
    own = own_model(classes(400, 0, spec=spec), spec.initial(0))
    assert len(own.parameters()) == spec.parameters
    assert judged(own, classes(500, 1, spec=spec)).accuracy > 0.85


@pytest.mark.parametrize("spec", [VALUES, CLASSES, model(1, "huber", ())])
@pytest.mark.parametrize("count", [4, 50])
def test_rows_that_are_all_equal_give_their_target(spec, count):
    rows = ModelRows(spec, np.ones((count, INPUTS), "f4"), np.ones((count, 1), "f4"))
    own = own_model(rows, spec.initial(0))
    assert np.isfinite(own.vector).all()
    if spec.outputs == 1:
        assert judged(own, rows).error < 1e-3


def test_an_input_that_has_never_changed_keeps_the_effect_that_the_cluster_knows(shared):
    rows = values(300, 1, lambda x: usual_law(x) - np.abs(x[:, 0]))
    rows.features[:, 0] = 0
    assert judged(own_model(rows, shared), values(500, 2)).error < 0.2


def test_a_learning_rate_at_which_a_network_diverges_is_lowered():
    rows = values(500, 0)
    assert values(500, 1).judge(learnt(rows, TrainingSettings(learning_rate=8))).error < 0.5


def test_a_network_stops_before_it_learns_noise_by_heart():
    """The network could fit these few rows exactly, and only other rows can show the harm."""
    noise = values(80, 0, lambda x: 0, 1.0, model(1, "squared-error", (64,)))
    history = History(noise)
    start = noise.spec.initial(0)
    stopped = train_network(history, start, SETTINGS, is_left_out=history.parts == 0)
    assert noise.judge(learnt(noise)).error < 0.3 < 0.7 < noise.judge(stopped.parameters).error


def test_successive_rows_that_are_alike_count_less():
    features = values(500, 0).features
    assert independence_of(features) > 0.8
    assert independence_of(features.repeat(20, axis=0)) == 0.1


@pytest.mark.parametrize("hidden", [(8,), ()])
def test_the_joined_model_answers_as_the_sum_of_its_terms(hidden):
    spec = model(3, "squared-error", hidden)
    rng = np.random.default_rng(0)
    first, second = rng.normal(size=(2, spec.parameters)).astype("f4")
    rows = ModelRows(spec, rng.normal(size=(50, INPUTS)).astype("f4"), np.zeros((50, 3), "f4"))
    basis = Basis.measure(rows.features[:20], rng.normal(size=(20, 3)), RECIPE)
    coefficients = rng.normal(size=(basis.values(rows.features).shape[1], 3))
    matrix = rng.normal(size=(3, 3))
    terms = Term.of(spec, first).times(0.3), Term.of(spec, second).times(matrix)
    vector = Term.sum([*terms, basis.term(coefficients)]).parameters(spec)
    expected = (
        0.3 * forward(spec, first, rows.features) + basis.values(rows.features) @ coefficients
    )
    expected += forward(spec, second, rows.features) @ matrix.T
    own = OwnModel(spec, vector, temperature=2.0)
    np.testing.assert_allclose(own.outputs(rows), expected, atol=1e-4)
    folded = OwnModel(spec, own.parameters())
    np.testing.assert_allclose(folded.outputs(rows), expected / 2, atol=1e-4)


@pytest.mark.parametrize("count", [12, 600], ids=["dual", "primal"])
def test_the_regression_is_the_least_squares_solution_with_two_free_levels(count):
    rng = np.random.default_rng(0)
    functions = rng.normal(size=(count, 20)).astype("f4")
    targets = rng.normal(size=(count, 2))
    weights = rng.uniform(0.1, 1, count)
    is_old = np.arange(count) < count // 3
    found = regress(functions, targets, weights, is_old, [0.5, 3.0])
    roots = np.sqrt(weights)[:, None]
    design = np.vstack([roots * np.c_[functions, ~is_old, is_old], 3**0.5 * np.eye(20, 22)])
    exact = np.linalg.lstsq(design, np.vstack([roots * targets, np.zeros((20, 2))]))[0]
    np.testing.assert_allclose(found.coefficients[1], exact[:20], atol=1e-5)
    np.testing.assert_allclose(found.offsets[1], exact[20], atol=1e-5)
