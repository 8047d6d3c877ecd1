"""Which rows of a device are held back, and that its model alone is that of `train`."""

import numpy as np
import pytest

import gossipfl
from gossipfl.common.options import read_options
from gossipfl.errors import DataError
from gossipfl.lab.gains.cases import train_alone
from gossipfl.lab.gains.fleet import Fleet, read_fleet
from gossipfl.offline_training.spec import TrainSpec
from tests.lab.gains.device_files import home, hours, pump, write_folder, write_table

ROWS = 40
NUMBERS = [7 * row % ROWS + 0.5 for row in range(ROWS)]  # all differ, and are no counter


def fleet_of(tmp_path, columns, other=None, **options) -> Fleet:
    folder = write_folder(tmp_path / "devices", {"a": columns, "b": other or columns})
    return read_fleet(folder, None, read_options(TrainSpec, options))


@pytest.mark.parametrize(
    ("columns", "later"),
    [
        ({"y": NUMBERS[::-1]}, range(30, 40)),
        ({"time": hours(ROWS)[::-1], "y": NUMBERS[::-1]}, range(10)),
        ({"y": np.sqrt(np.arange(ROWS))}, range(1, 40, 4)),
        ({"y": ["a"] * 20 + ["b"] * 20}, [*range(15, 20), *range(35, 40)]),
        ({"time": hours(ROWS), "y": ["a"] * 20 + ["b"] * 20}, [*range(15, 20), *range(35, 40)]),
        ({"time": hours(ROWS), "y": ["a", "b"] * 15 + ["c"] * 10}, range(30, 40)),
    ],
    ids=["order", "time", "sorted values", "sorted classes", "blocks in time", "a new class"],
)
def test_the_later_rows_are_held_back(tmp_path, columns, later):
    holdout = fleet_of(tmp_path, {**columns, "x": NUMBERS}).holdouts["a"]
    assert {*holdout.later.features[:, 0]} == {NUMBERS[row] for row in later}
    assert len(holdout.earlier) == 30


@pytest.mark.parametrize(
    "columns",
    [
        {"time": hours(96), "y": [7 * row % 96 + 0.5 for row in range(96)]},
        {"y": np.sqrt(np.arange(96))},
        {"y": ["a"] * 48 + ["b"] * 48},
    ],
    ids=["time", "sorted values", "sorted classes"],
)
def test_each_date_learns_what_the_former_one_has_tested(tmp_path, columns):
    fleet = fleet_of(tmp_path, {**columns, "x": [11 * row % 96 + 0.5 for row in range(96)]})
    dates = fleet.successive["a"]
    learnt = [{*each.earlier.features[:, 0]} for each in dates]
    tested = [{*each.later.features[:, 0]} for each in dates]
    assert [len(rows) for rows in learnt] == [48, 64, 80]
    assert [len(rows) for rows in tested] == [16, 16, 16]
    assert [*map(set.union, learnt, tested, strict=False)][:2] == learnt[1:]
    assert not any(map(set.intersection, learnt, tested, strict=False))
    new = dates[-1].as_new()
    assert new.rows == 20
    assert np.ptp(new.earlier.targets) > 0.5 * np.ptp(dates[-1].earlier.targets)


def test_no_date_of_a_forecast_learns_or_tests_later_readings(tmp_path):
    dates = fleet_of(tmp_path, home(0, 36), target="power", ahead=6).successive["a"]
    assert [(each.first, len(each.series)) for each in dates] == [
        (432, 576),
        (576, 720),
        (720, 864),
    ]
    assert len(dates[0].earlier) < len(dates[1].earlier) < len(dates[2].earlier)
    assert dates[0].as_new().rows == 240


def test_overlapping_windows_share_no_reading_with_the_later_ones(tmp_path):
    columns = {"x": NUMBERS, "y": NUMBERS[::-1]}
    holdout = fleet_of(tmp_path, columns, window=3, stride=1).holdouts["a"]
    assert not {*holdout.earlier.features.flat} & {*holdout.later.features.flat}


def test_gaps_of_a_series_are_not_tested_as_readings(tmp_path):
    columns = home(0, 16)
    columns["power"][-30:-20] = [""] * 10
    fleet = fleet_of(tmp_path, columns, target="power", ahead=6)
    assert np.isnan(fleet.holdouts["a"].series.values).sum() >= 8


def test_alone_is_train_on_the_earlier_rows_of_the_device(tmp_path):
    columns = {"x": pump(0, 80)["flow"], "y": pump(0, 80)["power"]}
    other = {name: [9 * cell for cell in cells] for name, cells in columns.items()}
    fleet = fleet_of(tmp_path, columns, other)
    holdout = fleet.holdouts["a"]
    earlier = {name: cells[:60] for name, cells in columns.items()}
    trained = gossipfl.train(write_table(tmp_path / "earlier.csv", earlier)).trained
    assert holdout.losses(train_alone(fleet, holdout)) == pytest.approx(holdout.losses(trained))


def test_a_device_with_senseless_labels_is_left_out_for_that_reason(tmp_path):
    columns = {name: pump(seed, 80)["flow"] for seed, name in enumerate("xy")}
    other = {name: [9 * cell for cell in cells] for name, cells in columns.items()}
    with pytest.raises(DataError, match=r"found a, b \(training leaves out"):
        fleet_of(tmp_path, columns, other)
