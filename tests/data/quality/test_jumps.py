"""A new logger with another prefix is told from a machine that has changed."""

import numpy as np
import pytest
from attrs import evolve

from gossipfl.data.dataset import Dataset, joined_rows
from gossipfl.data.quality.checks.jumps import find_jumps
from gossipfl.data.quality.finding import Reference
from gossipfl.data.quality.screen import screen
from gossipfl.data.quality.sizes import Lane
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import COUNT_MIN

LANES = [Lane(name=name, place=place, offset=0.0, unit="") for place, name in enumerate("ab")]


def log(*factors: float, at: int = 100) -> Dataset:
    """Two inputs and their sum, which have these factors from one row on."""
    inputs = np.random.default_rng(0).uniform(8, 12, (200, 2))
    readings = np.c_[inputs, inputs.sum(1)].astype("f4")
    readings[at:] *= np.float32(factors)
    features = readings[:, :2].copy()
    return Dataset(features=features, targets=readings[:, 2:], columns=("a", "b"), source="")


def jumps(rows: Dataset) -> dict[str, float]:
    return {each.column: each.factor for each in find_jumps(rows, LANES, ["sum"])}


@pytest.mark.parametrize(
    ("factors", "expected"),
    [
        ((1, 1, 1), {}),
        ((1000, 1, 1), {"a": 1000}),
        ((200, 1.7, 1), {"a": 1000}),
        ((100, 1, 1), {}),
        ((1000, 2.5, 1), {}),
        ((1000, 0.4, 1), {}),
        ((1, 1e-6, 1e-3), {"b": 1e-6, "sum": 1e-3}),
    ],
)
def test_only_a_thousandfold_change_beside_steady_columns_is_a_jump(factors, expected):
    assert jumps(log(*factors)) == pytest.approx(expected)


def test_a_jump_needs_forty_rows_before_it():
    assert jumps(log(1000, 1, 1, at=39)) == {}
    assert jumps(log(1000, 1, 1, at=40)) == {"a": 1000}


@pytest.mark.parametrize("factor", [1000, 0.001])
def test_a_jump_tells_the_former_rows_and_which_side_suits_the_cluster(factor):
    rows = log(1, factor, 1)
    rows.features[3, 1] = 0
    (jump,) = find_jumps(rows, LANES, ["sum"])
    assert jump.border == pytest.approx(10 * factor**0.5, rel=0.2)
    assert np.flatnonzero(~jump.is_former(rows)).tolist() == [3, *range(100, 200)]
    assert (jump.leaves(10), jump.leaves(10 * factor)) == (True, False)


def test_the_zeros_of_a_target_go_with_the_former_rows_around_them():
    rows = log(1, 1, 0.001)
    rows.targets[np.arange(200) % 20 < 8] = 0
    (jump,) = find_jumps(rows, LANES, ["sum"])
    assert np.flatnonzero(jump.is_former(rows)).tolist() == [*range(100)]


def test_readings_that_switch_back_and_forth_or_change_their_shape_are_no_jump():
    switching = log(1000, 1, 1)
    switching.features[110:170:2, 0] /= 1000
    assert jumps(switching) == {}
    spread = log(1000, 1, 1)
    spread.features[100:, 0] -= 8000
    assert jumps(spread) == {}


def test_a_broken_meter_with_large_values_is_no_jump():
    rows = log(1, 1, 1000)
    rows.targets[100:] = rows.targets[100:][::-1]
    assert jumps(rows) == {}


def test_a_jump_shows_as_soon_as_its_rows_suffice_for_statistics():
    rows = log(1000, 1, 1, at=40)
    assert jumps(rows.take(np.arange(40 + COUNT_MIN - 1))) == {}
    assert jumps(rows.take(np.arange(40 + COUNT_MIN))) == {"a": 1000}


def test_zeros_of_a_standstill_hide_no_jump():
    rows = log(1000, 1, 1)
    rows.features[:30, 0] = rows.features[-30:, 0] = 0
    assert jumps(rows) == {"a": 1000}


def test_a_jump_beside_classes_is_found():
    assert jumps(evolve(log(1000, 1, 1), targets=np.arange(200) % 2)) == {"a": 1000}


def test_a_size_that_has_often_occurred_before_is_no_jump():
    rows = log(0.001, 1, 1)
    rows.features[30:70:2, 0] /= 1000
    rows.features[100::2, 0] *= 2
    assert jumps(rows) == {}


@pytest.mark.parametrize("standstill", [slice(30), slice(-30, None)])
def test_a_standstill_at_one_end_is_no_jump(standstill):
    rows = log(1, 1, 1)
    rows.features[standstill, 0] = 0
    assert jumps(rows) == {}


def test_a_column_without_any_reading_hides_no_jump_of_another():
    rows = log(1000, 1, 1)
    rows.features[:, 1] = 0
    assert jumps(rows) == {"a": 1000}


@pytest.mark.parametrize(("ends", "expected"), [(0.1, {"a": 1000}), (0.04, {})])
def test_the_first_and_the_last_readings_must_differ_fiftyfold(ends, expected):
    rows = log(1000, 1, 1)
    rows.features[::2, 0] *= 1.5
    rows.features[-19:, 0] *= ends
    assert jumps(rows) == expected


def test_a_column_with_an_offset_has_no_size_to_compare():
    lanes = [evolve(lane, offset=1e5) for lane in LANES]
    assert find_jumps(log(1000, 1, 1), lanes, ["sum"]) == ()


@pytest.mark.parametrize("factors", [(1, 1, 1000), (1000, 1, 1000)])
def test_a_target_jumps_only_if_it_keeps_its_law(factors):
    rows = log(*factors)
    *_, jump = find_jumps(rows, LANES, ["sum"])
    assert jump.is_former(rows).tolist() == [True] * 100 + [False] * 100
    rows.targets[100:] = rows.targets[100:][::-1]
    assert jumps(rows) == {}


def test_former_readings_can_be_small():
    rows = log(1000, 1, 1)
    rows.features[:, 0] /= 100
    assert find_jumps(rows, LANES, ["sum"])[0].is_former(rows).sum() == 100


@pytest.mark.parametrize("factors", [(1, 1, 0.001), (1, 1, 1000), (1000, 1, 1), (0.001, 1, 0.001)])
def test_a_stretch_in_another_unit_stays_out_and_is_no_question(factors):
    rows = joined_rows(log(*factors, at=128), log(1, 1, 1))
    schema = Schema(columns=("a", "b"), target="sum", target_scale=[(20, 2)])
    screened = screen(rows, schema, Reference(others=[]))
    assert np.flatnonzero(screened.skipped).tolist() == [*range(128, 200)]
    (finding,) = screened.findings
    assert finding.text == f"72 rows in which {finding.column} is off by a factor of 1,000"


def test_a_past_standby_is_no_unit():
    rows = joined_rows(log(0.001, 1, 0.001), log(1, 1, 1))
    rows.targets[100:200] = rows.targets[100:200][::-1]
    assert jumps(rows) == {}


@pytest.mark.parametrize("factor", [0.8, 0.9])
def test_a_reading_that_decays_after_a_switch_off_is_no_jump(factor):
    rng = np.random.default_rng(0)
    heat = np.r_[rng.uniform(0, 100, 100), 80 * factor ** np.arange(300)]
    features = np.c_[heat, rng.uniform(8, 12, 400)].astype("f4")
    targets = features @ np.float32([[0.05], [1]])
    assert jumps(Dataset(features=features, targets=targets, columns=("a", "b"), source="")) == {}
