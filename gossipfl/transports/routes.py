"""Avoids routes through a pulled cable.

Linux keeps using the routes of an interface without a carrier, even if a connected interface is on
the same network. A network manager removes them, but many devices have fixed addresses.
"""

import ipaddress
import socket
from typing import Final

import trio

from gossipfl.common.systems import IS_LINUX
from gossipfl.errors import ConfigError
from gossipfl.transports.address import parse_address
from gossipfl.transports.interfaces import connected_interfaces, interfaces, version_of

_FAMILIES: Final = {4: socket.AF_INET, 6: socket.AF_INET6}
# Seconds for each connected interface. The peer may be on the network of another one.
ATTEMPT_S: Final = 1.5


def source_towards(address: str) -> str:
    """The address of this device from which the system sends to `host:port`.

    Empty for names, for loopback and link-local addresses, and if there is no route.
    """
    try:
        host, port = parse_address(address)
        if "%" in host or ipaddress.ip_address(host).is_loopback:
            return ""
        with socket.socket(_FAMILIES[version_of(host)], socket.SOCK_DGRAM) as probe:
            probe.connect((host, port))  # this only looks up the route
            return str(probe.getsockname()[0])
    except ConfigError, OSError, ValueError:
        return ""


async def connect_by_detour(address: str) -> trio.SocketStream | None:
    """A connection through another interface, if the usual one has no carrier and that works."""
    source = source_towards(address)
    if not IS_LINUX or not source:
        return None
    present = interfaces()
    if all(interface.is_ready for interface in present if source in interface.addresses):
        return None
    for interface in connected_interfaces(present):
        try:
            with trio.move_on_after(ATTEMPT_S):
                return await _connect_through(interface.name, *parse_address(address))
        except OSError:  # also before Linux 5.7, where only root may choose an interface
            continue
    return None


async def _connect_through(interface: str, host: str, port: int) -> trio.SocketStream:
    connection = trio.socket.socket(_FAMILIES[version_of(host)])
    try:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, interface.encode())
        await connection.connect((host, port))
    except BaseException:
        connection.close()
        raise
    return trio.SocketStream(connection)
