"""For the classes of a table, fixed priors tie the own model to the shared one."""

import attrs
import numpy as np
import pytest

from gossipfl.learning.own import fitting, tied
from gossipfl.learning.own.history import History
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.twin import fit_twin
from gossipfl.learning.own.unmet.keeping import Elsewhere
from gossipfl.learning.trainer.model_rows import ModelRows
from tests.learning.own import devices
from tests.learning.own.devices import joined, judged, learnt
from tests.learning.own.test_tables import PIECES, TABLE, table

SPEC = table(devices.classes(4, 0)).spec


def quadrants(x):
    return (x[:, 0] > 0) + 2 * (x[:, 1] > 0)


def rings(x):
    """No sum of functions of single columns separates these classes."""
    return (x[:, 0] * x[:, 1] > 0) + 2 * (x[:, 2] > 0)


def rows_of(count, seed, law=quadrants) -> ModelRows:
    readings = np.random.default_rng(seed).uniform(-1.7, 1.7, (count, devices.INPUTS))
    features = PIECES.transform(readings.astype(np.float32))
    return ModelRows(SPEC, features, law(readings).astype(np.float32)[:, None])


def accuracy(rows, shared, law):
    own = fitting.fit_own(History(rows), shared, TABLE)
    return judged(own, rows_of(1000, 99, law)).accuracy


def fit_head(rows, shared):
    common = Term.of(SPEC, shared)
    no_votes = Term.linear(common.slopes, 0 * common.offsets)
    (fitted,) = tied._Head(common, rows, PIECES).fit([no_votes], np.ones((1, len(rows))))
    return fitted.heads - common.heads


def test_no_newcomer_drops_a_shared_model_that_suits_it():
    shared = learnt(rows_of(3000, 0, rings))
    for seed in range(1, 9):
        rows = rows_of(20, seed, rings)
        rows.targets[:2] = (rows.targets[:2] + 1) % 4  # slips
        alone = judged(fit_twin(History(rows), TABLE), rows_of(1000, 99, rings)).accuracy
        assert accuracy(rows, shared, rings) > max(0.7, alone + 0.2)


def test_few_rows_move_a_head_little_and_many_far():
    shared = learnt(rows_of(3000, 0))
    sizes = [
        np.linalg.norm(fit_head(rows_of(count, 1, lambda x: quadrants(x + 0.5)), shared))
        for count in (10, 1000)
    ]
    assert 0 < 3 * sizes[0] < sizes[1]


def test_a_head_leaves_a_class_alone_that_the_device_lacks():
    rows = rows_of(400, 1)
    rows = rows.take(np.flatnonzero(rows.targets[:, 0] < 3))
    added = fit_head(rows, learnt(rows_of(3000, 0)))
    assert np.abs(added[3]).max() < 1e-6 < np.abs(added[:3]).max()


def test_the_head_gives_many_rows_the_sharp_borders_of_the_shared_model(monkeypatch):
    def law(x):
        return rings(x) * (x[:, 3] > -0.5)

    shared = learnt(rows_of(3000, 0, law))
    rows = rows_of(1000, 1, law)
    with_head = 1 - accuracy(rows, shared, law)
    monkeypatch.setattr(tied, "WEIGHT_PENALTY", 1e9)
    assert with_head < 0.9 * (1 - accuracy(rows, shared, law))


def test_a_device_with_a_law_of_its_own_answers_as_it_would_alone(monkeypatch):
    def law(x):
        return np.where(x[:, 4] * x[:, 5] > 0.7, 3 - quadrants(x), quadrants(x))

    shared = learnt(rows_of(3000, 0))
    rows = rows_of(1500, 1, law)
    own = fitting.fit_own(History(rows), shared, TABLE)
    assert own.trusts_shared
    assert not own.uses_shared
    assert own.vector == pytest.approx(fit_twin(History(rows), TABLE).model.vector)
    guarded = accuracy(rows, shared, law)
    monkeypatch.setattr(tied, "WRONG_ROWS", np.inf)
    assert guarded > accuracy(rows, shared, law) + 0.03


def test_a_column_that_the_shared_model_lacks_still_counts(monkeypatch):
    def law(x):
        return np.where(x[:, 5] > 1.0, 0, quadrants(x))

    shared = learnt(rows_of(3000, 0))
    first_weights, _ = SPEC.layer_tensors(shared)[0]
    first_weights[:, TABLE.columns(SPEC.inputs) == 5] = 0
    monkeypatch.setattr(tied, "WRONG_ROWS", np.inf)
    own = fitting.fit_own(History(rows_of(150, 1, law)), shared, TABLE)
    later = rows_of(3000, 2, law)
    decided = later.take(np.flatnonzero(later.features[:, 5] > 1.2))
    assert judged(own, decided).accuracy > 0.75


def test_a_newcomer_prefers_the_columns_that_the_cluster_uses_unless_that_is_private():
    def slope_of_unused(recipe):
        own = fitting.fit_own(History(rows_of(24, 1)), shared, recipe)
        return np.linalg.norm(own.term.slopes[:, is_unused])

    is_unused = TABLE.columns(SPEC.inputs) >= 2
    shared = learnt(rows_of(3000, 0))
    first_weights, _ = SPEC.layer_tensors(shared)[0]
    first_weights[:, is_unused] /= 100
    assert 2 * slope_of_unused(TABLE) < slope_of_unused(attrs.evolve(TABLE, is_private=True))


def test_the_result_has_no_more_units_than_the_shared_model():
    own = fitting.fit_own(History(rows_of(60, 1)), learnt(rows_of(3000, 0)), TABLE)
    assert own.uses_shared
    assert len(own.term.biases) <= 32


def faults(count, seed, column) -> ModelRows:
    """Rows of class 3, which lie far out in this column and the next."""
    readings = np.random.default_rng(seed).uniform(-1.7, 1.7, (count, devices.INPUTS))
    readings[:, column : column + 2] = readings[:, column : column + 2] / 4 + 3
    features = PIECES.transform(readings.astype(np.float32))
    return ModelRows(SPEC, features, np.full((count, 1), 3, np.float32))


def healthy(count, seed) -> ModelRows:
    return rows_of(count, seed, lambda x: x[:, 0] > 0)


def assert_finds_as_many_as_alone(own, rows):
    later = faults(200, 3, 2)
    alone = judged(fit_twin(History(rows), TABLE), later).accuracy
    assert judged(own, later).accuracy > alone - 0.05 > 0.4


@pytest.mark.parametrize("has_company", [False, True])
def test_a_device_finds_its_rare_fault_although_the_shared_model_does_not(has_company):
    rows = joined(healthy(900, 1), faults(12, 2, 2))
    shared = learnt(healthy(3000, 0))
    own = fitting.fit_own(
        History(rows), shared, TABLE, elsewhere=Elsewhere(has_company=has_company)
    )
    assert_finds_as_many_as_alone(own, rows)
    assert judged(own, healthy(1000, 4)).accuracy > 0.95


def test_a_device_with_opposite_labels_still_finds_the_fault_of_others():
    def opposite(count, seed):
        return rows_of(count, seed, lambda x: x[:, 0] < 0)

    shared = learnt(joined(healthy(3000, 0), faults(300, 5, 4)))
    elsewhere = Elsewhere(joined(healthy(400, 8), faults(100, 6, 4)))
    own = fitting.fit_own(History(opposite(20, 1)), shared, TABLE, elsewhere=elsewhere)
    assert not own.trusts_shared
    assert judged(own, faults(200, 7, 4)).accuracy > 0.9
    assert judged(own, opposite(1000, 2)).accuracy > 0.85


def test_its_own_kind_of_a_fault_does_not_cost_a_device_that_of_others():
    rows = joined(healthy(900, 1), faults(12, 2, 2))
    shared = learnt(joined(healthy(3000, 0), faults(300, 5, 4)))
    own = fitting.fit_own(History(rows), shared, TABLE, elsewhere=Elsewhere(faults(200, 6, 4)))
    assert_finds_as_many_as_alone(own, rows)
    assert judged(own, faults(200, 7, 4)).accuracy > 0.7


def test_heads_that_are_fitted_together_equal_those_fitted_alone():
    rows = rows_of(60, 1)
    common = Term.of(SPEC, learnt(rows_of(3000, 0)))
    heads = tied._Head(common, rows, PIECES)
    votes = [Term.linear(common.slopes + slope, common.offsets) for slope in (0.0, 0.1, 0.2)]
    weights = np.array([np.ones(len(rows)), rows.targets[:, 0] < 3, np.zeros(len(rows))])
    together = heads.fit(votes, weights)
    for term, own_votes, own_weights in zip(together, votes, weights, strict=True):
        (alone,) = heads.fit([own_votes], own_weights[None])
        assert term.outputs(rows.features) == pytest.approx(alone.outputs(rows.features), abs=1e-4)
    assert together[1].heads[3] == pytest.approx(common.heads[3], abs=1e-6)
    assert (together[2].heads == common.heads).all()


def test_a_narrow_lead_of_the_shared_model_costs_a_device_no_rare_class():
    def law(x):
        return np.where((x[:, 2] > 1.4) & (x[:, 3] > 1.4), 3, np.minimum(quadrants(x), 2))

    rows = rows_of(2000, 1, law)
    own = fitting.fit_own(History(rows), learnt(rows_of(3000, 51, law)), TABLE)
    assert judged(own, rows.take(np.flatnonzero(rows.targets[:, 0] == 3))).accuracy > 0.7
