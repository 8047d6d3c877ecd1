"""Nodes agree on input statistics for less than a few exchanges cost."""

import attrs
import numpy as np
import pytest

from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.lab.simulation.network import FRAME_OVERHEAD_BYTES
from gossipfl.lab.simulation.population import Population, Rows
from gossipfl.protocol.wire.messages import (
    KnownMoments,
    MomentsUpdate,
    MomentsWanted,
    decode,
)
from tests.simulation.cluster import MANIFEST, Cluster, until
from tests.simulation.device import Device

TIMES, SENSORS, NODES, ROWS = 100, 6, 16, 60
COLUMNS = tuple(f"x{i}" for i in range(TIMES * SENSORS))
SHARED = attrs.evolve(
    MANIFEST,
    schema=Schema(columns=COLUMNS, target="side", classes=("left", "right")),
    standardise="feature",
)


def windows(rng: np.random.Generator, rows: int) -> Dataset:
    """Readings of 6 sensors at 100 times, each with its own mean and deviation."""
    noise = rng.normal(size=(rows, TIMES, SENSORS))
    readings = [0, 9.8, -3, 1000, 0.2, 40] + noise * [1, 2, 0.5, 30, 0.1, 7]
    features = readings.reshape(rows, -1).astype("f4")
    return Dataset(features=features, targets=np.arange(rows) % 2, columns=COLUMNS, source="test")


def trains(device: Device) -> bool:
    return any(event["event"] == "training.started" for event in device.events)


def scales(cluster: Cluster) -> set[bytes]:
    found = [device.running.jobs[0].sharing.moments.scale() for device in cluster.devices]
    return {each.mean.tobytes() + each.inverse_deviation.tobytes() for each in found}


async def test_sixteen_nodes_agree_on_600_inputs_with_few_bytes(
    autojump_clock, tmp_path, rng, sent
):
    data = windows(rng, NODES * ROWS)
    parts = [data.take(np.arange(i, len(data), NODES)) for i in range(NODES)]
    cluster = Cluster(tmp_path, parts, manifest=SHARED, interval_s=1e9)
    async with cluster.open():
        await cluster.start()
        await until(lambda: all(map(trains, cluster.devices)), within_s=20)
        links = [range(len(device.neighbours())) for device in cluster.devices]
        total = sum(device.status()["sent_bytes"] for device in cluster.devices) / NODES
        assert {
            len(each.running.jobs[0].sharing.moments.entries()) for each in cluster.devices
        } == {NODES}
        assert len(scales(cluster)) == 1
    assert total < 20_000
    kinds = KnownMoments, MomentsWanted, MomentsUpdate
    lengths = [len(each) + FRAME_OVERHEAD_BYTES for each in sent if isinstance(decode(each), kinds)]
    simulated = Population(SHARED, Rows(train=data, validation=data, test=data), "iid", NODES, 0)
    assert sum(lengths) / NODES == pytest.approx(simulated.agreement_bytes(links), rel=0.2)
