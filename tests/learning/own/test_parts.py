"""The parts of an own model, on inputs whose results can be worked out by hand."""

import attrs
import numpy as np
import pytest

from gossipfl.learning.independence import independence_of
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.own import fitting
from gossipfl.learning.own.basis import COLUMN_FACTOR, Basis
from gossipfl.learning.own.choice import Candidates, Mix, candidates_for
from gossipfl.learning.own.fitting import fit_own
from gossipfl.learning.own.history import History
from gossipfl.learning.own.lone import Frame, train_lone_networks
from gossipfl.learning.own.networks import CALL_OPERATIONS, train_network, training_operations
from gossipfl.learning.own.noise import noise_of
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.regression import regress
from gossipfl.learning.own.unmet.rare import (
    find_handicaps,
    find_rare,
    keep_rare,
    raise_small_classes,
)
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.trainer.prior import prior_decay, with_decay
from tests.learning.own.devices import (
    CLASSES,
    INPUTS,
    RECIPE,
    SETTINGS,
    VALUES,
    classes,
    model,
    own_model,
    values,
)

LINEAR = model(4, "cross-entropy", ())


def test_all_rows_before_a_change_count_as_a_hundred_new_ones():
    history = History(values(3010, 0), recent=10)
    assert history.weights.tolist() == pytest.approx([1 / 30] * 3000 + [1] * 10)
    assert History(values(30, 0), recent=10).weights.tolist() == [1] * 30
    places, weights = history.sample()
    assert len(places) == 1024
    assert places[-10:].tolist() == [*range(3000, 3010)]
    assert (weights[:-10].sum(), weights[-10:].sum()) == pytest.approx((100, 10))


def test_a_sample_is_spread_over_all_rows_without_a_fixed_distance():
    places, _ = History(values(4096, 0)).sample()
    assert (places // 4).tolist() == [*range(1024)]
    assert {*(places % 4)} == {0, 1, 2, 3}


def test_a_sample_keeps_a_small_class_at_the_weight_of_its_share():
    targets = np.float32(np.arange(8192) % 64 == 0)[:, None]
    places, weights = History(attrs.evolve(classes(8192, 0), targets=targets)).sample()
    is_small = targets[places, 0] == 1
    assert is_small.sum() == 128
    assert weights[is_small].sum() / weights.sum() == pytest.approx(1 / 64, rel=0.05)


def test_a_part_is_one_stretch_of_each_class_and_of_each_side_of_a_change():
    rows = attrs.evolve(classes(16, 0), targets=np.float32([[0], [1]] * 8))
    assert History(rows).parts.tolist() == np.repeat(range(4), 4).tolist()
    assert History(rows, recent=8).parts.tolist() == np.repeat([*range(4)] * 2, 2).tolist()
    singles = attrs.evolve(classes(4, 0), targets=np.float32([[0], [1], [2], [3]]))
    assert History(singles).parts.tolist() == [0, 1, 2, 3]


def test_held_out_rows_have_their_place_in_time_and_can_be_taken_out_again():
    rows = values(3, 0)
    held = values(2, 1)
    history = History(rows, held, np.array([2, 4, 0, 3, 1]), recent=3)
    assert history.is_held.tolist() == [False, True, False, True, False]
    np.testing.assert_array_equal(history.take(np.array([1, 3])).features, held.features[::-1])
    learnt = history.without_held()
    assert (len(learnt), learnt.recent) == (3, 2)
    np.testing.assert_array_equal(learnt.targets, rows.targets[[2, 0, 1]])


def test_lines_have_the_size_one_and_prefer_the_columns_that_explain_the_target():
    features = values(2000, 0).features * np.float32([1, 50, 1, 1, 1, 0]) + 3
    basis = Basis.measure(features, features[:, :1].astype(float), RECIPE)
    lines = basis.values(features)
    assert lines.var(0) == pytest.approx(np.array([20.1, 0.1, 0.1, 0.1, 0.1, 0]) / 20.5, abs=1e-3)


def test_a_column_and_its_pieces_share_one_size():
    column, other = values(2000, 0).features[:, :2].T
    features = np.stack([column, other, np.clip(column, 0, 1), np.clip(column, -1, 0)], 1)
    basis = Basis.measure(features, np.zeros((2000, 1)), attrs.evolve(RECIPE, pieces=(0, 0)))
    variances = basis.values(features).var(0)
    assert (variances[[0, 2, 3]].sum(), variances[1]) == pytest.approx((0.5, 0.5), rel=1e-3)
    assert basis.gains[0] == pytest.approx(COLUMN_FACTOR * basis.gains[2])


def test_a_slope_of_the_device_goes_on_beyond_its_pieces():
    column = np.random.default_rng(0).uniform(-1, 1, 200).astype("f4")
    spec = Sequential(Dense(1), shape=(2,), loss="squared-error")
    rows = ModelRows(spec, np.stack([column, column], 1), column[:, None])
    own = fit_own(History(rows), np.zeros(3, "f4"), attrs.evolve(RECIPE, pieces=(0,)))
    beyond = ModelRows(spec, np.float32([[3, 1]]), np.float32([[3]]))
    assert own.outputs(beyond).item() == pytest.approx(2.83, abs=0.05)  # the piece has little slope


def test_the_probability_of_a_candidate_is_its_prior_times_a_power_of_its_losses():
    mixes = Mix(1, 0, 1, prior=1.0), Mix(0, 1, 1, prior=0.5), Mix(0, 0, 1, prior=0.01)
    candidates = Candidates(mixes=mixes, penalties={1.0: 1.0}, evidence=4)
    losses = np.repeat([[[3.0], [1.0], [3.0]]], 8, axis=2)
    # Eight half rows are an evidence of 2, and the sums of losses are 32, 16 and 32.
    (unheld,) = candidates.weigh(losses, 8, 0.5, np.zeros(8, bool))
    assert unheld == pytest.approx([0.5, 0.5, 0])
    (held,) = candidates.weigh(losses, 8, 0.5, np.ones(8, bool))
    assert held == pytest.approx([1 / 3, 2 / 3, 0])


@pytest.mark.parametrize(("repeats", "worth"), [(2, 1 / 3), (4, 1 / 7), (200, 0.1)])
def test_the_worth_of_a_row_follows_from_the_correlation_of_successive_ones(repeats, worth):
    features = values(2000, 0).features.repeat(repeats, axis=0)
    assert independence_of(features) == pytest.approx(worth, rel=0.05)


def test_no_row_helps_to_fit_the_correction_that_it_judges(monkeypatch):
    """A wide regression repeats the classes that it has learnt, even if they are random."""
    wide = Sequential(*LINEAR.layers, shape=(300,), loss=LINEAR.loss)
    rng = np.random.default_rng(0)
    rows = ModelRows(wide, np.float32(rng.normal(size=(40, 300))), np.float32([[0], [1]] * 20))
    judged = []
    weigh = Candidates.weigh
    monkeypatch.setattr(
        Candidates, "weigh", lambda *given: judged.append(given[1]) or weigh(*given)
    )
    fitting.fit_own(History(rows), np.zeros(wide.parameters, "f4"), RECIPE)
    (wrong,) = judged
    assert wrong.mean(2).min() > 0.1


def test_a_fit_counts_the_work_of_its_five_regressions():
    spec = model(1, "squared-error", ())
    own = own_model(values(50, 0, spec=spec), spec.initial(0))
    solving = INPUTS * (50 * INPUTS + 4 * INPUTS**2)
    assert own.operations == 5 * (solving + CALL_OPERATIONS)


def test_a_network_counts_its_steps_and_its_checks_and_stops_at_the_limit():
    history = History(values(50, 0))
    network = train_network(history, VALUES.initial(0), SETTINGS, operations=1)
    assert training_operations(10, 7) == 210
    assert network.operations == (3 * 4 * 32 + 50) * VALUES.operations + CALL_OPERATIONS
    assert network.is_cut_short


def test_a_lone_network_has_not_learnt_the_part_that_it_is_judged_on():
    rows = values(80, 0, lambda x: 0, 0.01)
    rows.features[:20, 0] += 8
    rows.targets[:20] += 5
    networks, _ = train_lone_networks(History(rows), rows, RECIPE)
    answers = [network.outputs(rows.features[:20]).mean() for network in networks]
    assert answers[0] < 3.5


def test_lone_networks_train_at_the_scale_of_the_device():
    rows = values(500, 0)
    rows = ModelRows(
        VALUES, rows.features * np.float32([5, 1, 1, 1, 0.01, 0]) + 9, rows.targets + 4
    )
    frame = Frame.measure(rows, RECIPE)
    standardised = frame.standardise(rows.take(np.arange(500)))
    assert standardised.features.std(0) == pytest.approx([1, 1, 1, 1, 0.1, 0], abs=0.01)
    assert (standardised.targets.mean(), standardised.targets.std()) == pytest.approx(
        (0, 1), 0, 1e-4
    )
    assert Frame.measure(rows, attrs.evolve(RECIPE, pieces=(0, 0))).factors[4:].tolist() == [0.5, 0]


def test_a_regression_of_old_rows_alone_has_their_level():
    is_old = np.array([True, True, False])
    found = regress(np.zeros((3, 1), "f4"), np.c_[[1.0, 3, 9]], 1.0 * is_old, is_old, [1.0])
    assert found.offsets.item() == pytest.approx(2)


@pytest.mark.parametrize(
    ("sizes", "raised"), [((50, 2, 20), (50, 5, 20)), ((900, 5, 40), (900, 30, 40))]
)
def test_a_small_class_counts_as_a_tenth_of_the_largest_or_as_thirty_rows(sizes, raised):
    kinds = np.repeat(range(4), [*sizes, 1])
    weights = raise_small_classes(kinds, np.where(kinds == 3, 0.0, 1.0))
    assert np.bincount(kinds, weights) == pytest.approx([*raised, 0])


def test_a_class_is_rare_below_a_fiftieth_of_the_rows():
    targets = np.float32(np.repeat([0, 1, 2], [961, 20, 19]))[:, None]
    assert find_rare(CLASSES, targets).tolist() == [False, False, True, True]
    assert not find_rare(model(200, "cross-entropy"), np.arange(200, dtype="f4")[:, None]).any()
    labels = np.float32(np.arange(1000)[:, None] < [19, 21, 979, 981])
    assert find_rare(model(4, "binary"), labels).tolist() == [True, False, False, True]


def first_inputs(factor=1.0) -> Term:
    """Its four logits are the first inputs."""
    return Term.of(LINEAR, np.append(factor * np.eye(4, INPUTS), np.zeros(4)).astype("f4"))


def test_a_rare_class_keeps_its_lead_over_the_nearest_class_at_the_own_models_sureness():
    features = np.float32([[2, 0, 0, -9, 0, 0]] * 9 + [[0, 2, 0, 1, 0, 0]])
    sample = ModelRows(LINEAR, features, features[:, 1:2] / 2)
    kept = keep_rare(first_inputs(3), first_inputs(), sample, np.arange(4) == 3, np.ones(4, bool))
    (outputs,) = kept.outputs(np.float32([[1, 2, 3, 4, 0, 0]]))
    assert outputs == pytest.approx([3, 6, 9, 6 + 3 * (4 - 2)], rel=1e-4)


@pytest.mark.parametrize(("rows", "handicap"), [(5, 0), (6, 1), (40, 35), (200, 190)])
def test_a_rare_class_may_win_five_usual_rows_or_a_twentieth(rows, handicap):
    features = np.zeros((rows, INPUTS), "f4")
    features[:, 3] = np.arange(1, rows + 1)
    sample = ModelRows(LINEAR, features + 7, np.zeros((rows, 1), "f4"))
    found = find_handicaps(first_inputs(), sample, np.arange(4) == 3)
    assert found.tolist() == [0, 0, 0, handicap]


def test_the_noise_is_the_variance_that_lines_leave_in_the_newest_rows():
    rows = values(1000, 1, lambda x: x[:, 0] / 2, 0.2)
    rows.targets[:700] *= -3
    assert noise_of(rows, RECIPE) == pytest.approx(0.04, rel=0.3)
    assert noise_of(attrs.evolve(rows, targets=100 * rows.targets), RECIPE) < 0.2
    repeated = rows.take(np.arange(872, 1000).repeat(2))  # each is worth a third
    assert noise_of(repeated, RECIPE) == pytest.approx(9 * 0.04, rel=0.3)
    assert noise_of(values(300, 0, lambda x: 0, 5), RECIPE) == 0.5


def test_the_weight_decay_falls_with_the_rows_and_has_limits():
    assert prior_decay(VALUES, 1000, lambda: 0.5) == pytest.approx(0.032)
    assert prior_decay(CLASSES, 1000, pytest.fail) == pytest.approx(0.0048)
    assert prior_decay(model(1, "binary"), 1000, pytest.fail) == pytest.approx(0.0096)
    assert prior_decay(VALUES, 5000, pytest.fail) == 0
    assert prior_decay(CLASSES, 0, pytest.fail) == 0.1
    settings = TrainingSettings(learning_rate=10, weight_decay=0.01)
    assert with_decay(settings, 0.02).weight_decay == pytest.approx(0.03)
    assert with_decay(settings, 0.1).weight_decay == pytest.approx(0.05)


@pytest.mark.parametrize("hidden", [(), (16,)])
@pytest.mark.parametrize("loss", ["squared-error", "cross-entropy"])
def test_candidates_prefer_the_shared_model_can_do_without_it_and_amplify_nothing(loss, hidden):
    candidates = candidates_for(model(2, loss, hidden), RECIPE)
    usual, *others = candidates.mixes
    assert usual.shared > 0
    assert usual.prior == max(candidates.penalties.values()) == 1
    assert max(mix.prior for mix in others) <= 0.1
    shared, lone, line, correction = candidates.factors.T
    assert shared.min() == 0
    assert max(*(shared + lone + line), *correction) <= 1
    assert lone.any() == bool(hidden)


@pytest.mark.parametrize(("loss", "outputs"), [("cross-entropy", [0, 4]), ("binary", [-4, 4])])
def test_a_correction_aims_at_a_logit_of_four(loss, outputs):
    spec = model(2, loss, ())
    labels = np.arange(200)[:, None] % 2
    targets = np.c_[1 - labels, labels] if loss == "binary" else labels
    rows = ModelRows(spec, np.float32(labels.repeat(INPUTS, 1)), np.float32(targets))
    own = own_model(rows, np.zeros(spec.parameters, "f4"))
    assert own.outputs(rows)[1] == pytest.approx(outputs, abs=0.05)


def test_rows_that_alternate_or_never_change_count_fully():
    assert independence_of(np.float32([[0], [1]] * 9)) == 1
    assert independence_of(np.ones((9, 1), "f4")) == 1


def test_candidates_without_any_error_keep_their_priors():
    candidates = candidates_for(VALUES, RECIPE)
    losses = np.zeros((len(candidates.penalties), len(candidates.mixes), 1000))
    priors = np.array([*candidates.penalties.values()])
    probabilities = candidates.weigh(losses, 1e-12, 1, np.ones(1000, bool))
    assert probabilities[:, 0] == pytest.approx(priors / priors.sum())


def test_a_column_that_explains_half_of_the_target_counts_ten_times_as_much_as_noise():
    features = values(20_000, 0).features
    wanted = features[:, :2].sum(1, keepdims=True, dtype=float) + 9
    variances = Basis.measure(features, wanted, RECIPE).values(features).var(0)
    assert variances[0] / variances[5] == pytest.approx(10, rel=0.1)


def test_a_term_answers_as_its_basis_with_any_coefficients():
    features = 3 * values(50, 0).features + 2
    basis = Basis.measure(features, features[:, :1].astype(float), RECIPE)
    functions = basis.values(features)
    coefficients = np.random.default_rng(0).normal(size=(functions.shape[1], 3))
    found = basis.term(coefficients).outputs(features)
    assert found == pytest.approx(functions @ coefficients, abs=1e-3)


@pytest.mark.parametrize("hidden", [(), (16,)])
@pytest.mark.parametrize(("loss", "power"), [("squared-error", 15), ("cross-entropy", 6)])
def test_no_number_of_rows_makes_a_small_advantage_certain(loss, power, hidden):
    candidates = candidates_for(model(2, loss, hidden), RECIPE)
    losses = np.ones((len(candidates.penalties), len(candidates.mixes), 1))
    losses[:, 0] = 50 ** (1 / power)
    usual, other, *_ = candidates.weigh(losses, 1e-12, 1e9, np.zeros(1, bool)).sum(0)
    assert other / usual == pytest.approx(50 * candidates.mixes[1].prior)


def test_a_classifier_stops_when_it_is_sure_of_left_out_rows_of_each_class():
    rows = classes(200, 0)
    rows.features[:] = 3 * np.eye(INPUTS)[rows.targets[:, 0].astype(int)]
    history = History(rows)
    of_all = history.parts == 0
    of_some = of_all & (rows.targets[:, 0] > 0)
    solved, unsure = (
        train_network(history, rows.spec.initial(0), SETTINGS, is_left_out=left_out)
        for left_out in (of_all, of_some)
    )
    assert rows.judge(solved.parameters).accuracy == 1
    assert rows.loss(unsure.parameters) < 0.005 < rows.loss(solved.parameters) < 0.02
