"""Opens links to peers behind a web server."""

import ssl
from base64 import b64encode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final
from urllib.parse import unquote, urlsplit

import h11
import trio
from attrs import field, frozen

from gossipfl.errors import ConfigError, Unreachable
from gossipfl.transports.address import format_address
from gossipfl.transports.base import Link, Traffic
from gossipfl.transports.tcp import (
    GONE,
    Stream,
    TcpStream,
    connect,
    local_host,
    reason_of,
    send_all,
)
from gossipfl.transports.web.address import WebAddress
from gossipfl.transports.web.tls import TlsStream, make_context, make_pinning_context
from gossipfl.transports.web.websocket import FORBIDDEN, SWITCHED, USER_AGENT, WebSocketLink

# Remedies by OpenSSL's error number (x509_vfy.h).
_CERTIFICATES: Final = {
    **dict.fromkeys((9, 10), "set this device's clock, or renew the certificate"),
    **dict.fromkeys((62, 64), "dial the name that the certificate is for"),
}
_AUTHORITY: Final = "name the PEM file of its authority with --web-authority"
_PATH: Final = "the path in --peer must be the one that the web server forwards to the seed"
_UPGRADE: Final = (
    "the web server must forward the headers Upgrade and Connection; if the port speaks TLS, write "
    "wss://"
)
_BEHIND: Final = (
    "the web server does not reach the seed: start the seed with --listen-web, and check the "
    "address that the server forwards to"
)
_STATUS: Final = {
    **dict.fromkeys((301, 302, 307, 308), "dial the address that it redirects to, with wss://"),
    400: _UPGRADE,
    401: "the web server requires a password: remove that requirement for this path",
    FORBIDDEN: "the web server forbids this path",
    404: _PATH,
    426: _UPGRADE,
    **dict.fromkeys((502, 503, 504), _BEHIND),
}

# For proxies.
_PORTS: Final = {"http": 80, "https": 443}
_HEAD_BYTES: Final = 4096
NEEDS_PASSWORD: Final = 407


@frozen
class _Proxy:
    """The proxy of the environment.

    credentials: encoded for HTTP's basic authentication; empty if there are none.
    """

    host: str
    port: int
    has_tls: bool
    credentials: bytes = field(repr=False)

    @property
    def address(self) -> str:
        """Host and port, without credentials."""
        return format_address(self.host, self.port)


def proxy_for(host: str, port: int) -> _Proxy | None:
    """The proxy for this host, or None, for example if NO_PROXY contains it.

    Raises ConfigError if HTTPS_PROXY is invalid. The error does not show its value, which can
    contain a password.
    """
    from urllib.request import getproxies, proxy_bypass  # 2 MB, which http:// does not need

    named = getproxies()
    text = named.get("https") or named.get("all")
    if not text or proxy_bypass(format_address(host, port)):
        return None
    try:
        parts = urlsplit(text if "://" in text else f"http://{text}")
        host, port = parts.hostname or "", parts.port or _PORTS[parts.scheme]
    except ValueError, KeyError:
        host = ""
    if not host or parts.scheme not in _PORTS:
        raise ConfigError(
            "HTTPS_PROXY is not a valid address: write http://HOST:PORT or https://HOST:PORT"
        )
    user = f"{unquote(parts.username or '')}:{unquote(parts.password or '')}"
    credentials = b64encode(user.encode()) if parts.username else b""
    return _Proxy(host, port, parts.scheme == "https", credentials)


async def _open_tunnel(
    stream: Stream, traffic: Traffic, proxy: _Proxy, host: str, port: int
) -> None:
    """Request a connection to a host from the proxy at the other end of the stream.

    Raises Unreachable if the proxy refuses.
    """
    target = format_address(host, port)
    headers = [(b"Host", target.encode()), USER_AGENT]
    if proxy.credentials:
        headers.append((b"Proxy-Authorization", b"Basic " + proxy.credentials))
    http = h11.Connection(h11.CLIENT)
    request = h11.Request(method=b"CONNECT", target=target.encode(), headers=headers)
    asked = http.send(request) or b""
    traffic.sent_bytes += len(asked)
    await send_all(stream, asked)
    try:
        while (event := http.next_event()) is h11.NEED_DATA:
            data = await stream.read(_HEAD_BYTES)
            traffic.received_bytes += len(data)
            http.receive_data(data)
    except h11.RemoteProtocolError as error:
        raise Unreachable(f"proxy {proxy.address} gives no valid HTTP response: {error}") from error
    if isinstance(event, h11.Response) and not 200 <= event.status_code < 300:
        raise Unreachable(_refusal(proxy, target, event))
    if not isinstance(event, h11.Response) or http.trailing_data[0]:  # TLS servers wait for us
        raise Unreachable(f"proxy {proxy.address} gives no valid HTTP response to CONNECT {target}")


def _refusal(proxy: _Proxy, target: str, answer: h11.Response) -> str:
    status = f"{answer.status_code} {answer.reason.decode('ascii', 'replace')[:60]}".strip()
    if answer.status_code == NEEDS_PASSWORD:
        remedy = "set HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT"
    elif answer.status_code >= 500:
        remedy = "the proxy does not reach that host: check its name"
    else:
        remedy = "ask its administrator to allow this host, or name the host in NO_PROXY"
    return f"proxy {proxy.address} refuses to connect to {target} ({status}): {remedy}"


class OtherCertificate(Unreachable):
    """A server's certificate is not the pinned one. Nothing has been sent to that server."""

    def __init__(self, host: str, fingerprint: str) -> None:
        super().__init__(
            f"the certificate of {host} has another fingerprint, {fingerprint}: give that one "
            "only if you have renewed the certificate or replaced the device"
        )
        self.fingerprint = fingerprint


class WebClient:
    """Opens links, through the proxy of the environment if there is one."""

    def __init__(self, authority: Path | None, fingerprint: str | None = None) -> None:
        """Raises ConfigError.

        authority: see make_context.
        fingerprint: of the only certificate that a server may have, whatever its name and dates.
        """
        self._authority = authority
        self._fingerprint = fingerprint
        if authority is not None:  # the system's are loaded with the first use of TLS
            make_context(authority)

    async def dial(self, address: str, named: WebAddress) -> Link:
        """Open a link. `address` is its name in errors.

        Raises Unreachable with cause and remedy, or ConfigError for an invalid proxy.
        """
        async with self.reach(address, named) as (stream, traffic, local):
            link = WebSocketLink(stream, address, local, traffic, dialled=True)
            status = await link.request(named.authority, named.target)
            if status != SWITCHED:
                remedy = _STATUS.get(status, _PATH)
                raise Unreachable(f"{address} answers {status} instead of a WebSocket: {remedy}")
        return link

    @asynccontextmanager
    async def reach(
        self, address: str, named: WebAddress
    ) -> AsyncIterator[tuple[Stream, Traffic, str]]:
        """A stream to a web server, its traffic, and the address of this device that it uses.

        It stays open after the context, unless that ends with an error. Raises the errors of
        `dial`.
        """
        proxy = proxy_for(named.host, named.port) if named.has_tls else None
        if proxy is None:
            connection = await connect(named.host, named.port, address)
        else:
            connection = await connect(proxy.host, proxy.port, f"proxy {proxy.address}")
        traffic = Traffic()
        try:
            stream = await self._open(TcpStream(connection), traffic, proxy, named)
            yield stream, traffic, local_host(connection)
        except BaseException as error:
            await trio.aclose_forcefully(connection)
            if isinstance(error, GONE):
                raise Unreachable(f"no link to {address}: {reason_of(error)}") from error
            raise

    async def _open(
        self, stream: Stream, traffic: Traffic, proxy: _Proxy | None, named: WebAddress
    ) -> Stream:
        """A stream to the web server, through `stream`, which leads to it or to the proxy."""
        if proxy is not None:
            if proxy.has_tls:
                stream = await self._start_tls(stream, traffic, proxy.host, None)
            await _open_tunnel(stream, traffic, proxy, named.host, named.port)
        if not named.has_tls:
            return stream
        return await self._start_tls(stream, traffic, named.host, self._fingerprint)

    async def _start_tls(
        self, below: Stream, traffic: Traffic, host: str, pinned: str | None
    ) -> TlsStream:
        context = make_context(self._authority) if pinned is None else make_pinning_context()
        stream = TlsStream(below, traffic, context, host)
        try:
            await stream.shake_hands()
        except ssl.SSLCertVerificationError as error:
            remedy = _CERTIFICATES.get(error.verify_code, _AUTHORITY)
            raise Unreachable(
                f"the certificate of {host} is refused ({error.verify_message}): {remedy}"
            ) from error
        except ssl.SSLError as error:
            raise Unreachable(
                f"TLS with {host} fails ({error.reason}): check the port, and that the server has "
                "a certificate for this name; ws:// and http:// are for servers without TLS"
            ) from error
        if pinned is not None and stream.fingerprint() != pinned:
            raise OtherCertificate(host, stream.fingerprint())
        return stream
