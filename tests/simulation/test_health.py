"""Nodes with damaged models among sound ones, for values in watts at default settings."""

import attrs
import numpy as np
import pytest
import trio

from gossipfl.data.dataset import Dataset
from gossipfl.runtime.state.opening import open_store
from tests.durations import soaked
from tests.simulation.cluster import Cluster
from tests.simulation.device import Device
from tests.simulation.test_values import NOISE_W, agreed, error_w, load

SOUND = 3


def damage_stored_model(device: Device, factor: float) -> None:
    """Multiply the stored model by a factor, as training at too high a rate does."""
    store, saved, _ = open_store(device.directory / "state.db", device.manifest.id)
    assert saved.model is not None
    store.write([attrs.evolve(saved.model, vectors=saved.model.vectors * np.float32(factor))])
    store.close()


@pytest.mark.parametrize("factor", [5, *soaked([1e3]), 1e8])
async def test_a_node_with_a_damaged_model_recovers_and_damages_no_other(
    autojump_clock, tmp_path, rng, factor
):
    homes = [load(rng, i % SOUND) for i in range(SOUND + 1)]
    cluster = Cluster(tmp_path, homes, manifest=agreed(scaled=True), validation=0.1)
    *sound, ruined = cluster.devices
    test = load(rng, 1, 500)
    async with cluster.open():
        await cluster.start(ruined)
        await trio.sleep(5)
        await cluster.stop(ruined)
        damage_stored_model(ruined, factor)
        await cluster.start(*sound)
        await trio.sleep(60)
        await cluster.start(ruined)
        assert ruined.count("training.restored") == 1
        for _ in range(60):
            await trio.sleep(1)
            assert max(error_w(device, test) for device in sound) < 2.5 * NOISE_W
        assert error_w(ruined, test) < 2.5 * NOISE_W


async def test_a_sound_model_survives_a_restart(autojump_clock, tmp_path, rng):
    """Before the node hears from others, it judges the stored model on rows that are scaled."""
    manifest = attrs.evolve(agreed(scaled=True), standardise="feature")
    cluster = Cluster(tmp_path, [far_from_zero(rng)], manifest=manifest)
    (device,) = cluster.devices
    async with cluster.open():
        await cluster.start()
        await trio.sleep(30)
        before = device.parameters()
        await cluster.stop()
        await cluster.start()
        assert device.count("training.restored") == 0
        np.testing.assert_array_equal(device.parameters(), before)


def far_from_zero(rng: np.random.Generator) -> Dataset:
    """Values in watts whose second input is large and varies little, such as an air pressure."""
    home = load(rng, 0)
    features = home.features * np.float32([1, 20]) + np.float32([0, 1000])
    return attrs.evolve(home, features=features.astype(np.float32))
