"""In which rounds own models are fitted, if each fit takes a known amount of work."""

import attrs
import pytest

from gossipfl.learning.own import ensemble
from gossipfl.learning.own.ensemble import Change
from gossipfl.learning.own.own_model import OwnModel
from gossipfl.learning.own.training import Moment, OwnTraining, Terms
from gossipfl.learning.settings import TrainingSettings
from tests.learning.own.devices import CLASSES, RECIPE, VALUES, classes, learnt, values

SHARED = VALUES.initial(0)
SETTINGS = TrainingSettings(local_steps=1000, batch_size=128)
INCOME = 1.5e7 + 1.5 * VALUES.operations * 128_000


@pytest.fixture
def fitted_rounds(monkeypatch):
    def run(cost_rounds: float, moment, end: int, shared=lambda _: SHARED) -> list[int]:
        model = OwnModel(VALUES, SHARED, operations=int(cost_rounds * INCOME))
        monkeypatch.setattr(ensemble, "fit_own", lambda *_, **__: model)
        rows = values(8, 0), None
        own = OwnTraining(lambda: rows, Terms(recipe=attrs.evolve(RECIPE, settings=SETTINGS)))
        found = []
        for rounds in range(end):
            own.update(shared(rounds), Moment(rounds=rounds, has_company=False, **moment(rounds)))
            if own.fits > len(found):
                found.append(rounds)
        return found

    return run


def test_the_same_rows_are_fitted_after_half_as_many_rounds_again_or_512(fitted_rounds):
    expected = [32, 48, 72, 108, 162, 243, 365, 548, 822, 1233, 1745]
    assert fitted_rounds(0, lambda _: {}, 2000) == expected


@pytest.mark.parametrize(("factor", "expected"), [(1.09, [548]), (1.11, [548, 600])])
def test_a_shared_model_that_moves_by_a_tenth_is_fitted_at_once(fitted_rounds, factor, expected):
    def shared(now):
        return SHARED if now < 600 else factor * SHARED

    assert fitted_rounds(0, lambda _: {}, 800, shared)[7:] == expected


@pytest.mark.parametrize(("cost_rounds", "pause"), [(0, 32), (99.9, 100)])
def test_a_restless_shared_model_is_fitted_every_32_paid_rounds(fitted_rounds, cost_rounds, pause):
    *_, before, last = fitted_rounds(cost_rounds, lambda _: {}, 800, VALUES.initial)
    assert last - before == pause


def test_changing_rows_are_fitted_when_the_rounds_have_paid_for_the_last_fit(fitted_rounds):
    assert fitted_rounds(99.9, lambda now: {"edition": b"%d" % now}, 350) == [32, 100, 200, 300]


def test_rounds_that_a_quiet_node_leaves_out_pay_too(fitted_rounds):
    def moment(now):
        return {"edition": b"%d" % now, "spared_rounds": now}

    assert fitted_rounds(99.9, moment, 160) == [32, 50, 100, 150]


def test_a_change_of_the_machine_does_not_wait(fitted_rounds):
    def moment(now):
        return {"change": Change(now // 40, 4) if now >= 40 else None}

    assert fitted_rounds(1000, moment, 100) == [32, 40, 80]


@pytest.mark.parametrize(("rounds", "limit"), [(100, 5e9), (4000, 1000 * INCOME)])
def test_a_large_model_may_train_longer_as_its_rounds_go_on(monkeypatch, rounds, limit):
    limits = []

    def fit_own(history, shared, recipe, operations, *_, **__):
        limits.append(operations)
        return OwnModel(VALUES, shared)

    monkeypatch.setattr(ensemble, "fit_own", fit_own)
    terms = Terms(recipe=attrs.evolve(RECIPE, settings=SETTINGS))
    own = OwnTraining(lambda: (values(8, 0), None), terms)
    own.finish(SHARED, Moment(rounds=rounds, has_company=False))
    assert limits == [pytest.approx(limit)]


@pytest.mark.parametrize(("spec", "draw"), [(VALUES, values), (CLASSES, classes)])
def test_what_the_cluster_learns_from_others_does_not_wait(monkeypatch, spec, draw):
    early = spec.initial(0)
    drawn = draw(300, 1)
    late = learnt(drawn)
    costly = OwnModel(spec, early, operations=int(1000 * INCOME))
    monkeypatch.setattr(ensemble, "fit_own", lambda *_, **__: costly)
    rows = draw(8, 0), None
    own = OwnTraining(lambda: rows, Terms(recipe=RECIPE), lambda: drawn)
    fits = []
    for rounds in range(300):
        own.update(early if rounds < 100 else late, Moment(rounds=rounds, has_company=False))
        fits.append(own.fits)
    assert (fits[99], fits[132], fits[-1]) == (1, 2, 2)
