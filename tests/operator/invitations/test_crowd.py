"""Many devices at once, and an inviting node that is slow, locked or absent. In virtual time."""

import os
import shutil
import time
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import asynccontextmanager, suppress
from itertools import pairwise
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import numpy as np
import pytest
import trio

from gossipfl import Node
from gossipfl.cli.support.running import take_join
from gossipfl.cluster import archive
from gossipfl.config import NodeConfig
from gossipfl.errors import PeerError, StateError, Unreachable
from gossipfl.node.joining.joining import join_cluster
from gossipfl.node.joining.patience import BRIEF, COMMAND, PAUSE_MAX_S, SERVICE
from gossipfl.node.joining.request import SPACING_S, Request, Search
from gossipfl.operator.invitations.book import Offer
from gossipfl.operator.invitations.service import InvitationService
from gossipfl.operator.members.merging import Signed, merge
from gossipfl.protocol.invitations.messages import Verdict
from gossipfl.protocol.invitations.text import PEER, Invitation, write_invitation
from gossipfl.protocol.security.admission import open_with
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.home import Home
from tests.operator.invitations.test_admitting import HOUR_S, Inviter
from tests.transports.memory import MemoryNetwork

FETCH = "gossipfl.node.joining.request.fetch_over_network"


class Site(Inviter):
    """write_s: the time that storing takes.  results: each device's name, or its error."""

    def __init__(self, folder):
        super().__init__(folder)
        self.network = MemoryNetwork(np.random.default_rng(0))
        self.write_s = 0
        self.writes = 0
        self.knocks_s = []
        self.said = []
        self.results = []

    def invite(self, devices=1):
        return self.book.issue(devices, HOUR_S, ["inviter"])[1]

    async def _run_blocking(self, function, *arguments):
        result = function(*arguments)
        if function == self.book.redeem_all:
            self.writes += 1
            await trio.sleep(self.write_s)
        return result

    async def serve(self, seconds, *, is_stopped=False):
        service = InvitationService(
            self.book,
            observer=Observer(),
            run_blocking=self._run_blocking,
            flush_log=trio.lowlevel.checkpoint,
        )

        async def accept(link):
            self.knocks_s.append(trio.current_time())
            while is_stopped:
                await link.receive()
            await service.answer(link, await link.receive())

        with trio.move_on_after(seconds):
            await self.network.transport("inviter").serve(accept)

    @asynccontextmanager
    async def asking(self, invitation, devices=1, patience=COMMAND):
        async def ask(number):
            await trio.sleep(0.01)
            key = DeviceKey.generate()
            request = Request(invitation, key, "pi", patience)
            search = Search(request, self.network.transport(f"device{number}"), None)
            try:
                reply = await search.run((), self.said.append)
                self.results.append(open_with(key, reply.join_file).certificate_of(key).name)
            except PeerError as error:
                self.results.append(str(error))

        async with trio.open_nursery() as nursery:
            for number in range(devices):
                nursery.start_soon(ask, number)
            yield


@pytest.fixture
def site(tmp_path):
    return Site(tmp_path)


async def test_a_slow_node_admits_a_crowd_with_few_writes(site, autojump_clock, sized):
    devices = sized(100, 1000)
    site.write_s = 15  # longer than a handshake may take
    async with site.asking(site.invite(devices), devices):
        await site.serve(300)
    assert sorted(site.results) == sorted(site.names())
    assert len(set(site.results)) == len({x.serial for x in site.operator.members}) == devices
    assert site.writes <= devices / 20
    assert not any("in time" in notice for notice in site.said)


async def test_answers_that_a_restart_loses_take_no_second_place(site, autojump_clock):
    site.write_s = 5
    async with site.asking(site.invite(3), 3):
        await site.serve(2)
        assert site.names()
        await trio.sleep(300)
        assert not site.results
        await site.serve(60)
    assert sorted(site.results) == ["pi", "pi-2", "pi-3"]


async def test_a_device_outlasts_a_stopped_node_and_says_why(site, autojump_clock):
    async with site.asking(site.invite()):
        await site.serve(2 * COMMAND.absent_s, is_stopped=True)
        await site.serve(60)
    assert site.results == ["pi"]
    assert "inviter is busy" in site.said[1]


async def test_a_device_outlasts_the_lock_of_another_process(site, autojump_clock, monkeypatch):
    monkeypatch.setattr("gossipfl.operator.directory.LOCK_S", 0)
    async with site.asking(site.invite()):
        with Home(site.operator.path).locked():
            await site.serve(200)
        await site.serve(60)
    assert site.results == ["pi"]
    assert "knows the invitation, but is busy" in site.said[0]


def test_an_admission_waits_for_a_definition_of_the_same_node(site, monkeypatch):
    monkeypatch.setattr("gossipfl.operator.directory.LOCK_S", 0)
    key = site.invite().key.hex()
    with ThreadPoolExecutor(1) as pool, site.operator.locked():
        admission = pool.submit(site.book.redeem, key, DeviceKey.generate().public, "pi")
        assert not wait([admission], 0.2).done
    assert admission.result().name == "pi"


async def test_a_device_waits_until_a_rebooted_node_has_the_time(site, autojump_clock):
    async with site.asking(site.invite()):
        site.now_s -= HOUR_S
        await site.serve(20)
        site.now_s += HOUR_S
        await site.serve(30)
    assert site.results == ["pi"]


@pytest.mark.parametrize(
    ("patience", "later_s", "result"),
    [
        (COMMAND, 0, "no device answers"),
        (SERVICE, 0, "pi"),
        (SERVICE, HOUR_S, "the invitation has expired"),
    ],
)
async def test_only_a_service_waits_for_hours(site, autojump_clock, patience, later_s, result):
    async with site.asking(site.invite(), patience=patience):
        await trio.sleep(2 * HOUR_S)
        site.now_s += later_s
        await site.serve(PAUSE_MAX_S)
        assert site.results[0].startswith(result)


async def test_a_used_invitation_fails_at_the_first_attempt(site, autojump_clock):
    async with site.asking(site.invite(), 2, SERVICE):
        await site.serve(0.5)
        assert "is used up" in max(site.results)


async def test_an_unknown_invitation_is_tried_for_a_minute_with_backoff(site, autojump_clock):
    unknown = Invitation(bytes(16), bytes(16), ("inviter",))
    async with site.asking(unknown):
        await site.serve(65)
        assert "does not know it" in site.results[0]
    pauses_s = [later - earlier for earlier, later in pairwise(site.knocks_s)]
    assert pauses_s[0] <= 2 < 8 <= min(pauses_s[3:])
    assert len({round(pause_s, 6) for pause_s in pauses_s}) == len(pauses_s)


@pytest.mark.parametrize(("given", "waited_s"), [(("inviter",), 60), (("dead", "inviter"), 600)])
async def test_only_a_given_address_that_is_dead_extends_the_wait(
    site, autojump_clock, nursery, given, waited_s
):
    async def discover(_, note):
        note(SimpleNamespace(addresses=["dead"]))
        await trio.sleep_forever()

    nursery.start_soon(site.serve, HOUR_S)
    await trio.sleep(1)
    request = Request(Invitation(bytes(16), bytes(16), given), DeviceKey.generate(), "pi")
    search = Search(request, site.network.transport("device"), SimpleNamespace(run=discover))
    with pytest.raises(Unreachable, match="inviter does not know it"):
        await search.run((), id)
    assert trio.current_time() == pytest.approx(waited_s, abs=10)


async def test_a_service_drops_the_refusal_of_a_node_that_has_gone(site, autojump_clock):
    async with site.asking(site.invite(), patience=SERVICE):
        site.now_s -= HOUR_S
        await site.serve(30)
        await trio.sleep(120)
        site.now_s += HOUR_S
        await site.serve(30)
    assert ["clock" in notice for notice in site.said] == [True, False]


async def test_a_newcomer_does_not_ask_all_members_at_once(site, autojump_clock):
    async def discover(_, note):
        note(SimpleNamespace(addresses=[f"member{number}" for number in range(200)]))
        await trio.sleep_forever()

    transport = Mock(wraps=site.network.transport("device"))
    request = Request(Invitation(bytes(16), bytes(16)), DeviceKey.generate(), "pi")
    with trio.move_on_after(5):
        await Search(request, transport, SimpleNamespace(run=discover)).run((), id)
    assert 10 < transport.dial.call_count <= 5 / SPACING_S


def test_each_certificate_is_verified_once(site, monkeypatch):
    monkeypatch.setattr(archive, "open_signed", Mock(wraps=archive.open_signed))
    for number in range(10):
        site.operator.admit(f"pi{number}", DeviceKey.generate().public, ("peer",))
        merge(site.operator, Signed((), None, ()), site.now_s)
    assert archive.open_signed.call_count <= 10


def test_one_batch_gives_a_replaced_name_to_one_device(site):
    site.join(site.invite())
    issued, _ = site.book.issue(2, HOUR_S, offer=Offer(former=site.operator.members[0]))
    outcomes = site.book.redeem_all(issued.key, {DeviceKey.generate().public: x for x in "ab"})
    assert [each.verdict for each in outcomes.values()] == [Verdict.ADMITTED, Verdict.USED]


@pytest.mark.parametrize("is_restored", [False, True])
def test_an_interrupted_write_is_told_from_a_restore(site, monkeypatch, tmp_path, is_restored):
    key = site.invite(3).key.hex()
    with monkeypatch.context() as patch, suppress(StateError):
        patch.setattr("gossipfl.operator.ledger.write_private", Mock(side_effect=StateError))
        site.book.redeem(key, DeviceKey.generate().public, "pi")
    if is_restored:
        shutil.copytree(site.operator.path, tmp_path / "backup")
        time.sleep(0.02)  # the resolution of a file's times
        shutil.copytree(tmp_path / "backup", site.operator.path, dirs_exist_ok=True)
    verdict = site.book.redeem(key, DeviceKey.generate().public, "pi").verdict
    assert verdict is (Verdict.RESTORED if is_restored else Verdict.ADMITTED)


@pytest.mark.parametrize(("offset", "patience"), [(0, SERVICE), (1, COMMAND)])
def test_a_member_whose_clock_is_far_ahead_starts_after_a_brief_wait(
    site, monkeypatch, offset, patience
):
    monkeypatch.setenv("SYSTEMD_EXEC_PID", str(os.getpid() + offset))
    monkeypatch.setattr("gossipfl.node.joining.joining.time", SimpleNamespace(time=lambda: 5e9))
    fetch = Mock(wraps=site.fetch)
    monkeypatch.setattr(FETCH, fetch)
    config = NodeConfig(state=site.folder / "device")
    invitation = site.invite()
    take_join(config, Path(write_invitation(invitation)), role=PEER)
    fetch.side_effect = Unreachable("no device answers")
    for used_or_not in (invitation, site.invite()):
        join_cluster(config, used_or_not, site.said.append)
        assert "starts with its former certificate" in site.said.pop()
    assert [call.args[0].patience for call in fetch.call_args_list] == [patience, BRIEF, BRIEF]


def test_a_program_in_a_unit_waits_like_a_command_and_logs_why(site, monkeypatch, caplog):
    async def fetch(request, _, say):
        assert request.patience == COMMAND
        say("waiting")
        raise Unreachable("no device answers")

    monkeypatch.setenv("SYSTEMD_EXEC_PID", str(os.getpid()))
    monkeypatch.setattr(FETCH, fetch)
    with pytest.raises(Unreachable):
        Node(site.folder / "device", join=write_invitation(site.invite())).start()
    assert "waiting" in caplog.messages
