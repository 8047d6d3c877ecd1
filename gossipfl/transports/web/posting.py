"""Sends JSON documents to web servers, such as those of chat and notification services."""

import re
from base64 import b64encode
from collections.abc import Mapping
from typing import Final
from urllib.parse import unquote, urlsplit, urlunsplit

import h11
from attrs import field, frozen

from gossipfl.errors import ConfigError, Unreachable
from gossipfl.transports.address import format_address, parse_address
from gossipfl.transports.tcp import Stream, send_all
from gossipfl.transports.web.address import WebAddress
from gossipfl.transports.web.client import WebClient
from gossipfl.transports.web.websocket import USER_AGENT

# A fragment is for browsers only.
_VISIBLE: Final = re.compile(r"https?://[!-\"$-~]+")
_LENGTH_MAX: Final = 2000
_READ_BYTES: Final = 4096


@frozen
class Url:
    """Where documents are sent.

    Only `host` may be shown, because path and query often contain a secret.
    credentials: encoded for HTTP's basic authentication; empty if there are none.
    """

    place: WebAddress = field(repr=False)
    credentials: bytes = field(repr=False)

    @property
    def host(self) -> str:
        """Host and port, for messages."""
        return self.place.authority


def parse_url(text: str) -> Url:
    """The parts of https://[USER:PASSWORD@]HOST[:PORT]/PATH. Raises ConfigError."""
    try:
        if not _VISIBLE.fullmatch(text) or len(text) > _LENGTH_MAX:
            raise ValueError
        parts = urlsplit(text)
        has_tls = parts.scheme == "https"
        port = parts.port or (443 if has_tls else 80)
        host, port = parse_address(format_address(parts.hostname or "", port))
        if not host:
            raise ValueError
    except ValueError, ConfigError:  # their messages would show secrets
        raise ConfigError("write https://HOST/PATH, in ASCII characters without blanks") from None
    target = urlunsplit(("", "", parts.path or "/", parts.query, ""))
    user = f"{unquote(parts.username or '')}:{unquote(parts.password or '')}"
    # ntfy takes an access token as the password of an empty user.
    credentials = b64encode(user.encode()) if parts.username or parts.password else b""
    return Url(WebAddress(host, port, target, has_tls), credentials)


async def post(
    client: WebClient, url: Url, document: bytes, more: Mapping[str, str] | None = None
) -> int:
    """Send a JSON document. Returns the HTTP status; redirects are not followed.

    more: additional headers, in ASCII.
    Raises Unreachable with cause and remedy, or ConfigError for an invalid proxy.
    """
    async with client.reach(url.host, url.place) as (stream, _, _):
        status = await _exchange(stream, url, document, more or {})
        await stream.aclose()
    return status


async def _exchange(stream: Stream, url: Url, document: bytes, more: Mapping[str, str]) -> int:
    headers = [
        (b"Host", url.place.authority.encode()),
        USER_AGENT,
        (b"Content-Type", b"application/json"),
        (b"Content-Length", str(len(document)).encode()),
        (b"Connection", b"close"),
        *((name.encode(), value.encode()) for name, value in more.items()),
    ]
    if url.credentials:
        headers.append((b"Authorization", b"Basic " + url.credentials))
    http = h11.Connection(h11.CLIENT)
    request = h11.Request(method=b"POST", target=url.place.target.encode(), headers=headers)
    sent = (request, h11.Data(data=document), h11.EndOfMessage())
    await send_all(stream, b"".join(http.send(event) or b"" for event in sent))
    try:
        while not isinstance(event := http.next_event(), h11.Response):
            if event is h11.NEED_DATA:
                http.receive_data(await stream.read(_READ_BYTES))
    except h11.RemoteProtocolError as error:
        if http.trailing_data == (b"", True):
            raise Unreachable(f"{url.host} has closed the connection without a response") from error
        raise Unreachable(f"{url.host} gives no valid HTTP response: {error}") from error
    return int(event.status_code)
