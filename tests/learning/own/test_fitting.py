"""What a fit gives to the choice among its candidates, and what it makes of that choice."""

from unittest.mock import Mock

import attrs
import numpy as np
import pytest

from gossipfl.learning.own import fitting
from gossipfl.learning.own.choice import Candidates
from gossipfl.learning.own.history import History
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.twin import fit_twin
from gossipfl.learning.own.unmet.keeping import Elsewhere
from gossipfl.learning.trainer.model_rows import ModelRows
from tests.learning.own.devices import (
    INPUTS,
    RECIPE,
    classes,
    joined,
    judged,
    learnt,
    model,
    own_model,
    values,
)

LINE = model(1, "squared-error", ())


@pytest.fixture
def weighed(monkeypatch) -> dict:
    """The arguments of the last call of `Candidates.weigh`."""
    arguments = {}
    weigh = Candidates.weigh

    def noting(candidates, *given):
        arguments.update(zip(("losses", "least", "rows", "is_held"), given, strict=True))
        return weigh(candidates, *given)

    monkeypatch.setattr(Candidates, "weigh", noting)
    return arguments


def fit(rows: ModelRows, **history):
    """On a shared model that knows nothing."""
    return own_model(rows, np.zeros(rows.spec.parameters, "f4"), **history)


def test_each_value_counts_alike_whatever_its_size(weighed):
    rows = values(60, 0)
    targets = np.hstack([rows.targets, 1000 * values(60, 1).targets])
    fit(ModelRows(model(2, "squared-error", ()), rows.features, targets))
    assert weighed["losses"].mean() == pytest.approx(1)
    assert weighed["least"] < 1e-9


def test_errors_before_a_change_count_less(weighed):
    fit(values(1000, 0, lambda x: 0, 1, LINE), recent=200)
    old, new = np.split(weighed["losses"], [800], axis=2)
    assert old.mean() / new.mean() == pytest.approx(1 / 8, rel=0.3)


def test_a_wrong_class_counts_with_the_weight_of_its_class(weighed):
    targets = np.float32([[0, 1]] * 36 + [[1, 2]] * 4)
    fit(ModelRows(model(2, "cross-entropy", ()), np.zeros((40, INPUTS), "f4"), targets, True))
    assert (weighed["losses"] == [0] * 36 + [2] * 4).all()
    assert (weighed["least"], weighed["rows"]) == (2, 1)


def test_each_wrong_label_of_a_row_counts(weighed):
    targets = np.float32([[1, 0], [0, 1], [1, 0], [0, 0], [1, 0]] * 8)
    fit(ModelRows(model(2, "binary", ()), np.zeros((40, INPUTS), "f4"), targets))
    assert (weighed["losses"] == [0, 2, 0, 1, 0] * 8).all()


@pytest.mark.parametrize(("share", "uses_shared"), [(0.4, False), (0.6, True)])
def test_a_model_uses_the_shared_one_if_most_of_its_probability_does(
    monkeypatch, share, uses_shared
):
    monkeypatch.setattr(Candidates, "weigh", lambda *_: np.tile([share, 1 - share], (4, 1)) / 4)
    rows = ModelRows(LINE, np.zeros((40, INPUTS), "f4"), np.ones((40, 1), "f4"))
    own = own_model(rows, np.ones(LINE.parameters, "f4"))
    assert (own.uses_shared, own.temperature) == (uses_shared, 1)
    unmet = attrs.evolve(rows, features=rows.features + 1)
    assert own.outputs(unmet) == pytest.approx(1 + share * INPUTS)


@pytest.mark.parametrize(
    ("mixes", "uses_shared"), [([0, 0.7, 0.3, 0], False), ([0, 1, 0, 0], True)]
)
def test_a_mix_with_half_of_the_shared_model_counts_half(monkeypatch, mixes, uses_shared):
    monkeypatch.setattr(Candidates, "weigh", lambda *_: np.tile(mixes, (4, 1)) / 4)
    rows = values(40, 0)
    assert own_model(rows, rows.spec.initial(0)).uses_shared == uses_shared


def test_held_out_rows_count_twice_except_for_the_twin_which_has_learnt_them(weighed):
    rows = values(40, 0, spec=LINE)
    held = values(10, 1, spec=LINE)
    fit(rows, held=held)
    assert weighed["is_held"].sum() == 10
    fit_twin(History(rows, held), RECIPE, steps=10)
    assert not weighed["is_held"].any()


def test_lone_networks_learn_old_rows_at_the_new_level(monkeypatch):
    train = Mock(wraps=fitting.train_lone_networks)
    monkeypatch.setattr(fitting, "train_lone_networks", train)
    rows = values(80, 0, lambda x: 2, 0)
    rows.features[60:] += 3
    shared = rows.spec.initial(0)
    answers = Term.of(rows.spec, shared).outputs(rows.features)
    rows.targets[:] += answers
    rows.targets[60:] += 5
    own_model(rows, shared, recent=20)
    _, sample, *_ = train.call_args.args
    assert sample.targets - answers == pytest.approx(7, abs=1e-3)


def test_two_classes_that_swap_their_names_are_followed_after_72_rows():
    def swapped(rows):
        return attrs.evolve(rows, targets=np.float32([1, 0, 2, 3])[rows.targets.astype(int)])

    rows = joined(classes(400, 0), swapped(classes(72, 1)))
    own = own_model(rows, learnt(classes(2000, 2)), recent=72)
    assert judged(own, swapped(classes(500, 3))).accuracy > 0.8
    assert not own.uses_shared


def test_new_rows_that_are_only_noisy_do_not_replace_the_older_ones():
    new = classes(72, 1)
    new.targets[::2] = classes(36, 4).targets
    own = own_model(joined(classes(400, 0), new), learnt(classes(2000, 2)), recent=72)
    assert judged(own, classes(500, 3)).accuracy > 0.88
    assert own.uses_shared


def test_a_label_that_is_stuck_does_not_replace_the_other_classes():
    new = classes(24, 1)
    new.targets[:] = 0
    own = own_model(joined(classes(400, 0), new), learnt(classes(2000, 2)), recent=24)
    assert judged(own, classes(500, 3)).accuracy > 0.8


def test_classes_that_have_not_occurred_since_a_swap_of_others_are_still_found():
    new = classes(150, 1, among=(0, 1))
    new.targets[:] = 1 - new.targets
    own = own_model(joined(classes(400, 0), new), learnt(classes(2000, 2)), recent=150)
    assert judged(own, classes(500, 3, among=(2, 3))).accuracy > 0.8


@pytest.mark.parametrize(("law", "uses_shared"), [(np.abs, True), (np.positive, False)])
def test_a_line_that_others_have_bent_owes_its_gain_to_them(monkeypatch, law, uses_shared):
    monkeypatch.setattr(Candidates, "weigh", lambda *_: np.tile([0, 0, 0, 1], (4, 1)) / 4)
    spec = values(1, 0).spec
    features = np.random.default_rng(0).uniform(-2, 2, (400, INPUTS)).astype("f4")
    rows = ModelRows(spec, features, law(features[:, :1]))
    warm = rows.take(np.flatnonzero(features[:, 0] > 0))
    frost = rows.take(np.flatnonzero(features[:, 0] < -0.5))
    own = fitting.fit_own(History(warm), learnt(rows), RECIPE, elsewhere=Elsewhere(frost))
    assert own.uses_shared == uses_shared
