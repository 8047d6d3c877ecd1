"""Whole nodes without mDNS: they learn of each other, detect dead members and accept them again.

Clusters are steady where tests count frames, links or bytes, which the pace would move.
"""

from contextlib import suppress
from typing import Any, Final

import trio

from gossipfl.errors import Unreachable
from gossipfl.protocol.membership.overlay import QUIET_S
from gossipfl.protocol.membership.own_record import OwnRecord
from gossipfl.protocol.membership.records import Obituary, sign_obituary
from gossipfl.protocol.wire.messages import Members, PingRequest, PingResult, decode, encode
from tests.simulation.cluster import Cluster, SteadyCluster, settle, until
from tests.simulation.device import Device
from tests.simulation.insider import Insider, read_to_end, send_all
from tests.simulation.readings import skewed
from tests.simulation.test_links import set_peers
from tests.transports.memory import Faults

# Rounds are rare, so that only the overlay's own messages keep links open.
QUICK: Final[dict[str, Any]] = {
    "mdns": False,
    "interval_s": 30.0,
    "probe_interval_s": 1.0,
    "probe_timeout_s": 0.3,
    "shuffle_interval_s": 10.0,
}


def set_previous_as_peer(cluster: Cluster) -> None:
    """Configure for each node the address of the previous one only."""
    for before, device in zip(cluster.devices, cluster.devices[1:], strict=False):
        set_peers(device, before)


def living_members(device: Device) -> int:
    return int(device.status()["members"]["living"])


async def test_a_node_that_knows_one_member_learns_of_all(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 10), view=3, view_max=5, **QUICK)
    set_previous_as_peer(cluster)
    async with cluster.open():
        await cluster.start()
        await until(lambda: all(living_members(d) == 9 for d in cluster.devices), within_s=60)
        assert len(cluster.groups()) == 1
        assert max(len(d.neighbours()) for d in cluster.devices) <= 5
        await until(lambda: min(len(d.neighbours()) for d in cluster.devices) >= 3, within_s=120)


async def test_all_learn_of_a_dead_member_and_replace_its_links(autojump_clock, tmp_path, rng):
    """The member loses power: it sends no goodbye and closes no connection, and there is no
    multicast.
    """
    cluster = SteadyCluster(tmp_path, skewed(rng, 8), view=3, view_max=5, **QUICK)
    gone, *others = cluster.devices
    set_previous_as_peer(cluster)
    set_peers(gone, others[-1])
    async with cluster.open():
        await cluster.start()
        await until(lambda: all(living_members(d) == 7 for d in cluster.devices), within_s=60)
        cluster.network.partition([gone.address], [device.address for device in others])
        await cluster.kill(gone)
        await until(lambda: all(living_members(d) == 6 for d in others), within_s=40)
        assert len(cluster.groups()) == 1
        assert not any(gone.name in d.neighbours() for d in others)
        seeds_before = [d.status()["links_seeded"] for d in others]
        cluster.network.heal()
        await cluster.start(gone)
        await until(lambda: all(living_members(d) == 7 for d in cluster.devices), within_s=60)
        await trio.sleep(120)
        # It restarted with its stored anchors, so no link had to be resynchronised.
        assert [d.status()["links_seeded"] for d in others] == seeds_before == [0] * 7
        assert gone.status()["links_seeded"] == 0


async def test_a_restarted_node_dials_the_members_that_it_knew(autojump_clock, tmp_path, rng):
    """It has no multicast and no configured peer, and the other members have enough links."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 6), view=2, view_max=4, **QUICK)
    first, *others = cluster.devices
    set_previous_as_peer(cluster)
    async with cluster.open():
        await cluster.start()
        await until(lambda: all(living_members(d) == 5 for d in cluster.devices), within_s=60)
        await cluster.stop(first)
        await trio.sleep(100)
        await cluster.start(first)
        await until(lambda: len(first.neighbours()) >= 2, within_s=30)
        await until(lambda: living_members(first) == 5, within_s=30)
        assert first.status()["links_seeded"] == 0
        assert all(living_members(d) == 5 for d in others)


async def test_one_broken_path_declares_no_member_dead(autojump_clock, tmp_path, rng):
    """One direction between two nodes loses all frames. Others reach both, so only their link
    ends.
    """
    cluster = SteadyCluster(tmp_path, skewed(rng, 5), **QUICK)
    one, other, *_ = cluster.devices
    set_previous_as_peer(cluster)
    async with cluster.open():
        await cluster.start()
        await until(lambda: all(len(d.neighbours()) == 4 for d in cluster.devices), within_s=60)
        cluster.network.impair(one.address, other.address, Faults(loss=1.0))
        await trio.sleep(120)
        assert all(d.count("member.died") == 0 for d in cluster.devices)
        assert any("answers other members" in reason for reason in other.reasons("link.down"))
        assert len(cluster.groups()) == 1


async def test_all_learn_the_new_address_of_a_restarted_member(autojump_clock, tmp_path, rng):
    """Only the restarted member itself announces the new address."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 6), view=2, view_max=4, **QUICK)
    mover, *others = cluster.devices
    set_previous_as_peer(cluster)
    set_peers(mover, others[2])
    async with cluster.open():
        await cluster.start()
        await until(lambda: all(living_members(d) == 5 for d in cluster.devices), within_s=60)
        await cluster.stop(mover)
        mover.port = 9999
        await cluster.start(mover)
        await until(
            lambda: all(known_at(d, mover) == (mover.address,) for d in others), within_s=60
        )
        assert mover.address.endswith(":9999")
        assert len(cluster.groups()) == 1


def known_at(device: Device, other: Device) -> tuple[str, ...]:
    """The addresses of the other device that this one has stored."""
    overlay = device.running.peers.overlay
    names = {m.record.certificate.name: m.record.presence.addresses for m in overlay.members}
    return names.get(other.name, ())


async def test_all_learn_an_address_that_changes_at_run_time(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 4), **QUICK)
    mover, *others = cluster.devices
    set_previous_as_peer(cluster)
    async with cluster.open():
        await cluster.start()
        await until(lambda: all(living_members(d) == 3 for d in cluster.devices), within_s=60)
        moved = ("elsewhere:1",)
        mover.running.network.address_watch.advertised = moved
        await until(lambda: all(known_at(d, mover) == moved for d in others), within_s=30)
        assert all(d.count("member.moved") == 1 for d in others)


async def test_a_false_obituary_is_refuted(autojump_clock, tmp_path, rng):
    """A member sends obituaries of all others, which answer with newer records."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 6), view=2, view_max=4, **QUICK)
    set_previous_as_peer(cluster)
    liar = Insider(cluster)
    async with cluster.open():
        await cluster.start()
        await until(lambda: all(living_members(d) == 5 for d in cluster.devices), within_s=60)
        async with liar.connect(cluster.devices[0]) as link:
            await link.send(encode(Members(records=((record_of(liar), 0),))))
            await settle()
            for device in cluster.devices:
                await link.send(encode(Members(obituaries=(false_obituary(liar, device),))))
            await settle()
            assert any(d.count("member.died") for d in cluster.devices)
            await until(lambda: all_are_living(cluster), within_s=10)
        assert any(d.count("member.accused_us") for d in cluster.devices)
        assert len(cluster.groups()) == 1


def all_are_living(cluster: Cluster) -> bool:
    """Whether no node holds another one to be dead."""
    names = {device.name for device in cluster.devices}
    rolls = [(d.name, d.running.peers.overlay.members) for d in cluster.devices]
    alive = [
        {name} | {m.record.certificate.name for m in members if m.obituary is None}
        for name, members in rolls
    ]
    return all(names <= each for each in alive)


def record_of(insider: Insider) -> bytes:
    own_record = OwnRecord(insider.device.key, insider.device.admission.certificate, bytes(8))
    own_record.announce((insider.device.address,), 0.0)
    return own_record.record


def false_obituary(insider: Insider, subject: Device) -> bytes:
    own_record = subject.running.peers.overlay.own_record
    ours = OwnRecord(insider.device.key, insider.device.admission.certificate, bytes(8))
    return sign_obituary(
        insider.device.key.secret, Obituary(own_record.id, own_record.incarnation, ours.id)
    )


async def test_repeated_foreign_records_end_the_link(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path / "ours", skewed(rng, 1), **QUICK)
    elsewhere = SteadyCluster(
        tmp_path / "theirs", skewed(rng, 1), near=cluster, name="other", **QUICK
    )
    (device,) = cluster.devices
    forged = Members(records=((record_of(Insider(elsewhere, "stranger")), 0),))
    async with cluster.open():
        await cluster.start()
        async with Insider(cluster).connect(device) as link:
            await send_all(link, [encode(forged)] * 40)
            await read_to_end(link)
        await settle()
        assert any("again and again" in reason for reason in device.reasons("link.down"))
        assert living_members(device) == 0


async def test_a_flood_of_ping_requests_causes_few_dials(autojump_clock, tmp_path, rng):
    """A ping request makes a node dial a member only, never a free address, and few at a time."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), **QUICK)
    device, other = cluster.devices
    set_peers(other, device)
    insider = Insider(cluster)
    async with cluster.open():
        await cluster.start()
        await until(lambda: living_members(device) == 1, within_s=30)
        async with insider.connect(device) as link:
            for number in range(1, 500):
                await link.send(encode(PingRequest(number, number.to_bytes(8, "big"))))
            await trio.sleep(5)
            answers = [m for m in await receive_all(link) if isinstance(m, PingResult)]
        assert 1 <= len(answers) <= 32
        assert not any(answer.alive for answer in answers)
        assert device.count("dial.failed") == 0


async def receive_all(link) -> list[Any]:
    """The messages that arrive within a second, or until the node drops the silent link."""
    found = []
    with trio.move_on_after(1.0), suppress(Unreachable):
        while True:
            found.append(decode(await link.receive()))
    return found


async def test_an_isolated_node_is_accepted_by_members_without_free_links(
    autojump_clock, tmp_path, rng
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 7), view=2, view_max=3, **QUICK)
    *settled, late = cluster.devices
    set_previous_as_peer(cluster)
    async with cluster.open():
        await cluster.start(*settled)
        await trio.sleep(120)
        await cluster.start(late)
        await until(lambda: len(late.neighbours()) >= 1, within_s=10)
        await trio.sleep(60)
        assert len(cluster.groups()) == 1


async def test_idle_members_send_less_than_20_bytes_a_second(autojump_clock, tmp_path, rng):
    """Only pings, their answers and shuffles are sent, at the default settings."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 6), interval_s=1e6, mdns=False)
    set_previous_as_peer(cluster)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(300)
        before = [d.status()["sent_bytes"] for d in cluster.devices]
        await trio.sleep(600)
        after = [d.status()["sent_bytes"] for d in cluster.devices]
    rates = [(b - a) / 600 for a, b in zip(before, after, strict=True)]
    assert sum(rates) / 6 < 20


async def test_nodes_that_start_together_name_each_other_once(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 10), interval_s=10.0)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(QUIET_S - 1)
        assert len(cluster.groups()) == 1
        assert min(device.count("member.joined") for device in cluster.devices) < 9
        await trio.sleep(2)
        assert [device.count("member.joined") for device in cluster.devices] == [9] * 10
