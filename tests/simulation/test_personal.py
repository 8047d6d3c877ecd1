"""Meshes with private heads, and meshes with local statistics.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

from pathlib import Path

import attrs
import numpy as np
import trio

from gossipfl.answers.trained import TrainedModel
from gossipfl.learning.models.layers import Dense, Tanh
from gossipfl.learning.models.personalisation import Personalisation
from gossipfl.protocol.wire.messages import KnownMoments, MomentsUpdate, encode
from gossipfl.runtime.state.reading import read_model
from gossipfl.runtime.state.shared_model import completed
from tests.simulation.cluster import MANIFEST, SteadyCluster
from tests.simulation.insider import Insider, read_to_end
from tests.simulation.readings import clouds

PERSONAL = attrs.evolve(
    MANIFEST, layers=(Dense(3), Tanh()), personal=Personalisation(private=("head",))
)


def opposite_labels(rng: np.random.Generator, nodes: int) -> list:
    """Readings of which every second node has the two labels swapped."""
    readings = [clouds(rng, 60) for _ in range(nodes)]
    return [
        attrs.evolve(each, targets=each.targets ^ (number % 2))
        for number, each in enumerate(readings)
    ]


async def test_private_heads_are_never_sent(autojump_clock, tmp_path: Path, rng):
    cluster = SteadyCluster(tmp_path, opposite_labels(rng, 4), manifest=PERSONAL)
    test = clouds(rng, 400)
    opposite = attrs.evolve(test, targets=test.targets ^ 1)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(80)
        for number, device in enumerate(cluster.devices):
            assert cluster.accuracy(device, (test, opposite)[number % 2]) > 0.85
            assert device.status()["private"] == ["Dense2"]
            assert device.parameters().shape == (PERSONAL.split().size,) == (9,)
            assert device.average().shape == (17,)
        await cluster.stop()
    for device in cluster.devices:
        for link in cluster.links(device).values():
            assert link.anchor.shape == (9,)


async def test_a_private_head_survives_a_restart(autojump_clock, tmp_path: Path, rng):
    cluster = SteadyCluster(tmp_path, opposite_labels(rng, 2), manifest=PERSONAL)
    device = cluster.devices[0]
    async with cluster.open():
        await cluster.start()
        await trio.sleep(30)
        await cluster.stop(device)
        saved = read_model(device.directory / "state.db", PERSONAL.id)
        assert saved is not None
        stored = TrainedModel(PERSONAL, completed(saved, PERSONAL), None).parameters
        await cluster.start(device)
        np.testing.assert_array_equal(device.average(), stored)
    assert not np.array_equal(stored[PERSONAL.split().private], PERSONAL.initial_model()[-8:])


async def test_local_statistics_are_never_sent(autojump_clock, tmp_path: Path, rng):
    manifest = attrs.evolve(MANIFEST, standardise="local:feature")
    cluster = SteadyCluster(tmp_path, [clouds(rng, 60), clouds(rng, 60)], manifest=manifest)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(20)
        for device in cluster.devices:
            (own,) = device.running.jobs[0].sharing.moments.entries()
            mean = device.readings.features.mean(0)
            np.testing.assert_allclose(own.mean, mean, rtol=1e-5)
            assert device.status()["exchanges"] > 0
        async with Insider(cluster).connect(device) as link:
            await link.send(encode(KnownMoments(())))  # requests all missing statistics
            assert not any(isinstance(each, MomentsUpdate) for each in await read_to_end(link))
        assert "statistics, which this cluster does not share" in device.reasons("link.down")
