"""Nodes that have nothing to gain become quiet, and are awake when that changes.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

import numpy as np
import trio

from tests.simulation.cluster import SteadyCluster, until
from tests.simulation.device import Device
from tests.simulation.readings import clouds, skewed

HOUR_S = 3600.0
SETTINGS = {"interval_s": 5.0, "stop_after": 3, "validation": 0.4}


def activity(devices: list[Device]) -> np.ndarray:
    """Rounds, exchanges and sent bytes of all devices."""
    found = [device.status() for device in devices]
    return np.array(
        [[each[key] for key in ("rounds", "exchanges", "sent_bytes")] for each in found]
    )


async def test_resting_nodes_do_ever_less_and_nobody_takes_them_for_dead(
    autojump_clock, tmp_path, rng
):
    # Both classes, because the loss on validation rows of one class can fall without end.
    cluster = SteadyCluster(tmp_path, [clouds(rng, 200) for _ in range(4)], **SETTINGS)
    async with cluster.open():
        await cluster.start()
        await until(
            lambda: {x.running.context.progress.state for x in cluster.devices} == {"resting"},
            within_s=HOUR_S,
        )
        await trio.sleep(HOUR_S)
        before = activity(cluster.devices)
        await trio.sleep(2 * HOUR_S)
        rounds, exchanges, sent = (activity(cluster.devices) - before).mean(0)
        assert 0 < rounds < 2 * HOUR_S / 5 / 20
        assert 0 < exchanges < 2 * 2 * HOUR_S / 5 / 20
        assert sent < 30_000
        for device in cluster.devices:
            assert len(device.neighbours()) == 3
            assert not device.count("member.suspected") + device.count("fallback.switched")


async def test_a_new_neighbour_wakes_resting_nodes(autojump_clock, tmp_path, rng):
    test = clouds(rng, 500)
    cluster = SteadyCluster(tmp_path, skewed(rng, 4), **SETTINGS)
    *known, fresh = cluster.devices
    async with cluster.open():
        await cluster.start(*known)
        await trio.sleep(1.5 * HOUR_S)
        before = activity(known)
        await cluster.start(fresh)
        await until(lambda: cluster.accuracy(fresh, test) > 0.88, within_s=120)
        await trio.sleep(60)
        assert (activity(known) - before)[:, 0].min() >= 3


async def test_the_first_new_row_wakes_a_resting_node(autojump_clock, tmp_path, rng):
    folder = tmp_path / "data"
    folder.mkdir()
    readings = skewed(rng, 3)
    cluster = SteadyCluster(tmp_path, readings, folder_interval_s=10.0, **SETTINGS)
    first = cluster.devices[0]
    first.folder = folder
    async with cluster.open():
        await cluster.start()
        await trio.sleep(1.5 * HOUR_S)
        assert first.status()["state"] == "resting"
        rows = clouds(rng, 2)
        np.savez(folder / "new", X=rows.features, y=rows.targets)
        await until(lambda: first.status()["state"] == "training", within_s=15)


async def test_rows_that_have_waited_in_a_backlog_end_a_rest(autojump_clock, tmp_path, rng):
    folder = tmp_path / "data"
    folder.mkdir()
    settings = SETTINGS | {"interval_s": 0.5, "stop_after": 1, "folder_interval_s": 0.5}
    cluster = SteadyCluster(tmp_path, [clouds(rng, 6000)], **settings)
    (device,) = cluster.devices
    device.folder = folder
    async with cluster.open():
        await cluster.start()
        await until(lambda: device.status()["state"] == "resting", within_s=HOUR_S)
        await trio.sleep(60)
        inputs = device.running.training.inputs
        for number in range(5):
            rows = clouds(rng, 2)
            np.savez(folder / f"new{number}", X=rows.features, y=rows.targets)
            await trio.sleep(2)
        await until(lambda: device.status()["state"] == "resting", within_s=10)
        assert inputs.defers_rows
        resumed = device.count("training.resumed")
        await until(lambda: device.count("training.resumed") > resumed, within_s=40)
        assert len(inputs.train) == inputs.places
