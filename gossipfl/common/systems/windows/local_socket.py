"""The local socket is a port on loopback, because Python for Windows has no Unix sockets.

Every user can connect to a port. So a private file at the socket's path has the port and two
secrets, which are new at each start. A client sends the first one, and the server answers with the
second. Thus a program that takes the port of a killed node gets no request and gives no answer.
"""

import errno
import hmac
import os
import socket
import struct
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

import trio

from gossipfl.common.systems.windows.privacy import is_private, open_private

SHARED_FOLDERS: Final = ()
SOCKET_PATH_MAX: Final = 32_767
_HOST: Final = "127.0.0.1"
_MARK: Final = b"gossipfl socket\n"
_SECRET_BYTES: Final = 32
_FILE: Final = struct.Struct(f">{len(_MARK)}sH{_SECRET_BYTES}s{_SECRET_BYTES}s")


async def listen_locally(
    path: Path, backlog: int
) -> tuple[trio.SocketListener, Callable[[trio.SocketStream], Awaitable[bool]]]:
    of_client = os.urandom(_SECRET_BYTES)
    of_server = os.urandom(_SECRET_BYTES)

    async def admit(stream: trio.SocketStream) -> bool:
        with suppress(trio.BrokenResourceError):
            if await _receives(stream, of_client):
                await stream.send_all(of_server)
                return True
        return False

    listening = trio.socket.socket()
    try:
        listening.setsockopt(trio.socket.SOL_SOCKET, trio.socket.SO_EXCLUSIVEADDRUSE, 1)
        await listening.bind((_HOST, 0))
        listening.listen(backlog)
        with os.fdopen(open_private(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL), "wb") as file:
            file.write(_FILE.pack(_MARK, listening.getsockname()[1], of_client, of_server))
    except BaseException:
        listening.close()
        raise
    return trio.SocketListener(listening), admit


async def connect_locally(path: Path) -> trio.SocketStream:
    port, of_client, of_server = _read(path)
    stream = await trio.open_tcp_stream(_HOST, port)
    try:
        with suppress(trio.BrokenResourceError):
            await stream.send_all(of_client)
            if await _receives(stream, of_server):
                return stream
        raise ConnectionRefusedError(errno.ECONNREFUSED, "another program has the port")
    except BaseException:
        stream.socket.close()
        raise


def connect_blocking(path: Path, timeout_s: float) -> socket.socket:
    port, of_client, of_server = _read(path)
    link = socket.create_connection((_HOST, port), timeout_s)
    try:
        link.sendall(of_client)
        with link.makefile("rb") as received:  # nothing follows until the request
            if hmac.compare_digest(received.read(len(of_server)), of_server):
                return link
        raise ConnectionRefusedError(errno.ECONNREFUSED, "another program has the port")
    except BaseException:
        link.close()
        raise


def is_local_socket(path: Path) -> bool:
    try:
        _read(path)
    except OSError:
        return False
    return True


def local_sockets() -> list[Path]:
    return []


def _read(path: Path) -> tuple[int, bytes, bytes]:
    with path.open("rb") as file:
        content = file.read(_FILE.size + 1)
    if len(content) != _FILE.size or not content.startswith(_MARK) or not is_private(path):
        raise OSError(errno.ENOTSOCK, "it is no private socket of gossipfl")
    _, port, of_client, of_server = _FILE.unpack(content)
    return port, of_client, of_server


async def _receives(stream: trio.SocketStream, secret: bytes) -> bool:
    received = b""
    while len(received) < len(secret):
        part = await stream.receive_some(len(secret) - len(received))
        if not part:
            return False
        received += part
    return hmac.compare_digest(received, secret)
