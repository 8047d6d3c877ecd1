"""Meshes that predict values in watts, with a target scale and, as older clusters do, without.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

import attrs
import numpy as np
import pytest
import trio

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.targets import measure_scale
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.execution import predict
from gossipfl.runtime.state.opening import open_store
from tests.simulation.cluster import Cluster, SteadyCluster
from tests.simulation.device import Device

HOMES = 3
NOISE_W = 60


def load(rng: np.random.Generator, home: int, rows: int = 150) -> Dataset:
    """Heating power from outdoor cold and wind; every home has different weather."""
    features = rng.normal((0.4 * home - 0.6, 0), 1, (rows, 2)).astype(np.float32)
    cold, wind = features.T
    power = 1400 + 600 * cold + 250 * np.abs(wind) + rng.normal(0, NOISE_W, rows)
    return Dataset(
        features=features,
        targets=np.maximum(power, 0).astype(np.float32)[:, None],
        columns=("cold", "wind"),
        source=f"home {home}",
    )


def agreed(*, scaled: bool) -> Manifest:
    like = load(np.random.default_rng(1), 0)
    scale = measure_scale(like.targets) if scaled else ()
    return Manifest(
        cluster="homes",
        schema=Schema(columns=("cold", "wind"), target="power", target_scale=scale),
        standardise="none",
        layers=perceptron((8,)),
        training=TrainingSettings(clip_norm=4.0 if scaled else 0.0),
        keep_ratio=0.1,
    )


def error_w(device: Device, test: Dataset) -> float:
    """The root mean squared error in watts on readings that no home has."""
    found = predict(device.manifest.model(), device.average(), test.features)
    return float(np.square(found - test.targets).mean()) ** 0.5


@pytest.fixture
def test_rows(rng) -> Dataset:
    parts = [load(rng, home) for home in range(HOMES)]
    return attrs.evolve(
        parts[0],
        features=np.concatenate([part.features for part in parts]),
        targets=np.concatenate([part.targets for part in parts]),
    )


async def test_default_settings_learn_a_load_in_watts(
    autojump_clock, tmp_path, rng, test_rows, sized
):
    homes = [load(rng, home) for home in range(HOMES)]
    cluster = Cluster(tmp_path, homes, manifest=agreed(scaled=True))
    async with cluster.open():
        await cluster.start()
        await trio.sleep(sized(15, 80))
        for device in cluster.devices:
            assert error_w(device, test_rows) < 2.5 * NOISE_W
            status = device.status()
            assert status["errors"] == {"power": pytest.approx(status["error"])}
            assert status["error"] == pytest.approx(NOISE_W, rel=1.5)
            assert status["validation_loss"] < status["constant_loss"] / 5
            assert (status["trouble"], status["slowed"]) == (None, False)
            assert device.count("training.slowed") == device.count("training.diverged") == 0


async def test_nodes_of_an_unscaled_cluster_lower_their_learning_rate(
    autojump_clock, tmp_path, rng, test_rows
):
    """Without a target scale, the rate of 0.1 in the manifest is a thousand times too high for
    watts.
    """
    homes = [load(rng, home) for home in range(HOMES)]
    cluster = SteadyCluster(tmp_path, homes, manifest=agreed(scaled=False), validation=0.1)
    with np.errstate(all="ignore"):
        async with cluster.open():
            await cluster.start()
            await trio.sleep(150)
            for device in cluster.devices:
                assert error_w(device, test_rows) < 5 * NOISE_W
                status = device.status()
                assert status["slowed"]
                assert status["learning_rate"] < 0.01
                assert device.count("training.slowed") <= 3
                assert device.count("training.diverged") == 0


async def test_a_lowered_learning_rate_survives_a_restart(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, [load(rng, 0)], manifest=agreed(scaled=False))
    (device,) = cluster.devices
    with np.errstate(all="ignore"):
        async with cluster.open():
            await cluster.start()
            await trio.sleep(60)
            before = device.status()["learning_rate"]
            await cluster.stop()
            device.events.clear()
            await cluster.start()
            assert device.status()["learning_rate"] == before < 0.01
            await trio.sleep(20)
            assert device.count("training.slowed") == 0


async def test_a_diverged_stored_model_is_replaced(autojump_clock, tmp_path, rng):
    cluster = Cluster(tmp_path, [load(rng, 0)], manifest=agreed(scaled=False))
    (device,) = cluster.devices
    with np.errstate(all="ignore"):
        async with cluster.open():
            await cluster.start()
            await trio.sleep(5)
            await cluster.stop()
            store, saved, _ = open_store(device.directory / "state.db", device.manifest.id)
            assert saved.model is not None
            store.write([attrs.evolve(saved.model, vectors=saved.model.vectors * np.float32(1e12))])
            store.close()
            await cluster.start()
            await trio.sleep(150)
            assert device.count("training.restored") == 1
            assert error_w(device, load(rng, 0)) < 5 * NOISE_W
