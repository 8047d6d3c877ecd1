"""Frames over TCP: a length of two bytes, big-endian, then the frame.

This framing is common for Noise over TCP. transports/secure.py does the encryption.
"""

import errno
import socket
import struct
from collections.abc import AsyncIterator, Awaitable
from contextlib import asynccontextmanager
from typing import Any, Protocol

import trio

from gossipfl.common.systems import streams
from gossipfl.common.systems.forks import postponing_forks, withhold
from gossipfl.errors import ConfigError, RemoteProtocolError, Unreachable
from gossipfl.transports.address import format_address, parse_address
from gossipfl.transports.base import (
    FRAME_MAX,
    LINKS_MAX,
    PACKET_BYTES,
    PREFIX_BYTES,
    Handler,
    Link,
    Reception,
    Traffic,
    Transport,
    check_frame,
)
from gossipfl.transports.interfaces import zone_of
from gossipfl.transports.routes import connect_by_detour
from gossipfl.transports.tcp_costs import delay_acknowledgements

_LENGTH = struct.Struct(">H")
_READ_BYTES = 16384
CLOSED = -1  # not a valid file descriptor, so system calls fail
# The most frequent causes of failed connections.
_CAUSES = {
    errno.ECONNREFUSED: "no program listens there (connection refused)",
    errno.EHOSTUNREACH: "no device has this address now (no route to host)",
    errno.ENETUNREACH: "this device has no way to that network (network is unreachable)",
    errno.EBADF: "the connection was closed here",
    errno.ECONNRESET: "it closed the connection",
    errno.EPIPE: "it closed the connection",
}
_ALL = ("0.0.0.0", "::")  # all addresses of this device
GONE = (OSError, trio.ClosedResourceError)


class Stream(Protocol):
    """A byte stream in both directions. Its methods raise OSError or trio.ClosedResourceError
    after its end.
    """

    def write(self, data: bytes | bytearray) -> int:
        """Write as many bytes as possible without waiting, and return their number."""

    async def writable(self) -> None:
        """Wait until more bytes can be written."""

    async def read(self, most: int) -> bytes:
        """Wait for 1 to `most` bytes. Returns none at the end. Cancelling it loses nothing."""

    async def aclose(self) -> None:
        """Close the stream, and wake all tasks that wait for it."""


class TcpStream:
    """A connected socket.

    trio's own stream yields to other tasks at every call, and tries to read before it waits. With
    small models, that takes more time than the training.
    """

    def __init__(self, stream: trio.SocketStream) -> None:
        self._stream = stream
        self.socket = stream.socket
        self._descriptor = self.socket.fileno()
        delay_acknowledgements(self.socket)
        self._awaits_answer = self._owes_answer = self._has_answer = False

    def write(self, data: bytes | bytearray) -> int:
        self._awaits_answer = not self._owes_answer
        self._owes_answer = False
        self._has_answer = False  # this packet acknowledges it
        try:
            return streams.send(self._descriptor, data)
        except BlockingIOError:
            return 0

    async def writable(self) -> None:
        await trio.lowlevel.wait_writable(self._descriptor)

    async def read(self, most: int) -> bytes:
        if self._has_answer:
            self._has_answer = False
            delay_acknowledgements(self.socket, sends_waiting=True)
        while True:
            await trio.lowlevel.wait_readable(self._descriptor)
            try:
                data = streams.receive(self._descriptor, most)
            except BlockingIOError:
                continue  # the system can report data that is not there
            delay_acknowledgements(self.socket)
            self._has_answer = self._awaits_answer
            self._owes_answer = not self._awaits_answer
            self._awaits_answer = False
            return data

    async def aclose(self) -> None:
        self._descriptor = CLOSED  # the system can reuse the number for another socket
        await self._stream.aclose()


async def send_all(stream: Stream, data: bytes) -> None:
    waiting = bytearray(data)
    while waiting:
        del waiting[: stream.write(waiting)]
        if waiting:
            await stream.writable()


class StreamLink(Link):
    """Frames over any byte stream.

    frame_max: maximum length. Longer frames are refused before they are read, which also limits the
        memory.
    traffic: shared with a stream that adds its own bytes, such as TLS.
    """

    def __init__(
        self,
        stream: Stream,
        peer: str,
        frame_max: int = FRAME_MAX,
        local: str = "",
        traffic: Traffic | None = None,
    ) -> None:
        self.peer = peer
        self.local = local
        self.socket = getattr(stream, "socket", None)
        self.traffic = Traffic() if traffic is None else traffic
        self._stream = stream
        self._frame_max = frame_max
        # Received bytes are stored here and not in receive(), so that cancelling it loses none.
        self._buffer = bytearray()
        self._outgoing = bytearray()
        self._draining = trio.Lock()
        self._is_collecting = False

    def put(self, frame: bytes) -> bool:
        check_frame(frame, self._frame_max)
        packed = self._pack(frame)
        self._outgoing += packed
        self.traffic.sent_bytes += len(packed)
        self.traffic.sent_frames += 1
        if self._is_collecting and len(self._outgoing) < PACKET_BYTES:
            return True
        return not self._draining.locked() and self._write()

    @asynccontextmanager
    async def collecting(self) -> AsyncIterator[None]:
        self._is_collecting = True
        try:
            yield
        finally:
            self._is_collecting = False
        await self.drain()

    def _pack(self, frame: bytes) -> bytes:
        """The bytes of a frame on the stream."""
        return _LENGTH.pack(len(frame)) + frame

    async def drain(self) -> None:
        async with self._draining:
            while not self._write():
                await self._wait(self._stream.writable())

    def _write(self) -> bool:
        """Write what waits. Returns whether all of it was written."""
        try:
            taken = self._stream.write(self._outgoing) if self._outgoing else 0
        except GONE as error:
            raise self._gone(error) from error
        del self._outgoing[:taken]
        return not self._outgoing

    async def receive(self) -> bytes:
        has_waited = False
        while len(self._buffer) < (end := self._wanted_bytes()):
            await self._fill()
            has_waited = True
        if not has_waited:
            # The frame was in the buffer already. Let other tasks run, even if the peer floods this
            # link.
            await trio.lowlevel.checkpoint()
        frame = bytes(self._buffer[PREFIX_BYTES:end])
        del self._buffer[:end]
        self.traffic.received_frames += 1
        return frame

    def _wanted_bytes(self) -> int:
        """Number of bytes that the buffer needs for the next step."""
        if len(self._buffer) < PREFIX_BYTES:
            return PREFIX_BYTES
        (length,) = _LENGTH.unpack_from(self._buffer)
        if not 1 <= length <= self._frame_max:
            # The bytes stay in the buffer, so that later calls fail too.
            raise RemoteProtocolError(
                f"{self.peer} announced a frame of {length} bytes, which is not 1 to "
                f"{self._frame_max}"
            )
        return PREFIX_BYTES + int(length)

    async def _fill(self) -> None:
        if self._is_collecting:  # the peer may wait for these frames
            await self.drain()
        data = await self._wait(self._stream.read(_READ_BYTES))
        if not data:
            where = "in mid-frame" if self._buffer else "the link"
            raise Unreachable(f"{self.peer} closed {where}")
        self._buffer += data
        self.traffic.received_bytes += len(data)

    async def _wait[T](self, for_what: Awaitable[T]) -> T:
        try:
            return await for_what
        except GONE as error:
            raise self._gone(error) from error

    def _gone(self, error: BaseException) -> Unreachable:
        return Unreachable(f"{self.peer} is gone: {reason_of(error)}")

    async def aclose(self) -> None:
        await self._stream.aclose()


class TcpTransport(Transport):
    """Links over TCP, with IPv4 and IPv6.

    listen: `host:port` on which to accept links. An empty host means all addresses, port 0 any free
        port.
    links_max: maximum number of accepted links. Further ones are closed at once.
    """

    def __init__(self, listen: str = ":0", *, links_max: int = LINKS_MAX) -> None:
        self._host, self._port = parse_address(listen)
        self._reception = Reception(links_max)
        self._listeners: list[trio.socket.SocketType] = []

    def listeners(self) -> list[trio.socket.SocketType]:
        return self._listeners

    async def dial(self, address: str) -> Link:
        host, port = parse_address(address)
        if not host or not port:
            raise ConfigError(f"address {address!r} cannot be dialled: write HOST:PORT")
        return self._link(await connect(host, port, address), address)

    def _link(self, stream: trio.SocketStream, peer: str) -> Link:
        return StreamLink(TcpStream(stream), peer, local=local_host(stream))

    async def serve(
        self, on_link: Handler, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        listeners = await listen(self._host, self._port)
        self._listeners = [listener.socket for listener in listeners]
        for listener in listeners:  # accepted sockets inherit it
            delay_acknowledgements(listener.socket)

        async def accept(stream: trio.SocketStream) -> None:
            withhold(stream)
            try:
                label = format_address(*_place(stream.socket.getpeername()))
            except OSError:  # the peer has closed the connection already
                await stream.aclose()
                return
            await self._reception.host(self._link(stream, label), on_link)

        task_status.started(format_address(*listeners[0].socket.getsockname()[:2]))
        await trio.serve_listeners(accept, listeners)


async def connect(host: str, port: int, peer: str) -> trio.SocketStream:
    """Open a connection. `peer` is its name in errors. Raises Unreachable."""
    try:
        detour = await connect_by_detour(format_address(host, port))
        stream = detour or await trio.open_tcp_stream(host, port, happy_eyeballs_delay=0.25)
        return withhold(stream)
    except (OSError, UnicodeError) as error:  # UnicodeError: the host name is invalid
        raise Unreachable(f"{peer} does not answer: {reason_of(error)}") from error


def local_host(stream: trio.SocketStream) -> str:
    """The address of this device that the connection uses, or empty."""
    try:
        return _place(stream.socket.getsockname())[0]
    except OSError:  # the interface has disappeared already
        return ""


def _place(name: tuple[Any, ...]) -> tuple[str, int]:
    """Host and port of a socket's address. Link-local addresses include their zone."""
    host, port, *more = name
    if len(more) == 2 and more[1]:
        zone = zone_of(socket.if_indextoname(more[1]), more[1])
        host = f"{host.partition('%')[0]}%{zone}"
    return host, port


async def listen(host: str, port: int, flag: str = "--listen") -> list[trio.SocketListener]:
    """Listeners on one port. The address of the first one is the one to report.

    flag: the option that set the address, for errors. Raises ConfigError.
    """
    if host:
        listeners = await _open(host, port, flag)
        if port:
            return listeners
        # With port 0, a name with several addresses would get a different port on each.
        for extra in listeners[1:]:
            extra.socket.close()
        return listeners[:1]
    listeners = await _open(_ALL[0], port, flag)
    try:
        return listeners + await _open(_ALL[1], listeners[0].socket.getsockname()[1], flag)
    except ConfigError:  # no IPv6 on this device
        return listeners
    except BaseException:  # cancelled; the next start needs the port
        for listener in listeners:
            listener.socket.close()
        raise


def refuse_used_port(address: str) -> None:
    """Raise ConfigError if another program listens there. A long start would end with it."""
    host, port = parse_address(address)
    try:
        if port:
            with postponing_forks():
                socket.create_server((host, port)).close()
    except OSError as error:  # others are left to `listen`, which also knows IPv6
        if error.errno == errno.EADDRINUSE:
            raise ConfigError(_cannot_listen(host or _ALL[0], port, "--listen", error)) from error


async def _open(host: str, port: int, flag: str) -> list[trio.SocketListener]:
    try:
        with postponing_forks():
            return [*map(withhold, await trio.open_tcp_listeners(port, host=host))]
    except (OSError, UnicodeError) as error:
        raise ConfigError(_cannot_listen(host, port, flag, error)) from error


def _cannot_listen(host: str, port: int, flag: str, error: Exception) -> str:
    number = error.errno if isinstance(error, OSError) else None
    address = format_address(host, port)
    free = f"({flag} {format_address('' if host in _ALL else host, 0)} picks a free one)"
    if number == errno.EADDRINUSE:
        return (
            f"port {port} on {host} is in use: stop the program that uses it, "
            f"or choose another {free}"
        )
    if number == errno.EACCES:
        return f"port {port} needs privileges: choose one above 1023 {free}"
    if number == errno.EADDRNOTAVAIL:
        return f"cannot listen on {address}: {host} is not an address of this device"
    return f"cannot listen on {address}: {reason_of(error)}"


def reason_of(error: BaseException) -> str:
    """The cause of an error in plain words. trio wraps the system's error, so the innermost one
    counts.
    """
    if isinstance(error, socket.gaierror):
        return f"the name cannot be resolved ({error.strerror}): check it, and this device's DNS"
    cause = error.__cause__
    if isinstance(cause, BaseExceptionGroup):
        cause = cause.exceptions[0]
    if isinstance(cause, OSError):
        error = cause
    number = error.errno if isinstance(error, OSError) else None
    if number in _CAUSES:
        return _CAUSES[number]
    return getattr(error, "strerror", None) or str(error) or type(error).__name__
