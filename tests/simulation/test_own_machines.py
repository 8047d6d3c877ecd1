"""Each machine of a device has its own answers, if the machines differ."""

import runpy
import warnings
from pathlib import Path

import numpy as np
import pytest
import trio

from gossipfl.api.model import Model
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.jobs.local.machines import find_unlike
from gossipfl.node.model_loading import find_model
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S, Drafted
from tests.simulation.local_logs import call

ROW = {"flow": 6, "pressure": 3}
SIZES = {"small": 1, "large": 3}


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def write_pump(folder, name: str, size: float) -> str:
    """It takes 150 W times its size at ROW, which is also its newest row."""
    rng = np.random.default_rng([*name.encode()])
    readings = [*rng.uniform((2, 1), (10, 5), (300, 2)), (6, 3)]
    lines = ["time,flow,pressure,power"]
    for row, (flow, bar) in enumerate(readings):
        power = size * (20 * flow + 10 * bar) + rng.normal(0, 2)
        lines.append(f"{NOW_S + 60 * (row - 300)},{flow:.2f},{bar:.2f},{power:.1f}")
    path = folder / f"{name}.csv"
    path.write_text("\n".join([*lines, ""]))
    return str(path)


def found(cluster, sizes, **settings):
    data = [write_pump(cluster.folder, *each) for each in sizes.items()]
    return cluster.found_by("pi", data=data, target="power", **settings)


async def check_calls(pi) -> None:
    for name, size in SIZES.items():
        reply = await call(pi, "predict", {"readings": ROW, "machine": name})
        assert reply["value"] == pytest.approx(150 * size, abs=5)
        assert reply["missing"] == []
        assert np.ptp(reply["interval"]) < 20


@pytest.mark.parametrize("settings", [{}, {"privacy": "epsilon=3,alone"}], ids=str)
async def test_calls_and_live_predictions_are_those_of_their_machine(
    cluster, autojump_clock, settings
):
    pi = found(cluster, SIZES, **settings)
    async with cluster.open():
        await trio.sleep(60)
        await check_calls(pi)
        for name, size in SIZES.items():
            (live,) = (await pi.agent.jobs[0].machines[name].newest()).predictions
            assert live.value == pytest.approx(150 * size, abs=5)
            assert not live.missing
        await cluster.stop(pi)
        cluster.start(pi)
        await until(lambda: pi.device.agent and pi.agent.started.is_set(), within_s=10)
        await check_calls(pi)
        await trio.sleep(20)
        await check_calls(pi)


async def test_files_arrays_and_exports_get_the_answers_of_the_named_machine(
    cluster, autojump_clock, monkeypatch
):
    pi = found(cluster, SIZES)
    async with cluster.open():
        await trio.sleep(30)
        await cluster.stop(pi)
    assert cluster.operator.manifest.schema.row_columns == ("flow", "pressure")
    new = cluster.folder / "new.csv"
    new.write_text("flow,pressure\n6,3\n6,3\n")
    for name, size in SIZES.items():
        with warnings.catch_warnings(action="error"):
            model = Model(find_model(None, pi.config.state, machine=name))
            answers = [*model.predict(new), *model.predict([[6, 3]]), *model.predict([ROW])]
            model.export(program := cluster.folder / "pump.py")
        answers += [*np.ravel(runpy.run_path(str(program))["predict"]([[6, 3]]))]
        assert answers == pytest.approx(5 * [150 * size], abs=5)
        assert name not in program.read_text().split()
    with pytest.raises(ConfigError, match=r"machines differ: give --machine (small|large) or "):
        find_model(None, pi.config.state)
    find_model(None, pi.config.state, shared=True)


async def test_equal_machines_need_no_local_definition(cluster, autojump_clock):
    pi = found(cluster, dict.fromkeys(SIZES, 1))
    async with cluster.open():
        await trio.sleep(30)
        assert pi.agent.jobs[0].answering.local is None


def machine(seed: int, law, low: float = 0) -> Dataset:
    rng = np.random.default_rng(seed)
    readings = rng.uniform((low, 0), (low + 4, 4), (600, 2)).astype(np.float32)
    targets = law(readings[:, 0] + rng.normal(0, 0.1, 600), readings[:, 1])
    targets = targets.astype(np.int64) if targets.dtype == bool else targets.astype("f4")[:, None]
    return Dataset(features=readings, targets=targets, columns=("a", "b"), source="")


@pytest.mark.parametrize(
    ("first", "second", "low", "differ"),
    [
        (lambda a, b: a * b, lambda a, b: a * b, 3, False),
        (lambda a, b: a * b, lambda a, b: a * b + 1, 0, True),
        (lambda a, b: a - 2, lambda a, b: 2 - a, 0, True),
        (lambda a, b: a > 6, lambda a, b: a > 6, 3, False),
        (lambda a, b: a > 1, lambda a, b: a > 3, 0, True),
    ],
    ids=["other conditions", "offset", "other slope", "fault of one", "other threshold"],
)
def test_machines_differ_only_by_other_targets_at_the_same_readings(first, second, low, differ):
    rows = {"first": machine(0, first), "second": machine(1, second, low)}
    classes = ("ok", "worn") if rows["first"].classification else ()
    schema = Schema(columns=("a", "b"), target="y", classes=classes)
    assert bool(find_unlike(rows, schema)) == differ


def write_both(folder) -> str:
    lines = []
    for name, size in SIZES.items():
        header, *rows = Path(write_pump(folder, name, size)).read_text().splitlines()
        lines += [f"{row},{name}" for row in rows]
    path = folder / "both.csv"
    path.write_text("\n".join([f"{header},pump", *sorted(lines), ""]))
    return str(path)


async def test_the_machines_of_one_file_have_their_own_answers(cluster, autojump_clock):
    machines = {"machine": [*SIZES], "where": ["pump={machine}"]}
    pi = cluster.found_by("pi", data=write_both(cluster.folder), target="power", **machines)
    async with cluster.open():
        await trio.sleep(60)
        assert pi.agent.context.agreement.schema.row_columns == ("flow", "pressure")
        await check_calls(pi)
