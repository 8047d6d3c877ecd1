"""The driver with a real Mosquitto, and with brokers that misbehave."""

import subprocess
from contextlib import asynccontextmanager

import pytest
import trio

from gossipfl.common.addresses import parse_source_address
from gossipfl.errors import ConfigError, PeerError, Untrusted
from gossipfl.protocol.devices.mqtt import PING, Pong, publish
from gossipfl.runtime.mqtt.broker import Broker
from gossipfl.runtime.mqtt.client import Client
from gossipfl.sources.live.drivers import open_driver
from gossipfl.sources.live.listener import Listener
from gossipfl.sources.mqtt import reader
from tests.equipment.mosquitto import (
    NO_BROKER,
    TOOLS,
    free_port,
    make_certificates,
    mosquitto,
    tls,
)
from tests.sources.live.sink import ListSink, connected

WITH_BROKER = pytest.mark.skipif(None in TOOLS, reason=NO_BROKER)
OPEN = "allow_anonymous true"
CONNACK, SUBACK = b"\x20\2\0\0", b"\x90\3\0\1\0"


@pytest.fixture(autouse=True)
def _quick(monkeypatch):
    monkeypatch.setattr(reader, "SETTLE_S", 0.02)
    monkeypatch.delenv("GOSSIPFL_MQTT_PASSWORD", raising=False)


async def send(port, *lines):
    """Returns when the broker has taken the messages. R before a topic retains it."""
    session = await Client(Broker(address=f"127.0.0.1:{port}", plain=True), 100).open(None)
    async with session.stream:
        for line in lines:
            topic, _, payload = line.removeprefix("R ").partition(" ")
            await session.send(publish(topic, payload.encode(), retain=line.startswith("R ")))
        await session.send(PING)
        assert await session.receive() == Pong()


async def failure(address):
    with pytest.raises(PeerError) as caught, trio.fail_after(60):
        await open_driver(parse_source_address(address)).run(ListSink())
    return caught.value


@pytest.mark.parametrize(
    ("address", "remedy"),
    [
        ("mqtt:///a", "name the broker"),
        ("mqtt://127.0.0.1/a/#/b", "a whole level"),
        ("mqtt://127.0.0.1/room+", "a whole level"),
        ("mqtt://127.0.0.1?authority=ca.pem", "write mqtts://"),
        ("mqtts://127.0.0.1?key=a.pem", "needs its certificate"),
        ("mqtts://127.0.0.1?authority=absent.pem", "name PEM files"),
        ("mqtts://127.0.0.1?authority=absent.pem", "absent.pem"),
    ],
)
def test_an_address_that_cannot_work_is_refused(address, remedy):
    with pytest.raises(ConfigError, match=remedy):
        open_driver(parse_source_address(address))


@WITH_BROKER
async def test_a_narrow_filter_still_gets_units_and_availability(tmp_path):
    port = free_port()
    with mosquitto(tmp_path, port, OPEN):
        config = (
            'R homeassistant/sensor/e/t/config {"stat_t":"e/sensor/t/state","unit_of_meas":"K"}'
        )
        await send(port, config, "R e/sensor/t/state 9", "R e/status online", "R other/t 1")
        async with connected(f"mqtt://127.0.0.1:{port}/e/sensor/") as sink:
            await sink.until(lambda: sink.stale.get("e.t") and sink.sensors["e.t"].unit)
            await send(port, "e/sensor/t/state 3", "R e/status offline")
            await sink.until(lambda: len(sink.readings) == 2)
    assert (sink.readings, list(sink.sensors)) == ([("e.t", 3), ("e.t", None)], ["e.t"])


@WITH_BROKER
async def test_readings_continue_after_a_restart_of_the_broker(tmp_path):
    port, values, waiting = free_port(), [], ListSink()
    listener = Listener([parse_source_address(f"mqtt://127.0.0.1:{port}")])
    listener.subscribers.append(lambda track: values.append(track.value))
    feed = listener.feeds[0]
    async with trio.open_nursery() as nursery:
        nursery.start_soon(listener.run)
        for count in (1, 2):
            await waiting.until(lambda: feed.problem)
            with mosquitto(tmp_path, port, OPEN):
                await waiting.until(lambda: feed.connected_s)
                await send(port, *(f"a/t {each}.5" for each in range(300)))
                await waiting.until(lambda count=count: len(values) == 300 * count)
        nursery.cancel_scope.cancel()
    assert values == [each + 0.5 for each in range(300)] * 2


@WITH_BROKER
async def test_passwords_and_an_acl_that_hides_everything_get_their_sentences(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(reader, "SILENT_S", 0.05)
    port, users, acl, secret = (
        free_port(),
        tmp_path / "users",
        tmp_path / "acl",
        tmp_path / "secret",
    )
    await trio.run_process(
        ["mosquitto_passwd", "-b", "-c", users, "ann", "s3cret"], stderr=subprocess.DEVNULL
    )
    acl.write_text("user ann\ntopic read only/this\n")
    address = f"mqtt://ann@127.0.0.1:{port}?password_file={secret}"
    with mosquitto(tmp_path, port, f"password_file {users}", f"acl_file {acl}"):
        assert "needs a user name and a password" in str(await failure(f"mqtt://127.0.0.1:{port}"))
        secret.write_text("wrong\n")
        error = await failure(address)
        assert isinstance(error, Untrusted)
        assert "refuses this user name or password" in str(error)
        secret.write_text("s3cret\n")
        async with connected(address) as sink:
            await sink.until(lambda: sink.warnings)
        assert "ACL" in sink.warnings[0]
        async with connected(address.replace("?", "/tele?")) as sink:
            await sink.until(lambda: sink.warnings)
        assert "tele/#" in sink.warnings[0]


@WITH_BROKER
async def test_tls_is_verified_and_each_mistake_gets_its_remedy(tmp_path):
    made, secure, plain, strict = make_certificates(tmp_path), *(free_port() for _ in range(3))
    settings = (
        *(OPEN, *tls(made), f"listener {plain} 127.0.0.1", f"listener {strict} 127.0.0.1"),
        *(*tls(made), f"cafile {made.authority}", "require_certificate true"),
    )
    trusting = f"?authority={made.authority}"
    named = f"{trusting}&server_name=localhost"
    (tmp_path / "other").mkdir()
    stranger = make_certificates(tmp_path / "other").authority
    with mosquitto(tmp_path, secure, *settings):
        for address, remedy in [
            (f"mqtts://127.0.0.1:{secure}?server_name=localhost", "?authority=FILE"),
            (f"mqtts://127.0.0.1:{secure}{trusting}", "?server_name=NAME"),
            (f"mqtts://127.0.0.1:{secure}{trusting}&server_name=other", "change server_name="),
            (f"mqtts://localhost:{secure}?authority={stranger}", "check that authority= has"),
            (f"mqtt://127.0.0.1:{secure}", "if the broker uses TLS there, write mqtts://"),
            (f"mqtts://127.0.0.1:{plain}", "if the broker has no TLS there, write mqtt://"),
            (f"mqtts://127.0.0.1:{strict}{named}", "?certificate=FILE"),
        ]:
            assert remedy in str(await failure(address))
        await send(plain, "R a/door ON")
        own = f"&certificate={made.certificate}&key={made.key}"
        async with connected(f"mqtts://127.0.0.1:{strict}{named}{own}") as sink:
            await sink.until(lambda: sink.latest == {"a.door": True})


@asynccontextmanager
async def broker_that(reply):
    """Yields its address, and the first byte of each chunk that it has received."""
    kinds = []

    async def serve(stream):
        async with stream:
            await stream.receive_some()
            await stream.send_all(CONNACK)
            async for chunk in stream:
                kinds.append(chunk[0])
                answer = reply(chunk)
                if answer is None:
                    return
                await stream.send_all(answer)

    async with trio.open_nursery() as nursery:
        listeners = await trio.open_tcp_listeners(0, host="127.0.0.1")
        await nursery.start(trio.serve_listeners, serve, listeners)
        yield f"mqtt://127.0.0.1:{listeners[0].socket.getsockname()[1]}", kinds
        nursery.cancel_scope.cancel()


@pytest.mark.parametrize("answer", [SUBACK[:-1] + b"\x80", None])
async def test_a_refused_filter_names_the_acl(answer):
    async with broker_that(lambda _: answer) as (address, _):
        assert "ACL" in str(await failure(address))


async def test_a_broker_that_hangs_up_on_further_subscriptions_is_read_without_them():
    def reply(chunk):
        if b"homeassistant" in chunk:
            return None
        return publish("a/t", b"1") + SUBACK if chunk[0] == 0x82 else b""

    async with broker_that(reply) as (address, kinds):
        listener, waiting = Listener([parse_source_address(f"{address}/a/#")]), ListSink()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(listener.run)
            await waiting.until(lambda: listener.feeds[0].warnings)
            nursery.cancel_scope.cancel()
    assert "refuses topics beside the filter" in listener.feeds[0].warnings[0]
    assert listener.table.tracks["a.t"].readings == 3  # they precede the reply
    assert set(kinds) <= {0x82, PING[0]}


async def test_a_password_without_a_user_gets_a_warning(tmp_path):
    port = free_port()
    secret = tmp_path / "secret"
    secret.write_text("s3cret\n")
    with mosquitto(tmp_path, port, "allow_anonymous true"):
        async with connected(f"mqtt://127.0.0.1:{port}?password_file={secret}") as sink:
            assert "USER@HOST" in sink.warnings[0]
