"""The learner of private clusters."""

import numpy as np
import pytest

from gossipfl.cluster.privacy.accountant import sigma_of
from gossipfl.cluster.privacy.learner import (
    LENGTH_MAX,
    OwnNoise,
    PrivateLearner,
    add_unit_gradients,
    braked,
)
from gossipfl.cluster.privacy.ledger import Account, Book, Budget
from gossipfl.cluster.privacy.terms import MOMENTUM, ROUNDS_A_STEP, STEPS, Privacy
from gossipfl.cluster.privacy.units import Units
from gossipfl.data.dataset import Dataset
from gossipfl.errors import StateError, TrainingFailed
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.trainer.execution import add_clipped
from gossipfl.learning.trainer.model_rows import ModelRows

SPEC = Sequential(Dense(3), shape=(4,), loss="cross-entropy")
TERMS = Privacy(epsilon=8, alone=True)
NOTHING = np.zeros(SPEC.parameters, np.float32)


def rows(seed, count=40):
    rng = np.random.default_rng(seed)
    return Dataset(
        features=rng.normal(size=(count, 4)).astype("f4"),
        targets=rng.integers(0, 3, count),
        columns=tuple("abcd"),
        source="test",
    )


def learner(account=None, keep=lambda content: None, seed=0):
    found = PrivateLearner(SPEC, rows(1), rows(2), TERMS)
    noise = OwnNoise(TERMS.sigma, np.random.default_rng(seed).bytes)
    found.begin(TERMS.open_budget(Book(account or Account(), keep), "ab"), noise)
    return found


def data():
    """The training rows as the kernels take them."""
    train = rows(1)
    return train.features, train.targets.astype("f4").reshape(-1, 1)


@pytest.mark.long
def test_a_node_makes_its_steps_in_every_fourth_round_and_then_no_more():
    own, steps = learner(), []
    for _ in range(ROUNDS_A_STEP * STEPS + 20):
        fit = own.fit(NOTHING, NOTHING)
        steps.append(fit.steps)
        assert (fit.parameters == 0).all() == (fit.steps == 0)
    assert sum(steps) == STEPS
    assert steps[:8] == [0, 0, 0, 1, 0, 0, 0, 1]


def test_the_ledger_is_written_before_the_rows_are_used(monkeypatch):
    order = []
    own = learner(keep=lambda content: order.append("ledger"))
    monkeypatch.setattr(
        "gossipfl.cluster.privacy.learner.add_clipped",
        lambda *given: order.append("rows") or (np.zeros(SPEC.parameters), 0.0),
    )
    for _ in range(ROUNDS_A_STEP):
        own.fit(NOTHING, NOTHING)
    assert order == ["ledger", "rows"]


def test_without_its_ledger_no_step_is_made():
    def refuse(content):
        raise StateError("disk full")

    own = learner(keep=refuse)
    for _ in range(ROUNDS_A_STEP - 1):
        own.fit(NOTHING, NOTHING)
    with pytest.raises(TrainingFailed, match="no private step without its ledger: disk full"):
        own.fit(NOTHING, NOTHING)


def test_a_restored_learner_continues_with_the_same_momentum():
    first = learner()
    for _ in range(ROUNDS_A_STEP):
        first.fit(NOTHING, NOTHING)
    second = learner(first.budget.book.account, seed=7)
    second.restore(first.snapshot())
    assert second.snapshot() == first.snapshot()


def test_a_ledger_that_is_older_than_the_model_is_refused():
    first = learner()
    for _ in range(ROUNDS_A_STEP):
        first.fit(NOTHING, NOTHING)
    with pytest.raises(StateError, match=r"1 private steps, but privacy\.ledger lists 0"):
        learner().restore(first.snapshot())


def noisy_sums(own):
    """What a neighbour can compute from a node's models, if it receives all of them: f64[T, d]."""
    sums, before = [], np.zeros(SPEC.parameters)
    for step in range(1, STEPS + 1):
        fits = [own.fit(NOTHING, NOTHING) for _ in range(ROUNDS_A_STEP)]
        velocity = -fits[-1].parameters.astype(float) / TERMS.rate(step)
        sums.append((velocity - MOMENTUM * before) * own.samples)
        before = velocity
    return np.array(sums)


def test_a_neighbour_sees_each_sum_with_all_the_noise_that_the_promise_needs():
    wanted, _ = add_clipped(SPEC, NOTHING, data(), LENGTH_MAX)
    noise = np.concatenate([noisy_sums(learner(seed=seed)) - wanted for seed in range(6)])
    needed = sigma_of(8, STEPS)
    # 4,500 numbers: their deviation is within 4 % with a probability of 99.99 %
    assert noise.std() == pytest.approx(needed, rel=0.04)
    assert abs(noise.mean()) < 4 * needed / noise.size**0.5
    # no noise is used twice, neither in the next step nor in another direction
    correlations = np.corrcoef(noise.T) - np.eye(SPEC.parameters)
    assert np.abs(correlations).max() < 0.3
    assert abs(np.mean(noise[1:] * noise[:-1])) < 0.1 * needed**2


def test_an_older_ledger_stops_all_later_courses_too():
    """The ledger does not list what the rows have spent, so no course may use them."""
    terms = Privacy(epsilon=3)

    def begun(course, snapshot, account):
        found = PrivateLearner(SPEC, rows(1), None, terms)
        if snapshot:
            found.restore(snapshot)
        budget = Budget(
            Book(account, lambda content: None), course=course, most=1, each=0.01, steps_max=50
        )
        found.begin(budget, OwnNoise(1.0, np.random.default_rng(0).bytes))
        return found

    first = begun("ab", b"", Account())
    for _ in range(2 * ROUNDS_A_STEP):
        first.fit(NOTHING, NOTHING)
    snapshot, account = first.snapshot(), first.budget.book.account
    assert begun("ab", snapshot, account).snapshot() == snapshot
    assert begun("cd", snapshot, account).snapshot() != snapshot
    for course in ("ab", "cd"):
        older = PrivateLearner(SPEC, rows(1), None, terms)
        older.restore(snapshot)
        for _ in range(2):
            book = Book(Account(account.entries[:1]), lambda content: None)
            budget = Budget(book, course=course, most=1, each=0.01, steps_max=50)
            with pytest.raises(StateError, match=r"has made 2 private steps, but .* lists 1"):
                older.begin(budget, OwnNoise(1.0, np.random.default_rng(0).bytes))
            older.end()
            assert older.snapshot() == snapshot


@pytest.mark.parametrize("seed", range(3))
def test_inputs_that_are_far_from_centred_do_not_make_the_model_swing(seed):
    """As with stated ranges, where the pieces that no reading reaches are constant."""
    rng, spec = np.random.default_rng(seed), Sequential(Dense(1), shape=(40,), loss="squared-error")
    features = np.full((4000, 40), 0.7, "f4")
    features[:, :2] = rng.normal(0, 0.4, (4000, 2))
    targets = (features[:, :1] - features[:, 1:2]) / 2
    names = tuple(map(str, range(40)))
    train = Dataset(features=features, targets=targets, columns=names, source="test")
    own, model = PrivateLearner(spec, train, train, TERMS), np.zeros(41, "f4")
    budget = TERMS.open_budget(Book(Account(), lambda content: None), "ab")
    own.begin(budget, OwnNoise(TERMS.sigma, rng.bytes))
    while not own.has_ended:
        model = own.fit(model, model).parameters
    assert own.constant_loss == pytest.approx(targets.var(), rel=1e-3)
    assert own.evaluate(model).loss < 0.1 * own.constant_loss


def test_only_a_gradient_that_opposes_the_momentum_beyond_the_limit_brakes_it():
    velocity = np.array([3, 4], "f4")
    assert braked(velocity, np.array([-10.0, 0]), 5).tolist() == [0, 4]
    for noisy in ([-8.0, 0], [10.0, 0], [0.0, 0]):
        assert braked(velocity, np.array(noisy), 5).tolist() == [3, 4]


def test_rows_that_wait_for_the_next_course_are_already_those_of_the_own_model():
    found = learner()
    first = rows(1).take(np.arange(10))
    found.begin_course(found.budget, OwnNoise(1.0, np.random.default_rng(0).bytes), first)
    found.replace_rows(rows(3), rows(2))
    assert found.rows == 10
    assert np.array_equal(found.own_rows()[0].features, rows(3).features)


def test_a_day_adds_a_length_of_one_however_many_rows_it_has():
    features, targets = data()
    features[:30] = 1000
    targets[:30] = 0
    days = np.repeat([7, 3], [30, 10])

    def total(first):
        some = ModelRows(SPEC, features[first:], targets[first:])
        return add_unit_gradients(some, Units(days[first:], 2), NOTHING)[0]

    assert np.linalg.norm(total(0) - total(30)) == pytest.approx(LENGTH_MAX)
    assert total(0) == pytest.approx(total(29), abs=1e-5)
