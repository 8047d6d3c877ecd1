"""Requests and replies through a real Mosquitto broker, and through brokers that misbehave."""

import contextlib
import shutil
import ssl
import subprocess
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from gossipfl.errors import ConfigError, Unreachable
from gossipfl.microcontrollers.gateway.mqtt import Mqtt
from gossipfl.microcontrollers.gateway.wires import ReceivedFrame
from gossipfl.protocol.devices.framing import enframe
from gossipfl.protocol.devices.mqtt import publish
from gossipfl.runtime.mqtt.broker import Broker
from gossipfl.runtime.mqtt.session import WAITING_MAX
from tests.equipment.mosquitto import (
    NO_BROKER,
    TOOLS,
    Certificates,
    free_port,
    make_certificates,
    mosquitto,
    tls,
)
from tests.microcontrollers.gateway.test_wires import FRAME, OTHER, served

WITH_BROKER = pytest.mark.skipif(None in TOOLS, reason=NO_BROKER)
# More frames of 2 kB than the system buffers: at most 4 MB, if Python lacks TCP_NOTSENT_LOWAT.
SYSTEM_MAX = 10_000
CONNACK, SUBACK = b"\x20\2\0\0", b"\x90\3\0\1\0"


@pytest.fixture(scope="module")
def certificates(tmp_path_factory: pytest.TempPathFactory) -> Certificates:
    return make_certificates(tmp_path_factory.mktemp("certificates"))


async def send(port: int, made: Certificates, topic: str, content: bytes, *more: str) -> None:
    """Publishes in the way a device does, with Mosquitto's own client."""
    to = ["-h", "localhost", "-p", str(port), "--cafile", str(made.authority), "-t", topic]
    await trio.run_process(["mosquitto_pub", *to, "-s", *more], stdin=content)


@WITH_BROKER
async def test_requests_and_replies_pass_over_tls(
    tmp_path: Path, certificates: Certificates
) -> None:
    port = free_port()
    broker = Broker(address=f"localhost:{port}", authority=certificates.authority, topic="a/b")
    with mosquitto(tmp_path, port, *tls(certificates), "allow_anonymous true"):
        async with served(Mqtt(broker)) as frames, trio.open_nursery() as nursery:
            ignored = [
                # Retained, but new for the present subscription, so it arrives once.
                ("a/b/other/up", enframe(FRAME), "-r"),
                ("a/b/noise/up", b"no frame at all\0"),
                ("a/b/long/up", bytes(5000)),
                ("a/b/" + "n" * 65 + "/up", enframe(FRAME)),
                ("a/b/down", enframe(FRAME)),
            ]
            for topic, content, *more in ignored:
                await send(port, certificates, topic, content, *more)
            assert (await frames.receive()).origin == "mqtt other"
            to = ["-h", "localhost", "-p", str(port), "--cafile", str(certificates.authority)]
            subscriber = await nursery.start(
                partial(
                    trio.run_process,
                    ["mosquitto_sub", *to, "-t", "a/b/pi/down", "-C", "1", "-N"],
                    stdout=subprocess.PIPE,
                )
            )
            await send(port, certificates, "a/b/pi/up", enframe(FRAME))
            received = await frames.receive()
            assert (received.frame, received.origin) == (FRAME, "mqtt pi")
            reply = b""
            while not reply:  # until mosquitto_sub has subscribed
                await received.reply(OTHER)
                with trio.move_on_after(0.1):
                    reply = await subscriber.stdout.receive_some()
            assert reply == enframe(OTHER)


@WITH_BROKER
async def test_a_wire_works_again_after_its_broker_restarts(
    tmp_path: Path, certificates: Certificates
) -> None:
    """The lost wire raises Unreachable, and so do replies to its frames."""
    port = free_port()
    wire = Mqtt(Broker(address=f"localhost:{port}", authority=certificates.authority))
    settings = *tls(certificates), "allow_anonymous true"
    found = list[ReceivedFrame]()
    with pytest.raises(Unreachable, match="reached"):
        await wire.serve(found.append)
    with pytest.RaisesGroup(Unreachable):
        async with trio.open_nursery() as nursery:
            with mosquitto(tmp_path, port, *settings):
                await nursery.start(wire.serve, found.append)
                while not found:
                    await send(port, certificates, "gossipfl/pi/up", enframe(FRAME))
                    await trio.sleep(0.05)
            await trio.sleep_forever()
    with pytest.raises(Unreachable, match="was lost"):
        await found[0].reply(OTHER)
    with mosquitto(tmp_path, port, *settings):
        async with served(wire) as frames:
            await send(port, certificates, "gossipfl/pi/up", enframe(OTHER))
            assert (await frames.receive()).frame == OTHER


@WITH_BROKER
async def test_a_broker_with_an_untrusted_certificate_is_rejected(
    tmp_path: Path, certificates: Certificates
) -> None:
    port = free_port()
    with mosquitto(tmp_path, port, *tls(certificates), "allow_anonymous true"):
        with pytest.raises(Unreachable, match=r"certificate .* name the authority"):
            await Mqtt(Broker(address=f"localhost:{port}")).serve(print)
        other = Broker(address=f"127.0.0.1:{port}", authority=certificates.authority)
        with pytest.raises(Unreachable, match=r"the host name that is in the certificate$"):
            await Mqtt(other).serve(print)
        with pytest.raises(Unreachable):
            await Mqtt(Broker(address=f"localhost:{port}", plain=True)).serve(print)


@WITH_BROKER
async def test_a_broker_can_require_users_passwords_and_rights(tmp_path: Path) -> None:
    port, passwords = free_port(), tmp_path / "passwords"
    passwords.touch(mode=0o600)
    await trio.run_process(["mosquitto_passwd", "-b", passwords, "gate", "secret"])
    (tmp_path / "rights").write_text("user gate\ntopic read home/+/up\n")
    files = f"password_file {passwords}", f"acl_file {tmp_path / 'rights'}"

    def broker(**given: str) -> Mqtt:
        return Mqtt(Broker(address=f"localhost:{port}", plain=True, **given))

    with mosquitto(tmp_path, port, *files):
        with pytest.raises(Unreachable, match="authorise this client"):
            await broker().serve(print)
        with pytest.raises(Unreachable, match="authorise this client"):
            await broker(user="gate", password="wrong").serve(print)
        async with served(broker(user="gate", password="secret", topic="home")):
            pass


def shake_hands(client: ssl.SSLContext, server: ssl.SSLContext) -> None:
    """A TLS handshake in memory. Raises SSLError if the client does not trust the server."""
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = [
        client.wrap_bio(back, there, server_hostname="localhost"),
        server.wrap_bio(there, back, server_side=True),
    ]
    for _ in range(4):
        for end in ends:
            with contextlib.suppress(ssl.SSLWantReadError):
                end.do_handshake()


@pytest.mark.skipif(shutil.which("openssl") is None, reason="no openssl here")
def test_private_authorities_are_accepted_by_newer_pythons(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Python 3.13 checks certificates strictly by default.

    The authority of this test lacks extensions that `openssl req` does not write.
    """
    really_create = ssl.create_default_context

    def create_strict(**given: Any) -> ssl.SSLContext:
        context = really_create(**given)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    made = make_certificates(tmp_path, plain=True)
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(made.certificate, made.key)
    with pytest.raises(ssl.SSLCertVerificationError):
        shake_hands(create_strict(cafile=made.authority), server)
    monkeypatch.setattr(ssl, "create_default_context", create_strict)
    monkeypatch.delenv("SSL_CERT_DIR", raising=False)
    monkeypatch.setenv("SSL_CERT_FILE", str(made.authority))
    for authority in (made.authority, None):
        context = Broker(address="localhost", authority=authority).tls()
        assert context is not None
        shake_hands(context, server)
    monkeypatch.delenv("SSL_CERT_FILE")
    public = Broker(address="localhost").tls()
    assert public is not None
    assert public.verify_flags & ssl.VERIFY_X509_STRICT


@pytest.mark.parametrize("client", [None, "garden-gateway"])
async def test_a_refusing_broker_can_be_tried_again(client: str | None) -> None:
    requests = list[bytes]()

    async def serve(stream: trio.SocketStream) -> None:
        requests.append(await stream.receive_some(4096))
        await stream.send_all(
            CONNACK if len(requests) > 2 else b"\x20\2\0" + bytes([1 + 2 * len(requests)])
        )
        await stream.receive_some(4096)
        await stream.send_all(SUBACK)
        await trio.sleep_forever()

    async with trio.open_nursery() as nursery:
        listeners = await nursery.start(partial(trio.serve_tcp, serve, 0, host="127.0.0.1"))
        port = listeners[0].socket.getsockname()[1]
        broker = Broker(address=f"127.0.0.1:{port}", plain=True, password="token", client=client)
        wire = Mqtt(broker)
        for reason in ("not available now", "authorise this client"):
            with pytest.raises(Unreachable, match=reason):
                await wire.serve(print)
        async with served(wire):
            pass
        nursery.cancel_scope.cancel()
    names = [read_texts(packet) for packet in requests]
    assert all(texts[1:] == ["", "token"] for texts in names)
    for name, *_ in names:
        assert name == client or (client is None and name.isalnum() and len(name) <= 23)


def read_texts(packet: bytes) -> list[str]:
    """Client id, user name and password of a CONNECT packet."""
    rest, texts = packet[12:], []
    while rest:
        stop = 2 + int.from_bytes(rest[:2], "big")
        texts.append(rest[2:stop].decode())
        rest = rest[stop:]
    return texts


Script = Callable[[trio.SocketStream], Awaitable[None]]


@asynccontextmanager
async def scripted(script: Script) -> AsyncIterator[Broker]:
    """A broker without TLS that accepts every client and then runs the script."""

    async def serve(stream: trio.SocketStream) -> None:
        await stream.receive_some(4096)
        await stream.send_all(CONNACK)
        await stream.receive_some(4096)
        await stream.send_all(SUBACK)
        await script(stream)

    async with trio.open_nursery() as nursery:
        listeners = await trio.open_tcp_listeners(0, host="127.0.0.1")
        # A small buffer, so that sending soon blocks when the broker does not read.
        listeners[0].socket.setsockopt(trio.socket.SOL_SOCKET, trio.socket.SO_RCVBUF, 4096)
        nursery.start_soon(trio.serve_listeners, serve, listeners)
        port = listeners[0].socket.getsockname()[1]
        yield Broker(address=f"127.0.0.1:{port}", plain=True)
        nursery.cancel_scope.cancel()


@pytest.mark.parametrize(
    ("response", "reason"),
    [
        (b"", "closed the connection"),
        (b"\x62\0\0\0", "unexpected MQTT packet"),
        (b"\x30\xff\xff\xff\xff", "no valid length"),
    ],
)
async def test_invalid_packets_of_a_broker_end_the_connection(response: bytes, reason: str) -> None:
    async def script(stream: trio.SocketStream) -> None:
        await stream.send_all(response)

    async with scripted(script) as broker:
        with pytest.raises(Unreachable, match=reason):
            await Mqtt(broker).serve(print)


async def test_a_server_that_is_not_a_broker_is_reported() -> None:
    async def greet(stream: trio.SocketStream) -> None:
        await stream.send_all(b"HTTP/1.1 400 Bad Request\r\n" + bytes(90))
        await trio.sleep_forever()

    async with trio.open_nursery() as nursery:
        listeners = await nursery.start(partial(trio.serve_tcp, greet, 0, host="127.0.0.1"))
        port = listeners[0].socket.getsockname()[1]
        with pytest.raises(Unreachable, match="unexpected MQTT packet"):
            await Mqtt(Broker(address=f"127.0.0.1:{port}", plain=True)).serve(print)
        nursery.cancel_scope.cancel()


async def test_a_broker_that_answers_no_pings_is_given_up(autojump_clock: MockClock) -> None:
    async def script(stream: trio.SocketStream) -> None:
        await trio.sleep_forever()

    autojump_clock.autojump_threshold = 0.1  # s; packets need some real time over loopback
    async with scripted(script) as broker:
        start = trio.current_time()
        with pytest.raises(Unreachable, match="sent nothing"):
            await Mqtt(broker).serve(print)
        assert trio.current_time() - start <= 60


async def test_the_queue_of_unsent_replies_is_bounded() -> None:
    """A gateway's memory does not grow while a broker reads nothing."""

    async def script(stream: trio.SocketStream) -> None:
        await stream.send_all(publish("gossipfl/pi/up", enframe(FRAME)))
        await trio.sleep_forever()

    async with scripted(script) as broker, served(Mqtt(broker)) as frames:
        received, sent, blocked = await frames.receive(), 0, False
        while not blocked and sent < SYSTEM_MAX:
            with trio.move_on_after(0.5) as waiting:
                await received.reply(bytes(2000))
            sent, blocked = sent + 1, waiting.cancelled_caught
        assert WAITING_MAX < sent < SYSTEM_MAX


@pytest.mark.parametrize(
    ("given", "advice"),
    [
        ({"address": ":1883"}, "HOST"),
        ({"address": "a b"}, "neither a host name"),
        ({"address": "b:70000"}, "65535"),
        ({"address": "b", "topic": "a/+"}, "without \\+"),
        ({"address": "b", "topic": ""}, "1 to 200"),
        ({"address": "b", "authority": Path("/nowhere")}, "PEM"),
        ({"address": "b", "certificate": Path("/nowhere")}, "PEM"),
    ],
)
def test_invalid_broker_settings_are_rejected(given: dict[str, object], advice: str) -> None:
    with pytest.raises(ConfigError, match=advice):
        Mqtt(Broker(**given))  # type: ignore[arg-type]


def test_default_ports_of_mqtt() -> None:
    assert Broker(address="broker").endpoint() == ("broker", 8883)
    assert Broker(address="[fd00::1]", plain=True).endpoint() == ("fd00::1", 1883)
