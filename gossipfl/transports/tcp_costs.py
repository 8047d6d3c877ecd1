"""The packets that the system sends by itself: how to count them, and how to avoid some."""

import array
import socket
import struct
from contextlib import suppress
from typing import Final

import trio

from gossipfl.common.systems import IS_LINUX
from gossipfl.transports.base import HEADER_BYTES, PACKET_BYTES, Link

# With IPv6, whose header is 20 bytes longer.
HEADER_MAX: Final = HEADER_BYTES + 20
SYN_BYTES: Final = HEADER_MAX + 8
# tcpi_segs_out and tcpi_bytes_retrans in `struct tcp_info`, since Linux 4.19.
_INFO: Final = struct.Struct("=136xI68xQ")
_SO_ATTACH_FILTER: Final = 26
_SO_DETACH_FILTER: Final = 27
# A classic BPF program, see socket(7). Accepted sockets inherit it, so it drops nothing but SYNs.
_DROP_SYN: Final = (
    (0x30, 0, 0, 13),  # load the flags of the TCP header
    (0x45, 0, 1, 0x02),  # skip one unless SYN is set
    (0x06, 0, 0, 0),  # drop
    (0x06, 0, 0, 0xFFFFFFFF),  # pass
)


def sent_bytes(link: Link) -> int:
    """The bytes of a link's IP packets, including those that still wait.

    Linux counts the acknowledgements and retransmissions. On other systems it is an estimate.
    """
    traffic = link.traffic
    if link.socket is None or not IS_LINUX:
        return traffic.line_bytes
    try:
        info = link.socket.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _INFO.size)
        packets, repeated = _INFO.unpack(info)
    except OSError, struct.error:
        return traffic.line_bytes
    packets = max(packets, traffic.sent_bytes // PACKET_BYTES)
    header = HEADER_MAX if link.socket.family == socket.AF_INET6 else HEADER_BYTES
    return int(traffic.sent_bytes + repeated + header * packets)


def delay_acknowledgements(of: trio.socket.SocketType, *, sends_waiting: bool = False) -> None:
    """Let received packets be acknowledged by the next packet with data.

    At first and after a pause, Linux acknowledges each packet at once, which makes four packets of
    a short request and its answer.
    sends_waiting: no data follow. Linux would wait for them, and then count that as a pause.
    """
    if not IS_LINUX:  # Windows has an option of the same name, which takes other values
        return
    # 0: acknowledgements wait for data. 2: the same, but the one that waits now leaves at once.
    if sends_waiting:
        of.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 2)
    of.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 0)


def drop_new_connections(listener: trio.socket.SocketType, *, drops: bool) -> None:
    """Let Linux ignore dials without any answer, or accept them again."""
    if not IS_LINUX:
        return
    with suppress(OSError):  # there is no filter to remove, or a sandbox forbids it
        if not drops:
            listener.setsockopt(socket.SOL_SOCKET, _SO_DETACH_FILTER, 0)
            return
        code = array.array("B", b"".join(struct.pack("HBBI", *step) for step in _DROP_SYN))
        address, _ = code.buffer_info()
        program = struct.pack("HP", len(_DROP_SYN), address)
        listener.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, program)
