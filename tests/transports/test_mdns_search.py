"""When a node announces itself and queries, in virtual time."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest
import trio

from gossipfl.transports import mdns
from gossipfl.transports.discovery import Announcement, Pay, Sighting
from gossipfl.transports.interfaces import Interface
from gossipfl.transports.mdns_records import query_of

ETHERNET = Interface(name="eth0", index=2, addresses=("10.0.0.1",))
OURS = Announcement(port=7411, cluster_tag="ab12", instance="0" * 16)
PEER = Sighting("1" * 16, ("10.0.0.2:7411",), "ab12", 1, True)


class FakePort:
    """announced, asked: the times of its packets."""

    interface = ETHERNET
    version = 4
    hears_itself = True

    def __init__(self, pay: Pay) -> None:
        self.pay = pay
        self.announced: list[float] = []
        self.asked: list[float] = []
        self.found, self.sightings = trio.open_memory_channel[Sighting](8)

    def announce(self) -> None:
        self.announced.append(trio.current_time())

    def ask(self, known: dict[str, int]) -> None:
        if self.pay(len(query_of(known).packets()[0]) + 28, True):
            self.asked.append(trio.current_time())

    async def close(self, *, says_goodbye: bool) -> None:
        pass


@asynccontextmanager
async def searching(
    pay: Pay = lambda size, is_query: True, *, refreshes: bool = False
) -> AsyncIterator[tuple[mdns.MdnsDiscovery, FakePort]]:
    port = FakePort(pay)
    discovery = mdns.MdnsDiscovery(look=lambda: [ETHERNET], refreshes=refreshes)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(mdns, "MdnsPort", lambda *arguments: port)
        patch.setattr(mdns, "wait_for_change", trio.sleep)
        async with trio.open_nursery() as nursery:
            await nursery.start(discovery.run, OURS, lambda sighting: None)
            yield discovery, port
            nursery.cancel_scope.cancel()


async def test_a_lone_node_announces_three_times_and_queries_ever_less(autojump_clock) -> None:
    async with searching(refreshes=True) as (_, port):
        await trio.sleep(4 * 3600)
    assert port.announced == [0, 1, 3]
    assert port.asked[:5] == [0, 1, 3, 7, 15]
    assert port.asked[-1] - port.asked[-2] == 3600


async def test_a_node_that_has_found_peers_backs_off_sooner(autojump_clock) -> None:
    async with searching() as (_, port):
        port.found.send_nowait(PEER)
        await trio.sleep(100)
    assert port.announced == [0, 1]
    assert port.asked == [0, 1, 33, 97]


async def test_two_nodes_take_turns_to_query_every_100_seconds(autojump_clock) -> None:
    async with searching(refreshes=True) as (_, port):
        port.found.send_nowait(PEER)
        await trio.sleep(2050)
    assert len([at_s for at_s in port.asked if at_s and at_s % 100 == 0]) == 10


async def test_a_node_without_neighbours_announces_and_queries_again(autojump_clock) -> None:
    async with searching() as (discovery, port):
        await trio.sleep(1000)
        discovery.renew()
        await trio.sleep(5)
    assert port.announced[3:] == port.asked[-3:] == [1000, 1001, 1003]
