"""Forecasts of a device with a few days of readings, and what a node says about its gain."""

import tempfile
from pathlib import Path

import attrs
import numpy as np
import pytest

import gossipfl
from gossipfl.answers.trained import TrainedModel
from gossipfl.data.dataset import check_trainable
from gossipfl.data.format import PLAIN
from gossipfl.operator.directory import Operator
from gossipfl.runtime.state.home import Home
from gossipfl.tasks.forecasting.builder import read_series
from gossipfl.tasks.forecasting.examples import make_pairs
from gossipfl.tasks.forecasting.forecasts import forecast
from gossipfl.tasks.registry import task_of
from tests.lab.gains.device_files import hours, write_folder, write_table
from tests.tasks.live.predictors import open_predictor

AHEAD = {"target": "power", "ahead": 12}
START_S = float(np.datetime64("2026-01-05T00:00", "s").astype(float))


def home(seed: int, count: int) -> dict[str, list]:
    """Hours of a load that is much noise around an even level, which a few days do not show."""
    power = 3 + np.random.default_rng(seed).normal(0, 0.7, 2000)[:count]
    return {"time": hours(count), "power": power.round(3).tolist()}


def young_ratio(model: TrainedModel, folder: Path) -> float:
    """The error from three days of readings, divided by that without the network."""
    file = write_table(folder / "later.csv", home(9, 1000))
    series = read_series(file, model.manifest.schema, PLAIN)
    squares = np.zeros(2)
    for end in range(72, 980, 29):
        found = forecast(model, series.part(end - 72, end))
        errors = np.stack([found.values, found.alone]) - series.values[end : end + 12]
        squares += np.square(errors).sum(1)
    return float(np.sqrt(squares[0] / squares[1]))


@pytest.fixture(scope="module")
def homes(tmp_path_factory) -> Path:
    devices = {"new": home(0, 72), "old": home(1, 30 * 24), "older": home(2, 30 * 24)}
    return write_folder(tmp_path_factory.mktemp("young") / "homes", devices)


def simulate(homes: Path, rounds: int) -> gossipfl.Simulation:
    own = {"held_back": 0, "own_validation": 0.1, "evaluate_every": rounds}
    return gossipfl.simulate(homes, partition="by-group", rounds=rounds, **own, **AHEAD)


@pytest.fixture(scope="module")
def simulated(homes) -> TrainedModel:
    """The model of the new home."""
    return simulate(homes, 300).models[0].trained


def test_a_home_with_three_days_forecasts_better_with_the_cluster(simulated, tmp_path):
    assert young_ratio(simulated, tmp_path) < 0.98


def test_a_network_that_only_young_homes_have_trained_is_not_used(tmp_path):
    homes = write_folder(tmp_path / "homes", {"a": home(0, 96), "b": home(1, 72)})
    assert young_ratio(simulate(homes, 100).models[0].trained, tmp_path) == pytest.approx(1, 0.002)


def test_a_missing_week_is_no_sign_of_a_broken_sensor(simulated, tmp_path):
    schema = simulated.manifest.schema
    examples = task_of(schema).builder.read(write_table(tmp_path / "a.csv", home(0, 84)))
    assert not check_trainable(examples)


def test_two_days_give_a_node_an_example_and_a_forecast(simulated, tmp_path):
    schema = simulated.manifest.schema
    series = read_series(write_table(tmp_path / "a.csv", home(0, 48)), schema, PLAIN)
    assert len(make_pairs(series, schema, "a")[0]) == 1
    found = forecast(simulated, series)
    assert (found.low < 3).mean() > 0.9 < (found.high > 3).mean()


@pytest.mark.parametrize("rounds", [20, 120])
def test_a_simulated_model_forecasts_as_a_node_with_its_parameters(homes, rounds):
    model = simulate(homes, rounds).models[0]
    trained = model.trained
    node = open_predictor(homes / "new.csv", trained.manifest, PLAIN, {})
    node.update(trained.parameters, trained.scale, 1.0, rounds, START_S + 72 * 3600)
    (shown,) = node.describe(START_S + 72 * 3600)
    found = model.forecast(homes / "new.csv")
    assert shown.ahead.values == pytest.approx(found.values, rel=1e-3)
    assert shown.ahead.high == pytest.approx(found.high, rel=1e-3)
    assert found.values != pytest.approx(found.alone, rel=1e-3)


@pytest.mark.long
def test_real_nodes_gain_what_simulated_ones_do(homes, simulated, tmp_path):
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as name:  # names of sockets are bounded
        folder = Path(name)
        operator = Operator.create(folder / "cluster", simulated.manifest)
        nodes = list[gossipfl.Node]()
        try:
            for file in sorted(homes.iterdir()):
                state = folder / file.stem
                join = folder / f"{file.stem}.join"
                join.write_bytes(
                    operator.admit(file.stem, Home(state).device_key().public, ("peer",))
                )
                peers = [nodes[0].status()["address"]] if nodes else []
                where = {"listen": "127.0.0.1:0", "peer": peers, "mdns": False}
                node = gossipfl.Node(state, join=join, data=file, interval_s=0.03, **where)
                nodes.append(node.start())
            for node in nodes:
                node.wait(300, timeout_s=180)
            assert nodes[0].status()["gain"]["verdict"] == "too few rows"
            real = nodes[0].model().trained
        finally:
            for node in nodes:
                node.stop()
    assert young_ratio(real, tmp_path) == pytest.approx(young_ratio(simulated, tmp_path), abs=0.02)


def test_a_node_scores_each_step_once_with_and_without_the_network(simulated, tmp_path):
    path = write_table(tmp_path / "home.csv", home(5, 72))
    node = open_predictor(path, simulated.manifest, PLAIN, {})
    model = attrs.evolve(simulated, state=None)
    assert node.gain().verdict == "too few rows"
    errors = []
    for count in range(72, 72 + 49, 6):
        write_table(path, home(5, count))
        node.update(model.parameters, model.scale, 1.0, 300, START_S + 3600 * count)
        if count % 12 == 0:
            found = forecast(model, read_series(path, model.manifest.schema, PLAIN))
            errors.append(
                np.stack([found.values, found.alone]) - home(5, count + 12)["power"][-12:]
            )
    gain = node.gain()
    assert gain.rows == 48
    expected = np.sqrt(np.square(np.hstack(errors[:-1])).mean(1))
    assert [gain.together, gain.alone] == pytest.approx(expected, rel=0.005)
    assert gain.together != gain.alone
    again = open_predictor(path, model.manifest, PLAIN, {"predictions": node.encode()})
    assert again.gain().alone == pytest.approx(gain.alone)
    earlier = open_predictor(path, model.manifest, PLAIN, {"predictions": node.encode()[:4]})
    assert earlier.gain().rows == 0
