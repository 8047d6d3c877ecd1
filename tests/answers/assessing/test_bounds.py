"""Answers respect a bound at which the target often sits, and no other end of its range."""

import numpy as np
import pytest

import gossipfl
from gossipfl.answers.assessing.assessment import assess
from gossipfl.answers.assessing.measuring import Ends, Met, find_bounds, within_limits
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.steps import UNLIMITED
from gossipfl.learning.quick.grid import Grid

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


EVEN = np.linspace(0.1, 20, 300)
SKEWED = np.random.default_rng(0).exponential(5, 300)


@pytest.mark.parametrize(
    ("target", "values", "stops"),
    [
        ("greenhouse [°C]", EVEN, False),
        ("greenhouse [°F]", SKEWED, False),
        ("greenhouse", EVEN, False),
        ("greenhouse", EVEN.round(), False),
        ("grid [W]", EVEN, False),
        ("grid [W]", (EVEN - 0.6).clip(0), True),
        ("heating [W]", EVEN, True),
        ("heating [W]", EVEN - 1, False),
        ("noise [dB]", EVEN, False),
        ("dust [µg/m³]", EVEN, True),
        ("dust", SKEWED, True),
        ("heating [W]", (EVEN - 0.6).clip(0), True),
    ],
)
def test_zero_is_a_floor_only_if_the_unit_or_the_labels_show_it(target, values, stops):
    manifest = Manifest(cluster="test", schema=Schema(columns=("x",), target=target))
    own = Met.in_rows(DEMAND, values[:, None].astype("f4"), 1)
    answer = within_limits(manifest, [own, Met.unknown(manifest.schema)], np.float32([[-5]]))
    assert answer.item() == (0 if stops else -5)


@pytest.mark.parametrize("count", [20, 400])
@pytest.mark.parametrize("glitches", [[150], [-60], [80, 90], [-60, 150]])
def test_isolated_readings_do_not_widen_the_known_range(count, glitches):
    loads = np.float32([*np.linspace(10, 30, count), *glitches])[:, None]
    assert Met.in_rows(loads, loads, 1).extent.ravel().tolist() == [10, 30]


@pytest.mark.parametrize(
    ("usual", "rare"), [(np.linspace(10, 30, 400), [54, 55, 56]), ([0] * 400, [1])]
)
def test_a_few_close_readings_and_a_rare_flag_are_known(usual, rare):
    loads = np.float32([*usual, *rare])[:, None]
    assert Met.in_rows(loads, loads, 1).extent.max() == max(rare)


def test_a_glitch_among_the_newest_lessons_does_not_widen_the_known_range():
    loads = np.float32([*np.linspace(10, 30, 200), 150])[:, None]
    powers = loads.astype(np.float64)
    assert Grid.measure(loads, powers, powers).extent(loads).ravel().tolist() == [10, 30]
