"""Whole nodes and a seed, which coordinates those that have no neighbours.

Clusters are steady where tests count frames, links or bytes, which the pace would move.
"""

import shutil

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.protocol.coordinator.links import Purpose
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.protocol.gossip.link import FRESH
from gossipfl.protocol.wire.messages import Request, encode
from tests.simulation.cluster import Cluster, SteadyCluster, until
from tests.simulation.insider import Insider
from tests.simulation.readings import clouds, skewed

NODES = 5
SETTINGS = CoordinatorSettings(deadline_s=10.0)


def star_cluster(
    path, rng, *, nodes=NODES, settings=SETTINGS, **config
) -> tuple[Cluster, list, list]:
    """(cluster, nodes, seeds): the nodes know the address of the seed only."""
    plain = {"mdns": False, "hints": False, "view": 4} | config
    cluster = SteadyCluster(path, [*skewed(rng, nodes), settings], **plain)
    *members, seed = cluster.devices
    for device in members:
        device.config = evolve(device.config, peer=(seed.address,))
    return cluster, members, [seed]


def modes(devices) -> set[str]:
    return {device.status()["mode"] for device in devices}


@pytest.mark.smoke
async def test_nodes_without_neighbours_learn_through_a_seed(autojump_clock, tmp_path, rng):
    test = clouds(rng, 500)
    cluster, nodes, (seed,) = star_cluster(tmp_path, rng)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(80)
        assert modes(nodes) == {"central"}
        assert {tuple(device.neighbours()) for device in nodes} == {(seed.name,)}
        assert seed.status()["rounds"] > 20
        assert min(cluster.accuracy(device, test) for device in [*nodes, seed]) > 0.88
        assert all(device.count("fallback.switched") == 1 for device in nodes)
        assert seed.count("update.refused") == 0


async def test_nodes_return_to_gossip_when_they_have_neighbours(autojump_clock, tmp_path, rng):
    """With hints on, the seed sends the nodes each other's addresses."""
    cluster, nodes, (seed,) = star_cluster(tmp_path, rng)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(20)
        assert modes(nodes) == {"central"}
        await cluster.stop(*nodes)
        for device in nodes:
            device.config = evolve(device.config, hints=True, advertise=(device.address,))
        await cluster.start(*nodes)
        await until(lambda: all(len(d.neighbours()) > 3 for d in nodes), within_s=60)
        await until(lambda: modes(nodes) == {"gossip"}, within_s=60)
        assert seed.name in nodes[0].neighbours()
        exchanged = nodes[0].status()["exchanges"]
        await trio.sleep(30)
        assert modes(nodes) == {"gossip"}
        assert nodes[0].status()["exchanges"] > exchanged


async def test_nodes_that_prefer_a_seed_gossip_while_it_is_gone(autojump_clock, tmp_path, rng):
    test = clouds(rng, 500)
    cluster, nodes, (seed,) = star_cluster(tmp_path, rng, mdns=True, prefer_seed=True)
    async with cluster.open():
        await cluster.start()
        await until(lambda: modes(nodes) == {"central"}, within_s=30)
        assert all(len(device.neighbours()) == NODES for device in nodes)
        exchanged = nodes[0].status()["exchanges"]
        await trio.sleep(20)
        assert nodes[0].status()["exchanges"] <= exchanged + 21  # none with a neighbour
        await cluster.kill(seed)
        for _ in range(5):  # what neighbours had before does not return
            assert min(cluster.accuracy(device, test) for device in nodes) > 0.88
            await trio.sleep(2)
        assert modes(nodes) == {"gossip"}


async def test_an_isolated_node_uses_the_seed_at_once_and_leaves_when_reconnected(
    autojump_clock, tmp_path, rng
):
    """It waits neither until every neighbour is suspected nor for the next round."""
    cluster, nodes, (seed,) = star_cluster(
        tmp_path, rng, mdns=True, interval_s=20.0, fallback_after_s=1.0, fallback_return_s=1.0
    )
    lost, *others = nodes
    async with cluster.open():
        await cluster.start(seed, *nodes)
        await until(lambda: all(len(d.neighbours()) == NODES for d in nodes), within_s=600)
        await until(lambda: modes(nodes) == {"gossip"}, within_s=60)
        cluster.network.partition([lost.address], [device.address for device in others])
        # Probes come every five seconds, and wait for two.
        await until(lambda: modes([lost]) == {"central"}, within_s=14)
        await until(lambda: seed.status()["samples"] == lost.status()["samples"], within_s=1)
        assert "no message" in lost.reasons("fallback.switched")[-1]
        cluster.network.heal()
        await until(lambda: modes([lost]) == {"gossip"}, within_s=60)
        await until(lambda: seed.status()["samples"] == 1, within_s=100)


async def test_a_seed_that_is_killed_during_a_round_resumes(autojump_clock, tmp_path, rng):
    test = clouds(rng, 500)
    cluster, nodes, (seed,) = star_cluster(tmp_path, rng)
    async with cluster.open():
        await cluster.start()
        for _ in range(2):
            await trio.sleep(20.5)
            rounds = seed.status()["rounds"]
            await cluster.kill(seed)
            await trio.sleep(3)
            await cluster.start(seed)
            assert seed.status()["rounds"] >= rounds - 1
        await trio.sleep(40)
        assert seed.status()["rounds"] > rounds + 10
        assert min(cluster.accuracy(device, test) for device in nodes) > 0.88
        await cluster.stop()
    for device in nodes:
        here, there = (next(iter(cluster.links(each).items())) for each in (device, seed))
        assert here[0] == b"central" + seed.key.public
        there = cluster.links(seed)[b"central" + device.key.public]
        assert abs(here[1].sequence - there.sequence) <= 1
        if here[1].sequence == there.sequence:
            np.testing.assert_array_equal(here[1].anchor.view("u4"), there.anchor.view("u4"))


async def test_nodes_return_at_once_to_a_seed_that_restarts_soon(autojump_clock, tmp_path, rng):
    cluster, nodes, (seed,) = star_cluster(tmp_path, rng, nodes=2)
    async with cluster.open():
        await cluster.start()
        await until(lambda: seed.status()["rounds"] > 0, within_s=9)
        await cluster.kill(seed)
        await cluster.start(seed)
        # A lone node dials every 5 s. After a refused link, it would wait for 10 s more at least.
        await until(lambda: all(device.neighbours() for device in nodes), within_s=6)


async def test_a_node_that_is_killed_during_a_round_returns_and_counts_once(
    autojump_clock, tmp_path, rng
):
    cluster, nodes, (seed,) = star_cluster(tmp_path, rng)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(20.5)
        await cluster.kill(nodes[0])
        await trio.sleep(20)
        rounds = seed.status()["rounds"]
        await cluster.start(nodes[0])
        await trio.sleep(30)
        assert nodes[0].status()["mode"] == "central"
        assert seed.status()["rounds"] > rounds + 10
        assert seed.status()["samples"] == sum(d.status()["samples"] for d in nodes)
        np.testing.assert_allclose(nodes[0].average(), nodes[1].average(), atol=0.5)


@pytest.mark.parametrize("number", range(3))
async def test_a_client_restored_from_a_backup_exchanges_again_within_seconds(
    autojump_clock, tmp_path, rng, number
):
    test = clouds(rng, 500)
    cluster, nodes, _ = star_cluster(tmp_path, rng, nodes=3)
    client = nodes[number]  # some keys are below the seed's, others above
    async with cluster.open():
        await cluster.start()
        await trio.sleep(20.5)
        await cluster.kill(client)
        backup = shutil.copytree(client.directory, tmp_path / "backup")
        await cluster.start(client)
        await trio.sleep(30)
        await cluster.kill(client)
        client.directory = backup
        await cluster.start(client)
        await until(lambda: client.status()["exchanges"] > 3, within_s=10)
        await trio.sleep(5)
        assert min(cluster.accuracy(device, test) for device in nodes) > 0.88


async def test_a_new_node_starts_from_the_model_of_the_seed(autojump_clock, tmp_path, rng):
    test = clouds(rng, 500)
    cluster, nodes, (seed,) = star_cluster(tmp_path, rng)
    late = nodes.pop()
    late.config = evolve(late.config, interval_s=1e6)
    async with cluster.open():
        await cluster.start(seed, *nodes)
        await trio.sleep(60)
        known, rounds = cluster.accuracy(seed, test), seed.status()["rounds"]
        await cluster.start(late)
        await trio.sleep(1)
        assert late.status()["rounds"] == 0
        np.testing.assert_allclose(late.parameters(), seed.parameters(), atol=0.2)
        slack = 0.02 if seed.status()["rounds"] > rounds else 0  # a round may have ended meanwhile
        assert cluster.accuracy(seed, test) >= known - slack
        assert slack or cluster.accuracy(seed, test) == known


async def test_a_node_without_a_seed_trains_alone(autojump_clock, tmp_path, rng):
    cluster, nodes, (seed,) = star_cluster(tmp_path, rng, nodes=2)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(10)
        assert modes(nodes) == {"central"}
        await cluster.kill(seed)
        await trio.sleep(15)
        assert modes(nodes) == {"alone"}
        rounds = nodes[0].status()["rounds"]
        await trio.sleep(10)
        assert nodes[0].status()["rounds"] > rounds + 3
        await cluster.start(seed)
        await until(lambda: modes(nodes) == {"central"}, within_s=200)


async def test_two_seeds_share_the_nodes_and_one_of_them_is_enough(autojump_clock, tmp_path, rng):
    test = clouds(rng, 500)
    cluster = SteadyCluster(
        tmp_path, [*skewed(rng, 6), SETTINGS, SETTINGS], mdns=False, hints=False, view=4
    )
    *nodes, first, second = cluster.devices
    first.config = evolve(first.config, peer=(second.address,))
    for number, device in enumerate(nodes):
        seeds = (first, second) if number % 2 else (second, first)
        # Each node first uses one seed; the test then stops this seed and configures the other one.
        device.config = evolve(device.config, peer=(seeds[0].address,))
    async with cluster.open():
        await cluster.start()
        await trio.sleep(60)
        assert first.name in second.neighbours()
        assert first.status()["exchanges"] > 0
        for device in cluster.devices:
            assert cluster.accuracy(device, test) > 0.86, device.name
        await cluster.kill(first)
        for device in nodes:
            await cluster.stop(device)
            device.config = evolve(device.config, peer=(second.address,))
            await cluster.start(device)
        await trio.sleep(40)
        assert second.status()["samples"] == sum(d.status()["samples"] for d in nodes)
        assert min(cluster.accuracy(device, test) for device in nodes) > 0.88


@pytest.mark.parametrize(
    "settings",
    [
        evolve(SETTINGS, buffer=3),
        evolve(SETTINGS, rule="median"),
        evolve(SETTINGS, optimizer="momentum", learning_rate=0.3),
        evolve(SETTINGS, optimizer="yogi", learning_rate=0.1, tau=0.1),
        evolve(SETTINGS, cohort=3),
    ],
    ids=["buffer", "median", "momentum", "yogi", "cohort"],
)
async def test_every_coordinator_setting_learns(autojump_clock, tmp_path, rng, settings, sized):
    test = clouds(rng, 500)
    cluster, _, (seed,) = star_cluster(tmp_path, rng, settings=settings)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(sized(20, 40))
        await cluster.kill(seed)
        await cluster.start(seed)
        await trio.sleep(sized(25, 60))
        assert seed.status()["rounds"] > 10
        # The median of few clients learns more slowly and varies with the rows that were drawn.
        wanted = 0.75 if settings.rule == "median" else 0.85
        await until(lambda: cluster.accuracy(seed, test) > wanted, within_s=60)


def update(sequence: int, payload: bytes = b"\0", **fields: int) -> bytes:
    plain = {"activity": Purpose.JOIN if sequence == 1 else Purpose.UPDATE, "samples": 10}
    values = plain | fields
    return encode(Request(sequence, FRESH[:2], int(values["activity"]), values["samples"], payload))


BAD = {
    "of another model": (update(1, b"\xff\xff\x03"), "delta"),
    "longer than any": (update(1, bytes(5000)), "longer than any delta"),
    "with a huge weight": (update(1, samples=2**31 - 1), "claims 2147483647 samples"),
    "for no purpose": (update(1, activity=77), "purpose 77"),
    "of one that has not joined": (update(1, activity=0), "the client has not joined"),
}


@pytest.mark.parametrize("name", BAD)
async def test_an_invalid_update_is_refused_by_name_and_stops_no_round(
    autojump_clock, tmp_path, rng, name
):
    frame, reason = BAD[name]
    cluster, _, (seed,) = star_cluster(tmp_path, rng, nodes=3)
    sender = Insider(cluster)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(15)
        before = seed.status()
        async with sender.connect(seed) as link:
            await link.send(frame)
            await trio.sleep(15)
        assert seed.status()["rounds"] > before["rounds"] + 5
        assert seed.status()["samples"] <= before["samples"] + 10
    (refused,) = (each for each in seed.events if each["event"] == "update.refused")
    assert refused["peer"] == "insider"
    assert reason in str(refused["reason"])


async def test_a_client_without_an_update_delays_one_round(autojump_clock, tmp_path, rng):
    cluster, _, (seed,) = star_cluster(tmp_path, rng, nodes=3)
    silent = Insider(cluster)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(15)
        async with silent.connect(seed) as link:
            await link.send(update(1))
            await trio.sleep(2)
            rounds = seed.status()["rounds"]
            await trio.sleep(7)
            assert seed.status()["rounds"] <= rounds + 1
            await trio.sleep(15)
            assert seed.status()["rounds"] > rounds + 5
