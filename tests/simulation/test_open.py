"""Whole nodes in an open cluster, whose members may lie: they learn, and store their sketches.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

from typing import Final

import attrs
import numpy as np
import trio

from gossipfl.protocol.gossip.robust_mixing import RobustMixing
from tests.simulation.cluster import MANIFEST, SteadyCluster
from tests.simulation.device import Device
from tests.simulation.readings import clouds, skewed

OPEN: Final = attrs.evolve(MANIFEST, trust="open")


def robust_mixing(device: Device) -> RobustMixing:
    found = device.running.mixer.replica.robust
    assert found is not None
    return found


async def all_written(device: Device) -> None:
    """Wait until the journal has stored everything that the node knows of its neighbours."""
    journal, known = device.running.mixer._journal, b""
    while known != (known := robust_mixing(device).snapshot()):
        await journal.wait_written(journal.position)


async def test_an_open_mesh_learns(autojump_clock, tmp_path, rng, sized):
    test = clouds(rng, 500)
    cluster = SteadyCluster(tmp_path, skewed(rng, 6), manifest=OPEN, view=5)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(sized(50, 100))
        assert min(cluster.accuracy(device, test) for device in cluster.devices) > 0.85
        assert [device.status()["links_seeded"] for device in cluster.devices] == [0] * 6
        # As the readings of the nodes differ, a node doubts some honest links, and others at other
        # times. So one moment says little.
        shares = []
        for _ in range(30):
            links = [device.status()["neighbours"] for device in cluster.devices]
            shares.append([np.mean([bool(link["granted"]) for link in own]) for own in links])
            await trio.sleep(2)
        heard = np.mean(shares, axis=0)
        assert min(heard) > 0.1
        assert np.mean(heard) > 0.3


async def test_sketches_of_neighbours_survive_a_kill(autojump_clock, tmp_path, rng):
    """The sketches are restored from the journal's rows since the last checkpoint."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 4), manifest=OPEN, checkpoint_interval_s=20.0)
    device = cluster.devices[0]
    async with cluster.open():
        await cluster.start()
        await trio.sleep(50)
        await all_written(device)
        before = dict(robust_mixing(device).pulls.sketches)
        length = robust_mixing(device).length
        await cluster.kill(device)
        await cluster.start(device)
        after = robust_mixing(device)
        assert after.length == length
        assert list(after.pulls.sketches) == list(before)
        for link, sketch in before.items():
            np.testing.assert_array_equal(after.pulls.sketches[link], sketch)
