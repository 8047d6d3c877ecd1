"""A table's own model is as good as its device alone, whatever the shared model has learnt."""

import attrs
import numpy as np
import pytest

from gossipfl.data.transforms.pieces import Pieces, even_knots
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential, perceptron
from gossipfl.learning.own import fitting
from gossipfl.learning.own.choice import candidates_for
from gossipfl.learning.own.history import PARTS, History
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.regression import robust_weights
from gossipfl.learning.own.training import Moment, OwnTraining, Terms
from gossipfl.learning.own.twin import fit_twin
from gossipfl.learning.own.unmet.keeping import Elsewhere
from gossipfl.learning.trainer.model_rows import ModelRows
from tests.learning.own import devices
from tests.learning.own.devices import INPUTS, RECIPE, joined, judged, learnt

PIECES = Pieces((even_knots(8),) * INPUTS)
TABLE = attrs.evolve(RECIPE, table=PIECES, pieces=tuple(PIECES.columns.tolist()))
SLOPES = np.arange(1, 7) / 10


def table(rows: ModelRows) -> ModelRows:
    layers = *perceptron((32,)), Dense(rows.spec.outputs)
    spec = Sequential(*layers, shape=(PIECES.inputs(INPUTS),), loss=rows.spec.loss)
    return ModelRows(spec, PIECES.transform(rows.features), rows.targets)


def values(*arguments, **options) -> ModelRows:
    return table(devices.values(*arguments, **options))


def classes(*arguments) -> ModelRows:
    return table(devices.classes(*arguments))


def straight(x):
    return x @ SLOPES


def own_model(rows, shared, held=None, **elsewhere):
    return fitting.fit_own(History(rows, held), shared, TABLE, elsewhere=Elsewhere(**elsewhere))


def test_a_lone_device_with_40_rows_takes_the_line():
    errors = []
    for seed in range(4):
        rows = values(36, seed, straight)
        own = own_model(rows, learnt(rows), values(4, 10 + seed, straight), has_company=False)
        errors.append(judged(own, values(500, 20, straight)).error)
    assert np.mean(errors) < 0.125


@pytest.mark.parametrize(("rows", "most"), [(100, 1), (3000, 0.5)])
def test_a_private_model_counts_half_beside_many_rows(rows, most):
    spec = values(1, 0).spec
    private = attrs.evolve(TABLE, has_noised_summaries=True)
    assert candidates_for(spec, TABLE, rows=rows).factors[:, 0].max() == 1
    assert candidates_for(spec, private, rows=rows).factors[:, 0].max() == most


def test_a_private_model_teaches_an_unmet_bend_but_blurs_no_known_line():
    private = attrs.evolve(TABLE, has_noised_summaries=True)

    def error_beyond(law, taught_law):
        every = values(3000, 0, law)
        met = every.take(np.flatnonzero(every.features[:, 0] < -0.3)[:400])
        unmet = every.take(np.flatnonzero(every.features[:, 0] > 0.7))
        shared = learnt(values(3000, 1, taught_law))
        elsewhere = Elsewhere(unmet.take(slice(200)))
        own = fitting.fit_own(History(met), shared, private, elsewhere=elsewhere)
        return judged(own, unmet).error

    def bent(x):
        return 3 * np.abs(x[:, 0])

    def coarse(x):
        return 3 * x[:, 0] - x[:, 0].clip(0) + x[:, 1] * x[:, 2] / 4

    assert error_beyond(bent, bent) < 2
    assert error_beyond(lambda x: 3 * x[:, 0], coarse) < 0.2


def test_a_lone_device_builds_on_a_released_model():
    rows = values(12, 1, straight)
    own = OwnTraining(lambda: (rows, None), Terms(recipe=TABLE))
    shared = learnt(values(3000, 0, straight))
    for release in (0, 1):
        own.finish(shared, Moment(rounds=100, has_company=False, release=release))
        assert own.model.uses_shared == bool(release)


@pytest.mark.parametrize("law", [lambda x: -straight(x), lambda x: 0], ids=["opposite", "random"])
def test_drawn_rows_of_another_law_do_not_bend_the_own_one(law):
    rows = values(40, 0, straight)
    shared = learnt(joined(rows, values(800, 1, law, 1.0)))
    own = own_model(rows, shared, drawn=values(300, 2, law))
    assert judged(own, values(500, 3, straight)).error < 0.125


def test_a_column_that_has_only_jittered_ruins_no_answer_when_it_moves():
    rows = devices.values(300, 1)
    rows.features[:, 5] /= 1000
    assert judged(own_model(table(rows), learnt(values(3000, 0))), values(500, 2)).error < 1


def test_a_device_still_takes_the_range_that_only_others_have_met():
    every = values(3000, 0)
    met = every.take(np.flatnonzero(every.features[:, 0] < -0.3)[:200])
    unmet = every.take(np.flatnonzero(every.features[:, 0] > 0.7))
    own = own_model(met, learnt(every), drawn=unmet.take(slice(200)))
    assert judged(own, unmet).error < 0.25 < 1 < judged(fit_twin(History(met), TABLE), unmet).error


@pytest.mark.parametrize("size", [1, 10], ids=["untrained", "noise"])
def test_a_shared_model_that_knows_nothing_teaches_no_class(size):
    rows = classes(300, 0, (0, 1))
    test = classes(500, 1, (0, 1))
    alone = fit_twin(History(rows), TABLE).model
    for seed in range(8):
        shared = size * rows.spec.initial(seed)
        elsewhere = Elsewhere(classes(200, 2, (2, 3)), has_gaps=True)
        own = fitting.fit_own(History(rows), shared, TABLE, lone=alone.lone, elsewhere=elsewhere)
        assert judged(own, test).accuracy > judged(alone, test).accuracy - 0.02


@pytest.mark.parametrize("size", [0.1, 1, 10])
def test_a_shared_model_that_knows_nothing_teaches_no_value(size):
    rows = values(30, 0, straight, 0.5)
    far = devices.values(200, 1, lambda x: np.abs(x[:, 0]))
    far.features[:, 5] += 12
    drawn = table(far)
    alone = fit_twin(History(rows), TABLE).model
    for seed in range(4):
        own = own_model(rows, size * rows.spec.initial(seed), drawn=drawn)
        assert own.outputs(drawn) == pytest.approx(alone.outputs(drawn), abs=0.01)
        assert not own.uses_shared


def test_rows_that_are_only_noise_do_not_reject_the_shared_model():
    shared = learnt(values(2000, 0, lambda x: 0))
    assert all(own_model(values(100, seed, lambda x: 0), shared).uses_shared for seed in (1, 2, 3))


@pytest.mark.parametrize("count", [5, 150], ids=["rare", "usual"])
def test_a_class_that_the_shared_model_lacks_stays_beside_those_of_others(count):
    spec = classes(1, 0).spec
    term = Term.of(spec, learnt(classes(1500, 0, (1, 2, 3))))
    mixing = np.eye(4)
    mixing[0] = 0, 1 / 3, 1 / 3, 1 / 3
    term = term.times(mixing).plus(np.array([-4, 0, 0, 0]))
    parts = term.weights, term.biases, term.heads, term.offsets
    shared = np.concatenate([part.ravel() for part in parts], dtype="f4")
    rows = joined(classes(300, 1, (1, 2)), classes(count, 2, (0,)))
    own = own_model(rows, shared, drawn=classes(200, 3, (3,)))
    assert judged(own, classes(300, 4, (3,))).accuracy > 0.5
    assert judged(own, classes(300, 5, (0,))).accuracy > 0.2


@pytest.mark.parametrize("has_company", [False, True])
def test_without_a_shared_model_the_twin_answers(has_company):
    rows = values(300, 0), values(30, 1)
    own = OwnTraining(lambda: rows, Terms(recipe=TABLE))
    nothing = np.zeros(rows[0].spec.parameters, "f4")
    for rounds in (0, 5000):
        own.update(nothing, Moment(rounds=rounds, has_shared=False, has_company=has_company))
        assert own.fits == 1
    assert judged(own.model, values(500, 2)).error < 0.3
    assert not own.model.uses_shared
    assert own.twin.model is own.model
    np.testing.assert_array_equal(*own.held_outputs)


def test_a_new_habit_does_not_stop_the_network_that_it_judges():
    def bent(x):
        return np.tanh(3 * x[:, 0] + x[:, 1])

    later = values(500, 9, bent, 0.02)

    def error_of_last(rows):
        network = own_model(rows, np.zeros(rows.spec.parameters, "f4")).lone[-1]
        return np.std(network.outputs(later.features) - later.targets)

    ratios = []
    for seed in range(4):
        rows = values(400, seed, bent, 0.02)
        before = error_of_last(rows)
        rows.targets[(np.arange(400) >= 300) & (rows.features[:, 0] > 0.8)] -= 2
        ratios.append(error_of_last(rows) / before)
    assert np.mean(ratios) < 1.2


def test_during_the_quick_start_only_twice_the_rows_are_worth_a_second_fit():
    rows = [values(100, 0), None]
    own = OwnTraining(lambda: tuple(rows), Terms(recipe=TABLE))
    shared = learnt(values(3000, 1))
    for rounds in range(0, 250, 10):
        own.update(shared * rounds / 250, Moment(rounds=rounds, is_starting=True))
    assert own.fits == 1
    rows[0] = values(200, 0)
    own.update(shared / 2, Moment(rounds=245, is_starting=True))
    assert own.fits == 2
    own.update(shared, Moment(rounds=400))
    assert own.fits == 3


def test_the_first_own_model_does_not_wait_and_trains_its_networks_once(monkeypatch):
    trained = []
    train = fitting.train_lone_networks

    def counting(*arguments):
        trained.append(train(*arguments))
        return trained[-1]

    monkeypatch.setattr(fitting, "train_lone_networks", counting)
    rows = values(300, 0)
    own = OwnTraining(lambda: (rows, None), Terms(recipe=TABLE))
    for rounds, has_company in enumerate((False, True)):
        own.update(rows.spec.initial(0), Moment(rounds=rounds, has_company=has_company))
        assert judged(own.model, values(500, 1)).error < 0.3
        assert (own.twin is not None) == has_company
    assert [len(networks) for networks, _ in trained] == [PARTS]


@pytest.mark.parametrize(("stretch", "weight"), [(slice(-100, None), 1), (slice(100, 200), 0)])
def test_lessons_that_agree_are_no_outliers_unless_later_ones_contradict_them(stretch, weight):
    rows = devices.values(600, 0, lambda x: 0)
    rows.features[:, 0] = np.arange(600) % 5 == 3
    changed = np.arange(600)[stretch][3::5]
    rows.targets[changed] += 3
    nothing = np.zeros((600, 1))
    weights = robust_weights(
        rows.features, rows.targets, nothing, np.ones(600), np.zeros(600, bool), has_habits=True
    )
    assert weights[changed[:-2]] == pytest.approx(weight, abs=0.1)


def narrowed(rows: ModelRows, column: int, span: float) -> ModelRows:
    features = rows.features.copy()
    features[:, column] = 1.5 + span * features[:, column]
    return table(attrs.evolve(rows, features=features))


def sides(count: int, seed: int) -> ModelRows:
    """The first input decides the class, and the last one is noise."""
    rows = devices.values(count, seed, lambda x: x[:, 0], 0.3, devices.model(2, "cross-entropy"))
    return attrs.evolve(rows, targets=(rows.targets > 0).astype("f4"))


@pytest.mark.parametrize("span", [2e-2, 1e-3, 2e-4, 1e-6])
def test_noise_that_hardly_moves_decides_no_class_once_it_moves_as_on_other_devices(span):
    shared = learnt(table(sides(2000, 0)))
    for seed in 1, 2, 3:
        own = own_model(narrowed(sides(200, seed), -1, span), shared, has_company=False)
        assert judged(own, table(sides(500, 9))).accuracy > 0.8


@pytest.mark.parametrize("episodes", [6, 24])
def test_a_slow_drift_that_hardly_moves_decides_no_class_although_classes_last(episodes):
    shared = learnt(table(sides(2000, 0)))
    for seed in 1, 2, 3:
        rng = np.random.default_rng(seed)
        rows = sides(240, seed)
        by_class = np.argsort(rows.targets[:, 0], kind="stable").reshape(episodes, -1)
        rows = rows.take(rng.permutation(by_class).ravel())
        rows.features[:, -1] = np.cumsum(rng.normal(0, 0.2, len(rows)))
        own = own_model(narrowed(rows, -1, 1e-3), shared, has_company=False)
        assert judged(own, table(sides(500, 9))).accuracy > 0.8


@pytest.mark.parametrize("span", [2e-2, 1e-3])
def test_a_column_that_hardly_moves_still_decides_the_classes_that_follow_it(span):
    rows = narrowed(sides(60, 1), 0, span)
    own = own_model(rows, np.zeros_like(rows.spec.initial(0)), has_company=False)
    assert judged(own, narrowed(sides(500, 9), 0, span)).accuracy > 0.8
