"""Connections through the proxy in HTTPS_PROXY, with HTTP CONNECT."""

from base64 import b64encode
from typing import Final
from urllib.parse import unquote, urlsplit

import h11
from attrs import field, frozen

from gossipfl.errors import ConfigError, Unreachable
from gossipfl.transports.address import format_address
from gossipfl.transports.base import Traffic
from gossipfl.transports.tcp import Stream, send_all
from gossipfl.transports.web.websocket import USER_AGENT

_PORTS: Final = {"http": 80, "https": 443}
_HEAD_BYTES: Final = 4096
NEEDS_PASSWORD: Final = 407


@frozen
class Proxy:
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


def proxy_for(host: str, port: int) -> Proxy | None:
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
    return Proxy(host, port, parts.scheme == "https", credentials)


async def open_tunnel(stream: Stream, traffic: Traffic, proxy: Proxy, host: str, port: int) -> None:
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


def _refusal(proxy: Proxy, target: str, answer: h11.Response) -> str:
    status = f"{answer.status_code} {answer.reason.decode('ascii', 'replace')[:60]}".strip()
    if answer.status_code == NEEDS_PASSWORD:
        remedy = "set HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT"
    elif answer.status_code >= 500:
        remedy = "the proxy does not reach that host: check its name"
    else:
        remedy = "ask its administrator to allow this host, or name the host in NO_PROXY"
    return f"proxy {proxy.address} refuses to connect to {target} ({status}): {remedy}"
