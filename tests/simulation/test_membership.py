"""Whole nodes exclude revoked and expired certificates, other clusters and other manifests.

Clusters are steady where tests count frames, links or bytes, which the pace would move.
"""

from typing import Final

import attrs
import pytest
import trio
from attrs import evolve

from gossipfl.errors import StateError
from gossipfl.learning.models.sequential import perceptron
from gossipfl.protocol.membership.twins import REMEMBERED_S
from gossipfl.protocol.security.certificates import CLOCK_SKEW_S
from tests.simulation.cluster import MANIFEST, VALID_DAYS, Cluster, SteadyCluster, settle, until
from tests.simulation.device import Device
from tests.simulation.insider import Insider, read_to_end
from tests.simulation.readings import clouds, skewed

DAY_S: Final = 86_400.0


async def test_every_node_excludes_a_revoked_device(autojump_clock, tmp_path, rng):
    """The operator gives the list to one node; it reaches all, also those that start later."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 6), view=2, view_max=4, interval_s=20.0)
    first, *_, late, bad = cluster.devices
    bad.config = evolve(bad.config, interval_s=2.0)
    early = [device for device in cluster.devices if device is not late]
    async with cluster.open():
        await cluster.start(*early)
        await until(lambda: len(bad.neighbours()) >= 2, within_s=30)
        signed = cluster.revoke(bad)
        await first.running.take_revocations(signed)
        await until(lambda: not bad.neighbours(), within_s=5)
        await cluster.start(late)
        await trio.sleep(300)
        assert bad.neighbours() == []
        for device in cluster.devices:
            assert bad.name not in device.neighbours()
            assert device.revocations == signed
        assert any(device.count("link.revoked") for device in early)
        assert any("is revoked" in r for d in early for r in d.reasons("peer.untrusted"))
        assert bad.status()["rounds"] > 100  # it goes on without neighbours
        await bad.running.take_revocations(signed)
        await trio.sleep(60)
        refused = sum(device.count("peer.untrusted") for device in early)
        await trio.sleep(600)  # now it knows, and dials no more; others still try it at times
        assert sum(device.count("peer.untrusted") for device in early) < refused + 20
        assert "excluded" in bad.status()["problems"][0]["problem"]


async def test_a_revoked_device_that_still_runs_does_not_count(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, [clouds(rng, 60) for _ in range(3)])
    one, other, bad = cluster.devices
    async with cluster.open():
        await cluster.start()
        await until(lambda: len(cluster.groups()) == 1, within_s=60)
        assert one.status()["members"] == {"living": 2, "dead": 0}
        await one.running.take_revocations(cluster.revoke(bad))
        await trio.sleep(60)
        for device in (one, other):
            assert device.status()["members"] == {"living": 1, "dead": 0}
            assert device.status()["mode"] == "gossip"


async def test_a_revoked_node_stays_out_after_restarts(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3))
    one, other, bad = cluster.devices
    async with cluster.open():
        await cluster.start()
        await until(lambda: len(bad.neighbours()) == 2, within_s=30)
        await cluster.stop(bad)  # a node that has received its own revocation refuses to start
        await one.running.take_revocations(cluster.revoke(bad))
        await trio.sleep(5)
        await cluster.stop(one, other)
        await cluster.start()
        await trio.sleep(120)
        assert bad.neighbours() == []
        assert one.neighbours() == [other.name]


async def test_a_revocation_takes_effect_even_if_it_cannot_be_saved(autojump_clock, tmp_path, rng):
    async def refuse(signed: bytes) -> None:
        raise StateError("cannot write revocations: disk full")

    cluster = SteadyCluster(tmp_path, skewed(rng, 3))
    one, other, bad = cluster.devices
    for device in (one, other):
        device.keep_revocations = refuse
    async with cluster.open():
        await cluster.start()
        await until(lambda: len(bad.neighbours()) == 2, within_s=30)
        await one.running.take_revocations(cluster.revoke(bad))
        await trio.sleep(60)
        assert bad.neighbours() == []
        assert one.neighbours() == [other.name]
        assert one.count("state.write_failed") == other.count("state.write_failed") == 1


async def test_a_device_revoked_during_its_handshake_is_refused(autojump_clock, tmp_path, rng):
    """Its certificate was valid when it was sent; the revocation list arrived before the hello."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 1))
    (device,) = cluster.devices
    insider = Insider(cluster)
    async with cluster.open():
        await cluster.start()
        async with insider.dial(device) as link:
            await settle()
            await device.running.take_revocations(cluster.revoke(insider.device))
            await insider.greet(link)
            await read_to_end(link)
        assert device.count("link.up") == 0
        assert any("is revoked" in reason for reason in device.reasons("peer.untrusted"))


async def test_a_certificate_that_expires_ends_its_links(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2))
    last_minute_s = 60 - CLOCK_SKEW_S - VALID_DAYS * DAY_S
    expiring = cluster.admit("expiring", skewed(rng, 3)[2], clock_s=last_minute_s)
    cluster.devices.append(expiring)
    async with cluster.open():
        await cluster.start()
        await until(lambda: len(expiring.neighbours()) == 2, within_s=30)
        await trio.sleep(90)
        assert expiring.neighbours() == []
        assert [len(device.neighbours()) for device in cluster.devices] == [1, 1, 0]
        for device in cluster.devices[:2]:
            assert any("has expired" in reason for reason in device.reasons("link.down"))


async def test_expired_certificates_are_refused(autojump_clock, tmp_path, rng):
    """The clock of the expired node is slow, so that it holds its certificate to be valid."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 3))
    expired, *others = cluster.devices
    for device in others:
        device.clock_off_s = (VALID_DAYS + 1) * DAY_S
    renew(cluster, *others)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(60)
        assert_shut_out(expired, others, "has expired")


def renew(cluster: Cluster, *devices: Device) -> None:
    """Give these devices certificates that are valid by their own clocks."""
    for device in devices:
        again = cluster.admit(f"{device.name}-again", device.readings, clock_s=device.clock_off_s)
        device.key, device.admission = again.key, again.admission


def assert_shut_out(outsider: Device, members: list[Device], reason: str) -> None:
    """The members log why they refuse the device; both sides go on without each other."""
    assert outsider.neighbours() == []
    for device in members:
        assert len(device.neighbours()) == len(members) - 1
        assert device.status()["exchanges"] > 10
    events = [device.reasons("peer.untrusted") for device in (*members, outsider)]
    assert any(reason in each for reasons in events for each in reasons), events
    assert outsider.status()["rounds"] > 10


async def test_nodes_of_another_cluster_are_refused(autojump_clock, tmp_path, rng):
    """The cluster has its own authority and key. Each side is configured to dial the other one."""
    ours = SteadyCluster(tmp_path / "ours", skewed(rng, 2))
    theirs = SteadyCluster(tmp_path / "theirs", skewed(rng, 1), near=ours, name="other")
    (stranger,) = theirs.devices
    member = ours.devices[0]
    member.config = attrs.evolve(member.config, peer=(stranger.address,))
    stranger.config = attrs.evolve(stranger.config, peer=(ours.devices[1].address,))
    async with ours.open(), theirs.open():
        await ours.start()
        await theirs.start()
        await trio.sleep(60)
        assert_shut_out(stranger, ours.devices, "another cluster key")


async def test_members_with_different_manifests_exchange_nothing(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3))
    other, *members = cluster.devices
    manifest = attrs.evolve(MANIFEST, layers=perceptron((4,)))
    other.manifest = manifest
    async with cluster.open():
        await cluster.start()
        await trio.sleep(60)
        assert other.status()["exchanges"] == 0
        assert other.status()["rounds"] > 10
        assert all(device.status()["exchanges"] > 10 for device in members)


async def test_a_copied_state_directory_is_reported(autojump_clock, tmp_path, rng):
    """Two devices with the same key would desynchronise each other's links."""
    cluster = SteadyCluster(tmp_path, [clouds(rng, 40), clouds(rng, 40)])
    one, copy = cluster.devices
    copy.key, copy.admission = one.key, one.admission
    async with cluster.open():
        await cluster.start()
        await trio.sleep(60)
        reasons = one.reasons("link.declined") + copy.reasons("link.declined")
        assert any("another device has a copy of our state directory" in each for each in reasons)
        assert one.neighbours() == copy.neighbours() == []
        assert max(one.count("link.declined"), copy.count("link.declined")) < 20


async def test_an_older_revocation_list_undoes_nothing(autojump_clock, tmp_path, rng, sized):
    """The operator restored a backup, so neither list contains the other; late nodes need both."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 5))
    one, other, late, *bad = cluster.devices
    first = cluster.revocations
    lists = []
    for device in bad:
        cluster.revocations = first
        lists.append(cluster.revoke(device))
    async with cluster.open():
        await cluster.start(one, other, *bad)
        await until(lambda: len(one.neighbours()) == 3, within_s=30)
        for signed in lists:
            await one.running.take_revocations(signed)
        await one.running.take_revocations(first)
        assert one.reasons("revocations.refused") == [
            "it revokes no device that is not revoked already"
        ]
        await cluster.start(late)
        await trio.sleep(sized(40, 120))
        assert late.neighbours() == [one.name, other.name]
        assert other.neighbours() == [one.name, late.name]


def twin_problems(device: Device) -> list[str]:
    return [each["problem"] for each in device.status()["problems"] if " key" in each["problem"]]


@pytest.mark.parametrize(
    ("count", "settings", "delay_s", "within_s"),
    # With small views, twins can lack a common neighbour until a shuffle gives them one.
    [(3, {}, 0, 60), (3, {}, 700, 60), (8, {"view": 2, "view_max": 4}, 100, 240)],
)
async def test_twins_and_a_neighbour_report_their_key_soon(
    autojump_clock, tmp_path, rng, count, settings, delay_s, within_s
):
    cluster = SteadyCluster(
        tmp_path, [clouds(rng, 40) for _ in range(count)], interval_s=60, **settings
    )
    *others, one, copy = cluster.devices
    copy.key, copy.admission = one.key, one.admission
    async with cluster.open():
        await cluster.start(*others, one)
        await trio.sleep(delay_s)
        await cluster.start(copy)
        await trio.sleep(within_s)
        assert twin_problems(one) == twin_problems(copy) == ["Another device uses its key."]
        reported = {problem for each in others for problem in twin_problems(each)}
        assert reported == {f"Two devices use the key of {one.name}."}
        await trio.sleep(REMEMBERED_S + 60)
        assert twin_problems(one) == twin_problems(copy) != []
        await cluster.stop(copy)
        await trio.sleep(REMEMBERED_S + 2 * within_s)  # late records renew it
        assert not any(map(twin_problems, [one, *others]))
        assert one.neighbours()


async def test_a_node_that_restarts_often_has_no_twin(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, [clouds(rng, 40) for _ in range(3)], interval_s=60)
    restless = cluster.devices[0]
    async with cluster.open():
        await cluster.start()
        for pause_s in (30, 0.1, 2, 7, 0.5, 12, 1, 25, 3, 3):
            await trio.sleep(pause_s)
            await cluster.stop(restless)
            await cluster.start(restless)
        await trio.sleep(60)
        assert restless.neighbours()
        for each in cluster.devices:
            assert each.count("member.copied") == each.count("member.doubled") == 0
