"""Later rows decide among the candidates of a device, and their mix is one ordinary model."""

import attrs
import numpy as np
import pytest

from gossipfl.data.transforms.pieces import Pieces
from gossipfl.learning.answers.record import Record
from gossipfl.learning.answers.scoring import Scorer
from gossipfl.learning.own.ensemble import Change, Evidence, find_offset, fit_ensemble
from gossipfl.learning.own.history import History
from gossipfl.learning.own.own_model import OwnModel, Term
from gossipfl.learning.own.regression import robust_weights
from gossipfl.learning.own.training import Moment, OwnTraining, Terms
from gossipfl.learning.own.twin import fit_twin
from gossipfl.learning.own.unmet.keeping import Elsewhere
from gossipfl.learning.own.weights import EXPERTS, PRIOR, PRIOR_FOR_VALUES, Kind, Weights
from tests.learning.own.devices import (
    CLASSES,
    INPUTS,
    RECIPE,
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

TABLE = attrs.evolve(RECIPE, table=Pieces(((),) * INPUTS))


@pytest.fixture(scope="module")
def shared():
    return learnt(values(3000, 0))


def higher(x):
    return usual_law(x) + 5


def weigh(weights, candidates, rows):
    record = Record(Scorer(rows.spec))
    best = min(candidates, key=lambda outputs: rows.judge_outputs(outputs).loss)
    record.add(np.zeros(len(rows)), rows.targets, best, best, len(rows))
    record.weigh(weights, rows.targets, candidates)


def only(*kinds):
    weights = Weights()
    weights.update(np.tile(1 - EXPERTS[:, kinds].prod(1, keepdims=True), 2000), 1)
    return weights


def test_before_any_new_row_the_own_model_answers_classes():
    assert Weights.first(CLASSES).of_kinds[Kind.OWN] == 1


def test_the_twin_has_a_part_in_the_first_values():
    rows = values(60, 1)
    own = OwnTraining(lambda: (rows, None), Terms(recipe=TABLE))
    own.finish(learnt(values(2000, 0)), Moment(rounds=100))
    shares = own.ensemble.shares(own.weights)
    assert shares == pytest.approx({Kind.OWN: 0.76, Kind.TWIN: 0.24}, abs=0.01)


@pytest.mark.parametrize("hidden", [(16,), (16, 8)], ids=["joined", "deep"])
def test_a_change_is_followed_at_once_and_dropped_when_it_has_passed(hidden):
    spec = model(1, "squared-error", hidden)
    rows = joined(values(1500, 1, spec=spec), values(400, 2, higher, spec=spec))
    evidence = Evidence(change=Change(0, 400, 25.0))
    ensemble = fit_ensemble(History(rows), learnt(values(3000, 0, spec=spec)), RECIPE, evidence)
    assert ensemble.shares(evidence.weights) == {Kind.CHANGED: 1}
    usual = values(24, 3, spec=spec)
    weigh(evidence.weights, ensemble.outputs(usual), usual)
    assert judged(ensemble.mix(evidence.weights), values(500, 4, spec=spec)).error < 0.3


def test_one_candidate_keeps_the_law_from_before_a_long_disturbance(shared):
    rows = joined(values(600, 1), values(200, 2, lambda x: 1.8 * usual_law(x) + 3))
    evidence = Evidence(change=Change(0, 200, 10.0))
    ensemble = fit_ensemble(History(rows), shared, TABLE, evidence)
    assert ensemble.shares(evidence.weights).keys() == {Kind.CHANGED}
    test = values(500, 4)
    assert judged(ensemble.models[Kind.OWN], test).error > 0.5
    assert judged(ensemble.models[Kind.PASSED], test).error < 0.2


def test_rows_that_are_only_noisier_change_no_weight(shared):
    evidence = Evidence(change=Change(0, 48, 1.0))
    rows = joined(values(500, 1), values(48, 2, noise=1))
    ensemble = fit_ensemble(History(rows), shared, TABLE, evidence)
    assert ensemble.shares(evidence.weights) == {Kind.OWN: 1}


@pytest.mark.parametrize(("of_twin", "least", "most"), [(0.2, 0.9, 1), (1, 0.4, 0.6), (4, 0, 0)])
def test_the_twin_gets_the_weight_that_its_errors_earn(of_twin, least, most):
    rng = np.random.default_rng(0)
    rows = values(600, 1)
    candidates = np.stack([rows.targets + rng.normal(size=(600, 1))] * len(Kind), dtype="f4")
    candidates[Kind.TWIN] = rows.targets + rng.normal(0, of_twin, (600, 1))
    weights = Weights()
    weigh(weights, candidates, rows)
    assert least <= weights.of_kinds[Kind.TWIN] <= most


def test_a_mix_answers_as_its_candidates_and_has_the_shared_units_once(shared):
    rows = values(300, 1, higher)
    ensemble = fit_ensemble(History(rows), shared, RECIPE, Evidence())
    weights = only(Kind.OWN, Kind.SHARED)
    mix = ensemble.mix(weights)
    expected = np.tensordot(weights.of_kinds, ensemble.outputs(rows), 1)
    assert weights.of_kinds[Kind.SHARED] == pytest.approx(0.5, abs=0.02)
    assert mix.outputs(rows) == pytest.approx(expected, abs=1e-4)
    assert len(mix.vector) == len(ensemble.models[Kind.OWN].vector)


def test_the_shared_model_takes_the_weight_of_an_own_one_that_has_diverged(shared, monkeypatch):
    rows = values(50, 1)
    diverged = OwnModel(rows.spec, shared * np.nan)
    monkeypatch.setattr("gossipfl.learning.own.ensemble.fit_own", lambda *_, **__: diverged)
    twin = Term.of(rows.spec, shared)
    ensemble = fit_ensemble(History(rows), shared, RECIPE, Evidence(), twin=twin)
    thirds = Weights((EXPERTS[:, [Kind.OWN, Kind.SHARED, Kind.TWIN]] == 1).mean(1))
    expected = twin.outputs(rows.features)
    assert ensemble.mix(thirds).outputs(rows) == pytest.approx(expected, abs=1e-4)


def test_the_twin_gives_its_answers_at_the_scale_of_the_cluster():
    rows = values(400, 1, higher)
    rows = attrs.evolve(rows, features=3 + rows.features / 50)
    twin = fit_twin(History(rows), RECIPE)
    term = twin.as_candidate(History(rows), RECIPE)
    assert term.outputs(rows.features) == pytest.approx(twin.outputs(rows), abs=0.01)


def test_a_twin_that_has_won_still_names_the_classes_of_others():
    history = History(classes(300, 1, among=(0, 1)))
    twin = fit_twin(history, RECIPE)
    term = twin.as_candidate(history, RECIPE)
    ensemble = fit_ensemble(history, learnt(classes(2000, 0)), RECIPE, Evidence(), twin=term)
    unmet = classes(300, 2, among=(2, 3))
    assert judged(twin, unmet).accuracy < 0.1
    assert judged(ensemble.mix(only(Kind.TWIN)), unmet).accuracy > 0.8


def test_a_twin_that_has_won_still_has_the_values_of_others(shared):
    every = values(2000, 1)
    history = History(every.take(np.flatnonzero(every.features[:, 0] < -0.3)))
    unmet = every.take(np.flatnonzero(every.features[:, 0] > 0.7))
    drawn = unmet.take(slice(200))
    twin = fit_twin(history, RECIPE)
    term = twin.as_candidate(history, RECIPE)
    ensemble = fit_ensemble(
        history, shared, RECIPE, Evidence(), twin=term, elsewhere=Elsewhere(drawn)
    )
    test = unmet.take(slice(200, None))
    assert judged(twin, test).error > 1
    assert judged(ensemble.mix(only(Kind.TWIN)), test).error < 0.3


def test_the_offset_of_a_new_sensor_is_taken_off(shared):
    def replaced(rows):
        rows.features[:, 1] += 3
        return rows

    rows = joined(values(1000, 1), replaced(values(48, 2)))
    ensemble = fit_ensemble(History(rows), shared, TABLE, Evidence(change=Change(0, 48)))
    assert (ensemble.offset.place, ensemble.offset.size) == (1, pytest.approx(3, abs=0.3))
    test = replaced(values(500, 3))
    assert judged(ensemble.models[Kind.SENSOR], test).error < 0.35
    assert judged(ensemble.models[Kind.OWN], test).error > 1


@pytest.mark.parametrize(("moved", "law"), [([], higher), ([3, 4, 5], usual_law)])
def test_neither_a_new_level_nor_the_weather_is_a_sensor(moved, law):
    new = values(48, 2, law)
    new.features[:, moved] += 3
    assert find_offset(joined(values(500, 1), new), np.arange(548) < 500, INPUTS) is None


def test_a_few_values_that_no_input_explains_hardly_change_the_own_model(shared):
    rows = values(1000, 1)
    test = values(500, 2)
    sound = judged(own_model(rows, shared), test).error
    rows.targets[::50] = -20
    assert judged(own_model(rows, shared), test).error < 1.1 * sound


def test_rare_values_that_the_shared_model_foresees_keep_their_weight():
    rows = values(1000, 1, lambda x: 30 * (x[:, 0] > 2.3))
    is_run = rows.targets[:, 0] > 10
    flags = np.zeros(1000, bool)
    for share, expected in ((0.4, 1), (0, 0)):
        known = share * rows.targets
        weights = robust_weights(rows.features, rows.targets, known, np.ones(1000), flags)
        assert weights[is_run] == pytest.approx(expected, abs=0.01)


def test_weights_outlast_a_restart():
    weights = only(Kind.TWIN)
    restored = Weights.decode(weights.encode(), VALUES)
    assert restored.of_experts == pytest.approx(weights.of_experts)
    assert restored.prior is PRIOR_FOR_VALUES


@pytest.mark.parametrize("packed", [None, b"", bytes(PRIOR.nbytes), (np.nan * PRIOR).tobytes()])
def test_damaged_weights_give_the_prior(packed):
    assert Weights.decode((packed, 0), CLASSES).of_experts is PRIOR


def test_a_stuck_sensor_has_no_offset():
    new = values(48, 2)
    new.features[2:, 1] = 3
    assert find_offset(joined(values(500, 1), new), np.arange(548) < 500, INPUTS) is None
