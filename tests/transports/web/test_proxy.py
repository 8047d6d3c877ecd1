"""Links through a proxy that the environment configures, as in company networks."""

import ssl
from base64 import b64encode
from collections import Counter
from collections.abc import Awaitable, Callable
from functools import partial

import pytest
import trio
from attrs import Factory, define

from gossipfl.errors import ConfigError, Unreachable
from gossipfl.transports.address import parse_address
from gossipfl.transports.base import Link
from gossipfl.transports.tcp import TcpTransport
from gossipfl.transports.web.client import proxy_for
from gossipfl.transports.web.server import WebServer
from gossipfl.transports.web.transport import WebTransport
from tests.equipment.mosquitto import Certificates

CONNECTED = b"HTTP/1.1 200 Connection established\r\n\r\n"


async def join(client: trio.abc.Stream, port: int, passed: Counter[str] | None = None) -> None:
    """Forwards bytes between a client and a server on loopback, until one closes its connection.

    passed: counts the bytes of each direction.
    """
    counts = Counter[str]() if passed is None else passed

    async def copy(here: trio.abc.Stream, there: trio.abc.Stream) -> None:
        try:
            while data := await here.receive_some():
                counts["sent" if here is client else "received"] += len(data)
                await there.send_all(data)
        except trio.BrokenResourceError:
            pass
        nursery.cancel_scope.cancel()

    server = await trio.open_tcp_stream("127.0.0.1", port)
    async with client, server, trio.open_nursery() as nursery:
        nursery.start_soon(copy, client, server)
        nursery.start_soon(copy, server, client)


async def listening(
    nursery: trio.Nursery,
    handler: Callable[[trio.abc.Stream], Awaitable[None]],
    tls: ssl.SSLContext | None = None,
) -> int:
    """Starts a server on loopback and returns its port."""
    listeners = await trio.open_tcp_listeners(0, host="127.0.0.1")
    port: int = listeners[0].socket.getsockname()[1]
    if tls is None:
        nursery.start_soon(trio.serve_listeners, handler, listeners)
    else:
        sealed = [trio.SSLListener(each, tls, https_compatible=True) for each in listeners]
        nursery.start_soon(trio.serve_listeners, handler, sealed)
    return port


@define
class SmallProxy:
    """A proxy that forwards every connection to one web server.

    seen: the requests.
    passed: bytes that the client sent and received.
    """

    to: int
    answer: bytes = CONNECTED
    seen: list[bytes] = Factory(list)
    passed: Counter[str] = Factory(Counter)

    async def serve(self, client: trio.abc.Stream) -> None:
        head = b""
        while b"\r\n\r\n" not in head:
            head += await client.receive_some()
        self.seen.append(head)
        self.passed.update(sent=len(head), received=len(self.answer))
        await client.send_all(self.answer)
        if self.answer == CONNECTED:
            await join(client, self.to, self.passed)
        else:
            await client.aclose()


async def echo(link: Link) -> None:
    while True:
        await link.send(await link.receive())


@pytest.fixture
def tls(certificates: Certificates) -> ssl.SSLContext:
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(certificates.certificate, certificates.key)
    return context


@pytest.fixture
async def web_port(nursery: trio.Nursery, tls: ssl.SSLContext) -> int:
    """The port of a TLS server in front of a node that echoes frames."""
    address = await nursery.start(WebServer("127.0.0.1:0", 8).serve, echo)
    return await listening(nursery, partial(join, port=parse_address(address)[1]), tls)


@pytest.mark.parametrize("scheme", ["http", "https"])
async def test_a_link_through_a_proxy_with_a_password(
    scheme: str,
    web_port: int,
    tls: ssl.SSLContext,
    certificates: Certificates,
    nursery: trio.Nursery,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    proxy = SmallProxy(web_port)
    port = await listening(nursery, proxy.serve, tls if scheme == "https" else None)
    monkeypatch.setenv("HTTPS_PROXY", f"{scheme}://me:p%40ss@localhost:{port}")
    client = WebTransport(TcpTransport(), authority=certificates.authority)
    async with await client.dial("wss://localhost/mesh") as link:
        await link.send(b"hello")
        assert await link.receive() == b"hello"
        counted = {"sent": link.traffic.sent_bytes, "received": link.traffic.received_bytes}
        assert scheme == "https" or proxy.passed == counted
    (head,) = proxy.seen
    assert head.startswith(b"CONNECT localhost:443 HTTP/1.1\r\n")
    assert b"Basic " + b64encode(b"me:p@ss") + b"\r\n" in head
    monkeypatch.setenv("NO_PROXY", "localhost")
    async with await client.dial(f"wss://localhost:{web_port}/"):
        assert len(proxy.seen) == 1


@pytest.mark.parametrize(
    ("answer", "told"),
    [
        (
            b"HTTP/1.1 403 Forbidden\r\nContent-Length: 9\r\n\r\n<p>No</p>",
            r"seed\.example:443 \(403 Forbidden\): ask",
        ),
        (b"HTTP/1.1 503 DNS failure\r\n\r\n", "503 DNS failure.*check its name"),
        (b"HTTP/1.1 407 Who?\r\n\r\n", "407 .* set HTTPS_PROXY=http://USER:PASSWORD@"),
        (b"SSH-2.0-OpenSSH\r\n\r\n", "gives no valid HTTP response"),
        (b"HTTP/1.1 200 OK\r\n", "gives no valid HTTP response"),
        (CONNECTED + b"too early", "gives no valid HTTP response"),
    ],
)
async def test_a_refusal_of_the_proxy_is_explained(
    answer: bytes, told: str, nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch
) -> None:
    port = await listening(nursery, SmallProxy(0, answer).serve)
    monkeypatch.setenv("https_proxy", f"http://me:secret@127.0.0.1:{port}")
    with pytest.raises(Unreachable, match=rf"proxy 127.0.0.1:{port} .*{told}") as refused:
        await WebTransport(TcpTransport()).dial("wss://seed.example/mesh")
    assert "secret" not in str(refused.value)


async def test_an_unreachable_proxy_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("https_proxy", "127.0.0.1:9")
    with pytest.raises(Unreachable, match=r"proxy 127\.0\.0\.1:9 does not answer"):
        await WebTransport(TcpTransport()).dial("wss://seed.example/mesh")


@pytest.mark.parametrize(
    "text", ["socks5://secret:1080", "http://", "http://secret:port", "http://[::1", "//secret"]
)
def test_errors_about_invalid_proxies_do_not_show_the_password(
    text: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("https_proxy", text)
    with pytest.raises(ConfigError, match="HTTPS_PROXY is not a valid address") as refused:
        proxy_for("seed.example", 443)
    assert "secret" not in str(refused.value)


def test_hosts_without_a_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    assert proxy_for("seed.example", 443) is None
    monkeypatch.setenv("all_proxy", "http://proxy.example")
    monkeypatch.setenv("no_proxy", "localhost,.home.example")
    found = proxy_for("seed.example", 443)
    assert found is not None
    assert found.address == "proxy.example:80"
    assert proxy_for("seed.home.example", 443) is None
