"""Nodes of releases before 0.11 are refused, and each is reported once."""

import attrs
import pytest
import trio

from gossipfl.gossip.groups.service import GroupService
from gossipfl.protocol.wire.groups import GroupBegin, GroupJoin
from tests.simulation.cluster import Cluster, until
from tests.simulation.grouped import SECURE, group_of, more_sums
from tests.simulation.readings import clouds


def refusal_of(device):
    return f"{device.name} runs a release before 0.11: upgrade gossipfl on {device.name}"


async def start_untagged(cluster, device, monkeypatch):
    """Start it with an instance id like those up to release 0.6."""
    with monkeypatch.context() as patch:
        patch.setattr("gossipfl.runtime.context.marked_instance", lambda *_, **__: "0" * 16)
        await cluster.start(device)


async def test_a_node_without_a_tag_is_refused_until_it_is_upgraded(
    autojump_clock, tmp_path, rng, monkeypatch
):
    cluster = Cluster(tmp_path, [clouds(rng, 40) for _ in range(2)])
    new, old = cluster.devices
    async with cluster.open():
        await cluster.start(new)
        await start_untagged(cluster, old, monkeypatch)
        await trio.sleep(300)
        refusals = [reason for reason in old.reasons("link.down") if refusal_of(old) in reason]
        assert len(refusals) > 1
        assert new.count("peer.outdated") == 1
        for event in "link.up", "link.failed", "peer.untrusted", "exchange.first":
            assert new.count(event) == 0

        await cluster.stop(old)
        await cluster.start(old)
        await until(lambda: new.count("exchange.first") == 1, within_s=200)


@pytest.mark.parametrize("old_place", [0, 1], ids=["host", "seat"])
async def test_a_member_of_a_group_that_omits_the_mark_gets_no_sum(
    old_place, autojump_clock, tmp_path, rng, monkeypatch
):
    manifest = attrs.evolve(SECURE, continual=True)
    cluster = Cluster(tmp_path, [clouds(rng, 40) for _ in range(3)], manifest=manifest)
    old = cluster.devices[old_place]
    take = GroupService.take

    def take_without_mark(service, neighbour, message):
        if neighbour.name == old.name and isinstance(message, GroupBegin | GroupJoin):
            message = attrs.evolve(message, model=b"")
        take(service, neighbour, message)

    async with cluster.open():
        with monkeypatch.context() as patch:
            patch.setattr(GroupService, "take", take_without_mark)
            await cluster.start()
            await cluster.devices[0].running.take_release(cluster.grouping(1, cluster.devices))
            await trio.sleep(120)
        assert max(device.count("peer.outdated") for device in cluster.devices) == 1
        assert not any(group_of(device)["sums"] for device in cluster.devices)
        assert any(refusal_of(old) in reason for reason in old.reasons("link.down"))

        await cluster.stop(old)
        await cluster.start(old)
        await more_sums(cluster.devices, within_s=300)
