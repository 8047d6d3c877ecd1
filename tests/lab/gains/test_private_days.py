"""Simulations and comparisons take days as the unit of privacy."""

import numpy as np
import pytest

import gossipfl
from gossipfl.errors import DataError

OPTIONS = {"target": "power", "privacy": "epsilon=3,per=day"}


def write_pumps(folder, days, *, has_times=True):
    rng = np.random.default_rng(0)
    times = np.datetime64("2025-01-01T00:00") + np.arange(3 * days) * np.timedelta64(8, "h")
    for name in "abc":
        flows = rng.uniform(0, 10, len(times)).round(2)
        powers = rng.normal(3 * flows, 0.5).round(2)
        lines = [("time", "flow", "power"), *zip(times, flows, powers, strict=True)]
        first = 0 if has_times else 1
        text = "".join(",".join(map(str, line[first:])) + "\n" for line in lines)
        (folder / f"{name}.csv").write_text(text)
    return folder


def rise_of(simulation):
    low, high = np.ravel(simulation.shared_models[0].predict(np.float32([[2], [8]])))
    return high - low


@pytest.mark.long
@pytest.mark.parametrize(("days", "learns"), [(200, True), (25, False)])
def test_simulated_devices_need_days_for_a_batch(tmp_path, days, learns):
    pumps = write_pumps(tmp_path, days)
    run = gossipfl.simulate(pumps, partition="by-group", own_validation=0.1, **OPTIONS)
    assert (abs(rise_of(run) - 18) < 4) == learns


def test_one_file_keeps_its_days_when_it_is_divided(tmp_path):
    run = gossipfl.simulate(write_pumps(tmp_path, 300) / "a.csv", 3, partition="iid", **OPTIONS)
    assert rise_of(run) == pytest.approx(18, abs=4)


def test_files_without_times_are_refused(tmp_path):
    pumps = write_pumps(tmp_path, 40, has_times=False)
    with pytest.raises(DataError, match="per=day needs the date of each row"):
        gossipfl.simulate(pumps, partition="by-group", **OPTIONS)
    with pytest.raises(DataError, match="per=day needs the date of each row"):
        gossipfl.compare_devices(pumps, **OPTIONS)
