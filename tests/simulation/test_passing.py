"""Invited devices that reach only a seed or another member, in virtual time."""

from contextlib import asynccontextmanager, suppress
from functools import partial
from unittest.mock import AsyncMock, Mock

import numpy as np
import pytest
import trio

from gossipfl.errors import PeerError, Unreachable
from gossipfl.gossip.links import knocks, passages
from gossipfl.gossip.links.passages import FIRST_S, OPENINGS_MAX, QUEUED_MAX, Passages
from gossipfl.node import device as device_module
from gossipfl.node.joining.request import Busy, Request, Search, ask
from gossipfl.operator.invitations.book import Book
from gossipfl.protocol.invitations.messages import write_knock
from gossipfl.protocol.invitations.passing import Kind, Step, read_step
from gossipfl.protocol.invitations.text import Invitation
from gossipfl.protocol.security.admission import open_with
from gossipfl.protocol.security.identity import DeviceKey
from tests.simulation.drafted import Drafted
from tests.transports.memory import MemoryNetwork


class Site:
    """The first device, and a member that alone is in its invitations."""

    def __init__(self, folder, monkeypatch, role="seed"):
        self.cluster = Drafted(folder, monkeypatch)
        values = [row * 7 % 11 / 4 for row in range(60)]
        lines = [f"{x},{'left' if x < 1 else 'right'}\n" for x in values]
        rows = folder / "rows.csv"
        rows.write_text("x,side\n" + "".join(lines))
        self.hall = self.cluster.found_by("hall", data=str(rows), target="side")
        self.member = self.cluster.admit("member", *["x"] * (role == "peer"), role=role)
        self.book = Book(self.cluster.operator)
        self.transport = device_module.TcpTransport("far:1")
        self.steps = []
        monkeypatch.setattr(knocks, "read_step", self._note_step)

    def _note_step(self, frame):
        self.steps.append(read_step(frame).kind)
        return read_step(frame)

    @asynccontextmanager
    async def open(self):
        async with self.cluster.open():
            await trio.sleep(5)
            yield

    async def invite(self):
        _, invitation = self.book.issue(1, 3600, ["member:7411"])
        self.hall.device.own_knocks.replace(*self.book.announcement())
        await trio.sleep(1)
        return invitation

    async def join(self, invitation):
        """The name that the device gets, or the refusal."""
        key = DeviceKey.generate()
        try:
            reply = await Search(Request(invitation, key, "far"), self.transport, None).run((), id)
        except PeerError as error:
            return str(error)
        return open_with(key, reply.join_file).certificate_of(key).name

    async def knock(self, knock, *frames):
        """Fails if anything comes back."""
        async with await self.transport.dial("member:7411") as link:
            with suppress(Unreachable):
                for frame in (knock, *frames):
                    await link.send(frame)
            with trio.fail_after(FIRST_S + 1), pytest.raises(Unreachable):
                await link.receive()


@pytest.mark.parametrize("role", ["seed", "peer"])
async def test_a_member_passes_a_long_join_file_and_a_refusal_on(
    tmp_path, monkeypatch, autojump_clock, role
):
    site = Site(tmp_path, monkeypatch, role)
    monkeypatch.setattr("gossipfl.protocol.invitations.messages.PART_BYTES", 16)
    async with site.open():
        assert not site.steps
        assert ("member:7411" in site.hall.agent.network.addresses()) == (role == "seed")
        invitation = await site.invite()
        assert await site.join(invitation) == "far"
        assert site.steps.count(Kind.TO_DEVICE) > 40
        assert "is used up" in await site.join(invitation)
        assert site.steps.count(Kind.ANNOUNCE) == 1
    assert site.hall.found("invitation.used")[0]["address"] == "a device behind member"


async def test_an_invitation_passes_again_after_restarts(tmp_path, monkeypatch, autojump_clock):
    site = Site(tmp_path, monkeypatch)
    async with site.open():
        invitation = await site.invite()
        await site.cluster.stop(site.hall)
        assert "join file" in await site.join(invitation)
        await site.cluster.stop(site.member)
        site.cluster.start(site.hall, site.member)
        assert await site.join(invitation) == "far"


async def test_strangers_get_nothing_and_cost_little(tmp_path, monkeypatch, autojump_clock):
    site = Site(tmp_path, monkeypatch)
    async with site.open():
        invitation = await site.invite()
        await site.knock(write_knock(bytes(32)), bytes(48))
        assert site.steps == [Kind.ANNOUNCE]
        seen = write_knock(invitation.key)
        await site.knock(seen)
        await site.knock(seen, bytes(5000))
        assert Kind.FROM_DEVICE not in site.steps
        await trio.sleep(2)
        site.steps.clear()
        async with trio.open_nursery() as nursery:
            for _ in range(50):
                nursery.start_soon(site.knock, seen, *[bytes(48)] * 10)
            await trio.sleep(2)
            assert site.steps.count(Kind.OPEN) <= 3 * OPENINGS_MAX
        assert site.steps.count(Kind.OPEN) == OPENINGS_MAX + QUEUED_MAX
        assert await site.join(invitation) == "far"
        assert not site.hall.found("link.down")


@pytest.mark.parametrize("places", [0, 1], ids=["full member", "full inviting node"])
async def test_a_device_without_a_place_sees_a_busy_node(
    monkeypatch, autojump_clock, nursery, places
):
    monkeypatch.setattr(passages, "PASSAGES_MAX", places)
    member = Passages(None, lambda step: step)
    inviter = Passages(lambda *_: trio.Event().wait(), lambda step: step)
    to_member = Mock(post=lambda step, *_: member.take(to_inviter, step, nursery))
    to_inviter = AsyncMock()
    to_inviter.send.side_effect = partial(inviter.take, to_member, nursery=nursery)
    inviter.take(Mock(), Step(Kind.OPEN), nursery)

    async def accept(link):
        await member.pass_on(link, await link.receive(), to_inviter)

    network = MemoryNetwork(np.random.default_rng(0))
    await nursery.start(network.transport("member").serve, accept)
    request = Request(Invitation(bytes(16), bytes(16)), DeviceKey.generate(), "far")
    async with await network.transport("far").dial("member") as link:
        with pytest.raises(Busy):
            await ask(link, request)


async def test_a_member_that_repeats_an_announcement_blocks_nothing(
    tmp_path, monkeypatch, autojump_clock
):
    site = Site(tmp_path, monkeypatch)
    other = site.cluster.admit("other", "x")
    async with site.open():
        _, invitation = site.book.issue(1, 3600, ["member:7411"])
        for machine in (other, site.hall):
            machine.device.own_knocks.replace(*site.book.announcement())
            await trio.sleep(1)
        seed = next(each for each in other.agent.peers.mesh if each.name == "member")
        for kind in (Kind.TO_DEVICE, Kind.FROM_DEVICE):  # of no passage
            await seed.send(knocks.frame_of(Step(kind, 0, b"x")))
        assert await site.join(invitation) == "far"
        assert site.steps.count(Kind.OPEN) == 2
