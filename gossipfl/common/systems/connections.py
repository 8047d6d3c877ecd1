"""Shares ports, and finds the user at the other end of a TCP connection within this computer."""

import socket
import struct
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from gossipfl.common.systems import IS_LINUX, system

_TABLES: Final = {socket.AF_INET: "tcp", socket.AF_INET6: "tcp6"}
_MAPPED: Final = "::ffff:"  # before an IPv4 address, in an IPv6 socket
_PEER = 1
_OWN = 2
_USER = 7
_INODE = 9  # columns of these tables in /proc/net
# The accounts under which distributions run nginx, Caddy and Apache. `nobody` serves anything.
WEB_SERVER_ACCOUNTS: Final = ("www-data", "nginx", "caddy", "apache", "http", "wwwrun")


def user_of(connection: Any, tables: Path = Path("/proc/net")) -> int | None:
    """The user id of the program that opened a connection to this one, both on this computer.

    None if the system does not say it. Only Linux names other users.
    """
    try:
        ends = connection.getpeername()[:2], connection.getsockname()[:2]
    except OSError:
        return None
    if not IS_LINUX:
        return system.user() if _is_own([_plain(*end) for end in ends]) else None
    # The other program chooses the family of its socket, whichever this one has.
    for family, name in _TABLES.items():
        with suppress(OSError), (tables / name).open("rb") as table:
            wanted = [_encode(family, *end) for end in ends]
            for columns in map(bytes.split, table):
                # A closed socket has no inode, and the table then names root as its user.
                if [columns[_PEER], columns[_OWN]] == wanted and columns[_INODE] != b"0":
                    return int(columns[_USER])
    return None


def web_server_users() -> list[int]:
    """The ids of those `WEB_SERVER_ACCOUNTS` that this computer has."""
    if sys.platform == "win32":
        return []
    import pwd

    return [each.pw_uid for each in pwd.getpwall() if each.pw_name in WEB_SERVER_ACCOUNTS]


def _encode(family: int, host: str, port: int) -> bytes:
    """An address as the kernel prints it: words in the order of this processor.

    Raises OSError if it has no form in this family.
    """
    host = host.removeprefix(_MAPPED)
    is_mapped = family == socket.AF_INET6 and ":" not in host
    packed = socket.inet_pton(family, _MAPPED + host if is_mapped else host)
    words = struct.unpack(f"={len(packed) // 4}I", packed)
    return "".join(f"{word:08X}" for word in words).encode() + b":%04X" % port


def _is_own(ends: list[tuple[str, int]]) -> bool:
    """Whether a process of this user has a socket with this own and this remote address."""
    import psutil

    name = psutil.Process().username()
    for process in psutil.process_iter():
        with suppress(psutil.Error, OSError):
            sockets = process.net_connections("tcp") if process.username() == name else []
            if ends in ([_plain(*x.laddr), _plain(*x.raddr)] for x in sockets if x.raddr):
                return True
    return False


def _plain(host: str, port: int) -> tuple[str, int]:
    return host.removeprefix(_MAPPED), port


def share_port(sock: socket.socket) -> None:
    """Lets other programs bind the port of this UDP socket too."""
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    if sys.platform != "win32":
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
