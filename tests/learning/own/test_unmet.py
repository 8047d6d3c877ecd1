"""An own model answers as the cluster does where the device has no rows."""

import numpy as np
import pytest

from gossipfl.learning.own.fitting import fit_own
from gossipfl.learning.own.history import History
from gossipfl.learning.own.networks import train_network
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.unmet.keeping import Elsewhere, distil_classes
from gossipfl.learning.own.unmet.rare import find_handicaps, lean_on_shared
from gossipfl.learning.own.unmet.values import keep_values
from gossipfl.learning.trainer.model_rows import ModelRows
from tests.learning.own.devices import (
    CENTRES,
    CLASSES,
    INPUTS,
    RECIPE,
    SETTINGS,
    classes,
    joined,
    learnt,
    usual_law,
    values,
)


def storm(count: int, seed: int) -> ModelRows:
    rows = values(count, seed, law=lambda x: 3 + x[:, 1])
    rows.features[:, 0] += 8
    return rows


def fit_in_cluster(own_law, drawn_law=lambda values: values):
    """The own models without and with rehearsal. Only other devices have met a storm."""
    shared = learnt(joined(values(400, 0), storm(400, 1)))
    history = History(values(400, 2, own_law))
    drawn = storm(300, 3)
    drawn.targets[:] = drawn_law(drawn.targets)
    return [fit_own(history, shared, RECIPE, elsewhere=Elsewhere(rows)) for rows in (None, drawn)]


def error(own, rows: ModelRows, level: float = 0.0) -> float:
    return np.median(np.abs(own.outputs(rows) - rows.targets - level))


@pytest.mark.parametrize("level", [0, 6])
def test_a_device_with_a_bend_of_its_own_keeps_the_range_of_the_others_at_its_level(level):
    def own_law(x):
        return usual_law(x) + level + np.abs(x[:, 4] + x[:, 5]) - 1.13

    without, own = fit_in_cluster(own_law, lambda values: values + level)
    assert error(own, storm(300, 5), level) < error(without, storm(300, 5), level) / 4
    assert error(own, values(300, 4, own_law)) < 1.2 * error(without, values(300, 4, own_law))


def test_a_device_takes_nothing_from_a_cluster_that_explains_none_of_its_rows():
    _, own = fit_in_cluster(lambda x: -5)
    assert np.median(own.outputs(storm(300, 5))) == pytest.approx(-5, abs=0.3)


@pytest.mark.parametrize(("ripple", "kept"), [(0.05, 1), (3, 0)])
def test_an_idle_device_takes_the_range_of_a_cluster_that_knows_its_idling(ripple, kept):
    units = np.eye(2, INPUTS, dtype="f4")
    ramp = {"weights": units[:1], "biases": np.float32([-4]), "heads": np.ones((1, 1))}
    shared = Term(**ramp, slopes=ripple * units[1:], offsets=np.zeros(1))
    drawn = storm(256, 3)
    drawn.targets[:] = drawn.features[:, :1] - 4
    own = keep_values(
        shared.times(0.0),
        shared,
        values(400, 2, lambda x: 0, 0.01),
        drawn,
        drawn.features[:0],
        can_bend=True,
    )
    assert own.outputs(drawn.features).mean() / drawn.targets.mean() == pytest.approx(kept, abs=0.1)


def test_a_known_class_is_recognised_in_a_form_that_only_others_have_met():
    def other_form(seed: int) -> ModelRows:
        rows = classes(200, seed, among=(0,))
        rows.features[:] += 1.5 * CENTRES[0]
        rows.targets[:] = 1
        return rows

    cluster = History(joined(classes(400, 0), other_form(1)))
    shared = train_network(cluster, CLASSES.initial(0), SETTINGS).parameters
    scores = []
    for drawn in (None, other_form(3)):
        own = fit_own(History(classes(400, 2)), shared, RECIPE, elsewhere=Elsewhere(drawn))
        tests = classes(300, 4), other_form(5)
        scores.append([rows.judge_outputs(own.outputs(rows)).accuracy for rows in tests])
    (usual_before, form_before), (usual, form) = scores
    assert form_before < 0.5
    assert form > 0.8
    assert usual > usual_before - 0.04


def test_a_usual_class_stays_as_it_is_where_the_shared_model_is_unsure_or_the_device_has_rows():
    shared = Term.of(CLASSES, learnt(classes(400, 2)))
    own = shared.plus(np.array([0, 0, 0, -30]))
    rows = classes(200, 1, among=(0, 1, 2)), classes(200, 0, among=(3,))
    assert distil_classes(own, shared.times(0.05), *rows) is own
    assert distil_classes(own, shared, *rows) is not own
    assert distil_classes(own, shared, joined(*rows), rows[1].take(slice(0, None, 2))) is own


def test_an_own_model_leans_on_the_shared_one_only_for_a_rare_class_that_it_misses():
    shared = Term.linear(CENTRES, -np.square(CENTRES).sum(1) / 2)
    own = shared.plus(np.array([0, 0, 0, -30]))
    drawn = classes(200, 0, among=(3,))

    def recall(is_rare: list[bool]) -> float:
        answer = lean_on_shared(own, shared, drawn, np.array(is_rare))
        return np.mean(answer.outputs(drawn.features).argmax(1) == 3)

    assert recall([False, False, False, True]) > 0.85
    assert recall([True, False, False, False]) < 0.1


def test_false_alarms_that_only_the_own_model_raises_do_not_cost_it_a_rare_class():
    shared = Term.linear(CENTRES, -np.square(CENTRES).sum(1) / 2)
    confusion = np.eye(4)
    confusion[3] = 1.5, -0.5, -0.5, 0.5
    own = shared.times(confusion)
    sample = classes(400, 1, among=(0, 1, 2))
    is_rare = np.arange(4) == 3

    def shares_of_alarms(answer: Term) -> list[float]:
        answer = answer.plus(-find_handicaps(answer, sample, is_rare))
        tests = classes(300, 2, among=(3,)), classes(300, 3, among=(0, 1, 2))
        return [np.mean(answer.outputs(rows.features).argmax(1) == 3) for rows in tests]

    drawn = classes(200, 0, among=(3,))
    recall, false_alarms = shares_of_alarms(lean_on_shared(own, shared, drawn, is_rare, sample))
    assert shares_of_alarms(own)[0] < 0.5
    assert recall > shares_of_alarms(shared)[0] - 0.1
    assert false_alarms < 0.06
