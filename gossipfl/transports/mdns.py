"""Discovery by multicast DNS (RFC 6762). It notices peers that join or say goodbye.

A crashed peer stays announced for nearly three hours.
"""

import ipaddress
import itertools
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Final

import attrs
import trio

from gossipfl.common.trickle import Trickle
from gossipfl.errors import ConfigError
from gossipfl.transports.discovery import (
    ADDRESSES_MAX,
    Announcement,
    Discovery,
    DiscoveryUnavailable,
    OnSighting,
)
from gossipfl.transports.interfaces import (
    Interface,
    interfaces,
    is_served,
    outward_interfaces,
    wait_for_change,
)
from gossipfl.transports.mdns_peers import KNOWN_S, MdnsPeers
from gossipfl.transports.mdns_port import PORT, MdnsPort, describe, wait_for_echo

RECHECK_S = 120.0
# Seconds within which our own packets come back to us, if multicast works.
ECHO_S: Final = 1.0
# Section 8.3 requires two announcements, one second apart. Wi-Fi loses many packets, so there is a
# third unless they have found the first peers.
_ANNOUNCEMENTS_MIN: Final = 2
_ANNOUNCEMENTS_MAX: Final = 3
# Section 5.2: a query is repeated after one second, then each time after at least twice the
# interval, up to an hour. The library's browser stops after four, unless it has found a peer.
_FIRST_WAIT_S = 1.0
_LONGEST_WAIT_S = 3600.0
# The least interval once peers have been found. They name the other members.
_FOUND_WAIT_S: Final = 32.0
# Section 5.2 also has a query after 80 % of the lifetime of addresses that are in use. One for the
# whole network, in one IP version, is enough (section 7.3). It lets halves meet that began apart.
_REFRESH_S: Final = 100.0
# A new search needs no responses from peers that were seen within these seconds before it.
_RECENT_S: Final = 30.0
NAME_A_PEER: Final = "name a peer with --peer HOST:PORT"


@attrs.frozen
class _Place:
    """An interface and IP version that need a port, with the addresses to announce there."""

    interface: Interface
    version: int
    hosts: tuple[str, ...]


class _Search:
    """Announces and queries on one port, and reports the peers that it receives.

    scope: cancelled when the port's interface or addresses have changed.
    """

    def __init__(self, port: MdnsPort, peers: MdnsPeers, on_sighting: OnSighting) -> None:
        self.port = port
        self.scope = trio.CancelScope()
        self.renewed = trio.Event()
        self._peers = peers
        self._on_sighting = on_sighting

    async def run(self, is_first: bool, refreshes: bool) -> None:
        """Runs until it is cancelled, and then closes the port."""
        try:
            with self.scope:
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(self._listen)
                    if refreshes and self.port.version == self.port.interface.versions[0]:
                        nursery.start_soon(self._refresh)
                    while True:
                        await self._search(is_first)
                        is_first = False  # later, a third announcement flushes old addresses
        finally:
            # Only if discovery ends, and not just this interface.
            await self.port.close(says_goodbye=not self.scope.cancel_called)

    async def _listen(self) -> None:
        name = self.port.interface.name, self.port.version
        async for received in self.port.sightings:
            for sighting in self._peers.take(received, name, trio.current_time()):
                self._on_sighting(sighting)

    async def _search(self, is_first: bool) -> None:
        """Announce this node, and query at growing intervals until `renewed` is set."""
        self.renewed = trio.Event()
        wait = Trickle(_FIRST_WAIT_S, _LONGEST_WAIT_S)
        began_s = trio.current_time()
        announcements = _ANNOUNCEMENTS_MAX
        for number in itertools.count(1):
            now_s = trio.current_time()
            if is_first and number == _ANNOUNCEMENTS_MIN and len(self._peers):
                announcements = _ANNOUNCEMENTS_MIN
                wait = Trickle(_FOUND_WAIT_S, _LONGEST_WAIT_S)
            if number <= announcements:
                self.port.announce()
            self.port.ask(self._peers.known(now_s, min(KNOWN_S, now_s - began_s + _RECENT_S)))
            with trio.move_on_after(wait.pause_s):
                await self.renewed.wait()
                return
            wait.double()

    async def _refresh(self) -> None:
        """The nodes take turns by their clocks. If these differ, the queries are only uneven."""
        for turn in itertools.count(round(time.time() / _REFRESH_S)):
            await trio.sleep(_REFRESH_S)
            if len(self._peers) and self._peers.is_our_turn(turn):
                self.port.ask(self._peers.known(trio.current_time(), KNOWN_S))


class MdnsDiscovery(Discovery):
    """Announces and searches on all interfaces that reach other devices, with IPv4 and IPv6.

    interfaces: addresses of the interfaces to use instead. Only these addresses are announced.
    recheck_s: seconds between checks of the interfaces on systems that do not report changes.
    look: returns the present interfaces of this device.
    announces: False for programs that only search.
    refreshes: whether to pay a query every 100 s, so that halves meet soon which began apart.
    """

    def __init__(
        self,
        interfaces: Sequence[str] = (),
        *,
        recheck_s: float = RECHECK_S,
        look: Callable[[], Sequence[Interface]] = interfaces,
        announces: bool = True,
        refreshes: bool = False,
    ) -> None:
        for interface in interfaces:
            _check_address(interface)
        self._chosen = frozenset(interfaces)
        self._recheck_s = recheck_s
        self._look = look
        self._announces = announces
        self._refreshes = refreshes
        self._open: dict[_Place, _Search] = {}
        self._faults: list[str] = []
        self._peers: MdnsPeers | None = None
        self._reason = ""

    async def run(
        self,
        announcement: Announcement,
        on_sighting: OnSighting,
        *,
        task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED,
    ) -> None:
        peers = self._peers = MdnsPeers(announcement)

        def follow_interfaces(*, is_first: bool = False) -> None:
            for place in self._update_places(announcement):
                if port := self._open_port(place, announcement):
                    search = self._open[place] = _Search(port, peers, on_sighting)
                    nursery.start_soon(search.run, is_first, self._refreshes)

        try:
            async with trio.open_nursery() as nursery:
                follow_interfaces(is_first=True)
                if await self._has_echo():
                    task_status.started(announcement.instance)
                    while True:
                        await wait_for_change(self._recheck_s)
                        for sighting in peers.expire(trio.current_time()):
                            on_sighting(sighting)
                        follow_interfaces()
                self._reason = self._explain_ports()
                nursery.cancel_scope.cancel()
        finally:
            self._open.clear()
        raise DiscoveryUnavailable(f"cannot find peers by multicast: {self._reason}")

    async def _has_echo(self) -> bool:
        """Wait for our own packets. There are two attempts, because a starting node can be too
        busy to read in time.
        """
        ports = [each.port for each in self._open.values()]
        for _ in range(2 if ports else 0):
            if await wait_for_echo(ports, ECHO_S):
                return True
        return False

    def renew(self) -> None:
        for each in self._open.values():
            each.renewed.set()

    def explain(self) -> str:
        return self._explain_ports() if self._open else self._reason

    def _explain_ports(self) -> str:
        ports = [each.port for each in self._open.values()]
        if not ports:
            reason = "; ".join(dict.fromkeys(self._faults)) or "no network interface is up"
            return f"{reason}: correct this, or {NAME_A_PEER}"
        names = ", ".join(dict.fromkeys(each.interface.name for each in ports))
        if not any(each.hears_itself for each in ports):
            return (
                f"packets to UDP port {PORT} on {names} do not come back: permit them in "
                f"this device's firewall, or {NAME_A_PEER}"
            )
        if self._peers is not None and len(self._peers):
            return f"nodes of this cluster were found on {names}, and are being contacted"
        if self._peers is not None and self._peers.others:
            return f"the nodes on {names} belong to another cluster: start one of this cluster"
        if any(each.hears_others for each in ports):
            return f"other devices answer on {names}, but no node of this cluster does: start one"
        return (
            f"no other device was found on {names}: start another node, or, if the network does "
            f"not pass multicast (containers, some Wi-Fi), {NAME_A_PEER}"
        )

    def _update_places(self, ours: Announcement) -> list[_Place]:
        """Close the ports whose interfaces or addresses have changed. Returns those to open.

        So new addresses are announced again (RFC 6762, section 8.4).
        """
        wanted = list(self._places(self._look(), ours))
        lost = [place for place in self._open if place not in wanted]
        for place in lost:
            self._open.pop(place).scope.cancel()
        if lost:  # its peers may be on another interface too
            self.renew()
        self._faults = []
        return [place for place in wanted if place not in self._open]

    def _open_port(self, place: _Place, ours: Announcement) -> MdnsPort | None:
        try:
            return MdnsPort(place.interface, place.version, ours, place.hosts, self.pay)
        except OSError as error:
            self._faults.append(f"{place.interface.name}: {describe(error)}")
            return None

    def _places(self, found: Sequence[Interface], ours: Announcement) -> Iterator[_Place]:
        for interface in self._usable(found, ours.host):
            hosts = tuple(_announced_hosts(interface, ours.host)) if self._announces else ()
            for version in interface.versions:
                yield _Place(interface, version, hosts)

    def _usable(self, found: Sequence[Interface], listening: str) -> Iterator[Interface]:
        """The selected interfaces, or all that reach other devices. An inner one is used if the
        node listens on it.
        """
        outward = outward_interfaces(found)
        for each in found:
            if self._chosen:
                chosen = tuple(host for host in each.addresses if host in self._chosen)
                if chosen:
                    yield attrs.evolve(each, addresses=chosen)
            elif each.has_multicast and (each in outward or listening in each.addresses):
                yield each


def _announced_hosts(interface: Interface, listening: str) -> list[str]:
    """The addresses of the interface on which the node listens."""
    hosts = [host for host in interface.addresses if is_served(host, listening)]
    if len(hosts) <= ADDRESSES_MAX:
        return hosts
    # the last one is link-local, which always works
    return [*hosts[: ADDRESSES_MAX - 1], hosts[-1]]


def _check_address(interface: str) -> None:
    try:
        ipaddress.ip_address(interface)
    except ValueError:
        raise ConfigError(
            f"interface {interface[:40]!r} is not an IP address: write the interface's address, "
            "such as 192.168.1.20"
        ) from None
