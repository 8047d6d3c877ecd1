"""A group of secure aggregation makes no sum with a member that omits the mark."""

import attrs
import pytest
import trio

from gossipfl.gossip.groups.service import GroupService
from gossipfl.protocol.wire.groups import GroupBegin, GroupJoin
from tests.simulation.cluster import Cluster
from tests.simulation.grouped import SECURE, group_of, more_sums
from tests.simulation.readings import clouds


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
        assert not any(group_of(device)["sums"] for device in cluster.devices)
        reasons = [reason for device in cluster.devices for reason in device.reasons("link.down")]
        assert any("knows neither idle seats nor summaries" in reason for reason in reasons)

        await cluster.stop(old)
        await cluster.start(old)
        await more_sums(cluster.devices, within_s=300)
