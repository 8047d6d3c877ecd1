"""Windows of a slow log keep its labels, its devices apart, and its rows in order."""

from pathlib import Path

import numpy as np
import pytest

import gossipfl
from gossipfl.common.options import read_options
from gossipfl.data.dataset import Dataset
from gossipfl.data.sampling.known_rows import KnownRows
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.sampling.split import held_stretches
from gossipfl.data.store.examples import GrowingFile
from gossipfl.data.windows import Windowing
from gossipfl.lab.gains.cases import train_together
from gossipfl.lab.gains.fleet import read_fleet
from gossipfl.lab.simulation.population import split_rows
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.operator.definitions.deriving import Former, derive_from_file
from gossipfl.operator.releases.differences import find_differences
from gossipfl.tasks.reading import read
from gossipfl.tasks.registry import task_of

pd = pytest.importorskip("pandas")

OPTIONS = {"target": ("heat",), "window": 20}


def motor(seed, rows=300, *, loads=(0, 40, 70, 100), offset_s=0):
    """Its heat follows its load with a delay, and has 1 degree of noise."""
    rng = np.random.default_rng(seed)
    load = rng.choice(loads, rows).repeat(15)[:rows] + rng.normal(0, 3, rows)
    heat = 30 + 0.6 * pd.Series(load).ewm(alpha=0.2).mean() + rng.normal(0, 1, rows)
    times = pd.to_datetime(1_780_000_000 + offset_s + 10 * np.arange(rows), unit="s")
    return pd.DataFrame({"time": times, "load": load, "air": rng.normal(20, 1, rows), "heat": heat})


def write(path: Path, frame) -> Path:
    path.parent.mkdir(exist_ok=True)
    frame.round({"load": 2, "air": 2, "heat": 2}).to_csv(path, index=False)
    return path


def windows(path, **options):
    return gossipfl.read(path, "heat", window=20, **options).features


def fleet_of(folder, frames):
    for number, frame in enumerate(frames):
        write(folder / f"{number}.csv", frame)
    return folder


@pytest.fixture(scope="module")
def log(tmp_path_factory):
    return write(tmp_path_factory.mktemp("motor") / "motor.csv", motor(0, 600))


@pytest.fixture(scope="module")
def line(log):
    return gossipfl.train(log, target="heat", window=20, linear=True)


def test_each_row_of_a_log_ends_a_window_by_default(log):
    assert len(windows(log)) == 600 - 19
    assert len(windows(log, stride=20)) == 30


def test_the_default_stride_grows_with_a_log_whose_windows_would_fill_the_memory():
    usual = Windowing(length=100, stride=100)
    assert 1 < usual.overlapping(cells=5_000_000).stride < 100
    assert usual.overlapping(cells=10**9) == usual


def test_windows_do_not_overlap_by_default_under_privacy(log):
    private = OPTIONS | {"privacy": "epsilon=3"}
    plain = Former(derive_from_file("c", OPTIONS, log), frozenset({"privacy"}))
    for former in None, plain:
        assert derive_from_file("c", private, log, former).schema.windowing.stride == 20


def test_a_cluster_keeps_its_stride_and_takes_a_model_with_another_one(log):
    stored = derive_from_file("c", OPTIONS | {"stride": 20}, log)
    later = derive_from_file("c", OPTIONS | {"hidden": (8,)}, log, Former(stored, {"hidden"}))
    assert later.schema.windowing == stored.schema.windowing
    assert not [*find_differences(derive_from_file("c", OPTIONS, log), stored)]


@pytest.mark.parametrize("offset_s", [0, 3])
@pytest.mark.parametrize("has_times", [True, False])
def test_no_window_has_rows_of_two_files_of_devices(tmp_path, offset_s, has_times):
    frames = [motor(seed, offset_s=seed * offset_s) for seed in range(3)]
    folder = fleet_of(tmp_path, [x if has_times else x.drop(columns="time") for x in frames])
    alone = [windows(file) for file in sorted(folder.iterdir())]
    np.testing.assert_array_equal(windows(folder), np.concatenate(alone))


@pytest.mark.parametrize("kind", ["successive", "overlapping", "shuffled"])
def test_the_files_of_one_log_stay_one_series(tmp_path, kind):
    whole = motor(0)
    shuffled = whole.sample(frac=1, random_state=0)
    parts = {
        "successive": [whole[:150], whole[150:]],
        "overlapping": [whole[:200], whole[100:]],
        "shuffled": [shuffled[:150].sort_index(), shuffled[150:].sort_index()],
    }
    found = windows(fleet_of(tmp_path / "parts", parts[kind]))
    np.testing.assert_array_equal(found, windows(write(tmp_path / "whole.csv", whole)))


@pytest.mark.parametrize("offset_s", [0, 3])
@pytest.mark.parametrize("is_sorted", [True, False])
@pytest.mark.parametrize(
    ("column", "names"), [("device", (1, 2, 3)), ("drive", ("left", "right", "rear"))]
)
def test_no_window_has_rows_of_two_devices_of_one_file(
    tmp_path, line, column, names, is_sorted, offset_s
):
    frames = [motor(x, offset_s=x * offset_s).assign(**{column: names[x]}) for x in range(3)]
    rows = pd.concat(frames)
    rows = rows.sort_values("time", kind="stable") if is_sorted else rows
    file = write(tmp_path / "all.csv", rows)
    assert len(windows(file, without=[column])) == 3 * (300 - 19)
    alone = np.concatenate([line.predict(frame) for frame in frames])
    for readings in file, rows:  # the model has no column of devices
        found = line.predict(readings)
        np.testing.assert_allclose(np.sort(found, None), np.sort(alone, None), atol=0.05)


def test_weekdays_are_no_devices(tmp_path):
    days = pd.date_range("2026-01-01", periods=300)
    rows = motor(0).assign(
        time=days, weekday=days.day_name(), air=lambda x: x.air + days.day_of_week
    )
    assert len(windows(write(tmp_path / "days.csv", rows))) == 300 - 19


def test_a_linear_model_of_windows_is_as_good_as_a_regression(line):
    later = motor(1)
    errors = line.predict(later).ravel()[-250:] - later.heat[-250:]
    assert errors.std() < 1.4


def test_ridge_needs_no_other_setting(log):
    model = gossipfl.train(log, target="heat", linear=True, optimizer="ridge")
    assert np.isfinite(model.predict(motor(1))).all()


def test_the_rows_of_a_question_are_put_in_order(line):
    frame = motor(1)[20:40]
    expected = line.ask([frame.drop(columns="time").to_dict("records")])
    for rows in frame, frame[::-1], frame.sample(frac=1, random_state=0):
        assert line.ask([rows])[0]["value"] == expected[0]["value"]


def test_a_simulation_holds_back_rows_of_each_device(tmp_path):
    folder = fleet_of(tmp_path, [motor(seed, 250) for seed in range(10)])
    result = gossipfl.simulate(
        data=folder, target="heat", window=40, stride=1, rounds=2, partition="by-group"
    )
    assert len(result.models) == 10


def test_each_device_gives_its_newest_windows_and_trains_on_none_that_overlap_them():
    places = np.arange(200, dtype=np.float32)[:, None]
    data = Dataset(features=places, targets=places, columns=("place",), source="log", reach=5)
    rows = split_rows(data, data, np.arange(2).repeat(100), 0.1, 0, by_group=True)
    assert rows.validation.features.ravel().tolist() == [*range(90, 100), *range(190, 200)]
    assert rows.train.features.ravel().tolist() == [*range(86), *range(100, 186)]


def test_a_model_of_windows_has_the_test_rows_of_the_table_before_it(tmp_path):
    file = write(tmp_path / "motor.csv", motor(0, 600))
    known = None
    for options in {"target": ("heat",)}, OPTIONS:
        builder = task_of(derive_from_file("c", options, file).schema).builder
        stored = KnownRows(known and np.concatenate(known.news))
        readings = Readings(0.1, 10_000, b"key", stored, is_supervised=True)
        readings.add(GrowingFile(file, builder).read(file.stat().st_size), file.name)
        known = known or readings.known
        assert len(readings.held_back) > 40
        assert len(readings.train) > 500


@pytest.mark.parametrize("seed", range(5))
def test_a_log_that_grows_soon_has_test_rows(seed):
    held = held_stretches(np.arange(400), Windowing(length=40), 1, 0.1, seed, is_supervised=True)
    assert held.sum() >= 39


def test_a_newcomer_at_rest_answers_for_the_loads_of_others(tmp_path):
    frames = [motor(0, 600), motor(1, 600), motor(2, 70, loads=(0,))]
    fleet = read_fleet(fleet_of(tmp_path / "all", frames), None, read_options(TrainSpec, OPTIONS))
    *_, model = train_together(fleet, [*fleet.holdouts.values()], 200)
    running = write(tmp_path / "running.csv", motor(3, loads=(100,)))
    rows = read(running, schema=fleet.manifest.schema)
    assert abs(model.outputs(rows.features).mean() - 90) < 10
