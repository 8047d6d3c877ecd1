"""The disk gets the model seldom, so a power cut loses minutes, and the neighbours help.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

import itertools
import shutil

import attrs
import numpy as np
import pytest
import trio

from gossipfl.gossip.links.peers import MEMBERS
from gossipfl.gossip.mixing.checkpoints import SAVE_S, next_save_s
from gossipfl.jobs.predictions import KEPT as PREDICTIONS
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from tests.simulation.checks import assert_links_agree
from tests.simulation.cluster import Cluster, SteadyCluster, until
from tests.simulation.device import Device
from tests.simulation.readings import clouds, skewed
from tests.simulation.test_private import PRIVATE


def disk_state(device: Device) -> tuple[tuple[str, int], ...]:
    """The files on the disk, with the times of their last changes."""
    files = sorted(device.directory.glob("state.db*"))
    return tuple((file.name, file.stat().st_mtime_ns) for file in files)


async def test_a_node_writes_seldom_to_its_disk(autojump_clock, tmp_path, rng, sized):
    cluster = SteadyCluster(tmp_path, skewed(rng, sized(2, 3)), interval_s=sized(60.0, 20.0))
    async with cluster.open():
        await cluster.start()
        await trio.sleep(6 * SAVE_S)
        found = set()
        for _ in range(200):
            found.add(disk_state(cluster.devices[0]))
            await trio.sleep(4 * SAVE_S / 200)
        await cluster.stop()
    assert 4 <= len(found) <= 6


async def test_a_node_continues_after_a_power_cut(autojump_clock, tmp_path, rng, sized):
    test = clouds(rng, 500)
    cluster = SteadyCluster(tmp_path, skewed(rng, sized(2, 3)), interval_s=5.0)
    victim = cluster.devices[0]
    async with cluster.open():
        await cluster.start()
        for wait_s in (60.0, sized(1.7, 3.7) * SAVE_S):
            await trio.sleep(wait_s)
            rounds = victim.status()["rounds"]
            await cluster.kill(victim)
            shutil.rmtree(victim.directory / "working")  # what was in memory
            await cluster.start(victim)
            lost = rounds - victim.status()["rounds"]
            assert lost <= max(3, min(rounds / 4, 1.3 * SAVE_S / 5))
            exchanges = victim.status()["exchanges"]
            await until(lambda made=exchanges: victim.status()["exchanges"] > made + 3, within_s=60)
        await until(lambda: cluster.accuracy(victim, test) > 0.88, within_s=300)
        await cluster.stop()
    assert_links_agree(cluster)


@pytest.mark.parametrize("is_seed", [False, True])
async def test_a_device_that_is_never_up_for_long_keeps_most_of_each_run(
    autojump_clock, tmp_path, rng, is_seed
):
    first = CoordinatorSettings(deadline_s=10.0) if is_seed else clouds(rng, 40)
    cluster = SteadyCluster(tmp_path, [first, clouds(rng, 40)], hints=False, mdns=False)
    victim, other = cluster.devices
    other.config = attrs.evolve(other.config, peer=(victim.address,))
    async with cluster.open():
        await cluster.start()
        await until(lambda: victim.status()["rounds"] > 100, within_s=2000)
        await cluster.stop(victim)
        await cluster.start(victim)
        for _ in range(2):
            before = victim.status()["rounds"]
            await until(lambda at=before: victim.status()["rounds"] >= at + 20, within_s=600)
            await cluster.cut_power(victim)
            await cluster.start(victim)
            assert victim.status()["rounds"] >= before + 7


async def test_a_power_cut_loses_no_private_step(autojump_clock, tmp_path, rng):
    """With a long checkpoint interval, only the steps themselves cause saves."""
    cluster = SteadyCluster(
        tmp_path, [clouds(rng, 100)], manifest=PRIVATE, checkpoint_interval_s=900.0
    )
    (device,) = cluster.devices
    async with cluster.open():
        await cluster.start()
        for steps in (3, 11):
            await until(lambda at=steps: device.status()["privacy"]["steps"] >= at, within_s=200)
            model = device.running.mixer.replica.parameters.copy()
            await cluster.cut_power()
            await cluster.start()
            np.testing.assert_array_equal(device.running.mixer.replica.parameters, model)


async def test_a_power_cut_after_a_minute_keeps_members_and_predictions(
    autojump_clock, tmp_path, rng
):
    cluster = Cluster(tmp_path / "nodes", skewed(rng, 2))
    device, log = cluster.devices[0], tmp_path / "log.csv"
    log.write_text("x,y\n1,2\n")
    device.config = attrs.evolve(device.config, data=log)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(30)
        assert await device.running.predictions.newest() is not None
        await trio.sleep(30)
        await cluster.cut_power(device)
        await cluster.start(device)
        kept = device.running.context.saved.kept
    assert kept[MEMBERS]
    assert kept[PREDICTIONS]


@pytest.mark.parametrize("longest_s", [900.0, 10_800.0])
def test_a_power_cut_takes_at_most_half_of_a_run_and_a_start_costs_few_saves(longest_s):
    saves = [0.0]
    while saves[-1] < 86_400:
        saves.append(next_save_s(saves[-1], 5.0, longest_s))
    assert all(b - a <= min(longest_s, max(5, a)) for a, b in itertools.pairwise(saves))
    assert len(saves) <= 86_400 / longest_s + 14
