"""Groups fail closed, whatever happens to the state of their members.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

import shutil

import attrs
import numpy as np
import pytest
import trio

from gossipfl.cluster.groups import terms_of
from gossipfl.protocol.groups.census import Totals
from gossipfl.protocol.wire.groups import (
    EDITION_MAX,
    GroupBegin,
    GroupJoin,
    GroupShare,
    GroupState,
    GroupSum,
)
from tests.simulation.cluster import SteadyCluster, until
from tests.simulation.grouped import SECURE, form_groups, group_of, hosts_of, more_sums, waits_for
from tests.simulation.mask_reuse import count_reuses
from tests.simulation.readings import skewed
from tests.simulation.test_groups_links import messages  # noqa: F401


@pytest.mark.parametrize("fate", ["wiped", "restored"])
async def test_a_host_that_lost_its_state_does_not_reset_its_group(
    autojump_clock, tmp_path, rng, fate
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), manifest=SECURE)
    host, *_ = devices = cluster.devices
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, devices)
        backup = shutil.copytree(host.directory, tmp_path / "backup" / "0")
        await more_sums(devices, 40, within_s=90)
        await cluster.stop(host)
        model = devices[1].parameters()
        if fate == "wiped":
            shutil.rmtree(backup)
            backup.mkdir()
        host.directory = backup
        await cluster.start(host)
        await more_sums(devices, 2)
        for device in devices:
            np.testing.assert_allclose(device.parameters(), model, atol=0.15)
            assert device.running.mixer.replica.samples == 120
        assert host.status()["rounds"] > 40


async def test_no_share_leaves_while_the_disk_refuses_the_census(
    autojump_clock,
    tmp_path,
    rng,
    messages,  # noqa: F811
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), manifest=SECURE)
    *_, last = devices = cluster.devices
    async with cluster.open():
        await cluster.start()
        last.disk_refuses = lambda: True
        await last.running.take_release(cluster.grouping(1, devices))
        await waits_for(devices, {last.name: "disk"})
        await trio.sleep(20)
        assert len({x.body for _, x in messages if isinstance(x, GroupShare)}) == 1  # of node-1
        last.disk_refuses = bool
        await more_sums(devices, within_s=90)


async def test_a_group_continues_without_a_revoked_member_only_with_consent(
    autojump_clock, tmp_path, rng
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 4), manifest=SECURE)
    *rest, revoked = cluster.devices
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        await rest[0].running.take_revocations(cluster.revoke(revoked))
        await waits_for(rest, {revoked.name: "revoked"})
        await cluster.stop(revoked)
        await rest[0].running.take_release(cluster.grouping(2, rest, consent=rest[:2]))
        await waits_for(rest[:2], {"node-2": "other_group"})
        await cluster.cut_power(rest[2])
        await cluster.start(rest[2])
        await until(lambda: group_of(rest[2])["state"] == "refused", within_s=30)
        assert [group_of(each)["sums"] for each in rest] == [0] * 3
        await rest[0].running.take_release(cluster.grouping(3, rest, consent=rest))
        await more_sums(rest)
        assert {each.running.mixer.replica.samples for each in rest} == {120}


async def test_another_order_of_seats_needs_no_consent_and_no_new_statistics(
    autojump_clock, tmp_path, rng
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), manifest=SECURE)
    devices = cluster.devices
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, devices)
        statistics = devices[0].running.training.moments.digest()
        await devices[0].running.take_release(cluster.grouping(2, devices[::-1]))
        await until(lambda: hosts_of(devices) == {"node-2"}, within_s=30)
        await more_sums(devices)
        assert {each.running.training.moments.digest() for each in devices} == {statistics}


def huge(message):
    model = np.full(6, 1e30, np.float32)
    return terms_of(SECURE).encode_model(model) if message.nonces and not message.edition else b""


def last_edition(message):
    return Totals(EDITION_MAX, 120, b"").encode() if message.totals else b""


# The liar's seat, the fields that it replaces, and whether that is sure to end its link.
NONSENSE = {
    "short share": (1, GroupShare, {"body": b"x"}, True),
    "bad totals": (1, GroupJoin, {"totals": b"x"}, True),
    "bad model of a member": (1, GroupJoin, {"rounds": 999, "model": b"x"}, True),
    "unknown delays": (0, GroupState, {"waits": b"\xff"}, False),
    "short sum": (0, GroupSum, {"total": b"x"}, True),
    "bad news": (0, GroupSum, {"news": b"\xff" * 9}, True),
    "bad model": (0, GroupBegin, {"model": lambda call: b"x" * bool(call.totals)}, True),
    "huge model": (0, GroupBegin, {"model": huge}, False),
    "last edition": (0, GroupBegin, {"totals": last_edition}, False),
}


@pytest.mark.parametrize("name", NONSENSE)
async def test_a_member_that_sends_nonsense_stops_no_node(autojump_clock, tmp_path, rng, name):
    seat, kind, fields, ends = NONSENSE[name]
    cluster = SteadyCluster(
        tmp_path, skewed(rng, 3), manifest=attrs.evolve(SECURE, standardise="none")
    )
    devices = cluster.devices
    async with cluster.open():
        await cluster.start()
        service = devices[seat].running.jobs[0].rounds.group
        post = service.post

        def lie(neighbour, message):
            if isinstance(message, kind):
                found = {k: v(message) if callable(v) else v for k, v in fields.items()}
                message = attrs.evolve(message, **found)
            post(neighbour, message)

        service.post = lie
        await devices[0].running.take_release(cluster.grouping(1, devices))
        await trio.sleep(12)
        assert bool(devices[1 - seat].count("link.down")) == ends
        service.post = post
        await cluster.stop(devices[seat])
        await cluster.start(devices[seat])
        await more_sums(devices, within_s=90)


@pytest.mark.parametrize("repeats_nonces", [False, True])
async def test_no_mask_is_used_twice_unless_nonces_return(autojump_clock, tmp_path, repeats_nonces):
    found = await count_reuses(tmp_path, 9, repeats_nonces=repeats_nonces)
    assert found.streams > 50
    assert (found.reused > 0) == repeats_nonces
