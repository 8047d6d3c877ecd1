"""Whole nodes and their links: at most view_max, one for each peer, and reconnection after a
cut.

Clusters are steady where tests count frames, links or bytes, which the pace would move.
"""

from typing import Final

import attrs
import numpy as np
import trio

from gossipfl.gossip.links import connector
from tests.simulation.cluster import SteadyCluster, until
from tests.simulation.readings import skewed
from tests.transports.memory import Faults

STATIC: Final = {"mdns": False, "hints": False}


def set_peers(device, *others) -> None:
    """Configure the addresses of these devices as `peer` of the node."""
    addresses = tuple(other.address for other in others)
    device.config = attrs.evolve(device.config, peer=addresses)


async def test_a_node_keeps_at_most_view_max_links(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 9), view=2, view_max=3, interval_s=10.0)
    async with cluster.open():
        await cluster.start()
        for _ in range(60):
            await trio.sleep(5)
            links = [len(device.neighbours()) for device in cluster.devices]
            assert max(links) <= 3
        assert min(links) >= 1
        # The mesh need not be whole yet: with so few links it begins in two parts for about one
        # random seed in eight. The parts join when a node replaces a link.
        with trio.fail_after(4 * connector.EXPLORE_S):
            while len(cluster.groups()) > 1:  # noqa: ASYNC110
                await trio.sleep(5)


async def test_a_peer_without_free_links_is_dialled_rarely(autojump_clock, tmp_path, rng):
    """It declines with a reason, and the pause before the next dial grows."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), view=1, view_max=1, interval_s=10.0, **STATIC)
    hub, partner, late = cluster.devices
    set_peers(partner, hub)
    set_peers(late, hub)
    async with cluster.open():
        await cluster.start(hub, partner)
        await trio.sleep(5)
        await cluster.start(late)
        await trio.sleep(600)
        assert hub.neighbours() == [partner.name]
        assert "all our links are in use" in hub.reasons("link.declined")
        assert any("all our links are in use" in reason for reason in late.reasons("link.down"))
        assert 3 <= hub.count("link.declined") <= 15
        await cluster.stop(partner)
        await until(lambda: hub.neighbours() == [late.name], within_s=200)


async def test_two_nodes_that_dial_each_other_at_once_keep_one_link(autojump_clock, tmp_path, rng):
    for case in range(12):
        cluster = SteadyCluster(
            tmp_path / str(case),
            skewed(rng, 2),
            seed=case,
            faults=Faults(delay_s=0.05, jitter_s=0.1),
            **STATIC,
        )
        one, other = cluster.devices
        set_peers(one, other)
        set_peers(other, one)
        async with cluster.open():
            await cluster.start()
            await trio.sleep(30)
            assert (one.neighbours(), other.neighbours()) == ([other.name], [one.name])
            dialled = [device.status()["neighbours"][0]["dialled"] for device in (one, other)]
            assert sorted(dialled) == [False, True]
            assert min(device.status()["exchanges"] for device in (one, other)) > 10
            assert max(device.count("link.up") for device in (one, other)) <= 3


async def test_a_node_that_dials_itself_forgets_that_address(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 1), **STATIC)
    (device,) = cluster.devices
    set_peers(device, device)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(100)
        assert device.neighbours() == []
        assert device.count("link.up") == device.count("dial.failed") == 0
        assert device.status()["sent_frames"] < 20


async def test_hints_turn_a_star_into_a_full_mesh(autojump_clock, tmp_path, rng):
    """Every node knows the address of the hub only; its neighbours send further addresses."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 5), mdns=False)
    hub, *others = cluster.devices
    for device in others:
        set_peers(device, hub)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(30)
        assert [len(device.neighbours()) for device in cluster.devices] == [4] * 5


async def test_a_partitioned_mesh_reconnects(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 5), interval_s=5.0)
    addresses = [device.address for device in cluster.devices]
    async with cluster.open():
        await cluster.start()
        await trio.sleep(60)
        assert len(cluster.groups()) == 1
        cluster.network.partition(addresses[:2], addresses[2:])
        await trio.sleep(120)
        assert sorted(map(len, cluster.groups())) == [2, 3]
        cluster.network.heal()
        await until(lambda: len(list(cluster.live_pairs())) == 10, within_s=300)
        seeded = [device.status()["links_seeded"] for device in cluster.devices]
    assert seeded == [0] * 5


async def test_halves_with_enough_links_reconnect(autojump_clock, tmp_path, rng):
    """After the cut every node has enough links, so only the exploring dials can reconnect the
    halves.
    """
    slow = {"interval_s": 100.0, "probe_interval_s": 10.0}
    cluster = SteadyCluster(tmp_path, skewed(rng, 8), view=3, view_max=5, **slow)
    addresses = [device.address for device in cluster.devices]
    async with cluster.open():
        await cluster.start()
        cluster.network.partition(addresses[:4], addresses[4:])
        await trio.sleep(600)
        assert sorted(map(len, cluster.groups())) == [4, 4]
        assert all(len(device.neighbours()) >= 3 for device in cluster.devices)
        cluster.network.heal()
        await until(lambda: len(cluster.groups()) == 1, within_s=1800)
        # One instant says nothing: exploring ends the least used link, which can be the only one
        # between the halves. Depending on the random seed, they are apart in up to 6 samples.
        split = 0
        for _ in range(60):
            await trio.sleep(30)
            split += len(cluster.groups()) > 1
        assert split < 15
        assert max(len(device.neighbours()) for device in cluster.devices) <= 5


async def test_a_peer_that_was_declared_dead_is_dialled_again(
    autojump_clock, tmp_path, rng, monkeypatch
):
    """Every node has enough links and explores nothing, but a peer that was declared dead may
    return.
    """
    monkeypatch.setattr(connector, "EXPLORE_S", 1e9)
    cluster = SteadyCluster(tmp_path, skewed(rng, 8), view=3, view_max=5, interval_s=5.0)
    addresses = [device.address for device in cluster.devices]
    async with cluster.open():
        await cluster.start()
        await trio.sleep(30)
        cluster.network.partition(addresses[:4], addresses[4:])
        await until(lambda: sorted(map(len, cluster.groups())) == [4, 4], within_s=300)
        cluster.network.heal()
        await until(lambda: len(cluster.groups()) == 1, within_s=200)
        await until(
            lambda: not any(device.status()["members"]["dead"] for device in cluster.devices),
            within_s=1200,
        )


async def test_a_node_that_loses_power_is_detected(autojump_clock, tmp_path, rng):
    """It sends no goodbye and closes no connection; only missing answers show that it is gone."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), probe_interval_s=2.0, probe_timeout_s=0.5)
    gone, *others = cluster.devices
    async with cluster.open():
        await cluster.start()
        await trio.sleep(10)
        cluster.network.partition([gone.address], [device.address for device in others])
        await cluster.kill(gone)
        await until(lambda: all(len(d.neighbours()) == 1 for d in others), within_s=40)
        assert any(
            "other members cannot reach it" in reason for reason in others[0].reasons("link.down")
        )
        cluster.network.heal()
        await cluster.start(gone)
        await until(lambda: len(gone.neighbours()) == 2, within_s=60)
        await trio.sleep(20)
        assert [device.status()["links_seeded"] for device in cluster.devices] == [0] * 3


async def test_pings_keep_idle_links_open(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), interval_s=1e6)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(3600)
        assert [device.count("link.up") for device in cluster.devices] == [1, 1]
        assert np.ptp([device.status()["sent_frames"] for device in cluster.devices]) < 500


async def test_a_node_without_new_addresses_does_not_poll(
    autojump_clock, tmp_path, rng, monkeypatch
):
    """It wants more links, but has one to every known member: it waits until an address arrives."""
    from gossipfl.protocol.membership.book import AddressBook

    looks = []
    due = AddressBook.due
    monkeypatch.setattr(AddressBook, "due", lambda *args: looks.append(1) or due(*args))
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), interval_s=1e6)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(10)
        looks.clear()
        await trio.sleep(1000)
    assert len(looks) < 100


async def test_a_probe_leaves_the_link_to_its_target_alone(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2))
    one, other = cluster.devices
    async with cluster.open():
        await cluster.start()
        await trio.sleep(10)
        ended, peers = other.count("link.down"), one.running.peers
        (neighbour,) = peers.mesh
        assert await peers.handshakes.probe(peers.relaying.transport, neighbour.id, other.address)
        await trio.sleep(1)
        assert other.count("link.down") == ended
