"""Nodes of a swarm that start late, answer late, or do neither."""

import socket
from unittest.mock import AsyncMock, Mock

import pytest
import trio

from gossipfl.errors import StateError
from gossipfl.lab.swarm.member import BUSY_S, Member
from gossipfl.lab.swarm.network import Network
from gossipfl.lab.swarm.swarm import Swarm
from gossipfl.transports.address import parse_address
from gossipfl.transports.fault_scripts.script import Condition
from tests.simulation.cluster import MANIFEST


@pytest.mark.long
async def test_errors_name_a_node_that_does_not_respond(autojump_clock, monkeypatch, tmp_path):
    async def hang(member: Member, *_: object) -> None:
        member.condition = Condition.UP
        member.process = await trio.lowlevel.open_process(["sleep", "3600"])

    monkeypatch.setattr(Member, "start", hang)
    swarm = Swarm(tmp_path, MANIFEST, [()])
    with pytest.raises(StateError, match=r"node-0 has not answered for 120 s: .*stderr"):
        async with swarm.running():
            raise AssertionError("it cannot run")
    assert swarm.members[0].process is not None
    assert swarm.members[0].process.returncode is not None


async def test_only_a_running_node_gets_time_to_answer(autojump_clock, monkeypatch, tmp_path):
    ask = AsyncMock(side_effect=[StateError("silent"), {"rounds": 1}])
    monkeypatch.setattr("gossipfl.lab.swarm.member.ask", ask)
    process = Mock(poll=lambda: None)
    member = Member("node", tmp_path, [], process, Condition.UP, answers=True)
    assert await member.ask("status") == {"rounds": 1}

    async def waited_s() -> int:
        start_s = trio.current_time()
        with pytest.raises(StateError, match="silent"):
            await member.ask("status")
        return round(trio.current_time() - start_s)

    ask.side_effect = StateError("silent")
    assert await waited_s() == BUSY_S
    monkeypatch.setattr("gossipfl.lab.swarm.member.set_paused", Mock())
    member.pause()
    assert await waited_s() == 0
    member.resume()
    process.poll = lambda: 1
    assert await waited_s() == 0


def test_the_port_of_a_node_is_held_until_it_listens():
    (address,) = map(parse_address, Network().addresses(1))
    with socket.socket() as other, pytest.raises(OSError, match="in use"):
        other.bind(address)
    socket.create_server(address).close()
