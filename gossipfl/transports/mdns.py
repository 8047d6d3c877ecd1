"""Discovery by multicast DNS (RFC 6762). It notices peers that join or say goodbye.

A crashed peer stays announced for nearly three hours.
"""

import ipaddress
from collections.abc import Callable, Iterator, Sequence
from typing import Final

import attrs
import trio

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
    own_addresses,
    wait_for_change,
)
from gossipfl.transports.mdns_peers import MdnsPeers
from gossipfl.transports.mdns_port import PORT, MdnsPort, describe
from gossipfl.transports.mdns_responder import Responder, Shared

RECHECK_S = 120.0
# Seconds within which our own packets come back to us, if multicast works.
ECHO_S: Final = 1.0
NAME_A_PEER: Final = "name a peer with --peer HOST:PORT"


@attrs.frozen
class _Place:
    """An interface and IP version that need a port, with the addresses to announce there."""

    interface: Interface
    version: int
    hosts: tuple[str, ...]


@attrs.frozen(eq=False)
class _Open:
    port: MdnsPort
    responder: Responder
    scope: trio.CancelScope = attrs.field(factory=trio.CancelScope)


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
        self._open: dict[_Place, _Open] = {}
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
        self._peers = MdnsPeers(announcement)
        shared = Shared(announcement, self._peers, on_sighting, self.pay, self._refreshes)
        async with trio.open_nursery() as nursery:
            self._follow_interfaces(nursery, shared)
            await self._wait_for_echo(shared)
            if shared.echo.is_set():
                task_status.started(announcement.instance)
            while shared.echo.is_set():
                await wait_for_change(self._recheck_s)
                shared.report(self._peers.expire(trio.current_time()))
                self._follow_interfaces(nursery, shared)
            self._reason = self._explain_ports()
            nursery.cancel_scope.cancel()
        raise DiscoveryUnavailable(f"cannot find peers by multicast: {self._reason}")

    async def _wait_for_echo(self, shared: Shared) -> None:
        """Wait for our own packets. There are two attempts, because a starting node can be too
        busy to read in time.
        """
        for _ in range(2 if self._open else 0):
            with trio.move_on_after(ECHO_S):
                await shared.echo.wait()

    def renew(self) -> None:
        for each in self._open.values():
            each.responder.renew()

    def explain(self) -> str:
        return self._explain_ports() if self._open else self._reason

    def _explain_ports(self) -> str:
        ports = [each.port for each in self._open.values()]
        sound = [each for each in ports if not each.fault]
        if not sound:
            faults = self._faults + [f"{each.interface.name}: {each.fault}" for each in ports]
            reason = "; ".join(dict.fromkeys(faults)) or "no network interface is up"
            return f"{reason}: correct this, or {NAME_A_PEER}"
        names = ", ".join(dict.fromkeys(each.interface.name for each in sound))
        if not any(each.hears_itself for each in sound):
            return (
                f"packets to UDP port {PORT} on {names} do not come back: permit them in "
                f"this device's firewall, or {NAME_A_PEER}"
            )
        if self._peers is not None and len(self._peers):
            return f"nodes of this cluster were found on {names}, and are being contacted"
        if self._peers is not None and self._peers.others:
            return f"the nodes on {names} belong to another cluster: start one of this cluster"
        if any(each.hears_others for each in sound):
            return f"other devices answer on {names}, but no node of this cluster does: start one"
        return (
            f"no other device was found on {names}: start another node, or, if the network does "
            f"not pass multicast (containers, some Wi-Fi), {NAME_A_PEER}"
        )

    def _follow_interfaces(self, nursery: trio.Nursery, shared: Shared) -> None:
        """Open and close ports when interfaces or addresses change.

        New addresses are announced again (RFC 6762, section 8.4).
        """
        present = self._look()
        own = frozenset(host.partition("%")[0] for host in own_addresses(present))
        wanted = list(self._places(present, shared.announcement))
        lost = [place for place in self._open if place not in wanted]
        for place in lost:
            self._open.pop(place).scope.cancel()
        if lost:  # its peers may be on another interface too
            self.renew()
        self._faults = []
        for place in wanted:
            if place not in self._open:
                try:
                    port = MdnsPort(place.interface, place.version, own)
                except OSError as error:
                    self._faults.append(f"{place.interface.name}: {describe(error)}")
                    continue
                found = _Open(port, Responder(port, place.hosts, shared))
                self._open[place] = found
                nursery.start_soon(self._serve, place, found)

    async def _serve(self, place: _Place, found: _Open) -> None:
        try:
            with found.scope:
                await found.responder.run()
        finally:
            if self._open.pop(place, None) is found:  # discovery ends, and not only this interface
                found.responder.say_goodbye()
            found.port.close()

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
