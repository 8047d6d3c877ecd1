"""The network interfaces of this device, and the addresses at which others can reach it."""

import ipaddress
import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

import trio
from attrs import frozen

from gossipfl.common.systems import IS_LINUX, IS_WINDOWS
from gossipfl.transports import netlink

_UP = 0x1
_LOOPBACK = 0x8
_RUNNING = 0x40
_MULTICAST = 0x1000
_READY: Final = _UP | _RUNNING
# IFA_F_TEMPORARY: a privacy address, valid for about a day. Deprecated: only for existing
# connections. Unusable: a duplicate address, or one that is still being checked.
_TEMPORARY = 0x1
_DEPRECATED = 0x20
_UNUSABLE = 0x8 | 0x40
# Seconds between checks on systems that do not report changes.
POLL_S: Final = 5.0
# Seconds to wait after a change, because several follow each other: the link, then its addresses.
SETTLE_S: Final = 0.2
# Listening addresses that mean all addresses, with their IP versions.
ANY_HOST: Final = {"": (4, 6), "0.0.0.0": (4,), "::": (6,)}
# Kinds of interfaces that connect containers and virtual machines to a bridge.
_VIRTUAL_PORTS: Final = ("veth", "tun", "dummy")


@frozen(kw_only=True)
class Interface:
    """A network interface.

    index: its number in the system.
    addresses: IPv4 first, then IPv6. Link-local ones are last and include their zone, as in
        fe80::1%eth0.
    retired: addresses that only existing connections can use.
    is_ready: whether it is switched on and connected.
    is_inner: whether it is a bridge to containers or virtual machines of this device. An example is
        docker0, which has the address 172.17.0.1 on every device.
    """

    name: str
    index: int
    addresses: tuple[str, ...]
    retired: tuple[str, ...] = ()
    is_ready: bool = True
    is_loopback: bool = False
    is_inner: bool = False
    has_multicast: bool = True

    @property
    def zone(self) -> str:
        return zone_of(self.name, self.index)

    @property
    def versions(self) -> list[int]:
        """The IP versions for multicast. On loopback, IPv6 has no route for it."""
        found = sorted({version_of(host) for host in self.addresses})
        return found[:1] if self.is_loopback else found


def interfaces() -> list[Interface]:
    """All interfaces with an address: those with a default route first, loopback last.

    Empty if a sandbox forbids the query.
    """
    try:
        found = _from_netlink() if IS_LINUX else _from_ifaddr()
    except OSError:
        return []
    return sorted(found, key=_sort_key)


def own_addresses(found: Sequence[Interface] | None = None) -> list[str]:
    """All addresses of this device, also those that other devices cannot use."""
    found = interfaces() if found is None else found
    return [address for each in found for address in (*each.addresses, *each.retired)]


def outward_interfaces(found: Sequence[Interface] | None = None) -> list[Interface]:
    """The interfaces through which other devices can reach this one. If there are none,
    loopback.
    """
    ready = [each for each in (interfaces() if found is None else found) if each.is_ready]
    return [each for each in ready if not each.is_loopback] or ready


def connected_interfaces(found: Sequence[Interface]) -> list[Interface]:
    """The interfaces that have a carrier and lead to other devices."""
    return [each for each in found if each.is_ready and not (each.is_loopback or each.is_inner)]


def outward_addresses(found: Sequence[Interface] | None = None) -> list[str]:
    """The addresses at which other devices can reach this one, the best first.

    Link-local IPv6 addresses and container bridges are excluded, because other devices have the
    same ones.
    """
    outward = outward_interfaces(found)
    hosts = []
    for each in [each for each in outward if not each.is_inner] or outward:
        versions = Counter[bool]()
        for host in each.addresses:
            if "%" not in host:
                hosts.append((versions[":" in host], host))
                versions[":" in host] += 1
    # The first address of each interface and IP version comes before all others.
    return [host for _, host in sorted(hosts, key=lambda each: each[0])]


def version_of(host: str) -> int:
    """The version of an IP address, 4 or 6."""
    return 6 if ":" in host else 4


def is_served(host: str, listening: str) -> bool:
    """Whether a program that listens on `listening` can be reached at the address `host`."""
    if listening in ANY_HOST:
        return version_of(host) in ANY_HOST[listening]
    return host == listening


async def wait_for_change(most_s: float) -> None:
    """Wait until interfaces or their addresses may have changed, for at most `most_s` seconds."""
    if not IS_LINUX:
        await trio.sleep(min(most_s, POLL_S))
        return
    with trio.move_on_after(most_s):
        try:
            await netlink.wait_for_news()
        except OSError:  # a sandbox forbids netlink
            await trio.sleep(POLL_S)
        await trio.sleep(SETTLE_S)


def _sort_key(interface: Interface) -> tuple[bool, ...]:
    """The sort key of interfaces. The sort is stable, so those with a default route stay in
    front.
    """
    has_network = any("%" not in host for host in interface.addresses)
    return interface.is_loopback, interface.is_inner, not has_network


def _from_netlink() -> list[Interface]:
    links = {link.index: link for link in netlink.links()}
    metrics: dict[int, int] = {}
    for route in netlink.default_routes():  # IPv4 comes first, and its metric has priority
        metrics.setdefault(route.index, route.metric)
    hosts: dict[int, list[tuple[tuple[bool, ...], str]]] = {}
    retired: dict[int, tuple[str, ...]] = {}
    for each in netlink.addresses():
        if each.flags & _DEPRECATED:
            retired[each.index] = (*retired.get(each.index, ()), each.host)
        elif not each.flags & _UNUSABLE:
            place = _place(each.host, is_temporary=bool(each.flags & _TEMPORARY))
            hosts.setdefault(each.index, []).append((place, each.host))
    return [
        Interface(
            name=link.name,
            index=link.index,
            addresses=_in_order(hosts[link.index], link.name),
            retired=retired.get(link.index, ()),
            is_ready=link.flags & _READY == _READY,
            is_loopback=bool(link.flags & _LOOPBACK),
            is_inner=link.index not in metrics and _is_inner(link, links.values()),
            has_multicast=bool(link.flags & (_MULTICAST | _LOOPBACK)),
        )
        for link in sorted(links.values(), key=lambda link: metrics.get(link.index, math.inf))
        if link.index in hosts and not _is_port(link, links)
    ]


def _from_ifaddr() -> list[Interface]:
    import ifaddr

    found = []
    for adapter in ifaddr.get_adapters():
        hosts = [str(ip.ip if ip.is_IPv4 else ip.ip[0]) for ip in adapter.ips]
        index = adapter.index or 0
        zone = zone_of(adapter.name, index)
        addresses = _in_order([(_place(host), host) for host in hosts], zone)
        is_loopback = any(ipaddress.ip_address(host).is_loopback for host in hosts)
        found.append(
            Interface(name=adapter.name, index=index, addresses=addresses, is_loopback=is_loopback)
        )
    return found


def _is_port(link: netlink.Link, links: Mapping[int, netlink.Link]) -> bool:
    """Whether the interface belongs to a bridge. Then it has no traffic of its own."""
    return link.master in links and links[link.master].kind == "bridge"


def _is_inner(link: netlink.Link, links: Iterable[netlink.Link]) -> bool:
    """Whether it is a bridge that only connects containers or virtual machines."""
    ports = [each for each in links if each.master == link.index]
    return link.kind == "bridge" and all(each.kind in _VIRTUAL_PORTS for each in ports)


def _place(host: str, *, is_temporary: bool = False) -> tuple[bool, ...]:
    """The sort key of an interface's addresses."""
    return _is_link_local(host), ":" in host, is_temporary and ":" in host


def _in_order(hosts: list[tuple[tuple[bool, ...], str]], zone: str) -> tuple[str, ...]:
    return tuple(with_zone(host, zone) for _, host in sorted(hosts, key=lambda each: each[0]))


def zone_of(name: str, index: int) -> str:
    """What follows the % in the link-local addresses of an interface. Windows takes no names."""
    return str(index) if IS_WINDOWS else name


def with_zone(host: str, zone: str) -> str:
    """A link-local IPv6 address with its zone. Other addresses are unchanged."""
    return f"{host.partition('%')[0]}%{zone}" if _is_link_local(host) else host


def _is_link_local(host: str) -> bool:
    """Whether this is a link-local IPv6 address. Link-local IPv4 addresses need no zone."""
    return ":" in host and ipaddress.ip_address(host).is_link_local
