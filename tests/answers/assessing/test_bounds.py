"""Answers respect a bound at which the target often sits, and no other end of its range."""

import numpy as np
import pytest

import gossipfl
from gossipfl.answers.assessing.assessment import assess
from gossipfl.answers.assessing.bounds import Ends, find_bounds
from gossipfl.data.transforms.steps import UNLIMITED

DEMAND = np.random.default_rng(0).uniform(-20, 140, (300, 1)).astype("f4")
VALVE = DEMAND.clip(20, 100)


@pytest.mark.parametrize("values", [DEMAND, DEMAND // 20, 0 * DEMAND, DEMAND.clip(-18, 138)])
def test_rounded_constant_and_rare_ends_are_no_bounds(values):
    assert (np.abs(find_bounds([Ends.of(values)])) == UNLIMITED).all()


def test_a_bound_ends_if_another_device_can_be_beyond_it():
    own = Ends.of(VALVE)
    assert find_bounds([own, Ends(np.array([[30], [120]]))]).ravel().tolist() == [20, UNLIMITED]
    assert (np.abs(find_bounds([own, Ends.unknown(1)])) == UNLIMITED).all()


def test_answers_and_intervals_of_a_stored_model_stay_within_the_bounds(tmp_path):
    log = tmp_path / "valve.csv"
    np.savetxt(log, np.c_[DEMAND, VALVE], "%.2f", ",", header="demand,valve", comments="")
    gossipfl.train(log, target="valve", linear=True).save(tmp_path / "valve.model")
    found = assess(gossipfl.load(tmp_path / "valve.model").trained, DEMAND)
    assert found.answers.min() == found.low.min() == 20
    assert found.answers.max() == found.high.max() == 100


def test_the_rows_of_one_machine_do_not_bound_the_model_of_its_start(tmp_path):
    for name, valve in (("wide", DEMAND), ("narrow", VALVE)):
        rows = np.c_[DEMAND, valve]
        np.savetxt(tmp_path / f"{name}.csv", rows, "%.2f", ",", header="demand,valve", comments="")
    start = tmp_path / "wide.model"
    gossipfl.train(tmp_path / "wide.csv", target="valve", linear=True).save(start)
    model = gossipfl.train(tmp_path / "narrow.csv", start=start)
    assert model.predict(DEMAND).max() > 100
