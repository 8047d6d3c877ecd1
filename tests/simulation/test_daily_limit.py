"""--bytes-per-day holds through crashes and beside quick nodes, by an independent count.

Clusters are steady where tests count frames, links or bytes, which the pace would move.
"""

from collections import defaultdict

import attrs
import pytest
import trio

from gossipfl.cluster.releases.publishing import Plan
from gossipfl.protocol.membership.detector import Detector
from gossipfl.transports.base import HEADER_BYTES, PREFIX_BYTES
from tests.durations import soaked
from tests.simulation.cluster import SteadyCluster, until
from tests.simulation.readings import clouds, skewed
from tests.transports.memory import MemoryLink, MemoryNetwork

LIMIT = 50_000
HOUR_S = 3600.0
DAY_S = 24 * HOUR_S
# Few rounds and probes, so that a virtual day takes seconds.
SLOW = {"interval_s": 120.0, "probe_interval_s": 60.0, "shuffle_interval_s": 600.0}


@pytest.fixture
def packets(monkeypatch):
    """Times and sizes of all frames and dials, by the address of their sender."""
    sent = defaultdict(list)
    put = MemoryLink.put
    connect = MemoryNetwork.connect

    def count_frame(link, frame):
        has_left = put(link, frame)
        sender, _ = link._outgoing._ends
        sent[sender].append((trio.current_time(), HEADER_BYTES + PREFIX_BYTES + len(frame)))
        return has_left

    async def count_dial(network, dialler, address):
        sent[dialler].append((trio.current_time(), HEADER_BYTES))
        return await connect(network, dialler, address)

    monkeypatch.setattr(MemoryLink, "put", count_frame)
    monkeypatch.setattr(MemoryNetwork, "connect", count_dial)
    return sent


def between(packets, from_s, until_s):
    return sum(size for time_s, size in packets if from_s <= time_s <= until_s)


def worst_day(packets):
    return max(between(packets, time_s, time_s + DAY_S) for time_s, _ in packets)


def limit(device, **settings):
    device.config = attrs.evolve(device.config, **({"bytes_per_day": LIMIT} | settings))
    return device


@pytest.mark.parametrize("nodes", [2, *soaked([3])])
async def test_quick_neighbours_spare_a_limited_node(autojump_clock, tmp_path, rng, packets, nodes):
    usual = {"interval_s": None, "probe_interval_s": 5.0, "shuffle_interval_s": 30.0}
    cluster = SteadyCluster(tmp_path, skewed(rng, nodes), **usual)
    poor = limit(cluster.devices[0], bytes_per_day=1_000_000)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(HOUR_S / 3)
        assert poor.status()["exchanges"] > 25
        rows = clouds(rng, 300)
        own, *others = (cluster.accuracy(device, rows) for device in cluster.devices)
        assert own > max(0.8, min(others) - 0.03)
        assert not any("--bytes-per-day" in reason for reason in poor.reasons("link.down"))
        assert not any(device.count("fallback.switched") for device in cluster.devices)
    assert between(packets[poor.address], 60, DAY_S) <= 1_000_000 / 72


async def test_a_node_visits_neighbours_that_ask_too_often(
    autojump_clock, tmp_path, rng, packets, monkeypatch
):
    monkeypatch.setattr(Detector, "handle_ping_request", lambda *_: [])  # as a pair of release 0.5
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), **SLOW)
    poor = limit(cluster.devices[0])
    async with cluster.open():
        await cluster.start()
        await trio.sleep(DAY_S / 2)
        assert poor.status()["exchanges"] > 48
        assert cluster.accuracy(poor, clouds(rng, 300)) > 0.85
    assert LIMIT / 4 < worst_day(packets[poor.address]) <= LIMIT / 2
    assert any("--bytes-per-day" in reason for reason in poor.reasons("link.down"))


@pytest.mark.parametrize("stopped", [1, 2])
async def test_a_limited_node_does_not_show_stopped_members_as_online(
    autojump_clock, tmp_path, rng, stopped
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), **SLOW)
    poor = limit(cluster.devices[0])
    async with cluster.open():
        await cluster.start()
        await trio.sleep(HOUR_S / 6)
        assert poor.status()["members"]["living"] == 2
        assert poor.status()["members_out_of_reach"] == 0
        await cluster.stop(*cluster.devices[-stopped:])
        await trio.sleep(60)
        status = poor.status()
        assert status["members"]["living"] - status["members_out_of_reach"] == 2 - stopped


async def test_a_crash_loop_gains_no_bytes(autojump_clock, tmp_path, rng, packets):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), **SLOW)
    poor = limit(cluster.devices[0])
    async with cluster.open():
        await cluster.start()
        for _ in range(40):
            await trio.sleep(60)
            await cluster.cut_power(poor)
            await cluster.start(poor)
        assert worst_day(packets[poor.address]) <= poor.status()["budget"]["sent"] <= LIMIT


async def test_a_release_passes_through_limited_nodes(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), bytes_per_day=LIMIT, **SLOW)
    first, second = cluster.devices
    async with cluster.open():
        await cluster.start()
        await trio.sleep(HOUR_S)
        await first.running.take_release(cluster.release(1, first.average(), Plan()))
        await trio.sleep(60)
        release = second.status()["release"]
        assert release["fetched_bytes"] == release["bytes"]


async def test_a_limit_that_is_too_small_is_reported_with_one_that_does(
    autojump_clock, tmp_path, rng
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), bytes_per_day=10_000, **SLOW)
    first, _ = cluster.devices
    async with cluster.open():
        await cluster.start()
        (event,) = [event for event in first.events if event["event"] == "budget.too_small"]
        assert event["needed"] == first.status()["budget"]["needed"] > 10_000
        await cluster.stop()
        for device in cluster.devices:
            limit(device, bytes_per_day=event["needed"])
        await cluster.start()
        await trio.sleep(6 * HOUR_S)
        assert first.count("budget.too_small") == 1
        assert first.status()["exchanges"] > 24


async def test_a_damaged_count_is_reported(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), bytes_per_day=LIMIT)
    first, _ = cluster.devices
    (first.config.state / "sent").write_bytes(b"torn")
    async with cluster.open():
        await cluster.start()
        await until(lambda: first.status()["exchanges"] > 0, within_s=30)
    assert first.count("budget.not_stored") == 1
