"""Interfaces, addresses and default routes of Linux (rtnetlink(7)).

netlink reports the network namespace of the calling process, which /sys does not always do.
"""

import socket
import struct
from collections.abc import Iterator
from typing import Final

import trio
from attrs import frozen

# RTM_GETLINK, RTM_GETADDR, RTM_GETROUTE.
_LINKS = 18
_ADDRESSES = 22
_ROUTES = 26
_REQUEST_DUMP: Final = 0x0301
_ERROR = 2
_DONE = 3
_HEADER: Final = struct.Struct("=IHHII")
_ATTRIBUTE: Final = struct.Struct("=HH")
_TYPE_MASK: Final = 0x3FFF
_PART_BYTES: Final = 65536
# RTMGRP_LINK, RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR.
_NEWS_GROUPS: Final = 0x1 | 0x10 | 0x100
_MAIN_TABLE = 254
_UNICAST = 1


@frozen
class Link:
    """A network interface.

    flags: see netdevice(7). kind: "bridge", "veth" and so on; empty for hardware.
    master: index of the bridge or bond to which it belongs, or 0.
    """

    index: int
    name: str
    flags: int
    kind: str
    master: int


@frozen
class Address:
    """An address of the interface with this index. flags: IFA_F_*."""

    index: int
    host: str
    flags: int


@frozen
class DefaultRoute:
    """A default route through the interface with this index. The lowest metric has priority."""

    index: int
    metric: int


def links() -> list[Link]:
    """All interfaces. Raises OSError if a sandbox forbids netlink."""
    found = []
    for body in _dump(_LINKS, socket.AF_UNSPEC):
        index, flags = struct.unpack_from("=4xiI", body)
        attributes = _attributes(body[16:])
        kind = _attributes(attributes.get(18, b"")).get(1, b"")
        master = _number(attributes.get(10))
        found.append(Link(index, _text(attributes.get(3, b"")), flags, _text(kind), master))
    return found


def addresses() -> list[Address]:
    """The addresses of all interfaces, IPv4 and IPv6. Raises OSError like `links`."""
    found = []
    for body in _dump(_ADDRESSES, socket.AF_UNSPEC):
        family, flags, index = struct.unpack_from("=BxBxI", body)
        attributes = _attributes(body[8:])
        # IFA_LOCAL is this end of a tunnel. IPv6 addresses usually have only IFA_ADDRESS.
        host = attributes.get(2) or attributes.get(1)
        if host and family in (socket.AF_INET, socket.AF_INET6):
            flags = _number(attributes.get(8)) or flags
            found.append(Address(index, socket.inet_ntop(family, host), flags))
    return found


def default_routes() -> list[DefaultRoute]:
    """The default routes of the main table, IPv4 first. Raises OSError like `links`."""
    found = []
    for family in (socket.AF_INET, socket.AF_INET6):
        for body in _dump(_ROUTES, family):
            attributes = _attributes(body[12:])
            is_default = struct.unpack_from("=xB2xB2xB", body) == (0, _MAIN_TABLE, _UNICAST)
            if is_default and 4 in attributes:
                metric = _number(attributes.get(6))
                found.append(DefaultRoute(_number(attributes[4]), metric))
    return found


async def wait_for_news() -> None:
    """Wait until an interface or an address changes. Raises OSError like `links`."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW) as news:
        news.bind((0, _NEWS_GROUPS))
        await trio.lowlevel.wait_readable(news)


def _dump(kind: int, family: int) -> Iterator[bytes]:
    """The bodies of all responses to one request."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW) as asked:
        asked.bind((0, 0))
        body = struct.pack("=B15x", family)  # as long as the longest header of the three
        asked.send(_HEADER.pack(_HEADER.size + len(body), kind, _REQUEST_DUMP, 1, 0) + body)
        while True:
            part = asked.recv(_PART_BYTES)
            while part:
                length, answer, *_ = _HEADER.unpack_from(part)
                if answer == _DONE:
                    return
                if answer == _ERROR:
                    number = -struct.unpack_from("=i", part, _HEADER.size)[0]
                    raise OSError(number, "netlink refuses to list the network")
                yield part[_HEADER.size : length]
                part = part[_aligned(length) :]


def _attributes(data: bytes) -> dict[int, bytes]:
    found = {}
    while len(data) >= _ATTRIBUTE.size:
        length, kind = _ATTRIBUTE.unpack_from(data)
        if length < _ATTRIBUTE.size:
            break
        found[kind & _TYPE_MASK] = data[_ATTRIBUTE.size : length]
        data = data[_aligned(length) :]
    return found


def _aligned(length: int) -> int:
    return (length + 3) & ~3


def _number(data: bytes | None) -> int:
    return int(struct.unpack("=I", data)[0]) if data else 0


def _text(data: bytes) -> str:
    return data.rstrip(b"\0").decode("utf-8", "replace")
