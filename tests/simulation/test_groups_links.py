"""Groups find a host and keep training over bad networks.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

import attrs
import numpy as np
import pytest
import trio

from gossipfl import Dense, ReLU
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.protocol.coordinator.links import Purpose
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.protocol.gossip.choice import weight_between
from gossipfl.protocol.wire.groups import GroupBegin, GroupState, GroupSum
from gossipfl.protocol.wire.messages import KnownMoments, Reply, Request
from gossipfl.transports.secure import SecureLink
from tests.simulation.cluster import SteadyCluster, until
from tests.simulation.grouped import (
    SECURE,
    configure,
    cut,
    form_groups,
    group_of,
    hosts_of,
    more_sums,
    waits_for,
)
from tests.simulation.readings import clouds, skewed
from tests.transports.memory import Faults

SEED = CoordinatorSettings(deadline_s=30.0)


@pytest.fixture
def messages(monkeypatch):
    """(receiver's name, message) of all that nodes send. `lose` picks those that get lost."""

    class Messages(list):
        def lose(self, name, message):
            return False

    found, put = Messages(), Neighbour.put

    def noting(neighbour, message):
        found.append((neighbour.name, message))
        return found.lose(neighbour.name, message) or put(neighbour, message)

    monkeypatch.setattr(Neighbour, "put", noting)
    return found


def modes(devices):
    return {each.status()["mode"] for each in devices}


def around_seed(path, rng, nodes, **settings):
    """(cluster, nodes, seed): the nodes know the address of the seed only."""
    cluster = SteadyCluster(
        path, [*skewed(rng, nodes), SEED], manifest=SECURE, mdns=False, **settings
    )
    *members, seed = cluster.devices
    configure(members, peer=(seed.address,))
    for device in cluster.devices:
        configure([device], advertise=(device.address,))
    return cluster, members, seed


async def test_lost_late_and_repeated_frames_only_delay_sums(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 6), manifest=SECURE)
    devices = cluster.devices
    async with cluster.open():
        await cluster.start()
        await devices[0].running.take_release(cluster.grouping(1, devices[:3], devices[3:]))
        await until(lambda: all(group_of(each)["members"] for each in devices), within_s=30)
        cluster.network.faults = Faults(
            delay_s=0.05, jitter_s=0.1, loss=0.15, reorder=0.15, hold_s=2.5, duplicate=0.1
        )
        await cluster.kill(devices[1])
        await cluster.start(devices[1])
        await more_sums(devices, 20, within_s=400)
        test = clouds(rng, 500)
        assert min(cluster.accuracy(device, test) for device in devices) > 0.85


@pytest.mark.parametrize("kind", [GroupState, KnownMoments])
async def test_groups_form_though_their_first_announcements_are_lost(
    autojump_clock, tmp_path, rng, messages, kind
):
    """Without another group's statistics, a member's masks would never cancel."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 6), manifest=SECURE)
    devices = cluster.devices
    messages.lose = lambda name, message: (
        isinstance(message, kind) and name in ("node-1", "node-3") and trio.current_time() < 5
    )
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, devices[:3], devices[3:])
        await more_sums(devices, 10)
        assert modes(devices) == {"gossip"}


async def test_a_large_model_crosses_a_slow_link_once(autojump_clock, tmp_path, rng, messages):
    large = attrs.evolve(SECURE, layers=(Dense(550), ReLU(), Dense(550), ReLU()), keep_ratio=0.002)
    slow = Faults(delay_s=0.2, bytes_per_s=10_000)
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), manifest=large, faults=slow)
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        await cluster.stop(cluster.devices[2])
        await cluster.start(cluster.devices[2])
        await more_sums(cluster.devices, 2, within_s=90)  # 305 kB take 30 s
    models = [name for name, each in messages if isinstance(each, GroupBegin) and each.model]
    assert sorted(models) == ["node-1", "node-2"]


async def test_a_blocked_link_gets_few_messages_and_ends(
    autojump_clock, tmp_path, rng, monkeypatch, messages
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), manifest=SECURE, interval_s=0.1)
    host, _, last = cluster.devices
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        (link,) = (each.link for each in host.running.peers.mesh if each.name == last.name)
        put, drain = SecureLink.put, SecureLink.drain
        monkeypatch.setattr(SecureLink, "put", lambda x, frame: x is not link and put(x, frame))
        never = trio.Event()
        monkeypatch.setattr(SecureLink, "drain", lambda x: never.wait() if x is link else drain(x))
        messages.clear()
        await until(lambda: host.count("link.down"), within_s=30)
        sums = sum(name == last.name and isinstance(x, GroupSum) for name, x in messages)
        assert sums in (2, 3)  # one can have been on its way
        await more_sums(cluster.devices)


@pytest.mark.parametrize("slowness", ["training", "host's interval", "member's interval"])
async def test_a_group_that_is_only_slow_is_not_reported(autojump_clock, tmp_path, rng, slowness):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), manifest=SECURE)
    host, _, last = devices = cluster.devices
    if slowness != "training":
        configure([host if slowness == "host's interval" else last], interval_s=15.0)
    async with cluster.open():
        await cluster.start()
        if slowness == "training":
            rounds = last.running.jobs[0].rounds

            async def slowly(function, *args):
                await trio.sleep(15 * (function.__name__ == "train"))
                return function(*args)

            rounds._run_blocking = slowly
        await form_groups(cluster, devices)
        await more_sums(devices, 2, within_s=200)
        reported = [each.count("group.waits") for each in devices]
        await more_sums(devices, 6, within_s=20 if slowness == "member's interval" else 400)
        assert reported == [each.count("group.waits") for each in devices]


async def test_a_frozen_host_is_replaced_and_hosts_again(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), manifest=SECURE)
    host, *rest = cluster.devices
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        host.gate.close()
        await waits_for(rest, {"node-0": "unreachable"}, within_s=90)
        await until(lambda: hosts_of(rest) == {"node-1"}, within_s=30)
        host.gate.open()
        await more_sums(cluster.devices, 10, within_s=120)
        assert hosts_of(cluster.devices) == {"node-0"}


async def test_the_seat_that_reaches_all_others_hosts(autojump_clock, tmp_path, rng):
    """First the two ends of the cut both host, and neither gets all shares."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 4), manifest=SECURE)
    devices = cluster.devices
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, devices)
        cut(cluster, devices[:1], devices[1:3])
        await until(lambda: hosts_of(devices) == {"node-3"}, within_s=120)
        await more_sums(devices, 10)
        assert hosts_of(devices) == {"node-3"}
        cluster.network.heal()
        await until(lambda: hosts_of(devices) == {"node-0"}, within_s=200)
        await more_sums(devices)


async def test_two_halves_of_a_group_make_no_sums_and_join_again(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 4), manifest=SECURE)
    devices = cluster.devices
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, devices)
        cut(cluster, devices[:2], devices[2:])
        await trio.sleep(1)
        sums = group_of(devices[0])["sums"]
        await waits_for(devices[:2], dict.fromkeys(["node-2", "node-3"], "unreachable"))
        await waits_for(devices[2:], dict.fromkeys(["node-0", "node-1"], "unreachable"))
        await until(lambda: hosts_of(devices) == {"node-0", "node-2"}, within_s=120)
        assert sums == max(group_of(each)["sums"] for each in devices)
        cluster.network.heal()
        await more_sums(devices, within_s=200)


async def test_a_single_group_around_one_named_peer_is_no_fault(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), manifest=SECURE, mdns=False, hints=False)
    *others, hub = cluster.devices
    configure(others, peer=(hub.address,))
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        await more_sums(cluster.devices, 40, within_s=90)
        assert hosts_of(cluster.devices) == {hub.name}
        assert modes(cluster.devices) == {"gossip"}


@pytest.mark.parametrize("hints", [True, False])
async def test_members_reach_their_host_through_a_seed(autojump_clock, tmp_path, rng, hints):
    cluster, nodes, seed = around_seed(tmp_path, rng, 3, hints=hints)
    for at in range(3):
        cut(cluster, nodes[:at], nodes[at:])
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, nodes, within_s=120)
        assert sum(len(each.neighbours()) for each in nodes) == 3 + 2 * 2  # no other is relayed
        await cluster.kill(seed)
        await waits_for(nodes[:1], dict.fromkeys(["node-1", "node-2"], "unreachable"))
        await cluster.start(seed)
        await more_sums(nodes, within_s=200)


async def test_a_seed_gets_only_sums_and_waits_for_no_stopped_group(
    autojump_clock, tmp_path, rng, messages
):
    test = clouds(rng, 500)
    cluster, nodes, seed = around_seed(tmp_path, rng, 7, prefer_seed=True)
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, nodes[:3], nodes[3:6])
        await more_sums(nodes[:6], 30)
        assert modes(nodes) == {"central"}
        assert seed.status()["samples"] == 240
        await cluster.cut_power(nodes[4])
        await more_sums(nodes[:3], 25, within_s=SEED.deadline_s)
        assert seed.status()["samples"] == 120
        await cluster.start(nodes[4])
        await more_sums(nodes[:6], 20)
        assert seed.status()["samples"] == 240
        assert min(cluster.accuracy(device, test) for device in cluster.devices) > 0.88
    sent = [x for name, x in messages if name == seed.name and isinstance(x, Request | Reply)]
    # The seed's own weight follows the claims of its present neighbours, which are 1 or 120.
    own_weights = {
        weight_between([120] * hosts + [1] * others) for hosts in (1, 2) for others in (0, 1)
    }
    assert {each.samples for each in sent} <= {None, 1, 120, *own_weights}
    assert {each.samples for each in sent if each.activity != Purpose.VISIT} == {None, 120}
    assert seed.count("update.refused") == 0


async def test_hosts_fall_back_on_a_seed_and_return(autojump_clock, tmp_path, rng):
    cluster, nodes, seed = around_seed(tmp_path, rng, 6, hints=False)
    hosts = nodes[::3]
    for device in nodes[1:]:
        host = nodes[0] if device in nodes[:4] else nodes[3]
        configure([device], peer=(seed.address, host.address))
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, nodes[:3], nodes[3:])
        cut(cluster, nodes[:3], nodes[3:])
        await until(lambda: modes(hosts) == {"central"}, within_s=60)
        await more_sums(nodes, 15)
        assert modes(set(nodes) - set(hosts)) == {"gossip"}
        assert seed.status()["samples"] == 240
        np.testing.assert_allclose(hosts[0].average(), hosts[1].average(), atol=0.2)
        cluster.network.heal()
        await until(lambda: modes(nodes) == {"gossip"}, within_s=200)
        await until(lambda: seed.status()["samples"] == 1, within_s=30)


async def test_hosts_stay_connected_with_full_views_when_a_group_is_lost(
    autojump_clock, tmp_path, rng
):
    settings = {"view": 2, "view_max": 3, "interval_s": 3.0}
    cluster = SteadyCluster(tmp_path, skewed(rng, 24), manifest=SECURE, **settings)
    lost, *groups = (cluster.devices[at : at + 3] for at in range(0, 24, 3))
    hosts = [group[0] for group in groups]

    def partners(host):
        found = host.running.peers.mesh.peers
        return {x.name for x in found if x.exchanges and x.group and x.group.hosts}

    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, lost, *groups, within_s=120)
        await cluster.cut_power(*lost)
        await more_sums(cluster.devices[3:], 5, within_s=120)
        await until(lambda: min(len(partners(each)) for each in hosts) >= 4, within_s=120)
        assert modes(cluster.devices[3:]) == {"gossip"}
