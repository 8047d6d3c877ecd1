"""Meshes that train models of other frameworks, in virtual time and as real processes.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

import sys
import tempfile
from pathlib import Path

import numpy as np
import pytest
import trio

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.frameworks import make_learner
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.lab.swarm.evaluation import View
from gossipfl.lab.swarm.swarm import Swarm
from gossipfl.topologies.complete import Complete
from tests.adapters.found_arrays import find_arrays
from tests.simulation.cluster import Cluster, SteadyCluster

NODES = 3
PATIENCE_S = 600.0


def context(number: int, nodes: int) -> NodeContext:
    return NodeContext(number, {"partition-id": number, "num-partitions": nodes}, {"lr": 0.5})


def numpy_cluster(path: Path, **settings) -> Cluster:
    source = "numpy_app:client_fn"
    manifest = ForeignManifest(
        cluster="lab",
        framework="numpy-client",
        arrays=find_arrays("numpy-client", source, None, context(0, NODES)),
    )
    learners = [make_learner(manifest, source, context(i, NODES)) for i in range(NODES)]
    return SteadyCluster(path, learners, manifest=manifest, **settings)


async def accuracies(cluster: Cluster, seconds: float) -> list[float]:
    async with cluster.open():
        await cluster.start()
        await trio.sleep(seconds)
        return [device.status()["accuracy"] for device in cluster.devices]


@pytest.mark.long
async def test_a_mesh_of_numpy_clients_is_more_accurate_than_single_ones(
    autojump_clock, examples, tmp_path
):
    mesh = await accuracies(numpy_cluster(tmp_path / "mesh"), 150)
    lone = await accuracies(numpy_cluster(tmp_path / "lone", mdns=False), 150)
    assert min(mesh) > 0.85
    assert min(mesh) > max(lone) + 0.15


@pytest.mark.long
async def test_each_round_has_an_event_with_the_number_that_the_client_got(
    autojump_clock, examples, tmp_path
):
    cluster = numpy_cluster(tmp_path, interval_s=0.2)
    (device, *_) = cluster.devices
    client = device.readings._model._client
    fit = client.fit
    client.fit = lambda arrays, config: (*fit(arrays, config)[:2], {"n": config["server_round"]})
    await accuracies(cluster, 3)
    found = [(x["round"], x["metrics"]["train_n"]) for x in device.events if x["event"] == "round"]
    assert len(found) > 5
    assert found == [(number, number) for number in range(1, len(found) + 1)]


async def test_a_finished_node_has_the_score_of_the_model_that_it_keeps(
    autojump_clock, examples, tmp_path
):
    cluster = numpy_cluster(tmp_path, interval_s=0.2)
    device, broken, _ = cluster.devices
    async with cluster.open():
        await cluster.start()
        await trio.sleep(2)
        broken.readings._model.evaluate = lambda _: 1 / 0
        finish, fail = (each.agent.answers()["finish"] for each in (device, broken))
        assert not finish()["finished"]
        fail()
        exchanges = device.status()["exchanges"]
        await trio.sleep(3)
        assert finish() == {"finished": True, "failure": None}
        assert device.status()["exchanges"] > exchanges
        kept = device.readings.evaluate(device.agent.mixer.replica.average)
        assert device.status()["validation_loss"] == kept.loss
        assert "ZeroDivisionError" in fail()["failure"]
        assert broken.status()["accuracy"] is None


async def test_a_lasting_failure_is_reported_once(autojump_clock, examples, tmp_path):
    cluster, calls = numpy_cluster(tmp_path), []
    (broken, *_) = cluster.devices
    train = broken.readings._model.train

    def fail_at_first(arrays):
        calls.append(arrays)
        if len(calls) <= 3:
            raise OSError("the sensor is gone")
        return train(arrays)

    broken.readings._model.train = fail_at_first
    await accuracies(cluster, 20)
    assert len(calls) > 3
    assert broken.count("training.failed") == 1


async def test_a_failed_round_is_reported_and_the_next_one_starts(
    autojump_clock, examples, tmp_path
):
    cluster = numpy_cluster(tmp_path)
    (broken, *_) = cluster.devices
    model, calls = broken.readings._model, []
    train, evaluate = model.train, model.evaluate

    def failing(function):
        def fail_at_times(arrays):
            calls.append(function)
            if calls.count(function) % 5 == 0:
                raise OSError("the sensor is gone")
            return function(arrays)

        return fail_at_times

    model.train, model.evaluate = failing(train), failing(evaluate)
    await accuracies(cluster, 40)
    failed = [e["error"] for e in broken.events if e["event"] == "training.failed"]
    judged = [e["error"] for e in broken.events if e["event"] == "evaluation.failed"]
    assert failed
    assert judged
    assert all("OSError: the sensor is gone" in error for error in failed + judged)
    assert broken.count("round") > 5
    assert broken.count("link.down") == 2  # at the end of the test


async def test_local_arrays_and_the_model_survive_a_crash(autojump_clock, examples, tmp_path):
    cluster = numpy_cluster(tmp_path, checkpoint_interval_s=1.0)
    (victim, *_) = cluster.devices
    async with cluster.open():
        await cluster.start()
        await trio.sleep(30)
        await cluster.kill(victim)
        await cluster.start(victim)
        assert victim.status()["rounds"] > 10


@pytest.fixture
def directory():
    """A short path, because the paths of sockets are limited."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as path:
        yield Path(path)


async def test_two_processes_with_a_flower_app_learn_together(
    examples, flwr, directory, monkeypatch
):
    pytest.importorskip("torch")
    monkeypatch.setenv("PYTHONPATH", str(Path(sys.modules["gossipfl"].__file__).parents[1]))
    arrays = find_arrays("flower", "flower_app:app", "task:Net", context(0, 2))
    manifest = ForeignManifest(cluster="lab", framework="flower", arrays=arrays, seed=1)
    app = ("--flower", "flower_app:app", "--run-config", "lr=0.1")
    own = [f"partition-id={number} num-partitions=2" for number in range(2)]
    swarm = Swarm(directory, manifest, [(*app, "--node-config", each) for each in own])
    swarm.link_by_topology(Complete())
    with trio.fail_after(PATIENCE_S):
        async with swarm.running("--interval-s", "0.1", "--seed", "1"):
            views: list[View] = []
            while not views or min(known(view) for view in views) < 0.8:
                await trio.sleep(0.5)
                views = await swarm.views()
    assert all(view.status.samples == 300 for view in views)
    assert all(view.status.job.exchanges > 0 for view in views)
    assert max(alone(manifest, number) for number in range(2)) < 0.7


def known(view: View) -> float:
    return view.status.job.accuracy or 0.0


def alone(manifest: ForeignManifest, number: int) -> float:
    """The accuracy of a node without neighbours after many rounds."""
    sys.modules["torch"].manual_seed(0)
    learner = make_learner(manifest, "flower_app:app", context(number, 2))
    parameters = manifest.initial()
    for _ in range(60):
        parameters = learner.fit(parameters, np.zeros_like(parameters)).parameters
    return learner.evaluate(parameters).accuracy
