"""Sends and answers mDNS messages on one interface: announcements, queries and responses (RFC
6762).

A query from another port than 5353 gets a unicast response (RFC 6762, section 6.7). A node sends
about five of them a second at most, and none to addresses of the internet.
"""

import itertools
from collections.abc import Iterable
from ipaddress import ip_address
from typing import Final

import trio
from attrs import field, frozen
from zeroconf import DNSIncoming

from gossipfl.common.trickle import Trickle
from gossipfl.transports.discovery import Announcement, OnSighting, Pay, Sighting
from gossipfl.transports.mdns_peers import KNOWN_S, MdnsPeers
from gossipfl.transports.mdns_port import HEADER_BYTES, PORT, MdnsPort
from gossipfl.transports.mdns_records import (
    ALL_SERVICES,
    SERVICE,
    announce,
    answer_resolver,
    ask,
    ask_about,
    asks_for,
    is_asked,
    name_service,
    read,
    say_goodbye,
)

# Section 8.3 requires two announcements, one second apart. Wi-Fi loses many packets, so there is a
# third unless they have found the first peers.
_ANNOUNCEMENTS_MIN: Final = 2
_ANNOUNCEMENTS_MAX: Final = 3
# Section 5.2: a query is repeated after one second, then each time after at least twice the
# interval, up to an hour.
_FIRST_WAIT_S = 1.0
_LONGEST_WAIT_S = 3600.0
# The least interval once peers have been found. They name the other members.
_FOUND_WAIT_S: Final = 32.0
# Section 5.2 also has a query after 80 % of the lifetime of addresses that are in use. One for the
# whole network, in one IP version, is enough (section 7.3). It lets halves meet that began apart.
_REFRESH_S: Final = 96.0
_REFRESH_WITHIN_S: Final = 6.0
# Section 6: devices answer a query after different delays, and at most about once per second.
_ANSWER_WITHIN_S = 0.12
_ANSWERS_APART_S = 1.0
# Unicast responses: the mean interval, and the seconds whose responses can be sent at once.
_RESOLVERS_APART_S = 0.2
_BURST_S = 1.0
# A new search needs no responses from peers that were seen within these seconds before it.
_RECENT_S: Final = 30.0
# Maximum number of queries for incomplete instances per packet.
_INCOMPLETE_MAX: Final = 8


@frozen
class Shared:
    """What all interfaces share: our announcement, and the known peers.

    refreshes: whether to query when no node has for a while, if peers are known.
    echo: set when one of our own packets has come back, or could not be paid.
    """

    announcement: Announcement
    peers: MdnsPeers
    on_sighting: OnSighting
    pay: Pay | None = None
    refreshes: bool = False
    echo: trio.Event = field(factory=trio.Event)

    def report(self, sightings: Iterable[Sighting]) -> None:
        for sighting in sightings:
            self.on_sighting(sighting)


class Responder:
    """Sends and answers on one port."""

    def __init__(self, port: MdnsPort, hosts: tuple[str, ...], shared: Shared) -> None:
        """hosts: addresses to announce. If there are none, the node only searches."""
        self._port = port
        self._hosts = hosts
        self._shared = shared
        self._renewed = trio.Event()
        self._answering = False
        self._announced_s = self._named_s = -_ANSWERS_APART_S
        self._question = b""
        self._queried_s = trio.current_time()
        self._resolvers_s = -_BURST_S
        # The share of each random delay, so that the nodes of a network do not send together.
        self._share = int(shared.announcement.instance[:2], 16) / 0xFF

    def renew(self) -> None:
        """Announce and search as at the start."""
        self._renewed.set()

    def say_goodbye(self) -> None:
        if self._hosts:
            self._send(say_goodbye(self._shared.announcement.instance))

    async def run(self) -> None:
        """Announce, search and answer until cancelled."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._listen, nursery)
            if self._shared.refreshes and self._port.version == self._port.interface.versions[0]:
                nursery.start_soon(self._refresh)
            while True:
                await self._search()

    async def _search(self) -> None:
        """Announce this node, and query at growing intervals until `renew` is called."""
        self._renewed = trio.Event()
        peers = self._shared.peers
        wait = Trickle(_FIRST_WAIT_S, _LONGEST_WAIT_S)
        began_s = trio.current_time()
        announcements = _ANNOUNCEMENTS_MAX
        is_first = not self._shared.echo.is_set()  # later, a third one flushes old addresses
        for number in itertools.count(1):
            searched_s = trio.current_time() - began_s
            if is_first and number == _ANNOUNCEMENTS_MIN and len(peers):
                announcements = _ANNOUNCEMENTS_MIN
                wait = Trickle(_FOUND_WAIT_S, _LONGEST_WAIT_S)
            if number <= announcements:
                self._announce()
            self._ask(min(KNOWN_S, searched_s + _RECENT_S))
            with trio.move_on_after(wait.pause_s):
                await self._renewed.wait()
                return
            wait.double()

    async def _refresh(self) -> None:
        while True:
            queried_s = self._queried_s
            await trio.sleep_until(queried_s + _REFRESH_S + self._share * _REFRESH_WITHIN_S)
            if self._queried_s == queried_s:
                self._queried_s = trio.current_time()
                if len(self._shared.peers):
                    self._ask(KNOWN_S)

    def _ask(self, known_s: float) -> None:
        """Query all peers except those that were seen within these seconds."""
        self._queried_s = trio.current_time()
        question = ask(self._shared.peers.known(self._queried_s, known_s))
        if self._pays(question, is_query=True):
            self._question = question
            self._port.send(question)

    def _send(self, packet: bytes, *, is_query: bool = False) -> None:
        if self._pays(packet, is_query=is_query):
            self._port.send(packet)

    def _pays(self, packet: bytes, *, is_query: bool) -> bool:
        pay = self._shared.pay
        if pay is None or pay(len(packet) + HEADER_BYTES[self._port.version], is_query):
            return True
        self._shared.echo.set()  # otherwise the silence would look like a firewall
        return False

    def _name_service(self) -> None:
        """Answer programs that list all services, at most about once per second."""
        now_s = trio.current_time()
        if self._hosts and now_s >= self._named_s + _ANSWERS_APART_S:
            self._named_s = now_s
            self._send(name_service())

    def _announce(self) -> None:
        if self._hosts:
            self._announced_s = trio.current_time()
            self._send(announce(self._shared.announcement, self._hosts))

    async def _listen(self, nursery: trio.Nursery) -> None:
        while True:
            packet, source, port = await self._port.receive()
            if self._port.hears_itself:
                self._shared.echo.set()
            if packet == self._question:
                # our own query comes back once; others can send the same one
                self._question = b""
                continue
            message = read(packet)
            if message is None:
                continue
            if message.is_response():
                self._take(message, source)
            elif port != PORT:
                self._answer_resolver(message, source, port)
            elif asks_for(message, ALL_SERVICES):
                self._name_service()
            else:
                self._take_query(message, nursery)

    def _take_query(self, query: DNSIncoming, nursery: trio.Nursery) -> None:
        if asks_for(query, SERVICE):
            self._queried_s = trio.current_time()
        if is_asked(query, self._shared.announcement.instance) and not self._answering:
            self._answering = True
            nursery.start_soon(self._answer)

    def _answer_resolver(self, query: DNSIncoming, source: str, port: int) -> None:
        """Answer a program that does not listen to multicast (section 6.7).

        Sources can be forged, so the rate is limited, and addresses of the internet get nothing.
        """
        now_s = trio.current_time()
        if not self._hosts or now_s < self._resolvers_s or ip_address(source).is_global:
            return
        response = answer_resolver(query, self._shared.announcement, self._hosts)
        if response is not None and self._pays(response, is_query=False):
            self._resolvers_s = max(self._resolvers_s, now_s - _BURST_S) + _RESOLVERS_APART_S
            self._port.reply(response, source, port)

    def _take(self, response: DNSIncoming, source: str) -> None:
        peers = self._shared.peers
        now_s = trio.current_time()
        self._shared.report(peers.take(response, source, self._port.interface.zone, now_s))
        for name in itertools.islice(peers.questions(response, now_s), _INCOMPLETE_MAX):
            self._send(ask_about(name), is_query=True)

    async def _answer(self) -> None:
        """Answer a query by multicast, so that other nodes need not ask."""
        now_s = trio.current_time()
        allowed_s = self._announced_s + _ANSWERS_APART_S
        await trio.sleep_until(max(now_s + self._share * _ANSWER_WITHIN_S, allowed_s))
        self._answering = False
        self._announce()
