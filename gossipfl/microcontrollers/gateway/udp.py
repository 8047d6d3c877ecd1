"""Devices on an IP network. Each datagram contains one frame."""

from functools import partial
from typing import Any

import trio

from gossipfl.errors import ConfigError, Unreachable
from gossipfl.microcontrollers.gateway.wires import (
    WIRE_BYTES_MAX,
    FrameHandler,
    ReceivedFrame,
    Wire,
    frames_in,
)
from gossipfl.protocol.devices.framing import enframe
from gossipfl.transports.address import format_address, parse_address


class Udp(Wire):
    """listen: `host:port`. An empty host means all IPv4 addresses, and port 0 any free port."""

    def __init__(self, listen: str) -> None:
        """Raises ConfigError if the address is invalid."""
        self._host, self._port = parse_address(listen)
        self.name = f"udp {listen}"

    async def serve(
        self, handle: FrameHandler, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        with await self._bound() as socket:
            self.name = f"udp {format_address(*socket.getsockname()[:2])}"
            task_status.started(self.name)
            while True:
                try:
                    datagram, address = await socket.recvfrom(WIRE_BYTES_MAX + 1)
                except ConnectionResetError:  # Windows reports a reply that found a closed port
                    continue
                except OSError as error:
                    raise Unreachable(f"{self.name}: {error.strerror}") from None
                origin = f"udp {format_address(*address[:2])}"
                for frame in frames_in(datagram):
                    handle(ReceivedFrame(frame, origin, partial(_send, socket, address)))

    async def _bound(self) -> trio.socket.SocketType:
        host = self._host or "0.0.0.0"
        socket = None
        try:
            found = await trio.socket.getaddrinfo(host, self._port, type=trio.socket.SOCK_DGRAM)
            family, kind, protocol, _, address = found[0]
            socket = trio.socket.socket(family, kind, protocol)
            await socket.bind(address)
        except (OSError, UnicodeError) as error:
            if socket is not None:
                socket.close()
            reason = getattr(error, "strerror", None) or str(error)
            raise ConfigError(
                f"cannot listen on {self.name}: {reason}; choose another address, or port 0"
            ) from None
        return socket


async def _send(socket: trio.socket.SocketType, address: Any, frame: bytes) -> None:
    try:
        await socket.sendto(enframe(frame), address)
    except OSError as error:
        raise Unreachable(f"{address[0]}: {error.strerror}") from None
