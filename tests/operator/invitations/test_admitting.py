"""Both ends of an invitation, with real files, on a network in memory and in virtual time."""

import os
import random
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress
from itertools import count
from types import SimpleNamespace

import numpy as np
import pytest
import trio
from attrs import evolve
from trio.testing import MockClock

from gossipfl.cluster.manifest import Manifest
from gossipfl.config import NodeConfig
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, PeerError, Unreachable, Untrusted
from gossipfl.node.joining.joining import join_cluster
from gossipfl.node.joining.request import Request, Search, ask
from gossipfl.operator.directory import Operator
from gossipfl.operator.invitations.book import FILE, Book, Offer
from gossipfl.operator.invitations.service import HANDSHAKES_MAX, InvitationService
from gossipfl.operator.releases import grouping
from gossipfl.protocol.invitations.messages import PROLOGUE, Verdict, write_knock
from gossipfl.protocol.invitations.rules import ISSUED_MAX, REMEMBERED_S
from gossipfl.protocol.security.admission import open_with
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.security.noise import Handshake
from gossipfl.runtime.eventlog import EventLog
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import move, stored_admission
from gossipfl.transports.base import Link
from tests.transports.memory import MemoryNetwork

MANIFEST = Manifest(cluster="home", schema=Schema(columns=3, target="y", classes=("0", "1")))
HOUR_S = 3600


class Inviter:
    """The inviting computer. Its node starts anew for each `serving`."""

    def __init__(self, folder):
        self.folder = folder
        self.operator = Operator.create(folder / "cluster", MANIFEST)
        self.now_s = time.time()
        self.book = Book(self.operator, lambda: self.now_s)
        self.events = []
        self.blocking_calls = 0

    def invite(self, devices=1):
        return self.book.issue(devices, HOUR_S, ["gone", "inviter"])[1]

    def names(self):
        return [member.name for member in self.operator.members]

    async def _run_blocking(self, function, *arguments):
        self.blocking_calls += 1
        await trio.lowlevel.checkpoint()
        return function(*arguments)

    @asynccontextmanager
    async def serving(self):
        """Yields the transport of other devices."""
        log = EventLog(self.folder / "events.jsonl", self._run_blocking)
        observer = Observer(log, self.events.append)
        service = InvitationService(
            self.book, observer=observer, run_blocking=self._run_blocking, flush_log=log.sync
        )

        async def accept(link):
            await service.answer(link, await link.receive())

        network = MemoryNetwork(np.random.default_rng(0))
        async with trio.open_nursery() as nursery:
            await nursery.start(network.transport("inviter").serve, accept)
            yield network.transport("device")
            nursery.cancel_scope.cancel()

    async def fetch(self, request, *_):
        async with self.serving() as transport:
            try:
                return await Search(request, transport, None).run((), print)
            except PeerError as error:
                refusal = error
        raise refusal

    def join(self, invitation, key=None):
        """The name that a device with the host name `pi` gets."""
        key = key or DeviceKey.generate()
        clock = MockClock(autojump_threshold=0)
        reply = trio.run(self.fetch, Request(invitation, key, "pi"), clock=clock)
        return open_with(key, reply.join_file).certificate_of(key).name


@pytest.fixture
def inviter(tmp_path):
    return Inviter(tmp_path)


def refusal_of(inviter, invitation, key=None):
    before = inviter.names()
    with pytest.raises(Untrusted) as raised:
        inviter.join(invitation, key)
    assert inviter.names() == before
    return str(raised.value)


@pytest.mark.smoke
def test_devices_with_one_host_name_get_unique_names_until_it_is_used_up(inviter):
    invitation = inviter.invite(3)
    assert [inviter.join(invitation) for _ in range(3)] == ["pi", "pi-2", "pi-3"]
    assert "is used up" in refusal_of(inviter, invitation)
    assert [event.get("name") for event in inviter.events] == ["pi", "pi-2", "pi-3", None]


def test_an_expired_invitation_stays_so_when_the_clock_goes_back(inviter):
    invitation = inviter.invite(2)
    inviter.now_s += HOUR_S - 1
    inviter.join(invitation)
    inviter.now_s += 2
    assert "has expired" in refusal_of(inviter, invitation)
    inviter.now_s -= HOUR_S
    assert "has expired" in refusal_of(inviter, invitation)


def test_an_inviter_that_restarts_in_1970_admits_only_once_its_clock_is_set(inviter):
    invitation = inviter.invite()
    issued_s = inviter.now_s
    inviter.now_s = 0
    assert "set that clock" in refusal_of(inviter, invitation)
    inviter.now_s = issued_s
    assert inviter.join(invitation) == "pi"


def test_withdrawing_one_invitation_leaves_another_open(inviter):
    first = inviter.invite()
    second = inviter.invite()
    inviter.book.withdraw(1)
    assert "was withdrawn" in refusal_of(inviter, first)
    assert inviter.join(second) == "pi"


def test_a_revoked_device_returns_neither_with_its_key_nor_with_a_new_one(inviter):
    invitation = inviter.invite(5)
    key = DeviceKey.generate()
    inviter.operator.revoke(inviter.join(invitation, key))
    assert "device was revoked" in refusal_of(inviter, invitation, key)
    assert "a revoked device knows it" in refusal_of(inviter, invitation)
    assert "device was revoked" in refusal_of(inviter, inviter.invite(), key)


def test_an_invitation_changes_no_role(inviter):
    key = DeviceKey.generate()
    inviter.operator.admit("laptop", key.public, ("viewer",))
    assert "another role" in refusal_of(inviter, inviter.invite(), key)


def test_a_restored_backup_allows_no_second_use(inviter, tmp_path):
    invitation = inviter.invite()
    shutil.copytree(inviter.operator.path, tmp_path / "backup")
    inviter.join(invitation)
    time.sleep(0.02)  # the resolution of a file's times
    shutil.copytree(tmp_path / "backup", inviter.operator.path, dirs_exist_ok=True)
    assert "from a backup" in refusal_of(inviter, invitation)
    assert inviter.join(inviter.invite()) == "pi"


def test_a_node_ignores_the_invitations_of_a_cluster_that_replaced_its_own(inviter, tmp_path):
    inviter.operator.remove()
    Inviter(tmp_path).invite()
    assert inviter.book.remembered() == []


def test_a_node_that_knows_the_secret_but_is_of_another_cluster_learns_no_key(inviter, tmp_path):
    invitation = inviter.invite()
    impostor = Inviter(tmp_path / "other")
    stolen = (inviter.operator.path / FILE).read_text()
    stolen = stolen.replace(invitation.cluster_id.hex(), impostor.operator.cluster_id.hex())
    (impostor.operator.path / FILE).write_text(stolen)
    with pytest.raises(Unreachable, match="cannot prove"):
        impostor.join(evolve(invitation, addresses=("inviter",)))
    assert impostor.names() == impostor.events == []


def test_damaged_files_admit_no_device_and_are_reported_once(inviter):
    invitation = inviter.invite()
    (inviter.operator.path / "members.json").write_text("{")
    with pytest.raises(Untrusted, match="cannot store"):
        inviter.join(invitation)
    inviter.events.clear()
    (inviter.operator.path / FILE).write_text("[1]")
    with pytest.raises(Unreachable):
        inviter.join(invitation)
    assert [event["event"] for event in inviter.events] == ["invitation.failed"]


def test_a_knock_does_not_end_a_node_whose_directory_is_unreadable(inviter):
    invitation = inviter.invite()
    path = inviter.operator.path / FILE
    path.unlink()
    path.symlink_to("x" * 300)  # fails for root too, unlike a lack of rights
    with pytest.raises(Unreachable):
        inviter.join(invitation)


def test_a_device_that_repeats_its_request_causes_no_write(inviter):
    invitation = inviter.invite(2)
    key = DeviceKey.generate()
    inviter.join(invitation, key)
    before = {path: path.read_bytes() for path in inviter.operator.path.iterdir()}
    assert inviter.join(invitation, key) == "pi"
    assert {path: path.read_bytes() for path in before} == before


def test_only_closed_invitations_make_room_for_new_ones(inviter):
    for _ in range(ISSUED_MAX):
        inviter.invite()
    with pytest.raises(ConfigError, match="withdraw one"):
        inviter.invite()
    inviter.book.withdraw(2)
    inviter.invite()
    assert [issued.number for issued in inviter.book.current()] == [1, *range(3, ISSUED_MAX + 2)]


def test_invited_devices_enter_no_group_until_the_owner_releases_one(ok, inviter, tmp_path):
    ok("cluster", "create", "sums", "--features", "3", "--classes", "2", "--secure-aggregation")
    operator = Operator(tmp_path / ".gossipfl/clusters/sums")
    inviter.book = Book(operator)
    invitation = inviter.invite(6)
    for groups in (0, 1):
        for _ in range(3):
            inviter.join(invitation)
        sizes = [len(group) for group in grouping.current_groups(operator).groups]
        assert sizes == [3] * groups
        grouping.release_groups(operator, grouping.plan_groups(operator))


async def test_of_twenty_devices_at_once_only_the_allowed_number_is_admitted(
    inviter, autojump_clock
):
    invitation = inviter.invite(3)
    refusals = []

    async def join():
        request = Request(invitation, DeviceKey.generate(), "pi")
        try:
            await Search(request, transport, None).run((), print)
        except Untrusted as error:
            refusals.append(error)

    async with inviter.serving() as transport, trio.open_nursery() as nursery:
        for _ in range(20):
            nursery.start_soon(join)
    assert inviter.names() == ["pi", "pi-2", "pi-3"]
    assert len(refusals) == 17
    assert len(inviter.events) == 4


def test_several_nodes_on_one_directory_admit_one_device(inviter, monkeypatch):
    monkeypatch.setattr("gossipfl.operator.directory.LOCK_S", 120)
    invitation = inviter.invite()

    def redeem(key):
        book = Book(Operator(inviter.operator.path))
        return book.redeem(invitation.key.hex(), key.public, "pi").verdict

    with ThreadPoolExecutor(4) as pool:
        verdicts = sorted(pool.map(redeem, [DeviceKey.generate() for _ in range(4)]))
    assert verdicts == [Verdict.ADMITTED, *[Verdict.USED] * 3]


def first_message(key):
    return Handshake(initiator=True, static=bytes(range(32)), psk=key, prologue=PROLOGUE).write()


async def gets_reply(transport, *frames):
    async with await transport.dial("inviter") as link:
        with suppress(Unreachable):
            for frame in frames:
                await link.send(frame)
            return bool(await link.receive())
    return False


async def test_only_the_proof_of_a_remembered_secret_gets_a_reply(inviter, autojump_clock):
    key = inviter.invite().key
    wrong = bytes(32)
    for later_s, is_remembered in ((0, True), (2 * HOUR_S, True), (REMEMBERED_S, False)):
        inviter.now_s += later_s
        async with inviter.serving() as transport:
            assert not await gets_reply(transport, write_knock(wrong), first_message(wrong))
            assert not await gets_reply(transport, write_knock(key), first_message(wrong))
            assert not await gets_reply(transport, write_knock(key))
            is_answered = await gets_reply(transport, write_knock(key), first_message(key))
        assert is_answered == is_remembered
    assert inviter.events == []


async def test_a_flood_costs_one_read_and_delays_no_invited_device(inviter, autojump_clock):
    recorded = inviter.invite().key
    replay = write_knock(recorded), first_message(recorded)
    request = Request(inviter.invite(), DeviceKey.generate(), "pi")
    async with inviter.serving() as transport:
        replies = 0
        for _ in range(200):
            replies += await gets_reply(transport, write_knock(os.urandom(32)))
            replies += await gets_reply(transport, *replay)
        assert (replies, inviter.blocking_calls, inviter.events) == (HANDSHAKES_MAX, 1, [])
        await Search(request, transport, None).run((), print)
    assert trio.current_time() == 0


class DamagingLink(Link):
    """Damages one frame of a conversation, in either direction."""

    def __init__(self, link, place, rng):
        self.peer = link.peer
        self.traffic = link.traffic
        self._link = link
        self._places = count(-place)
        self._rng = rng

    def _pass(self, frame):
        if next(self._places):
            return frame
        at = self._rng.randrange(len(frame))
        flipped = frame[:at] + bytes([frame[at] ^ 1 << self._rng.randrange(8)]) + frame[at + 1 :]
        noise = self._rng.randbytes(self._rng.randrange(1, 300))
        return self._rng.choice([flipped, frame[: at or 1], frame + noise, noise])

    def put(self, frame):
        return self._link.put(self._pass(frame))

    async def drain(self):
        await self._link.drain()

    async def receive(self):
        return self._pass(await self._link.receive())

    async def aclose(self):
        await self._link.aclose()


@pytest.mark.parametrize("place", range(6))
async def test_a_fuzzed_frame_ends_only_that_attempt(inviter, autojump_clock, place):
    rng = random.Random(os.urandom(8))
    request = Request(inviter.invite(), DeviceKey.generate(), "pi")
    async with inviter.serving() as transport:
        for _ in range(40):
            async with DamagingLink(await transport.dial("inviter"), place, rng) as link:
                with pytest.raises(PeerError):
                    await ask(link, request)
            await trio.sleep(1)
        has_shaken_hands = place > 3
        assert bool(inviter.names()) == has_shaken_hands
        await Search(request, transport, None).run((), print)
    assert inviter.names() == ["pi"]


class PowerCut(BaseException):
    pass


def join_with_cut(monkeypatch, config, invitation, step):
    """Both computers stop at this sync. Each file has one before its rename, and one after it."""
    steps = count(-step)

    def sync(_):
        if next(steps) >= 0:
            raise PowerCut

    was_cut = False
    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", sync)
        try:
            join_cluster(config, invitation, print)
        except* PowerCut:
            was_cut = True
    return was_cut


@pytest.mark.long
def test_a_power_cut_at_any_step_loses_no_admission_and_allows_no_second(tmp_path, monkeypatch):
    steps_after_use = []
    for step in count():
        inviter = Inviter(tmp_path / str(step))
        monkeypatch.setattr("gossipfl.node.joining.request.fetch_over_network", inviter.fetch)
        invitation = inviter.invite()
        home = Home(inviter.folder / "device")
        config = NodeConfig(state=home.path)
        if not join_with_cut(monkeypatch, config, invitation, step):
            break
        if inviter.book.current()[0].used_by:
            assert "used up" in refusal_of(inviter, invitation)
            inviter.now_s += 24 * HOUR_S
            steps_after_use.append(step)
        else:
            assert inviter.names() == []
        join_cluster(config, invitation, print)
        key = home.device_key()
        certificate = stored_admission(home.admission, key).certificate_of(key)
        (member,) = inviter.operator.members
        assert (member.name, member.serial) == (certificate.name, certificate.serial)
        assert "invitation.used" in (inviter.folder / "events.jsonl").read_text()
        assert "used up" in refusal_of(inviter, invitation)
    # The files key, use, stamp, members, address, join file, knock and decisions, the log, and
    # inventories.
    assert step == 8 * 2 + 1 + 7
    assert steps_after_use == list(range(6, step))


@pytest.mark.parametrize("clock_s", [0.0, 2e9])
def test_a_device_with_a_wrong_clock_joins_and_never_asks_again(inviter, monkeypatch, clock_s):
    monkeypatch.setattr("gossipfl.node.joining.request.fetch_over_network", inviter.fetch)
    monkeypatch.setattr("gossipfl.node.joining.joining.time", SimpleNamespace(time=lambda: clock_s))
    invitation = inviter.invite()
    config = NodeConfig(state=inviter.folder / "device")
    join_cluster(config, invitation, print)
    assert len(inviter.names()) == 1
    monkeypatch.delattr("gossipfl.node.joining.request.fetch_over_network")
    join_cluster(config, invitation, print)


def replacing(inviter, name):
    former = max((x for x in inviter.operator.members if x.name == name), key=lambda x: x.serial)
    return inviter.book.issue(1, HOUR_S, ["inviter"], Offer(former=former))[1]


def living(inviter):
    return {member.name: bytes.fromhex(member.public_key) for member in inviter.operator.devices}


@pytest.mark.parametrize("is_revoked", [False, True])
@pytest.mark.parametrize("has_same_key", [False, True])
def test_a_replacement_gets_the_name_and_ends_the_former_certificate(
    inviter, is_revoked, has_same_key
):
    old = DeviceKey.generate()
    new = old if has_same_key else DeviceKey.generate()
    inviter.operator.admit("shed", old.public, ("peer",))
    if is_revoked:
        inviter.operator.revoke("shed")
    invitation = replacing(inviter, "shed")
    assert inviter.operator.members[0].revoked == is_revoked
    assert [inviter.join(invitation, new) for _ in range(2)] == ["shed", "shed"]
    assert [member.revoked for member in inviter.operator.members] == [True, False]
    assert living(inviter) == {"shed": new.public}
    assert "used up" in refusal_of(inviter, invitation)
    inviter.operator.revoke("shed")
    assert "was revoked" in refusal_of(inviter, invitation, new)


def test_a_member_that_replaces_another_loses_its_former_name(inviter):
    key = DeviceKey.generate()
    inviter.join(inviter.invite())
    assert inviter.join(inviter.invite(), key) == "pi-2"
    assert inviter.join(replacing(inviter, "pi"), key) == "pi"
    assert living(inviter) == {"pi": key.public}


def test_a_second_invitation_for_one_name_does_not_revoke_the_replacement(inviter):
    inviter.join(inviter.invite())
    first, second = replacing(inviter, "pi"), replacing(inviter, "pi")
    inviter.join(first)
    assert "used up" in refusal_of(inviter, second)


def test_a_replacement_is_completed_after_a_power_cut_at_any_write(tmp_path, monkeypatch):
    class Cut(BaseException):
        pass

    for steps in count():
        inviter = Inviter(tmp_path / str(steps))
        inviter.join(inviter.invite())
        invitation = replacing(inviter, "pi")
        key = DeviceKey.generate()
        left = iter(range(steps))

        def replace(source, target, left=left):
            if next(left, None) is None:
                raise Cut
            return os.rename(source, target)

        with monkeypatch.context() as patch, suppress(Cut):
            patch.setattr("pathlib.Path.replace", replace)
            inviter.book.redeem(invitation.key.hex(), key.public, "other")
            break
        assert inviter.join(invitation, key) == "pi"
        assert living(inviter) == {"pi": key.public}
    assert steps >= 4


def test_a_member_asks_for_its_own_replacement_only_once(inviter, tmp_path, monkeypatch):
    monkeypatch.setattr(
        "gossipfl.node.joining.request.fetch_over_network", lambda *given: inviter.fetch(*given)
    )
    config = NodeConfig(state=tmp_path / "device")
    home = Home(config.state)
    key = home.device_key()
    inviter.join(inviter.invite(), key)
    join_cluster(config, inviter.operator.admit("pi", key.public, ("peer",)), print)
    invitation = replacing(inviter, "pi")
    join_cluster(config, invitation, print)
    assert stored_admission(home.admission, key).certificate_of(key).serial == 2
    monkeypatch.setattr(inviter, "fetch", None)
    join_cluster(config, invitation, print)


@pytest.mark.parametrize("role", ["seed", "viewer"])
def test_the_inviting_node_decides_the_role(inviter, tmp_path, role):
    _, invitation = inviter.book.issue(1, HOUR_S, ["inviter"], Offer(role, (role,)))
    with pytest.raises(ConfigError, match="was not tried"):
        join_cluster(NodeConfig(state=tmp_path / "device"), invitation, print)
    inviter.join(evolve(invitation, role="peer"))
    assert [member.roles for member in inviter.operator.members] == [[role]]


@pytest.fixture
def member(inviter, tmp_path, monkeypatch):
    """The device `pi`, which an invitation has admitted."""
    monkeypatch.setattr("socket.gethostname", lambda: "pi")
    monkeypatch.setattr(
        "gossipfl.node.joining.request.fetch_over_network", lambda *given: inviter.fetch(*given)
    )
    config = NodeConfig(state=tmp_path / "device")
    invitation = inviter.invite()
    join_cluster(config, invitation, print)
    return SimpleNamespace(config=config, home=Home(config.state), invitation=invitation)


def certificate_in(home):
    key = home.device_key()
    return stored_admission(home.admission, key).certificate_of(key)


def test_a_device_that_has_left_returns_by_a_new_invitation_under_its_name(inviter, member):
    move(member.home, None)
    join_cluster(member.config, inviter.invite(), print)
    assert certificate_in(member.home).name == "pi"
    assert inviter.names() == ["pi"]


def test_a_device_that_has_left_and_is_revoked_learns_the_way_back(inviter, member):
    (member.home.path / "release").write_bytes(b"kept")
    move(member.home, None)
    inviter.operator.revoke("pi")
    with pytest.raises(Untrusted, match=r"was revoked.*invite --replace NAME"):
        join_cluster(member.config, inviter.invite(), print)
    assert not member.home.admission.exists()
    join_cluster(member.config, replacing(inviter, "pi"), print)
    certificate = certificate_in(member.home)
    assert (certificate.name, certificate.serial) == ("pi", 2)
    assert (member.home.path / "release").read_bytes() == b"kept"


def test_a_revoked_device_asks_only_with_a_new_invitation_and_starts(inviter, member, monkeypatch):
    member.home.revocations.write_bytes(inviter.operator.revoke("pi"))
    said = []
    join_cluster(member.config, inviter.invite(), said.append)
    assert "invite --replace NAME" in said[-1]
    assert certificate_in(member.home).serial == 1
    monkeypatch.setattr(inviter, "fetch", None)
    join_cluster(member.config, member.invitation, print)
