"""Meshes whose nodes begin with a trained model."""

from pathlib import Path

import attrs
import numpy as np
import pytest
import trio

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.offer import scale_in
from gossipfl.data.transforms.statistics import Moments, MomentSet, Scale
from gossipfl.learning.models.layers import Dense, Tanh
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.operator.directory import Operator
from gossipfl.runtime.state.moving import take_admission
from tests.simulation.cluster import MANIFEST, Cluster, until
from tests.simulation.drafted import Drafted, manifest_of
from tests.simulation.readings import clouds

SCALE = Scale(mean=np.array([1, 2], "f4"), inverse_deviation=np.array([0.5, 2], "f4"))
PLAIN = attrs.evolve(MANIFEST, layers=(Dense(3), Tanh()), standardise="feature")
TRAINED = TrainedModel(PLAIN, PLAIN.model().initial(99), SCALE)


async def test_only_the_head_learns_and_is_sent(autojump_clock, tmp_path: Path, rng):
    manifest = attrs.evolve(PLAIN, start=TRAINED.start(), trains=("head",))
    cluster = Cluster(tmp_path, [clouds(rng, 60) for _ in range(3)], manifest=manifest)
    fixed = manifest.split().fixed
    async with cluster.open():
        await cluster.start()
        await trio.sleep(40)
        for device in cluster.devices:
            assert device.parameters().shape == (8,)
            whole = device.average()
            np.testing.assert_array_equal(whole[fixed], TRAINED.parameters[fixed])
            assert (whole != TRAINED.parameters).sum() == 8
        await cluster.stop()
    for device in cluster.devices:
        assert all(link.anchor.shape == (8,) for link in cluster.links(device).values())


async def test_nodes_begin_with_the_model_and_its_scale(autojump_clock, tmp_path: Path, rng):
    manifest = attrs.evolve(PLAIN, start=TRAINED.start())
    cluster = Cluster(tmp_path, [clouds(rng, 60) for _ in range(2)], manifest=manifest, rounds=1)
    np.testing.assert_array_equal(manifest.initial(), TRAINED.parameters)
    async with cluster.open():
        await cluster.start()
        for device in cluster.devices:
            scale = device.agent.training.moments.scale()
            np.testing.assert_array_equal(scale.mean, SCALE.mean)
            np.testing.assert_array_equal(scale.inverse_deviation, SCALE.inverse_deviation)


def resting(*columns: str, units: int = 4) -> Manifest:
    """Only a definition changes its model."""
    training = TrainingSettings(learning_rate=1e-9)
    return manifest_of(*columns, layers=perceptron((units,)), training=training)


def started(seed: int) -> TrainedModel:
    manifest = resting("x", "y")
    model = TrainedModel(manifest, manifest.model().initial(seed), SCALE)
    return attrs.evolve(model, manifest=attrs.evolve(manifest, start=model.start()))


def shared_model(machine) -> TrainedModel:
    job = machine.agent.jobs[0]
    average = job.model.mixer.replica.average.copy()
    return TrainedModel(job.context.agreement, average, job.sharing.moments.scale())


async def test_definitions_keep_the_answers_of_the_start(autojump_clock, tmp_path, monkeypatch):
    start = started(99)
    cluster = Drafted(tmp_path, monkeypatch, start.manifest)
    nodes = [cluster.admit(name, "x", "y", "z") for name in "ab"]
    rows = np.random.default_rng(0).normal(size=(20, 3)).astype("f4")
    async with cluster.open():
        viewer = cluster.watch()
        await until(lambda: all(each.runs(start.manifest) for each in nodes), within_s=60)
        later = resting("x", "y", units=6), resting("x", "y", "z", units=6)
        for number, manifest in enumerate(later, 2):
            await viewer.context.definitions.take(cluster.sign(number, manifest))
            await until(lambda now=manifest: all(x.runs(now) for x in nodes), within_s=120)
            await trio.sleep(60)
            for model in map(shared_model, nodes):
                found = model.outputs(rows[:, : manifest.schema.inputs].copy())
                np.testing.assert_allclose(found, start.outputs(rows[:, :2].copy()), atol=1e-3)


def test_a_column_that_the_start_lacked_gets_the_scale_of_the_devices():
    kept = Scale(mean=np.array([5, 0], "f4"), inverse_deviation=np.array([0.5, 1], "f4"))
    moments = MomentSet(2, limit=4)
    moments.add(kept.as_moments())
    mean, variance = np.array([[-3, 900], [1e-6, 400]], "f4")
    for device in range(100):
        moments.add(Moments(owner=device.to_bytes(8), count=1000, mean=mean, variance=variance))
    assert moments.scale().mean.tolist() == [5, 900]
    assert moments.scale().inverse_deviation == pytest.approx([0.5, 0.05])


async def test_the_start_of_a_new_cluster_replaces_the_former_model(
    autojump_clock, tmp_path, monkeypatch
):
    former = Drafted(tmp_path, monkeypatch, resting("x", "y"))
    nodes = [former.admit(name, "x", "y") for name in "ab"]
    async with former.open():
        await until(lambda: all(x.runs(resting("x", "y")) for x in nodes), within_s=60)
    start = started(99)
    operator = Operator.create(tmp_path / "next", start.manifest)
    for node in nodes:
        take_admission(
            node.home, operator.admit(node.name, node.home.device_key().public, ("peer",))
        )
    async with former.open():
        await until(lambda: all(x.runs(start.manifest) for x in nodes), within_s=60)
        np.testing.assert_allclose(shared_model(nodes[0]).parameters, start.parameters, atol=1e-3)


@pytest.mark.parametrize("is_protected", [False, True])
async def test_a_viewer_gets_the_scale_for_a_release_unless_the_cluster_is_protected(
    autojump_clock, tmp_path, monkeypatch, is_protected
):
    manifest = manifest_of("x", "y", secure_aggregation=is_protected, continual=is_protected)
    cluster = Drafted(tmp_path, monkeypatch, manifest)
    node = cluster.admit("a", "x", "y")
    async with cluster.open():
        viewer = cluster.watch()
        await until(lambda: len(viewer.links.mesh) == 1, within_s=60)
        node.agent.jobs[0].sharing.add(SCALE.as_moments())
        (offer,) = (await viewer.offers()).values()
    told = scale_in(offer, manifest.id, manifest.groups)
    assert (told and told.mean.tolist()) == (None if is_protected else SCALE.mean.tolist())
    assert scale_in(offer, bytes(len(manifest.id)), manifest.groups) is None
