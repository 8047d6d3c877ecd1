"""What the traffic on the loopback interface and the memory of a process consist of. Linux only."""

import socket
import struct
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

_IPV4 = 0x0800
_ETHERNET_BYTES = 14
_SO_RCVBUFFORCE = 33
_BUFFER_BYTES = 1 << 26
_HEADERS_MAX: Final = 120
_TCP_SYN_FIN_RST: Final = 0b111
FRAMES: Final = "frames"
# Parts of the names of mapped files, and what to call them. The first that matches counts.
_FILES: Final = {"numpy": "NumPy's code", "site-packages": "other packages' code"}


@contextmanager
def capture() -> Iterator[socket.socket]:
    """A socket that keeps the IPv4 packets of lo until they are read. Needs root."""
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(_IPV4)) as raw:
        raw.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, _BUFFER_BYTES)
        raw.bind(("lo", _IPV4))
        raw.setblocking(False)
        yield raw


def captured_bytes(raw: socket.socket) -> Counter[str]:
    """The bytes since the last call by their purpose, with Ethernet headers."""
    found = Counter[str]()
    with suppress(BlockingIOError):
        while True:
            found.update(_split(raw.recv(_HEADERS_MAX)))
    return found


def _split(packet: bytes) -> dict[str, int]:
    size = _ETHERNET_BYTES + struct.unpack_from(">H", packet, 2)[0]
    if packet[9] != socket.IPPROTO_TCP:
        return {"mDNS": size}
    tcp = 4 * (packet[0] & 15)
    headers = _ETHERNET_BYTES + tcp + 4 * (packet[tcp + 12] >> 4)
    if packet[tcp + 13] & _TCP_SYN_FIN_RST:
        return {"opening and closing": size}
    if size == headers:
        return {"acknowledgements": size}
    return {FRAMES: size - headers, "their headers": headers}


def resident_bytes(pid: int) -> Counter[str]:
    """The resident memory of a process by its content."""
    found = Counter[str]()
    kind = ""
    for line in Path(f"/proc/{pid}/smaps").read_text().splitlines():
        first, *rest = line.split(maxsplit=5)
        if not first.endswith(":"):
            kind = _kind_of(rest[4] if len(rest) > 4 else "")
        elif first == "Rss:":
            found[kind] += 1024 * int(rest[0])
    return found


def _kind_of(path: str) -> str:
    if not path.startswith("/"):
        return "objects and arrays"
    named = (kind for part, kind in _FILES.items() if part in path)
    return next(named, "code of Python and the system")
