"""Announcements, queries and responses in virtual time, with a simulated port."""

import itertools
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import trio
from zeroconf import DNSOutgoing, DNSQuestion, DNSRecord

from gossipfl.transports.discovery import Announcement, Sighting
from gossipfl.transports.interfaces import Interface
from gossipfl.transports.mdns_peers import MdnsPeers
from gossipfl.transports.mdns_records import ALL_SERVICES, SERVICE, announce, ask, read, say_goodbye
from gossipfl.transports.mdns_responder import Responder, Shared

OURS = Announcement(port=7411, cluster_tag="ab12", instance="0" * 16)
PEER = Announcement(port=7411, cluster_tag="ab12", instance="1" * 16)


def response(*records: DNSRecord) -> bytes:
    message = DNSOutgoing(0x8400)
    for record in records:
        message.add_answer_at_time(record, 0)
    return message.packets()[0]


class RecordingPort:
    """A port that records sent packets."""

    interface = Interface(name="eth0", index=1, addresses=("10.0.0.1",))
    hears_itself = False
    version = 4

    def __init__(self) -> None:
        self.sent: list[tuple[float, bytes]] = []
        self._coming, self._arrived = trio.open_memory_channel[tuple[bytes, str, int]](99)
        self.replies: list[tuple[bytes, str, int]] = []

    def send(self, packet: bytes) -> None:
        self.sent.append((trio.current_time(), packet))

    def repeat(self) -> None:
        """Receives the last sent packet, as with multicast."""
        self.hear(self.sent[-1][1])

    def reply(self, packet: bytes, host: str, port: int) -> None:
        self.replies.append((packet, host, port))

    def hear(self, packet: bytes, host: str = "10.0.0.2", port: int = 5353) -> None:
        self._coming.send_nowait((packet, host, port))

    async def receive(self) -> tuple[bytes, str, int]:
        return await self._arrived.receive()

    def times(self, *, of_responses: bool, since_s: float = 0.0) -> list[float]:
        found = [s for s, packet in self.sent if read(packet).is_response() == of_responses]
        return [round(s - since_s, 1) for s in found if s >= since_s]


@asynccontextmanager
async def running_responder(
    pay=None,
    refreshes=False,
) -> AsyncIterator[tuple[Responder, RecordingPort, list[Sighting]]]:
    """Yields a running responder, its port, and its reported sightings."""
    port, seen = RecordingPort(), list[Sighting]()
    shared = Shared(OURS, MdnsPeers(OURS), seen.append, pay, refreshes)
    responder = Responder(port, ("10.0.0.1",), shared)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(responder.run)
        yield responder, port, seen
        nursery.cancel_scope.cancel()


async def test_a_node_announces_three_times_and_queries_at_growing_intervals(
    autojump_clock,
) -> None:
    async with running_responder() as (_, port, _):
        start_s = trio.current_time()
        await trio.sleep(86_400)
        assert port.times(of_responses=True, since_s=start_s) == [0, 1, 3]
        questions = port.times(of_responses=False, since_s=start_s)
        assert questions[:5] == [0, 1, 3, 7, 15]
        assert max(later - earlier for earlier, later in itertools.pairwise(questions)) == 3600
        assert len(questions) == 35


async def test_a_node_that_has_found_peers_backs_off_sooner(autojump_clock) -> None:
    async with running_responder() as (_, port, _):
        await trio.sleep(0.5)
        port.hear(announce(PEER, ["10.0.0.2"]))
        await trio.sleep(100)
        assert port.times(of_responses=True) == [0, 1]
        assert port.times(of_responses=False) == [0, 1, 33, 97]


async def test_a_network_with_peers_has_one_query_within_two_minutes(autojump_clock) -> None:
    async with running_responder(refreshes=True) as (_, port, _):
        await trio.sleep(5000)
        assert port.times(of_responses=False, since_s=4096) == []
        port.hear(announce(PEER, ["10.0.0.2"]))
        await trio.sleep(960)
        assert len(port.times(of_responses=False, since_s=5000)) == 10
        for _ in range(10):
            port.hear(ask([(OURS.instance, 4000)]))
            await trio.sleep(90)
        assert port.times(of_responses=False, since_s=5960) == []


async def test_no_packet_leaves_that_cannot_be_paid(autojump_clock) -> None:
    async with running_responder(pay=lambda *_: False) as (responder, port, _):
        port.hear(ask())
        port.hear(resolver_query(SERVICE, 12), port=40_000)
        await trio.sleep(100)
        responder.say_goodbye()
    assert port.sent == port.replies == []


async def test_a_node_without_neighbours_announces_and_queries_again(autojump_clock) -> None:
    async with running_responder() as (responder, port, _):
        await trio.sleep(1000)
        start_s = trio.current_time()
        responder.renew()
        await trio.sleep(10)
        assert port.times(of_responses=True, since_s=start_s) == [0, 1, 3]
        assert port.times(of_responses=False, since_s=start_s) == [0, 1, 3, 7]


async def test_queries_are_answered_once_per_second_unless_the_answer_is_known(
    autojump_clock,
) -> None:
    async with running_responder() as (_, port, _):
        await trio.sleep(100)
        start_s = trio.current_time()
        for _ in range(5):
            port.hear(ask())
            await trio.sleep(0.01)
        await trio.sleep(5)
        port.hear(ask([(OURS.instance, 4000)]))
        port.hear(ask([(OURS.instance, 100), (PEER.instance, 4000)]))
        await trio.sleep(0.5)
        assert port.times(of_responses=True, since_s=start_s) == [0, 1, 5.1]


async def test_only_our_own_query_is_not_answered(autojump_clock):
    async with running_responder() as (_, port, _):
        await trio.sleep(31.5)
        start_s = trio.current_time()
        assert read(port.sent[-1][1]).is_query()
        port.repeat()
        await trio.sleep(1)
        assert port.times(of_responses=True, since_s=start_s) == []
        port.repeat()
        await trio.sleep(1)
        assert port.times(of_responses=True, since_s=start_s) == [1]


async def test_nodes_of_other_clusters_get_no_queries(autojump_clock) -> None:
    async with running_responder() as (_, port, seen):
        await trio.sleep(100)
        start_s = trio.current_time()
        other = Announcement(port=7411, cluster_tag="cd34", instance="2" * 16)
        port.hear(announce(other, ["10.0.0.3"]))
        await trio.sleep(1)
        assert port.times(of_responses=False, since_s=start_s) == []
        assert seen == []


async def test_incomplete_responses_cause_a_query(autojump_clock) -> None:
    async with running_responder() as (_, port, seen):
        await trio.sleep(100)
        first, *rest = read(announce(PEER, ["10.0.0.2"])).answers()
        start_s = trio.current_time()
        port.hear(response(first))
        await trio.sleep(0.1)
        assert port.times(of_responses=False, since_s=start_s) == [0]
        port.hear(response(*rest))
        port.hear(say_goodbye(PEER.instance))
        await trio.sleep(0.1)
        assert [each.present for each in seen] == [True, False]


async def test_a_node_behind_a_reflector_is_found_by_asking_for_its_address(autojump_clock) -> None:
    async with running_responder() as (_, port, seen):
        await trio.sleep(100)
        pointer, service, text, address = read(announce(PEER, ["10.0.1.2"])).answers()
        port.hear(response(pointer))
        port.hear(response(service, text))
        await trio.sleep(0.1)
        assert [each.name for each in read(port.sent[-1][1]).questions] == [address.name]
        port.hear(response(address))
        await trio.sleep(0.1)
        assert [each.addresses for each in seen] == [("10.0.1.2:7411",)]


async def test_programs_that_list_all_services_learn_of_ours(autojump_clock) -> None:
    async with running_responder() as (_, port, _):
        await trio.sleep(100)
        query = DNSOutgoing(0)
        query.add_question(DNSQuestion(ALL_SERVICES, 12, 1))
        for _ in range(3):  # answered once per second
            port.hear(query.packets()[0])
        sent = len(port.sent)
        await trio.sleep(0.1)
        (answer,) = [read(packet).answers() for _, packet in port.sent[sent:]]
        assert [(each.name, each.alias) for each in answer] == [(ALL_SERVICES, SERVICE)]


def resolver_query(name: str, kind: int) -> bytes:
    message = DNSOutgoing(0, multicast=False, id_=0x1234)
    message.add_question(DNSQuestion(name, kind, 1))
    return message.packets()[0]


async def test_a_query_from_another_port_is_answered_by_unicast(autojump_clock) -> None:
    async with running_responder() as (_, port, _):
        await trio.sleep(100)
        start_s = trio.current_time()
        for name, kind in ((SERVICE, 12), (f"{OURS.instance}.LOCAL.", 1), ("other.local.", 1)):
            port.hear(resolver_query(name, kind), port=40_000)
        await trio.sleep(2)
        assert port.times(of_responses=True, since_s=start_s) == []
    assert [reply[1:] for reply in port.replies] == [("10.0.0.2", 40_000)] * 2
    nodes, address = (read(reply[0]) for reply in port.replies)
    assert (nodes.id, [each.name for each in nodes.questions]) == (0x1234, [SERVICE])
    assert [(each.type, each.ttl, each.unique) for each in nodes.answers()] == [
        (kind, 10, False) for kind in (12, 33, 16, 1)
    ]
    assert [each.address for each in address.answers()] == [bytes([10, 0, 0, 1])]


async def test_unicast_responses_are_limited_to_a_rate_and_to_local_addresses(autojump_clock):
    async with running_responder() as (_, port, _):
        await trio.sleep(100)
        port.hear(resolver_query(SERVICE, 12), "1.2.3.4", 40_000)
        for _ in range(50):
            port.hear(resolver_query(SERVICE, 12), port=40_000)
        await trio.sleep(1)
    assert {host for _, host, _ in port.replies} == {"10.0.0.2"}
    assert 5 <= len(port.replies) <= 7
