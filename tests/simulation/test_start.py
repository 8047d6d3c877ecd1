"""Meshes whose nodes begin with a trained model."""

from pathlib import Path

import attrs
import numpy as np
import trio

from gossipfl.answers.trained import TrainedModel
from gossipfl.data.transforms.statistics import Scale
from gossipfl.learning.models.layers import Dense, Tanh
from tests.simulation.cluster import MANIFEST, Cluster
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
