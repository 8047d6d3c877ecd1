"""Nodes that are away or rest do not harm the others, and predict as before when they return.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

from pathlib import Path

import attrs
import numpy as np
import pytest
import trio

from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from tests.simulation.cluster import MANIFEST, Cluster, SteadyCluster

CLASSES, INPUTS = 6, 40
MODEL = attrs.evolve(
    MANIFEST,
    schema=Schema(columns=INPUTS, target="state", classes=tuple("abcdef")),
    layers=perceptron((32,)),
    keep_ratio=0.02,
    training=TrainingSettings(learning_rate=0.1, local_steps=3),
)


def readings(rows: int, seed: int, shares: np.ndarray | None = None) -> Dataset:
    """Each class consists of two clouds.  shares: of the classes."""
    centres = 0.55 * np.random.default_rng(4).normal(size=(CLASSES, 2, INPUTS))
    rng = np.random.default_rng([4, seed])
    targets = rng.choice(CLASSES, size=rows, p=shares)
    features = centres[targets, rng.integers(2, size=rows)] + rng.normal(size=(rows, INPUTS))
    names = tuple(f"x{i}" for i in range(INPUTS))
    return Dataset(features=features.astype("f4"), targets=targets, columns=names, source="clouds")


def make_cluster(path: Path) -> Cluster:
    """Three nodes. Each of them has mostly two of the classes."""
    own = [np.where(np.arange(CLASSES) // 2 == node, 0.4, 0.05) for node in range(3)]
    rows = [readings(400, node, shares) for node, shares in enumerate(own)]
    return SteadyCluster(path, rows, manifest=MODEL, validation=0.2)


@pytest.mark.long
async def test_a_returning_node_and_its_neighbours_predict_as_before(
    autojump_clock, tmp_path: Path, sized
):
    cluster, test = make_cluster(tmp_path), readings(2_000, 9)
    first, *others = cluster.devices
    async with cluster.open():
        await cluster.start()
        await trio.sleep(sized(150, 250))
        before = min(cluster.accuracy(device, test) for device in cluster.devices)
        await cluster.stop(first)
        await trio.sleep(sized(250, 700))
        away = [cluster.accuracy(device, test) for device in others]
        await cluster.start(first)
        seen = []
        for _ in range(20):
            await trio.sleep(2)
            seen.append([cluster.accuracy(device, test) for device in cluster.devices])
    print(before, away, np.min(seen, axis=0))
    assert min(away) > before - 0.02
    assert np.min(seen) > before - 0.02


async def test_a_node_that_rests_does_not_harm_the_others(autojump_clock, tmp_path: Path, sized):
    cluster, test = make_cluster(tmp_path), readings(2_000, 9)
    resting = cluster.devices[0]
    resting.config = attrs.evolve(resting.config, stop_after=1)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(sized(150, 250))
        before = min(cluster.accuracy(device, test) for device in cluster.devices)
        await trio.sleep(sized(250, 900))
        assert resting.status()["state"] == "resting"
        after = [cluster.accuracy(device, test) for device in cluster.devices]
    print(before, after)
    assert min(after) > before - 0.02
