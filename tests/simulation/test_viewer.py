"""A viewer shows all devices, notices failures soon, and costs the devices little.

Clusters are steady where tests count frames, links or bytes, which the pace would move.
"""

from typing import Final

import numpy as np
import pytest
import trio

from gossipfl.cluster.releases.publishing import Plan
from gossipfl.fleet import roster
from gossipfl.fleet.view import Condition, DeviceView
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.protocol.membership.records import id_of
from tests.simulation.cluster import Cluster, SteadyCluster, until
from tests.simulation.device import Device
from tests.simulation.readings import skewed
from tests.simulation.test_private import PRIVATE
from tests.simulation.test_relay import separate_networks

# As in a home network.
USUAL: Final = {"interval_s": 5.0, "hints": True}
PROBE_S: Final = 5.0
BYTES_PER_MINUTE_MAX: Final = 50


def shown(viewer: Viewer) -> dict[str, DeviceView]:
    return {each.name: each for each in viewer.view().devices}


def in_state(viewer: Viewer, condition: Condition) -> set[str]:
    return {each.name for each in viewer.view().devices if each.condition is condition}


def has_release(device: Device) -> bool:
    """Whether the device has the whole model of a release: six numbers."""
    release = device.status()["release"]
    return release is not None and release["fetched_bytes"] == 6 * 4


def viewer_bytes(cluster: Cluster) -> int:
    """Bytes on the links between the devices and their viewers, in both directions."""
    links = [
        viewer.link.traffic
        for device in cluster.devices
        for viewer in device.running.peers.mesh.viewers.values()
    ]
    return sum(each.sent_bytes + each.received_bytes for each in links)


@pytest.mark.smoke
async def test_all_devices_are_shown_and_a_dead_one_is_silent_soon(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 6), **USUAL)
    names = {device.name for device in cluster.devices}
    async with cluster.open():
        await cluster.start()
        async with cluster.watch(cluster.devices[0]) as viewer:
            await until(lambda: in_state(viewer, Condition.LEARNING) == names, within_s=60)
            await trio.sleep(120)
            device = shown(viewer)["node-1"]
            assert device.rounds > 5
            assert device.version
            assert len(device.neighbours) >= 3
            dead = cluster.devices[3]
            dead.gate.close()  # it neither reads nor sends, and its links stay open
            await until(
                lambda: in_state(viewer, Condition.SILENT) == {dead.name}, within_s=3 * PROBE_S
            )
            assert [note.event for note in viewer.notes(dead.name)] == [
                "member.joined",
                "member.died",
            ]
            dead.gate.open()
            await until(lambda: not in_state(viewer, Condition.SILENT), within_s=30)


@pytest.mark.parametrize(("dead_s", "state"), [(0, Condition.WAITING), (90, Condition.SILENT)])
async def test_a_new_viewer_never_calls_a_dead_device_learning(
    autojump_clock, tmp_path, rng, dead_s, state
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), **USUAL)
    first, second, dead = cluster.devices
    async with cluster.open():
        await cluster.start()
        await trio.sleep(20)
        dead.gate.close()
        await trio.sleep(dead_s)
        async with cluster.watch(first) as viewer:
            await until(lambda: dead.name in shown(viewer), within_s=5)
            assert shown(viewer)[dead.name].condition is Condition.WAITING
            await viewer.try_all()
            assert shown(viewer)[dead.name].condition in (state, Condition.SILENT)
            assert in_state(viewer, Condition.LEARNING) == {first.name, second.name}
            await until(lambda: in_state(viewer, Condition.SILENT) == {dead.name}, within_s=120)
        dead.gate.open()


async def test_vitals_cost_few_bytes_while_watched_and_none_otherwise(
    autojump_clock, tmp_path, rng, sized
):
    cluster = SteadyCluster(tmp_path, skewed(rng, sized(3, 6)), **USUAL)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(120)
        assert viewer_bytes(cluster) == 0
        async with cluster.watch(cluster.devices[0]) as viewer:
            await until(lambda: len(viewer.links.mesh) == len(cluster.devices), within_s=60)
            await trio.sleep(60)
            before, minutes = viewer_bytes(cluster), sized(10, 20)
            await trio.sleep(60 * minutes)
            spent = (viewer_bytes(cluster) - before) / minutes / len(cluster.devices)
            assert 0 < spent <= BYTES_PER_MINUTE_MAX
        await trio.sleep(5)
        assert viewer_bytes(cluster) == 0


async def test_devices_behind_a_seed_are_shown(autojump_clock, tmp_path, rng):
    cluster, members, seed = separate_networks(tmp_path, rng, 12)
    names = {device.name for device in members}
    async with cluster.open():
        await cluster.start()
        async with cluster.watch(seed, hints=True) as viewer:
            addresses = [device.address for device in members]
            watching = viewer.context.credentials.certificate.name
            cluster.network.partition([f"{watching}:7411"], addresses)
            await until(lambda: in_state(viewer, Condition.LEARNING) == names, within_s=240)
            await until(
                lambda: all(each.rounds is not None for each in viewer.view().devices),
                within_s=240,
            )
            assert in_state(viewer, Condition.SERVING) == {seed.name}


async def test_private_devices_report_nothing_about_their_rows(autojump_clock, tmp_path, rng):
    cluster = Cluster(tmp_path, skewed(rng, 3), manifest=PRIVATE)
    async with cluster.open():
        await cluster.start()
        async with cluster.watch(cluster.devices[0]) as viewer:
            await until(lambda: len(in_state(viewer, Condition.LEARNING)) == 3, within_s=60)
            await trio.sleep(100)
            for device in viewer.view().devices:
                assert device.rounds > 0
                assert (device.accuracy, device.loss, device.drift) == (None, None, None)


async def test_a_revoked_device_is_excluded_by_the_viewer(autojump_clock, tmp_path, rng):
    cluster = Cluster(tmp_path, skewed(rng, 4))
    gone = cluster.devices[2]
    async with cluster.open():
        await cluster.start()
        async with cluster.watch(cluster.devices[0]) as viewer:
            await until(lambda: len(viewer.links.mesh) == 4, within_s=60)
            await viewer.take_revocations(cluster.revoke(gone))
            await until(lambda: not gone.neighbours(), within_s=10)
            await until(lambda: gone.name not in shown(viewer), within_s=5)


@pytest.mark.parametrize("count", [1, 2])
async def test_the_last_devices_of_a_cluster_are_watched_too(autojump_clock, tmp_path, rng, count):
    cluster = Cluster(tmp_path, skewed(rng, count))
    async with cluster.open():
        await cluster.start()
        async with cluster.watch(cluster.devices[0]) as viewer:
            await until(lambda: len(viewer.links.mesh) == count, within_s=60)
            for device in cluster.devices:
                device.gate.close()
            await until(lambda: len(in_state(viewer, Condition.SILENT)) == count, within_s=120)
            for device in cluster.devices:
                device.gate.open()


async def test_devices_that_join_later_are_shown(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 4), **USUAL)
    *first, late = cluster.devices
    async with cluster.open():
        await cluster.start(*first)
        async with cluster.watch(first[0]) as viewer:
            for device in cluster.devices:
                viewer.roster.note_admitted(id_of(device.key.public), roster.Device(device.name))
            await until(lambda: len(in_state(viewer, Condition.LEARNING)) == 3, within_s=60)
            assert in_state(viewer, Condition.WAITING) == {late.name}
            assert "not been seen yet" in shown(viewer)[late.name].problem
            await cluster.start(late)
            await until(lambda: len(in_state(viewer, Condition.LEARNING)) == 4, within_s=150)


async def test_all_devices_get_what_the_operator_signs(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 5), **USUAL)
    gone, *others = cluster.devices
    async with cluster.open():
        await cluster.start()
        async with cluster.watch(others[0]) as viewer:
            await until(lambda: len(in_state(viewer, Condition.LEARNING)) == 5, within_s=60)
            await trio.sleep(60)
            plan = Plan(stages=(1.0,), judge_s=5)
            await viewer.take_release(cluster.release(1, np.ones(6, np.float32), plan))
            await viewer.take_revocations(cluster.revoke(gone))
            await until(lambda: not gone.neighbours(), within_s=60)
            await until(lambda: all(map(has_release, others)), within_s=60)


async def test_a_device_that_is_away_gets_its_new_certificate_later(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 4), **USUAL)
    here, away, *_ = cluster.devices
    async with cluster.open():
        await cluster.start()
        async with cluster.watch(here) as viewer:
            await until(lambda: len(viewer.links.mesh) == 4, within_s=60)
            away.gate.close()
            await until(lambda: in_state(viewer, Condition.SILENT) == {away.name}, within_s=60)
            assert await viewer.renew(here.key.public, cluster.renew(here))
            assert not await viewer.renew(away.key.public, cluster.renew(away))
            await until(lambda: here.count("certificate.renewed") == 1, within_s=5)
            away.gate.open()
            await until(lambda: away.count("certificate.renewed") == 1, within_s=200)


async def test_the_first_list_of_a_large_fleet_has_all_devices(
    autojump_clock, tmp_path, rng, sized
):
    cluster = SteadyCluster(tmp_path, skewed(rng, sized(20, 200)), interval_s=60.0, hints=True)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(20)
        async with cluster.watch(cluster.devices[0]) as viewer:
            await viewer.try_all()
            answering = {each.name for each in viewer.view().devices if each.version}
            assert answering == {device.name for device in cluster.devices}
