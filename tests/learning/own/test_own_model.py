"""A device's own model, for a given shared model and given rows."""

import attrs
import numpy as np
import pytest

from gossipfl.data.dataset import Dataset
from gossipfl.learning.models.layers import GRU, Dense
from gossipfl.learning.models.sequential import Sequential, perceptron
from gossipfl.learning.own import training
from gossipfl.learning.own.copies import Recipe, train_copy
from gossipfl.learning.own.frame import Frame
from gossipfl.learning.own.mixture import Mixture, OwnModel, layers_for
from gossipfl.learning.own.own_model import independence_of
from gossipfl.learning.own.training import FIRST_ROUND, Moment, OwnTraining, Terms
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.execution import forward
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.trainer.training import Trainer

INPUTS = 6
SETTINGS = TrainingSettings(learning_rate=0.1, batch_size=32, clip_norm=1.0)
RECIPE = Recipe(settings=SETTINGS, readings=INPUTS)
LATE = Moment(rounds=600, trust=0.0)


def model(outputs, loss, hidden=(16,)):
    return Sequential(*perceptron(hidden), Dense(outputs), shape=(INPUTS,), loss=loss)


VALUES = model(1, "squared-error")
CLASSES = model(4, "cross-entropy")
CENTRES = np.random.default_rng(5).normal(0, 1.6, (4, INPUTS))


def values(count, seed, law=lambda x: np.abs(x[:, :3]).sum(1) - 2, noise=0.1):
    rng = np.random.default_rng(seed)
    features = rng.normal(size=(count, INPUTS)).astype("f4")
    targets = law(features) + rng.normal(0, noise, count)
    return ModelRows(VALUES, features, targets[:, None].astype("f4"))


def classes(count, seed, among=(0, 1, 2, 3), spec=CLASSES):
    rng = np.random.default_rng(seed)
    targets = rng.choice(among, count)
    features = CENTRES[targets] + rng.normal(size=(count, INPUTS))
    return ModelRows(spec, features.astype("f4"), targets[:, None].astype("f4"))


def learnt(rows, recipe=RECIPE):
    """A model that a cluster with these rows could have."""
    return train_copy(rows, np.zeros(rows.spec.parameters, "f4"), 0, recipe, 1, 1e12).networks[0]


def device(rows, held, **terms):
    return OwnTraining(lambda: (rows, held), Terms(**{"recipe": RECIPE} | terms))


def own_model(rows, held, shared, now=LATE, **terms):
    own = device(rows, held, **terms)
    own.finish(shared, now)
    return own


def judged(own, shared, rows):
    parameters = own.model.parameters(rows.spec, shared)
    layers = *layers_for(rows.spec, len(parameters)), rows.spec.layers[-1]
    spec = Sequential(*layers, shape=rows.spec.shape, loss=rows.spec.loss)
    return attrs.evolve(rows, spec=spec).judge(parameters)


def test_a_device_with_another_law_falls_back_on_itself():
    def other_law(x):
        return x[:, 4] - x[:, 5]

    shared = learnt(values(3000, 0))
    rows, held, test = (values(n, seed, other_law) for seed, n in enumerate((600, 100, 1000), 1))
    own = own_model(rows, held, shared, attrs.evolve(LATE, trust=1.0))
    assert test.judge(shared).error > 1
    assert judged(own, shared, test).error < 0.12
    assert own.gain.verdict == "no gain"


def smooth(times, seed):
    """Rows of another law, whose readings change slowly."""
    features = 1.4 * np.sin(times[:, None] / np.array([70, 83, 101, 127, 149, 173]))
    noise = np.random.default_rng(seed).normal(0, 0.1, len(times))
    targets = features[:, 4] - features[:, 5] + noise
    return ModelRows(VALUES, features.astype("f4"), targets[:, None].astype("f4"))


def test_held_out_rows_count_less_between_similar_rows():
    assert independence_of(values(300, 0)) > 0.9
    assert independence_of(smooth(np.arange(300), 0)) < 0.2


def test_a_device_with_smooth_readings_falls_back_on_itself_too():
    shared = learnt(values(3000, 0))
    times = np.arange(3000)
    rows = smooth(times[times % 10 > 0], 1)
    own = own_model(rows, smooth(times[::10], 2), shared, attrs.evolve(LATE, trust=1.0))
    assert judged(own, shared, smooth(times + 0.5, 3)).error < 0.12


def test_a_device_with_few_rows_takes_the_law_of_a_large_cluster():
    shared = learnt(values(3000, 0))
    test = values(1000, 3)
    own = own_model(values(40, 1), values(40, 2), shared, attrs.evolve(LATE, trust=1.0), unit="K")
    assert judged(own, shared, test).error < 1.1 * test.judge(shared).error
    assert (own.gain.verdict, own.gain.rows, own.gain.unit) == ("gain", 40, "K")
    assert own.gain.together < own.gain.alone / 3


def test_a_shared_model_that_has_learnt_the_noise_by_heart_does_no_harm():
    rows, held, test = (values(n, seed, noise=1.5) for seed, n in enumerate((90, 10, 2000)))
    start = VALUES.initial(0)
    names = tuple("abcdef")
    table = Dataset(features=rows.features, targets=rows.targets, columns=names, source="rows")
    trainer = Trainer(VALUES, table, None, SETTINGS, seed=0)
    shared = trainer.fit(start, 0 * start, steps=9000).parameters
    own = own_model(rows, held, shared)
    assert test.judge(shared).error > 2.3
    assert judged(own, shared, test).error < 1.9


@pytest.mark.parametrize("hidden", [(16,), (), (16, 8)], ids=["joined", "linear", "deep"])
@pytest.mark.parametrize("sizes", [(400, 60), (200, 20)])
def test_classes_that_only_others_have_seen_are_still_recognised(hidden, sizes):
    spec = model(4, "cross-entropy", hidden)
    shared = learnt(classes(2000, 0, spec=spec))
    rows, held = (classes(n, seed, (0, 1), spec) for seed, n in enumerate(sizes, 1))
    own = own_model(rows, held, shared, classes=("a", "b", "c", "d"))
    unseen = classes(1000, 3, (2, 3), spec)
    assert judged(own, shared, unseen).accuracy > unseen.judge(shared).accuracy - 0.03 > 0.85
    assert own.gain.classes_from_others == ("c", "d")


def worn(count, seed, agreement):
    """The first input shows the class for all people. The others agree with it only for some."""
    rng = np.random.default_rng(seed)
    targets = rng.integers(2, size=(count, 1))
    features = (2 * targets - 1) * rng.normal(1, 0.2, (count, INPUTS))
    features[:, 1:] *= rng.choice(agreement, (count, 1))
    return ModelRows(model(2, "cross-entropy"), features.astype("f4"), targets.astype("f4"))


def test_a_device_keeps_what_a_faultless_shared_model_knows_of_other_conditions():
    shared = learnt(worn(600, 0, (1, -1)))
    own = own_model(worn(200, 1, (1,)), worn(30, 2, (1,)), shared)
    assert judged(own, shared, worn(500, 3, (-1,))).accuracy > 0.95


def loads(count, seed, among):
    """A machine that is off, idle or working. Each state draws more than the one before."""
    rng = np.random.default_rng(seed)
    targets = rng.choice(among, (count, 1))
    features = np.array([0.05, 0.4, 2.5])[targets] * rng.normal(1, 0.3, (count, INPUTS)) - 1
    return ModelRows(model(3, "cross-entropy"), features.astype("f4"), targets.astype("f4"))


@pytest.mark.parametrize("seed", range(3))
def test_a_class_of_others_is_recognised_far_beyond_a_usual_class(seed):
    shared = learnt(loads(600, seed, (0, 1, 2)))
    own = own_model(loads(270, 3, (0, 1)), loads(5, 4, (0, 1)), shared)
    assert judged(own, shared, loads(500, 5, (2,))).accuracy > 0.99
    assert judged(own, shared, loads(500, 6, (0, 1))).accuracy > 0.99


@pytest.mark.parametrize("sizes", [(400, 100, 1000), (40, 2, 1000)], ids=["many", "few"])
def test_a_class_of_others_is_lowered_if_it_raises_false_alarms(sizes):
    shared = learnt(classes(2000, 0))
    rows, held, test = (classes(n, seed, (0, 1)) for seed, n in enumerate(sizes, 1))
    shared[-1] += 12
    assert test.judge(shared).accuracy < 0.6
    assert judged(own_model(rows, held, shared), shared, test).accuracy > 0.9


@pytest.mark.parametrize("loss", ["cross-entropy", "binary", "squared-error"])
@pytest.mark.parametrize("hidden", [(8,), ()])
@pytest.mark.parametrize("weights", [(0.2, 0.5, 0.3), (0.0, 1.0, 0.0)])
def test_the_joined_model_answers_as_the_mixture_does(loss, hidden, weights):
    spec = model(4, loss, hidden)
    rng = np.random.default_rng(0)
    shared, *networks = rng.normal(size=(3, spec.parameters)).astype("f4")
    is_rare = np.array([False, True, False, False]) & (loss != "squared-error")
    rivals = np.array([[0.7, 0, 0.3]], "f4") if loss == "cross-entropy" else None
    mixture = Mixture(weights=weights, is_rare=is_rare, rivals=rivals, lead=0.7, handicap=0.4)
    own = OwnModel(tuple(networks), mixture, temperature=2.0)
    stored = OwnModel.decode(own.encode_networks(), own.encode_mixture())
    parameters = stored.parameters(spec, shared)
    wide = Sequential(*layers_for(spec, len(parameters)), Dense(4), shape=(INPUTS,), loss=loss)
    features = rng.normal(size=(20, INPUTS)).astype("f4")
    each = np.stack([forward(spec, network, features) for network in (shared, *networks)])
    expected = mixture.outputs(each) / 2
    np.testing.assert_allclose(forward(wide, parameters, features), expected, atol=1e-4)


def test_a_model_answers_the_same_at_the_scale_of_the_device():
    rows = values(50, 0)
    rows.features[:] = 0.3 * rows.features + 4
    frame = Frame.measure(rows, 3)
    parameters = VALUES.initial(1)
    expected = (forward(VALUES, parameters, rows.features) - frame.levels) / frame.deviations
    frame.standardise(rows)
    entered = frame.enter(parameters)
    np.testing.assert_allclose(forward(VALUES, entered, rows.features), expected, atol=1e-4)
    np.testing.assert_allclose(frame.leave(entered), parameters, atol=1e-5)


@pytest.mark.long
def test_a_model_that_cannot_be_joined_is_replaced_by_a_better_copy():
    spec = Sequential(GRU(8), Dense(4), shape=(3, 2), loss="cross-entropy")
    rows, held, test = (classes(n, seed, spec=spec) for seed, n in enumerate((400, 60, 500)))
    shared = spec.initial(0)
    own = own_model(rows, held, shared)
    assert len(own.model.parameters(spec, shared)) == spec.parameters
    assert judged(own, shared, test).accuracy > 0.85


def test_a_learning_rate_at_which_copies_diverge_is_lowered():
    recipe = attrs.evolve(RECIPE, settings=TrainingSettings(learning_rate=8))
    assert values(500, 1).judge(learnt(values(500, 0), recipe)).error < 0.5


def test_without_held_out_rows_the_shared_model_answers():
    assert own_model(values(100, 0), None, VALUES.initial(0), holds_out=False).model is None


def test_a_device_that_does_not_adapt_still_measures_its_gain():
    own = own_model(values(300, 0), values(100, 1), VALUES.initial(0), adapts=False)
    assert own.model is None
    assert own.gain.verdict == "worse"


def test_no_gain_is_claimed_over_a_rival_that_was_cut_short(monkeypatch):
    monkeypatch.setattr(training, "COPY_OPERATIONS", 1)
    monkeypatch.setattr(training, "ROUND_OPERATIONS", 1)
    assert own_model(values(300, 0), values(100, 1), learnt(values(3000, 2))).gain is None


@pytest.fixture
def trained(monkeypatch):
    """The operations of each copy that is trained."""
    operations = []
    train_kind = training.train_kind

    def counting(*arguments):
        copy = train_kind(*arguments)
        operations.append(copy.operations)
        return copy

    monkeypatch.setattr(training, "train_kind", counting)
    return operations


@pytest.mark.long
def test_rows_that_change_in_each_round_cost_no_more_than_the_rounds_pay(trained):
    own = device(values(100, 0), values(10, 1))
    shared = VALUES.initial(0)
    for rounds in range(1, 300):
        own.update(shared, Moment(rounds=rounds, trust=0, edition=b"%d" % rounds))
        assert bool(trained) == (rounds >= FIRST_ROUND)
    assert 8 < len(trained) < 100
    assert sum(trained[:-4]) < 1.1 * 300 * training.ROUND_OPERATIONS


def test_a_device_that_saves_power_trains_no_copy(trained):
    own = device(values(100, 0), values(10, 1))
    own.update(VALUES.initial(0), attrs.evolve(LATE, may_train=False))
    assert (trained, own.model) == ([], None)


def test_a_release_replaces_the_copies_of_the_former_shared_model():
    shared = VALUES.initial(0)
    own = own_model(values(100, 0), values(10, 1), shared)
    own.update(shared, attrs.evolve(LATE, release=1, may_train=False))
    assert own.model is None
    own.finish(shared, attrs.evolve(LATE, release=1))
    assert own.model is not None


def test_a_ruined_shared_model_ends_the_own_one():
    shared = VALUES.initial(0)
    own = own_model(values(100, 0), values(10, 1), shared)
    assert own.gain is not None
    own.update(shared * np.float32("nan"), LATE)
    assert own.model is None
    assert own.gain is None


@pytest.mark.parametrize("hidden", [(), (16,)])
@pytest.mark.parametrize("is_held_out", [False, True])
def test_an_unscaled_input_that_would_overflow_leaves_the_shared_model(hidden, is_held_out):
    spec = model(4, "cross-entropy", hidden)
    rows, held = (classes(40, seed, spec=spec) for seed in (0, 1))
    (held if is_held_out else rows).features[0, 0] = -1e30
    own = own_model(rows, held, spec.initial(0))
    assert (own.model, own.gain) == (None, None)
