"""What the authority signs reaches all members, and all holders of the key agree on it."""

import time

import pytest
import trio

from gossipfl.common.time_units import DAY_S
from gossipfl.errors import ConfigError
from gossipfl.gossip.links.session import HOLD_MAX_S, HOLD_MIN_S
from gossipfl.operator.directory import VALID_DAYS
from gossipfl.protocol.security.identity import DeviceKey
from tests.simulation.cluster import until
from tests.simulation.holders import (
    MANIFESTS,
    Holders,
    credentials,
    edition_on,
    problems_of,
    revoked_on,
    serial_of,
)


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Holders:
    return Holders(tmp_path, monkeypatch)


async def exchanging(*machines) -> None:
    await until(lambda: all(each.runs(MANIFESTS[0]) for each in machines), within_s=60)


def pass_days(monkeypatch, days: int) -> None:
    """And a second, so that no limit is met exactly."""
    wall_clock = time.time
    monkeypatch.setattr(time, "time", lambda: wall_clock() + days * DAY_S + 1)


def days_left(machine) -> float:
    return (credentials(machine).certificate.not_after_s - time.time()) / DAY_S


@pytest.mark.smoke
async def test_a_revocation_passes_a_seed_and_the_revoked_device_says_so(cluster, autojump_clock):
    seed = cluster.add("seed", role="seed")
    hall, shed, stolen = (cluster.add(x, peer=["seed:7411"]) for x in ("hall", "shed", "stolen"))
    holder = cluster.move_key(hall)
    async with cluster.open():
        await until(lambda: len(seed.neighbours()) == 3, within_s=30)
        holder.revoke("stolen")
        await until(lambda: all(map(revoked_on, cluster.machines)), within_s=10)
        await until(lambda: seed.neighbours() == {"hall", "shed"}, within_s=1)
        assert "revoked" in problems_of(stolen)
        assert "gossipfl leave" in problems_of(stolen)
        assert "revoked" not in problems_of(shed)

        await cluster.restart(stolen)
        refusals = len(seed.found("peer.untrusted"))
        await trio.sleep(120)
        assert len(stolen.found("node.revoked")) == 2
        assert len(seed.found("peer.untrusted")) == refusals


async def test_a_device_that_was_off_when_it_was_revoked_learns_it_at_its_return(
    cluster, autojump_clock
):
    hall, sold = cluster.add("hall"), cluster.add("sold")
    holder = cluster.move_key(hall)
    async with cluster.open():
        await exchanging(hall, sold)
        await cluster.stop(sold)
        holder.revoke("sold")
        await until(lambda: revoked_on(hall), within_s=10)
        links = len(sold.found("link.up"))
        cluster.start(sold)
        await until(lambda: sold.found("node.revoked"), within_s=10)
        assert len(sold.found("link.up")) == links


async def test_a_returning_member_exchanges_nothing_with_a_silent_revoked_device(
    cluster, autojump_clock
):
    hall, stolen, back = (cluster.add(name) for name in ("hall", "stolen", "back"))
    holder = cluster.move_key(hall)
    async with cluster.open():
        await exchanging(hall, stolen, back)
        await cluster.stop(back)
        cluster.split([stolen], [hall])  # so it never gets the list
        holder.revoke("stolen")
        await trio.sleep(60)
        cluster.split([back], [hall])
        cluster.start(back)
        await until(lambda: back.neighbours() == {"stolen"}, within_s=2)
        cluster.network.heal()
        cluster.split([stolen], [hall])
        (link,) = back.agent.peers.mesh
        await until(lambda: revoked_on(back), within_s=HOLD_MAX_S)
        await exchanging(back)
        assert link.exchanges == 0
        assert back.neighbours() == {"hall"}


@pytest.mark.parametrize(
    ("members", "absent", "within_s"), [(2, 0, 1.0), (3, 0, 1.0), (3, 1, HOLD_MIN_S + 1)]
)
async def test_a_restart_waits_only_for_members_that_can_answer(
    cluster, autojump_clock, members, absent, within_s
):
    *others, last = (cluster.add(f"pi{number}") for number in range(members))
    async with cluster.open():
        await exchanging(*cluster.machines)
        for machine in others[:absent]:
            await cluster.stop(machine)
        await cluster.restart(last)
        await until(lambda: last.agent.peers.mesh.peers, within_s=within_s)


async def test_an_old_backup_catches_up_and_brings_no_revoked_device_back(cluster, autojump_clock):
    first, shed, sold = (cluster.add(name) for name in ("first", "shed", "sold"))
    holder = cluster.move_key(first)
    async with cluster.open():
        holder.admit("spare", DeviceKey.generate().public, ("peer",))  # it never runs
        holder.revoke("sold")
        newest = holder.define(MANIFESTS[1:2], {"side": {"hidden": [7]}})
        await until(lambda: edition_on(shed) == newest.edition, within_s=30)
        await trio.sleep(5)
        await cluster.stop(first)
        restored = cluster.give_key(shed)
        await cluster.restart(shed)
        await until(lambda: restored.definition == newest, within_s=5)
        assert restored.choices == {"side": {"hidden": (7,)}}
        assert [each.name for each in restored.devices] == ["first", "shed", "spare"]
        restored.revoke("spare")
        await until(lambda: len(revoked_on(shed)) == 2, within_s=10)
        assert serial_of(sold) in revoked_on(shed)
        assert not shed.found("signing.disputed")


async def two_holders(cluster):
    """Two holders that know of each other, and then lose their link."""
    one, other = cluster.machines[:2]
    ours, theirs = cluster.move_key(one), cluster.give_key(other)
    for machine in (one, other):
        await cluster.restart(machine)
    newest = theirs.define(MANIFESTS[:1], {})
    await until(lambda: ours.definition == newest, within_s=30)
    cluster.split([one], cluster.machines[1:])
    return ours, theirs


async def test_two_definitions_with_one_number_settle_and_the_owner_is_told(
    cluster, autojump_clock
):
    machines = [cluster.add(name) for name in ("hall", "shed", "attic")]
    async with cluster.open():
        ours, theirs = await two_holders(cluster)
        one = ours.define(MANIFESTS[1:2], {"side": {"hidden": [1]}})
        other = theirs.define(MANIFESTS[2:3], {"side": {"hidden": [2]}})
        assert one.number == other.number
        winner = max(one, other, key=lambda each: each.edition)
        await trio.sleep(60)
        cluster.network.heal()
        await until(lambda: {edition_on(x)[0] for x in machines} == {one.number + 1}, within_s=90)
        await trio.sleep(30)
        assert ours.definition == theirs.definition
        assert ours.definition.bodies == winner.bodies
        assert ours.choices == theirs.choices == {"side": {"hidden": (1 if winner is one else 2,)}}
        for machine in machines:
            assert "One definition has lost" in problems_of(machine)
            assert machine.found("signing.disputed")
        assert ours.disputes() == theirs.disputes() != []

        ours.settle_dispute()
        await until(lambda: all(each.found("signing.settled") for each in machines), within_s=30)
        assert "lost" not in problems_of(machines[2])


async def test_members_settle_a_tie_without_a_holder_of_the_key(cluster, autojump_clock):
    machines = [cluster.add(name, peer=peer) for name, peer in (("a", []), ("b", ["a:7411"]))]
    machines.append(cluster.add("c", peer=["b:7411"]))
    async with cluster.open():
        cluster.split(machines[:1], machines[1:])
        await machines[0].device.take_definition(cluster.sign(2, MANIFESTS[1]))
        await machines[2].device.take_definition(cluster.sign(2, MANIFESTS[2]))
        await trio.sleep(30)
        winner = max(map(edition_on, machines))
        cluster.network.heal()
        await until(lambda: set(map(edition_on, machines)) == {winner}, within_s=90)
        manifest = machines[0].device.definitions.agreement()
        await until(lambda: all(each.runs(manifest) for each in machines), within_s=90)


async def test_two_lists_with_one_version_unite_and_one_name_gets_two_numbers(
    cluster, autojump_clock
):
    hall, shed = cluster.add("hall"), cluster.add("shed")
    for name in ("old", "sold", "lost"):
        cluster.operator.admit(name, DeviceKey.generate().public, ("peer",))
    async with cluster.open():
        ours, theirs = await two_holders(cluster)
        cluster.network.heal()
        theirs.revoke("old")
        await until(lambda: len(ours.devices) == 4, within_s=60)
        cluster.split([hall], [shed])
        for holder, name in ((ours, "sold"), (theirs, "lost")):
            holder.revoke(name)
            holder.admit("pi", DeviceKey.generate().public, ("peer",))
        await trio.sleep(60)
        assert credentials(hall).revocations.version == credentials(shed).revocations.version
        cluster.network.heal()
        await until(lambda: ours.members == theirs.members, within_s=90)
        await trio.sleep(10)
        assert revoked_on(hall) == revoked_on(shed) == {3, 4, 5}
        assert len(credentials(hall).revocation_lists) == 1  # for earlier releases
        assert hall.found("revocations.united") or shed.found("revocations.united")
        first, second = (each.serial for each in ours.devices if each.name == "pi")
        assert first < second
        assert f"revoke --serial {second}" in problems_of(shed)
        with pytest.raises(ConfigError, match="choose one with --serial"):
            ours.revoke("pi")
        ours.revoke_serial(second)
        await until(lambda: shed.found("signing.settled"), within_s=30)


async def test_a_node_with_the_key_renews_all_but_short_and_revoked_certificates(
    cluster, autojump_clock, monkeypatch
):
    seed = cluster.add("seed", role="seed")
    names = "hall", "shed", "off", "guest", "sold"
    hall, shed, off, guest, sold = (cluster.add(name, peer=["seed:7411"]) for name in names)
    pass_days(monkeypatch, 1)
    cluster.readmit(guest, cluster.operator, VALID_DAYS - 1)
    holder = cluster.move_key(hall)
    async with cluster.open():
        await until(lambda: len(seed.neighbours()) == 5, within_s=30)
        holder.revoke("sold")
        await until(lambda: revoked_on(off), within_s=10)
        for machine in (hall, off):
            await cluster.stop(machine)
        pass_days(monkeypatch, VALID_DAYS - 21)
        await cluster.restart(shed)
        await until(lambda: shed.found("certificate.ending"), within_s=1)
        assert "Its certificate ends in 19 days" in problems_of(shed)

        pass_days(monkeypatch, 100)  # all have expired
        cluster.start(hall)
        await until(lambda: min(map(days_left, (hall, seed))) > 3000, within_s=30)
        await until(lambda: seed.neighbours() == {"hall"}, within_s=30)
        await trio.sleep(1)
        for machine in (shed, guest):
            await cluster.restart(machine)
        cluster.start(off)
        await until(lambda: seed.neighbours() == {"hall", "shed", "off"}, within_s=60)
        await cluster.restart(off)
        assert min(map(days_left, (shed, off))) > 3000
        assert "certificate" not in problems_of(shed)
        assert "has expired" in problems_of(guest)
        assert max(days_left(guest), days_left(sold)) < 0


async def test_a_node_whose_key_is_removed_goes_on_as_a_member(cluster, autojump_clock):
    hall, shed = cluster.add("hall"), cluster.add("shed")
    holder = cluster.move_key(hall)
    async with cluster.open():
        await exchanging(hall, shed)
        holder.remove()
        await until(lambda: hall.found("signing.ended"), within_s=10)
        await shed.agent.take_revocations(cluster.operator.revoke_serial(9))
        await trio.sleep(30)
        assert revoked_on(hall) == {9}
        assert hall.device.custody.directory is None
        assert not holder.path.exists()


async def test_a_viewer_that_knows_a_device_twice_keeps_one_link(cluster, autojump_clock):
    hall = cluster.add("hall")
    async with cluster.open():
        viewer = cluster.watch(peer=["hall:7411"])
        viewer.links.book.note("mdns", ("hall:7411",), now_s=0.0, wait_s=0.0, fixed=True)
        await until(lambda: viewer.standings(), within_s=5)
        assert list(await viewer.offers()) == ["hall"]
        await trio.sleep(30)
        assert len(hall.found("viewer.linked")) == 1
