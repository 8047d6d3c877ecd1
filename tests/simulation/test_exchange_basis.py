"""Meshes that exchange their first layer as frequencies.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

from pathlib import Path

import attrs
import numpy as np
import pytest
import trio

from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.runtime.state.reading import read_model
from gossipfl.runtime.state.shared_model import completed
from tests.simulation.cluster import MANIFEST, SteadyCluster
from tests.simulation.readings import clouds, skewed

IN_FREQUENCIES = attrs.evolve(MANIFEST, exchange_basis="dct1:2x1")


async def test_nodes_learn_and_both_ends_keep_equal_anchors(autojump_clock, tmp_path: Path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), manifest=IN_FREQUENCIES)
    test, device = clouds(rng, 400), cluster.devices[0]
    async with cluster.open():
        await cluster.start()
        await trio.sleep(20)
        assert min(cluster.accuracy(each, test) for each in cluster.devices) > 0.85
        await cluster.stop()
        saved = read_model(device.directory / "state.db", IN_FREQUENCIES.id)
        assert saved is not None
        await cluster.start(device)
        np.testing.assert_array_equal(device.average(), completed(saved, IN_FREQUENCIES))
        await cluster.stop(device)
    links = [cluster.links(each) for each in cluster.devices]
    keys = [each.key.public for each in cluster.devices]
    pairs = [
        (links[one][keys[two]], links[two][keys[one]]) for one, two in ((0, 1), (1, 2), (2, 0))
    ]
    agreed = [(ours, theirs) for ours, theirs in pairs if ours.sequence == theirs.sequence]
    assert agreed
    for ours, theirs in agreed:
        np.testing.assert_array_equal(ours.anchor, theirs.anchor)


@pytest.mark.parametrize("trust", ["closed", "open"])
async def test_a_seed_coordinates_them(autojump_clock, tmp_path: Path, rng, trust):
    manifest = attrs.evolve(IN_FREQUENCIES, trust=trust)
    readings = [*skewed(rng, 3), CoordinatorSettings(deadline_s=10.0)]
    cluster = SteadyCluster(tmp_path, readings, manifest=manifest, mdns=False, hints=False)
    *nodes, seed = cluster.devices
    for device in nodes:
        device.config = attrs.evolve(device.config, peer=(seed.address,))
    async with cluster.open():
        await cluster.start()
        await trio.sleep(30)
        test = clouds(rng, 400)
        assert min(cluster.accuracy(each, test) for each in cluster.devices) > 0.85
