"""When a node fits its own model and its twin, and that it judges them fairly."""

import attrs
import numpy as np
import pytest

from gossipfl.learning.own import ensemble, training
from gossipfl.learning.own.training import FIRST_ROUND, Moment, OwnTraining, Terms
from tests.learning.own.devices import RECIPE, VALUES, classes, judged, learnt, model, values

LATE = Moment(rounds=600)
SHARED = VALUES.initial(0)


def device(rows, held, **terms):
    return OwnTraining(lambda: (rows, held), Terms(**{"recipe": RECIPE} | terms))


def fitted(rows, held, shared=SHARED, now=LATE, **terms):
    own = device(rows, held, **terms)
    own.finish(shared, now)
    return own


def test_no_held_out_row_helps_to_fit_the_models_that_it_judges(monkeypatch):
    monkeypatch.setattr("gossipfl.learning.own.held.WORTH", 0.0)  # earlier rows move the weights
    rows = values(60, 0)
    held = values(20, 1)
    before = fitted(rows, held)
    after = fitted(rows, attrs.evolve(held, targets=held.targets + 5))
    np.testing.assert_array_equal(after.held_outputs, before.held_outputs)
    assert after.evaluation.error > 4


def test_the_models_that_answer_have_learnt_the_held_out_rows():
    held = values(200, 1)
    own = fitted(values(8, 0), held)
    test = values(500, 2)
    assert max(judged(own.model, test).error, judged(own.twin, test).error) < 0.3
    assert own.evaluation.error > 0.8


@pytest.mark.parametrize("lone_rows", [40, 50])
def test_held_out_answers_are_lone_if_the_fit_that_gave_them_is(monkeypatch, lone_rows):
    fit_own = ensemble.fit_own

    def fit(history, *others, **more):
        own = fit_own(history, *others, **more)
        return attrs.evolve(own, uses_shared=len(history) != lone_rows)

    monkeypatch.setattr(ensemble, "fit_own", fit)
    own = fitted(values(40, 0), values(10, 1))
    assert (own.is_held_lone, own.is_lone) == (lone_rows == 40, lone_rows == 50)


def test_a_small_device_in_a_large_cluster_beats_its_twin():
    held = values(40, 2)
    own = fitted(values(40, 1), held, learnt(values(3000, 0)))
    together, alone = (held.judge_outputs(outputs).error for outputs in own.held_outputs)
    assert together == own.evaluation.error
    assert together < alone / 3


def test_a_node_that_does_not_hold_out_rows_answers_with_the_shared_model():
    assert fitted(values(100, 0), None, holds_out=False).model is None


def test_a_device_that_does_not_adapt_still_has_a_twin():
    held = values(100, 1)
    own = fitted(values(300, 0), held, adapts=False)
    together, alone = (held.judge_outputs(outputs).error for outputs in own.held_outputs)
    assert own.model is None
    assert together == held.judge(SHARED).error > 3 * alone


def test_the_twin_of_many_rows_trains_as_long_as_its_node_but_not_for_ever():
    own = fitted(values(1500, 0), None, now=Moment(rounds=100))
    first = own.twin
    own.finish(SHARED, Moment(rounds=10_000))
    second = own.twin
    own.finish(SHARED, Moment(rounds=20_000))
    assert not np.array_equal(second.model.vector, first.model.vector)
    assert second.model.lone is first.model.lone
    assert own.twin is second


def test_a_twin_that_was_cut_short_is_no_rival(monkeypatch):
    monkeypatch.setattr(training, "NETWORK_OPERATIONS", 1)
    monkeypatch.setattr(training, "ROUND_OPERATIONS", 1)
    own = fitted(values(100, 0), values(10, 1), now=Moment(rounds=FIRST_ROUND))
    assert (own.twin, own.held_outputs[1]) == (None, None)
    assert own.model is not None


def test_the_twin_is_fitted_with_the_first_company_and_again_only_for_other_rows():
    own = fitted(values(40, 0), values(10, 1), now=attrs.evolve(LATE, has_company=False))
    assert own.twin is None
    own.update(SHARED, Moment(rounds=601))
    first = own.model, own.twin
    own.update(SHARED, Moment(rounds=610))
    assert (own.model, own.twin) == first
    own.update(SHARED, Moment(rounds=2000))
    assert own.model is not first[0]
    assert own.twin is first[1] is not None
    own.update(SHARED, Moment(rounds=2100, edition=b"more"))
    assert own.twin is not first[1]


def test_rows_that_change_in_each_round_cost_no_more_than_the_rounds_pay():
    own = device(values(20, 0), None)
    spent = []
    for rounds in range(1, 600):
        fits = own.fits
        own.update(SHARED, Moment(rounds=rounds, edition=b"%d" % rounds))
        assert bool(own.fits) == (rounds >= FIRST_ROUND)
        if own.fits > fits:
            spent.append(own.model.operations + own.twin.operations)
    assert len(spent) > 4
    assert sum(spent[:-1]) < 1.1 * 600 * training.ROUND_OPERATIONS


def test_a_device_that_saves_power_fits_nothing():
    own = device(values(100, 0), values(10, 1))
    own.update(SHARED, attrs.evolve(LATE, may_train=False))
    assert (own.fits, own.model) == (0, None)


def test_a_release_replaces_the_own_model_of_the_former_shared_one():
    own = fitted(values(40, 0), None)
    own.update(SHARED, attrs.evolve(LATE, release=1, may_train=False))
    assert own.model is None
    own.update(SHARED, attrs.evolve(LATE, release=1))
    assert own.model is not None


def test_a_ruined_shared_model_ends_the_own_one():
    own = fitted(values(40, 0), values(10, 1))
    own.update(SHARED * np.float32("nan"), LATE)
    assert (own.model, own.twin, own.held_outputs) == (None, None, None)


@pytest.mark.parametrize("hidden", [(), (16,)])
@pytest.mark.parametrize("is_held_out", [False, True])
def test_an_unscaled_input_that_would_overflow_leaves_the_shared_model(hidden, is_held_out):
    spec = model(4, "cross-entropy", hidden)
    rows, held = (classes(40, seed, spec=spec) for seed in (0, 1))
    (held if is_held_out else rows).features[0, 0] = -1e30
    own = fitted(rows, held, spec.initial(0))
    assert (own.model, own.held_outputs) == (None, None)


def test_the_own_model_follows_the_shared_one_before_the_next_fit_is_paid(monkeypatch):
    monkeypatch.setattr(training, "ROUND_OPERATIONS", 1)
    monkeypatch.setattr(training, "SAVED_OPERATIONS", 1)
    own = fitted(values(40, 1), values(10, 2), now=Moment(rounds=FIRST_ROUND))
    test = values(500, 3)
    young = judged(own.model, test).error
    shown = own.evaluation.error
    twin = own.twin
    shared = learnt(values(3000, 0))
    own.update(shared, Moment(rounds=2 * FIRST_ROUND, edition=b"other rows"))
    assert judged(own.model, test).error == young
    own.update(shared, Moment(rounds=2 * FIRST_ROUND))
    assert judged(own.model, test).error < young / 2
    assert own.evaluation.error < shown
    assert (own.fits, own.twin) == (1, twin)
