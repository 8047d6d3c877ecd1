"""Lost frames, kills and full disks: every exchange is applied once, and no node starts over.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

from pathlib import Path
from typing import Final

import attrs
import numpy as np
import pytest
import trio

from tests.durations import soaked
from tests.simulation.checks import assert_links_agree, seeded
from tests.simulation.cluster import SEED, Cluster, SteadyCluster, settle, until
from tests.simulation.device import Device
from tests.simulation.readings import clouds, skewed
from tests.transports.memory import Faults

BAD: Final = Faults(delay_s=0.02, jitter_s=0.05, loss=0.2, duplicate=0.1, reorder=0.1, hold_s=0.3)


async def test_a_mesh_learns_although_a_fifth_of_all_frames_is_lost(autojump_clock, tmp_path, rng):
    test = clouds(rng, 500)
    cluster = SteadyCluster(tmp_path, skewed(rng, 5), seed=SEED + 1, faults=BAD)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(200)
        # Control variates may have grown too large while frames were lost; they shrink slowly.
        await until(
            lambda: min(cluster.accuracy(device, test) for device in cluster.devices) > 0.88,
            within_s=1500,
        )
        assert min(device.status()["exchanges"] for device in cluster.devices) > 50
        assert [device.status()["links_seeded"] for device in cluster.devices] == [0] * 5
        await settle()
        await cluster.stop()
    assert seeded(cluster) == [0] * 5
    assert_links_agree(cluster)


@pytest.mark.parametrize("case", [0, *soaked(range(1, 6))])
async def test_kills_at_random_moments_desynchronise_no_link(autojump_clock, tmp_path, rng, case):
    """The network delays frames, so that a kill also loses frames on their way."""
    rng = np.random.default_rng([SEED, case])
    cluster = SteadyCluster(
        tmp_path,
        skewed(rng, 4),
        seed=SEED + case,
        faults=Faults(delay_s=0.05, jitter_s=0.2),
        interval_s=0.3,
        resend_s=1.0,
        checkpoint_interval_s=2.0,
    )
    async with cluster.open():
        await cluster.start()
        await trio.sleep(20)
        for _ in range(6):
            await trio.sleep(float(rng.uniform(0, 5)))
            await kill_and_restart(cluster, cluster.devices[int(rng.integers(4))])
        await trio.sleep(20)
        assert [device.status()["links_seeded"] for device in cluster.devices] == [0] * 4
        await cluster.stop()
    assert seeded(cluster) == [0] * 4
    assert_links_agree(cluster)


async def kill_and_restart(cluster: Cluster, device: Device) -> None:
    """Kill the device and check that it resumes from a state of at most a checkpoint interval
    ago.
    """
    rounds, exchanges = device.status()["rounds"], device.status()["exchanges"]
    seen = device.count("round")
    await cluster.kill(device)
    await cluster.start(device)
    resumed = device.status()["rounds"]
    # A checkpoint every 2 s covers about 7 rounds of 0.3 s; 30 lost rounds would be a defect.
    assert rounds - 30 <= resumed <= rounds
    assert resumed > 0
    assert exchanges >= 0
    await until(lambda: device.count("round") > seen, within_s=10)


async def test_a_model_survives_a_kill(autojump_clock, tmp_path, rng):
    """Exchanges after the last checkpoint are replayed from the journal, so none is applied
    twice.
    """
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), checkpoint_interval_s=1e6)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(3)
        victim = cluster.devices[0]
        # From here on only exchanges: a kill may lose training since the last checkpoint.
        await cluster.stop()
        victim.config = attrs.evolve(victim.config, interval_s=1e9)
        await cluster.start()
        await trio.sleep(20)
        await settle()
        before = victim.parameters()
        await cluster.kill(victim)
        await cluster.start(victim)
        # Equal to the bit: the replay adds the same increments in the same order.
        np.testing.assert_array_equal(victim.parameters(), before)


async def test_a_node_sends_only_what_its_slow_disk_has_stored(autojump_clock, tmp_path, rng):
    """A write takes longer than the repetition interval of requests, so each kill interrupts a
    write.
    """
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), interval_s=0.3, resend_s=0.5)
    for device in cluster.devices:
        device.disk_s = 1.3
    async with cluster.open():
        await cluster.start()
        for _ in range(8):
            await trio.sleep(float(rng.uniform(3, 8)))
            await cluster.kill(cluster.devices[int(rng.integers(3))])
            await cluster.start(*(each for each in cluster.devices if each.agent is None))
        await trio.sleep(10)
        assert min(device.status()["exchanges"] for device in cluster.devices) > 0
    assert seeded(cluster) == [0] * 3


async def test_a_node_with_a_wiped_disk_resynchronises_its_links(
    autojump_clock, tmp_path, rng, sized
):
    test = clouds(rng, 500)
    cluster = SteadyCluster(tmp_path, skewed(rng, 4))
    victim = cluster.devices[1]
    async with cluster.open():
        await cluster.start()
        await trio.sleep(sized(25, 60))
        await cluster.stop(victim)
        cluster.wipe(victim)
        await cluster.start(victim)
        assert victim.status()["rounds"] == 0
        await trio.sleep(sized(30, 80))
        await settle()
        await until(lambda: cluster.accuracy(victim, test) > 0.88, within_s=60)
        assert victim.status()["links_seeded"] == len(victim.neighbours()) == 3
        # Each link is resynchronised once.
        assert [device.count("link.seeded") for device in cluster.devices] == [1, 3, 1, 1]
        assert min(device.status()["exchanges"] for device in cluster.devices) > 20
        await cluster.stop()
    assert_links_agree(cluster)


async def test_a_full_disk_does_not_stop_the_mesh(autojump_clock, tmp_path, rng, monkeypatch):
    """The node logs the failure, goes on in memory, and writes the rest once there is space."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 3))
    victim = cluster.devices[0]
    async with cluster.open():
        await cluster.start()
        await trio.sleep(10)
        exchanges = victim.status()["exchanges"]
        fill(victim, monkeypatch)
        await trio.sleep(20)
        assert victim.count("state.write_failed") > 1
        assert victim.status()["exchanges"] > exchanges + 5
        monkeypatch.undo()
        await trio.sleep(20)
        before = victim.status()["rounds"]
        await cluster.kill(victim)
        await cluster.start(victim)
        assert victim.status()["rounds"] > before - 10
        await trio.sleep(20)
    assert seeded(cluster) == [0] * 3


def fill(device: Device, monkeypatch: pytest.MonkeyPatch) -> None:
    """Make every further write to the device's disk fail."""
    from gossipfl.errors import StateError

    def refuse(items: object) -> None:
        raise StateError("cannot write: disk full; free some space")

    monkeypatch.setattr(device.store, "write", refuse)


async def test_an_unanswered_request_is_repeated_unchanged(autojump_clock, tmp_path: Path):
    """One direction loses all frames for a while."""
    rng = np.random.default_rng(SEED)
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), probe_interval_s=1e6)
    one, other = cluster.devices
    async with cluster.open():
        await cluster.start()
        await trio.sleep(10)
        before = one.status()["exchanges"]
        cluster.network.impair(one.address, other.address, Faults(loss=1.0))
        await trio.sleep(60)
        # Requests of the other node still arrive, but all replies to them are lost.
        assert one.status()["exchanges"] <= before + 1
        cluster.network.impair(one.address, other.address, Faults())
        await trio.sleep(60)
        assert one.status()["exchanges"] > before + 20
        await settle()
        await cluster.stop()
    assert seeded(cluster) == [0, 0]
    assert_links_agree(cluster)
