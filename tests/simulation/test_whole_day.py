"""In each state, --bytes-per-day lasts a whole day: a node neither bursts nor goes mute.

Clusters are steady where a whole day passes, which the default pace would make too slow.
"""

from contextlib import AsyncExitStack

import attrs
import pytest
import trio

from gossipfl.operator.viewer import alarms, viewer
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from tests.simulation.cluster import SteadyCluster
from tests.simulation.readings import skewed
from tests.simulation.test_daily_limit import DAY_S, LIMIT, between, limit, packets

__all__ = ["packets"]

# Few rounds and probes, so that a virtual day takes seconds. The limit allows fewer exchanges.
SLOW = {"interval_s": 480.0, "probe_interval_s": 240.0, "shuffle_interval_s": 600.0}
START_S = 60.0
PARTS = 6
PART_S = DAY_S / PARTS
# A visit, with which a part of the day can begin and end.
VISIT_BYTES = 2500


def name_peer(device, address: str) -> None:
    device.config = attrs.evolve(device.config, peer=(address,))


async def watch_day(limited, packets, *, exchanges: int, parts: int = PARTS) -> None:
    """Checks the bytes of these parts of the day, and the least number of exchanges in each."""
    await trio.sleep(START_S)
    for _ in range(parts):
        from_s = trio.current_time()
        before = [device.running.mixer.applied for device in limited]
        await trio.sleep(PART_S)
        for device, count in zip(limited, before, strict=True):
            sent = between(packets[device.address], from_s, from_s + PART_S)
            assert 0 < sent <= LIMIT * PART_S / DAY_S + VISIT_BYTES
            assert device.running.mixer.applied - count >= exchanges
    for device in limited:
        assert between(packets[device.address], 0, DAY_S) <= LIMIT


@pytest.mark.parametrize("peer", ["refuses", "is silent", "has another key"])
async def test_a_lone_node_tries_its_peer_all_day(autojump_clock, tmp_path, rng, packets, peer):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2)[:1], mdns=False, **SLOW)
    other = SteadyCluster(
        tmp_path, skewed(rng, 2)[:1], near=cluster, name="other", mdns=False, **SLOW
    )
    poor = limit(cluster.devices[0], peer=(other.devices[0].address,))
    async with cluster.open(), other.open():
        if peer != "refuses":
            await other.start()
        if peer == "is silent":
            cluster.network.partition([poor.address], [other.devices[0].address])
        await cluster.start()
        await watch_day([poor], packets, exchanges=0)


async def test_a_node_whose_peers_have_gone_finds_them_a_day_later(
    autojump_clock, tmp_path, rng, packets
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 4), mdns=False, **SLOW)
    poor, *others = cluster.devices
    limit(poor)
    name_peer(poor, others[0].address)
    for device in others[1:]:
        name_peer(device, others[0].address)
    async with cluster.open():
        await cluster.start(*others, poor)
        await trio.sleep(START_S / 2)
        await cluster.cut_power(*others)
        await watch_day([poor], packets, exchanges=0)
        before = poor.running.mixer.applied
        await cluster.start(others[0])
        await trio.sleep(PART_S / 2)
        assert poor.running.mixer.applied > before


@pytest.mark.parametrize("mdns", [False, pytest.param(True, marks=pytest.mark.soak)])
async def test_twelve_nodes_exchange_all_day(autojump_clock, tmp_path, rng, packets, mdns):
    cluster = SteadyCluster(tmp_path, skewed(rng, 12), bytes_per_day=LIMIT, mdns=mdns, **SLOW)
    first, *others = cluster.devices
    for device in () if mdns else others:
        name_peer(device, first.address)
    async with cluster.open():
        await cluster.start()
        await watch_day(cluster.devices, packets, exchanges=4)
        assert len(cluster.groups()) == 1
    just_after = sum(between(sent, START_S, 10 * START_S) for sent in packets.values())
    assert just_after / 12 <= LIMIT * 9 * START_S / DAY_S


@pytest.mark.parametrize("is_watched", [False, True])
async def test_a_node_among_unlimited_ones(
    autojump_clock, tmp_path, rng, packets, monkeypatch, is_watched, sized
):
    monkeypatch.setattr(viewer, "LOOK_S", 60.0)  # these two send nothing
    monkeypatch.setattr(alarms, "INTERVAL_S", 60.0)
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), **SLOW)
    poor = limit(cluster.devices[0])
    async with cluster.open(), AsyncExitStack() as stack:
        await cluster.start()
        if is_watched:
            await stack.enter_async_context(cluster.watch(poor))
        await watch_day([poor], packets, exchanges=12, parts=sized(2, PARTS))


@pytest.mark.parametrize("limited", ["seed", "client"])
async def test_seeds_and_clients(autojump_clock, tmp_path, rng, packets, limited):
    cluster = SteadyCluster(tmp_path, [CoordinatorSettings(), *skewed(rng, 2)], mdns=False, **SLOW)
    seed, *clients = cluster.devices
    for client in clients:
        client.config = attrs.evolve(client.config, peer=(seed.address,), hints=False)
    poor = limit(seed if limited == "seed" else clients[0])
    async with cluster.open():
        await cluster.start()
        await watch_day([poor], packets, exchanges=2)


async def test_after_a_burst_the_rest_lasts_all_day(autojump_clock, tmp_path, rng, packets):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), bytes_per_day=LIMIT, **SLOW)
    first, _ = cluster.devices
    async with cluster.open():
        await cluster.start()
        await trio.sleep(START_S / 2)
        first.running.context.daily_limit.budget.spend(round(0.65 * LIMIT))
        await watch_day([first], packets, exchanges=2)
        assert not first.count("link.down")
        budget = first.running.context.daily_limit.budget
        assert budget.has_low_debt
        assert budget.is_tight
        await trio.sleep(PART_S / 2)  # the burst leaves the ledger
        assert not budget.is_tight
