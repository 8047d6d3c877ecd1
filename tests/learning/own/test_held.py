"""Held-out rows weigh the candidates, and none judges a weight that it has helped to choose."""

import attrs
import numpy as np
import pytest

from gossipfl.data.transforms.pieces import Pieces
from gossipfl.learning.own.training import Moment, OwnTraining, Terms
from gossipfl.learning.own.weights import EXPERTS, PRIOR, Kind, Weights
from tests.learning.own.devices import (
    INPUTS,
    RECIPE,
    VALUES,
    joined,
    judged,
    learnt,
    usual_law,
    values,
)

TABLE = attrs.evolve(RECIPE, table=Pieces(((),) * INPUTS))
LATE = Moment(rounds=600)


def straight(x):
    return x[:, 0] + x[:, 1]


def summer(count, seed):
    return values(count, seed, straight)


def winter(count, seed, law=straight):
    """One input lies beyond those of the summer."""
    rows = values(count, seed, lambda x: law(x + 4 * np.eye(INPUTS)[2]))
    rows.features[:, 2] += 4
    return rows


@pytest.fixture(scope="module")
def misleading():
    """It suits the summer, but the other devices have another law in winter."""
    others = winter(1500, 1, lambda x: straight(x) + 2 * np.maximum(x[:, 2] - 2.5, 0))
    return learnt(joined(summer(3000, 0), others))


def fitted(held, shared, now=LATE):
    rows = summer(150, 2)
    own = OwnTraining(lambda: (rows, held), Terms(recipe=TABLE))
    own.finish(shared, now)
    return own


def shown(own, held):
    """The errors together and alone."""
    return [held.judge_outputs(outputs).error for outputs in own.held_outputs]


def test_a_device_takes_its_twin_if_held_out_rows_show_that_it_is_better(misleading):
    held = winter(400, 3)
    own = fitted(held, misleading)
    together, alone = shown(own, held)
    assert own.evaluation.samples == 400
    assert own.ensemble.shares(own.weights) == {Kind.TWIN: 1}
    assert alone < together < held.judge(misleading).error / 8
    assert judged(own.model, winter(500, 4)).error < 0.13


def test_a_device_keeps_a_cluster_that_helps():
    held = values(200, 3)
    own = OwnTraining(lambda: (values(40, 1), held), Terms(recipe=TABLE))
    own.finish(learnt(values(3000, 0, usual_law)), LATE)
    together, alone = shown(own, held)
    assert own.weights.of_kinds[Kind.TWIN] == 0
    assert together < alone / 3


def test_no_target_changes_the_answer_to_its_own_row_or_an_earlier_one(misleading):
    held = winter(40, 3)
    before = fitted(held, misleading).held_outputs[0]
    for first in (0, 3, 20):
        targets = held.targets.copy()
        targets[first:] += 3
        after = fitted(attrs.evolve(held, targets=targets), misleading).held_outputs[0]
        np.testing.assert_array_equal(after[: first + 1], before[: first + 1])
        assert not np.array_equal(after, before)


def test_the_rows_count_in_the_order_of_time(misleading):
    held = winter(40, 3)
    backwards = np.r_[0:150, 189:149:-1]
    own = fitted(
        held.take(np.arange(40)[::-1]), misleading, Moment(rounds=600, order=backwards.copy)
    )
    expected = fitted(held, misleading).held_outputs[0]
    np.testing.assert_allclose(own.held_outputs[0][::-1], expected, atol=1e-4)


def test_the_copy_of_a_row_gets_the_answer_of_the_first(misleading):
    held = winter(40, 3)
    together = fitted(joined(held, held), misleading).held_outputs[0]
    np.testing.assert_allclose(together[40:], together[:40], atol=1e-4)


def test_further_fits_and_a_restart_count_the_rows_only_once(misleading):
    held = winter(6, 3)
    own = fitted(held, misleading)
    of_new = np.repeat(10 * EXPERTS[:, [Kind.TWIN]], 5, axis=1)
    own.weights.update(of_new, 1.0)
    expected = own.weights.of_experts
    own.weights = Weights.decode(own.weights.encode(), own.rows()[0].spec)
    own.finish(misleading, Moment(rounds=2000))
    np.testing.assert_allclose(own.weights.of_experts, expected)


def test_stored_weights_without_a_part_of_held_out_rows_are_read():
    stored = np.full(len(PRIOR), 1 / len(PRIOR))
    weights = Weights.decode((stored.tobytes(), 7), VALUES)
    np.testing.assert_allclose(weights.of_experts, stored)
    assert weights.tried == 7
    assert weights.of_held is PRIOR


@pytest.mark.parametrize("seed", range(3))
def test_held_out_rows_take_nothing_that_the_cluster_knows_beyond_them(seed):
    def cold(x):
        return straight(x) + 2 * np.maximum(x[:, 2] - 2.5, 0)

    others = winter(1500, 1, cold)
    shared = learnt(joined(values(3000, 0, lambda x: straight(x) + 0.3 * x[:, 3] ** 2), others))
    rows = summer(600, 10 + seed), summer(2000, 20 + seed)
    own = OwnTraining(lambda: rows, Terms(recipe=TABLE), lambda: others)
    own.finish(shared, LATE)
    test = winter(500, 4, cold)
    assert judged(own.model, test).error < judged(own.twin, test).error / 2


def test_a_lone_device_answers_with_its_own_model(misleading):
    own = fitted(winter(400, 3), misleading, Moment(rounds=600, has_company=False))
    assert own.ensemble.shares(own.weights) == {Kind.OWN: 1}
