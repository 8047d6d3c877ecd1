"""The sockets of multicast DNS: one for each interface and IP version.

So each interface gets only its own addresses (RFC 6762, section 6.2), and the interface of each
packet is known.
"""

import errno
import socket
import struct
from contextlib import suppress
from typing import Final

import trio

from gossipfl.common.systems import IS_LINUX, IS_WINDOWS
from gossipfl.common.systems.forks import postponing_forks, withhold
from gossipfl.transports.interfaces import Interface

GROUPS: Final = {4: "224.0.0.251", 6: "ff02::fb"}
PORT: Final = 5353
HEADER_BYTES: Final = {4: 28, 6: 48}  # of IP and UDP, by the IP version
MESSAGE_MAX: Final = 9000  # RFC 6762, section 17
TAKEN: Final = f"UDP port {PORT} is taken by a program that does not share it"
_HOPS: Final = 255  # RFC 6762, section 11
# Without this option, a socket on Linux also gets packets of groups that other programs have
# joined on other interfaces.
_IP_MULTICAST_ALL = 49
# So that an error which lasts does not occupy the processor.
_AFTER_ERROR_S: Final = 0.05


class MdnsPort:
    """The socket for one interface and IP version.

    version: 4 or 6. fault: why packets cannot be sent now; empty if they can.
    hears_itself: our own packets have come back. So neither this device nor its firewall blocks
        them.
    hears_others: other devices on the network use mDNS too.
    """

    def __init__(
        self, interface: Interface, version: int, own: frozenset[str] = frozenset()
    ) -> None:
        """own: all addresses of this device, because it can have two interfaces on one network.

        Raises OSError if multicast is not available.
        """
        self.interface = interface
        self.version = version
        self._own = own | {each.partition("%")[0] for each in interface.addresses}
        self.fault = ""
        self.hears_itself = False
        self.hears_others = False
        family = socket.AF_INET if version == 4 else socket.AF_INET6
        with postponing_forks():
            self._socket = withhold(socket.socket(family, socket.SOCK_DGRAM))
        try:
            self._socket.setblocking(False)
            # All mDNS programs of a device share the port.
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            if not IS_LINUX and not IS_WINDOWS:
                # Not on Linux, which would distribute packets over our sockets regardless of their
                # interfaces. Windows has no such option, and needs none.
                self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
            if version == 4:
                self._join_ipv4()
            else:
                self._join_ipv6()
        except OSError:
            self._socket.close()
            raise

    def _join_ipv4(self) -> None:
        group = socket.inet_aton(GROUPS[4])
        # This is also the source address. On loopback, the system would choose that of another
        # interface.
        host = socket.inet_aton(next(each for each in self.interface.addresses if ":" not in each))
        place = group + host
        if IS_LINUX:  # two interfaces can have the same address
            place += struct.pack("=i", self.interface.index)
            self._socket.setsockopt(socket.IPPROTO_IP, _IP_MULTICAST_ALL, 0)
        leaves_by = place if IS_LINUX else host
        self._socket.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, place)
        self._socket.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, leaves_by)
        self._socket.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, _HOPS)
        self._socket.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_LOOP, 1)
        # Bind to the group's address, so that unicast responses for other programs are not received
        # here.
        self._socket.bind((GROUPS[4] if IS_LINUX else "", PORT))

    def _join_ipv6(self) -> None:
        index = self.interface.index
        place = socket.inet_pton(socket.AF_INET6, GROUPS[6]) + struct.pack("@I", index)
        self._socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        self._socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP, place)
        self._socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_IF, index)
        self._socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, _HOPS)
        self._socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_LOOP, 1)
        # The group is link-local, so Linux also binds the socket to the interface. That makes
        # IPV6_MULTICAST_ALL unnecessary, which Linux lacks before 4.20.
        self._socket.bind((GROUPS[6] if IS_LINUX else "", PORT, 0, index))

    def send(self, packet: bytes) -> None:
        """Send a packet to all devices on the network. If this fails, `fault` gives the reason."""
        address = (
            (GROUPS[4], PORT) if self.version == 4 else (GROUPS[6], PORT, 0, self.interface.index)
        )
        try:
            self._socket.sendto(packet, address)
            self.fault = ""
        except OSError as error:
            self.fault = describe(error)

    def reply(self, packet: bytes, host: str, port: int) -> None:
        """Send a packet to one program. It is lost if that fails."""
        address = (host, port) if self.version == 4 else (host, port, 0, self.interface.index)
        with suppress(OSError):
            self._socket.sendto(packet, address)

    async def receive(self) -> tuple[bytes, str, int]:
        """Wait for the next packet. Returns it with its source address and port. Cancelling it
        loses nothing.
        """
        while True:
            await trio.lowlevel.wait_readable(self._socket)
            try:
                packet, source = self._socket.recvfrom(MESSAGE_MAX + 1)
            except BlockingIOError:
                continue
            except OSError:
                # Windows reports a packet that is too long, and a reply that found a closed port.
                # If the interface has disappeared, `MdnsDiscovery` closes this socket.
                await trio.sleep(_AFTER_ERROR_S)
                continue
            host = str(source[0]).partition("%")[0]
            self.hears_itself |= host in self._own
            self.hears_others |= host not in self._own
            return packet, host, int(source[1])

    def close(self) -> None:
        """Close the socket. It can be closed already."""
        trio.lowlevel.notify_closing(self._socket)
        self._socket.close()


def describe(error: OSError) -> str:
    """Why mDNS does not work, as a clause."""
    if error.errno == errno.EADDRINUSE:
        return TAKEN
    if error.errno in (errno.EPERM, errno.EACCES):
        return f"a firewall of this device blocks UDP port {PORT}"
    return (error.strerror or str(error)).lower()
