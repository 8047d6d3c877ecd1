"""Runs `zeroconf` for one interface and IP version, and connects its thread to trio.

So each network gets only its own addresses (RFC 6762, section 6.2). The library answers queries,
and collects the records of a node, which a reflector passes on in several packets.
"""

import asyncio
import errno
import ipaddress
import socket
import struct
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, override

import trio
from zeroconf import (
    DNSAddress,
    DNSOutgoing,
    DNSPointer,
    DNSQuestionType,
    DNSRecord,
    EventLoopBlocked,
    RecordUpdate,
    RecordUpdateListener,
    ServiceInfo,
    Zeroconf,
)
from zeroconf._engine import AsyncEngine

from gossipfl.common.systems import IS_LINUX
from gossipfl.common.systems.connections import share_port
from gossipfl.common.systems.forks import postponing_forks, withhold
from gossipfl.transports.discovery import Announcement, Pay, Sighting
from gossipfl.transports.interfaces import Interface, interfaces, own_addresses, version_of
from gossipfl.transports.mdns_records import (
    POINTER_TTL_S,
    SERVICE,
    host_name,
    instance_of,
    pointer_to,
    probe_of,
    query_of,
    service_name,
    service_of,
    sighting_of,
)

GROUPS: Final = {4: "224.0.0.251", 6: "ff02::fb"}
PORT: Final = 5353
HEADER_BYTES: Final = {4: 28, 6: 48}  # of IP and UDP, by the IP version
TAKEN: Final = f"UDP port {PORT} is taken by a program that does not share it"
# Responses: the mean interval, and the seconds whose responses can be sent at once.
_RESPONSES_APART_S: Final = 0.2
_BURST_S: Final = 1.0
# Nodes whose missing records are requested at the same time, and the milliseconds for each.
_INCOMPLETE_MAX: Final = 8
_REQUEST_MS: Final = 3000
# Sightings that wait for trio. Further ones are lost, as packets can be.
_WAITING_MAX: Final = 1024
_HOPS: Final = 255  # RFC 6762, section 11
_IP_MULTICAST_ALL: Final = 49  # this option and the next are those of Linux
_SO_BINDTOIFINDEX: Final = 62


class _MeteredZeroconf(Zeroconf):
    """Uses only the given socket, sends only what `pay` permits, and limits its responses."""

    def __init__(self, sock: socket.socket, pay: Pay) -> None:
        self._socket = sock
        self._pay = pay
        # For unicast and for multicast, so that a flood of one kind leaves room for the other.
        self._response_due_s = {True: 0.0, False: 0.0}
        super().__init__([], unicast=True, use_asyncio=False)  # so it opens no socket itself

    @override
    def start(self) -> None:
        self.engine = AsyncEngine(self, None, [self._socket])
        super().start()

    @override
    def async_send(
        self, out: DNSOutgoing, addr: str | None = None, *args: Any, **kwargs: Any
    ) -> None:
        if addr is not None and ipaddress.ip_address(addr).is_global:
            return  # the source of a query can be forged
        if out.is_response() and not self._may_respond(is_unicast=addr is not None):
            return
        if all(self._pay(len(packet), out.is_query()) for packet in out.packets()):
            super().async_send(out, addr, *args, **kwargs)

    def _may_respond(self, *, is_unicast: bool) -> bool:
        now_s = time.monotonic()
        due_s = self._response_due_s[is_unicast]
        if now_s < due_s:
            return False
        self._response_due_s[is_unicast] = max(due_s, now_s - _BURST_S) + _RESPONSES_APART_S
        return True


class MdnsPort(RecordUpdateListener):
    """Announces this node on one interface, with IP `version` 4 or 6, and receives other nodes.

    sightings: each valid announcement and goodbye, also those of other clusters.
    hears_itself: our own packets have come back, so neither this device nor its firewall blocks
        them. It is also set if a packet could not be paid, whose absence would look like that.
    hears_others: other devices on the network use mDNS too.
    """

    def __init__(
        self,
        interface: Interface,
        version: int,
        ours: Announcement,
        hosts: Sequence[str] = (),
        pay: Pay | None = None,
    ) -> None:
        """hosts: addresses to announce. If there are none, the node only searches.

        Raises OSError if multicast is not available.
        """
        self.interface = interface
        self.version = version
        self.hears_itself = False
        self.hears_others = False
        self._instance = ours.instance
        self._service = service_of(ours, hosts) if hosts else None
        self._pay = pay
        self._own = {ipaddress.ip_address(x.partition("%")[0]).packed for x in own_addresses()}
        self._token = trio.lowlevel.current_trio_token()
        self._found, self.sightings = trio.open_memory_channel[Sighting](_WAITING_MAX)
        self._arrived: list[DNSRecord] = []
        self._requests: dict[str, asyncio.Task[bool]] = {}
        self._zeroconf = _MeteredZeroconf(_open_socket(interface, version), self._pay_from_thread)
        assert self._zeroconf.loop is not None
        self._call_soon = self._zeroconf.loop.call_soon_threadsafe
        self._zeroconf.add_listener(self, None)
        if self._service is not None:
            # Not `register_service`, which probes for a name that is random, and announces in
            # a burst that one disturbance of a Wi-Fi can lose.
            self._call_soon(self._zeroconf.registry.async_add, self._service)

    def announce(self) -> None:
        """Send this node's records, or a probe if it only searches."""
        if self._service is None:
            self._zeroconf.send(probe_of(self._instance))
        else:
            self._zeroconf.send(self._zeroconf.generate_service_broadcast(self._service, None))

    def ask(self, known: Mapping[str, int]) -> None:
        """Query all nodes but the known ones; see `query_of`."""
        # The library reports a goodbye only for a record in its cache, and these will not be sent.
        self._call_soon(self._zeroconf.cache.async_add_records, [*map(pointer_to, known)])
        if self._service is not None:  # otherwise the library would answer its own query
            known = {**known, self._instance: POINTER_TTL_S}
        self._zeroconf.send(query_of(known))

    async def close(self, *, says_goodbye: bool = False) -> None:
        """End the library's thread, even if the caller is cancelled."""
        self._call_soon(self._withdraw, says_goodbye)
        with trio.CancelScope(shield=True), suppress(EventLoopBlocked):
            await trio.to_thread.run_sync(self._zeroconf.close)

    # The remaining methods run in the library's thread.

    def _withdraw(self, says_goodbye: bool) -> None:
        """Otherwise `Zeroconf.close` always says goodbye, and repeats it for a quarter second."""
        goodbye = self._zeroconf.generate_unregister_all_services()
        if goodbye is not None and says_goodbye:
            self._zeroconf.async_send(goodbye)

    def _pay_from_thread(self, size: int, is_query: bool) -> bool:
        if self._pay is None:
            return True
        size += HEADER_BYTES[self.version]
        is_paid = trio.from_thread.run_sync(self._pay, size, is_query, trio_token=self._token)
        self.hears_itself |= not is_paid
        return is_paid

    @override
    def async_update_records(self, zc: Zeroconf, now: float, records: list[RecordUpdate]) -> None:
        """The library calls this before the records are in its cache."""
        # A record that only leaves the cache is reported as its own update.
        self._arrived += [update.new for update in records if update.new is not update.old]

    @override
    def async_update_records_complete(self) -> None:
        arrived, self._arrived = self._arrived, []
        announced = set()
        for record in arrived:
            instance = instance_of(record)
            self.hears_itself |= record.name.startswith(self._instance)
            self.hears_others |= isinstance(record, DNSAddress) and record.address not in self._own
            if instance is None:  # the cache would keep 10,000 of them, of up to 9 kB each
                self._discard(record)
            elif record.ttl:
                announced.add(instance)
            elif isinstance(record, DNSPointer):
                self._report(Sighting(instance, (), "", 0, present=False))
        for instance in sorted(announced - {self._instance}):
            self._resolve(instance)

    def _discard(self, record: DNSRecord) -> None:
        if self._zeroconf.cache.get(record) is not None:
            self._zeroconf.cache.async_remove_records([record])

    def _resolve(self, instance: str) -> None:
        """Report a node whose records are complete, or request those that are missing."""
        # The cache gives replaced addresses one more second, anew with each announcement.
        for address in self._zeroconf.cache.entries_with_name(host_name(instance)):
            if address.ttl == 1:
                self._discard(address)
        service = ServiceInfo(SERVICE, service_name(instance))
        if service.load_from_cache(self._zeroconf):
            if sighting := sighting_of(instance, service, self.interface.zone):
                self._report(sighting)
        elif instance not in self._requests and len(self._requests) < _INCOMPLETE_MAX:
            # By multicast, because a unicast response reaches only one of a device's programs.
            request = service.async_request(self._zeroconf, _REQUEST_MS, DNSQuestionType.QM)
            self._requests[instance] = asyncio.create_task(request)
            self._requests[instance].add_done_callback(lambda _: self._requests.pop(instance))

    def _report(self, sighting: Sighting) -> None:
        with suppress(trio.WouldBlock):
            trio.from_thread.run_sync(self._found.send_nowait, sighting, trio_token=self._token)


def _open_socket(interface: Interface, version: int) -> socket.socket:
    """A socket for the multicast of one interface. Raises OSError.

    A unicast packet reaches only one of the programs that share the port (RFC 6762, section 15.1).
    The library's sockets would take all of them, because they bind to the interface's address.
    This one binds to the group's, and so takes none. Other systems than Linux cannot send then.
    """
    family = socket.AF_INET if version == 4 else socket.AF_INET6
    index = struct.pack("i", interface.index)
    with postponing_forks():
        sock = withhold(socket.socket(family, socket.SOCK_DGRAM))
    try:
        share_port(sock)
        bound = GROUPS[version] if IS_LINUX else ""
        group = socket.inet_pton(family, GROUPS[version])
        if version == 4:
            host = socket.inet_aton(interface.addresses[0])
            place = group + host + (index if IS_LINUX else b"")  # interfaces can share an address
            if IS_LINUX:
                sock.setsockopt(socket.IPPROTO_IP, _IP_MULTICAST_ALL, 0)  # only our own group
                # With SO_REUSEPORT, new kernels would mix up the sockets of our interfaces.
                with suppress(OSError):  # old ones do not, and lack this option
                    sock.setsockopt(socket.SOL_SOCKET, _SO_BINDTOIFINDEX, index)
            sock.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, place)
            sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, place if IS_LINUX else host)
            sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, _HOPS)
            sock.bind((bound, PORT))
        else:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP, group + index)
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_IF, index)
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, _HOPS)
            sock.bind((bound, PORT, 0, interface.index))  # and so to the interface
    except OSError:
        sock.close()
        raise
    return sock


def describe(error: OSError) -> str:
    """Why mDNS does not work, as a clause."""
    if error.errno == errno.EADDRINUSE:
        return TAKEN
    return (error.strerror or str(error)).lower()


async def wait_for_echo(ports: Sequence[MdnsPort], timeout_s: float) -> bool:
    """Whether the own packets of one of these ports come back in time."""
    deadline_s = trio.current_time() + timeout_s
    while not any(port.hears_itself for port in ports):
        if trio.current_time() > deadline_s:
            return False
        await trio.sleep(0.01)
    return True


async def multicast_fault(host: str, timeout_s: float = 1.0) -> str:
    """Why multicast does not work on the interface with this address; empty if it works."""
    found = [each for each in interfaces() if host in each.addresses]
    if not found:
        return f"{host}: no interface of this device has this address"
    try:
        port = MdnsPort(found[0], version_of(host), Announcement(port=PORT, cluster_tag="0"))
    except OSError as error:
        return f"{host}: {describe(error)}"
    try:
        port.announce()
        if await wait_for_echo([port], timeout_s):
            return ""
    finally:
        await port.close()
    return f"{host}: packets to UDP port {PORT} do not come back within {timeout_s:g} s"
