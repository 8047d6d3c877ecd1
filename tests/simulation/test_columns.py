"""Nodes notice columns that have another unit than on the other devices.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

from pathlib import Path

import attrs
import numpy as np
import trio

from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from tests.simulation.cluster import MANIFEST, SteadyCluster

COLUMNS = ("pressure", "flow", "current")
PUMPS = attrs.evolve(
    MANIFEST,
    schema=Schema(columns=COLUMNS, target="state", classes=("low", "high")),
    standardise="feature",
)


def pump(rng: np.random.Generator, *units: float) -> Dataset:
    """Readings of an ordinary pump.  units: factors of the columns."""
    features = np.array([3.0, 12.0, 6.0]) * rng.normal(1, 0.2, (200, 3)) * (units or 1.0)
    targets = (features[:, 1] > 12 * (units or (1, 1, 1))[1]).astype(np.int64)
    return Dataset(
        features=features.astype("f4"), targets=targets, columns=COLUMNS, source="simulated"
    )


async def test_a_node_with_psi_among_nodes_with_bar_says_so_once(
    autojump_clock, tmp_path: Path, rng, sized
):
    rows = [*(pump(rng) for _ in range(4)), pump(rng, 14.5038, 1, 1)]
    cluster = SteadyCluster(tmp_path / "devices", rows, manifest=PUMPS)
    for device in cluster.devices:
        device.folder = tmp_path / f"folder-{device.name}"
        device.folder.mkdir()
    *others, odd = cluster.devices
    async with cluster.open():
        await cluster.start()
        await trio.sleep(sized(30, 60))
        (problem,) = odd.status()["problems"]
        assert "that of the other devices: psi instead of bar?" in problem["problem"]
        assert "--unit pressure=psi:bar" in problem["advice"]
        assert [device.status()["problems"] for device in others] == [[]] * 4
        await cluster.stop(odd)
        await cluster.start(odd)
        await trio.sleep(sized(30, 60))
        assert odd.status()["problems"] == [problem]
        assert odd.count("data.doubtful") == 1
        assert odd.count("data.plausible") == 0
    assert not any(device.count("data.doubtful") for device in others)
