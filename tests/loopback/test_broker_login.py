"""A node at a real broker: its commands need a login, and its advice on TLS fits the fault."""

import json
import subprocess
from contextlib import asynccontextmanager

import pytest
import trio
from click.testing import CliRunner

import gossipfl
from gossipfl.cli.main import gossipfl as command_line
from gossipfl.common.addresses import parse_source_address
from gossipfl.errors import ConfigError
from gossipfl.monitoring.home_assistant.call_rights import NEEDS_LOGIN
from gossipfl.protocol.devices.mqtt import publish
from gossipfl.runtime.mqtt.broker import Broker
from gossipfl.runtime.mqtt.client import Client
from gossipfl.sources.live.drivers import open_driver
from tests.equipment.dryer import write_log
from tests.equipment.mosquitto import (
    MOSQUITTO,
    NO_BROKER,
    free_port,
    make_certificates,
    mosquitto,
    tls,
)
from tests.loopback.computers import until
from tests.loopback.test_calls import PATIENCE_S, QUICK, subscribed

pytestmark = [pytest.mark.long, pytest.mark.skipif(MOSQUITTO is None, reason=NO_BROKER)]

COMMANDS = {
    "alarm": b'{"action": "snooze", "for": "7 d"}',
    "label": b'{"word": "clogged", "since": "2020-01-01T10:00Z", "until": "2020-01-01T11:00Z"}',
    "normal": b"PRESS",
}


@pytest.fixture
def broker(tmp_path):
    """It has no login, and accepts any user name."""
    port = free_port()
    with mosquitto(tmp_path, port, "allow_anonymous true"):
        yield f"127.0.0.1:{port}"


@asynccontextmanager
async def running(folder, broker, **settings):
    if not (folder / "rows.csv").exists():
        write_log(folder / "rows.csv", 600, 600)
    task = {"data": folder / "rows.csv", "anomalies": True, "alarm": ["flow > 11"]}
    node = gossipfl.Node(folder / "state", mqtt=broker, **task, **QUICK, **settings)
    await trio.to_thread.run_sync(node.__enter__)
    try:
        await trio.to_thread.run_sync(node.wait, 1, PATIENCE_S)
        yield node
    finally:
        await trio.to_thread.run_sync(node.__exit__, None, None, None)


async def receive(session, holds):
    """The first JSON message that suits a condition."""
    while not holds(found := json.loads((await session.receive()).payload or b"{}")):
        pass
    return found


def buttons(description):
    entities = description.get("components", {})
    return {key: x["command_topic"] for key, x in entities.items() if "command_topic" in x}


async def command(broker, prefix, name):
    """The state with the answer to a command, which is repeated until the node has subscribed."""
    async with subscribed(broker, f"{prefix}/state") as session:
        while True:
            await session.send(publish(f"{prefix}/{name}", COMMANDS[name]))
            with trio.move_on_after(1):
                return await receive(session, lambda state: state.get("answer"))


async def status_text(folder):
    words = ["status", "--state", str(folder / "state")]
    shown = await trio.to_thread.run_sync(CliRunner().invoke, command_line, words)
    assert shown.exit_code == 0
    return " ".join(shown.output.split())


async def test_buttons_need_a_login_and_go_away_without_one(tmp_path, broker):
    async with subscribed(broker, "homeassistant/device/+/config") as descriptions:
        async with running(tmp_path, broker, mqtt_user="pi"):
            first = await receive(descriptions, lambda found: len({*buttons(found).values()}) > 2)
            prefix = first["state_topic"].removesuffix("/state")
            assert {*buttons(first).values()} == {f"{prefix}/{name}" for name in COMMANDS}
            assert (await command(broker, prefix, "label"))["answer"].startswith("Label 1")
            assert "--mqtt-user" not in await status_text(tmp_path)
        async with running(tmp_path, broker) as node:
            removal = await receive(descriptions, lambda found: found and not buttons(found))
            for key in buttons(first):
                assert removal["components"][key].keys() == {"platform"}
            last = await receive(descriptions, lambda found: found != removal)
            assert last["components"].keys() == first["components"].keys() - buttons(first)
            assert NEEDS_LOGIN in await status_text(tmp_path)
            assert (await trio.to_thread.run_sync(node.status))["problems"] == []


@pytest.mark.parametrize("name", COMMANDS)
async def test_without_a_login_each_command_is_refused(tmp_path, broker, name):
    async with running(tmp_path, broker), subscribed(broker, "gossipfl/+/+/state") as session:
        prefix = (await session.receive()).topic.removesuffix("/state")
        state = await command(broker, prefix, name)
    assert state["answer"] == f"Refused: {NEEDS_LOGIN}"
    assert not state["delivery"].get("snoozes")


def test_a_wrong_name_is_blamed_neither_on_the_authority_nor_on_tls(tmp_path):
    made = make_certificates(tmp_path)
    port = free_port()
    events = []
    ways = {"mqtt": f"127.0.0.1:{port}", "mqtt_authority": made.authority}
    with (
        mosquitto(tmp_path, port, "allow_anonymous true", *tls(made)),
        gossipfl.Node(tmp_path / "state", target="y", on_event=events.append, **ways, **QUICK),
    ):
        until(lambda: any(event["event"] == "mqtt.lost" for event in events))
    lost = next(event for event in events if event["event"] == "mqtt.lost")
    said = f"{lost['reason']} {lost['advice']}"
    assert "give --mqtt the host name that is in the certificate" in said
    assert "authority" not in said
    assert "--mqtt-plain" not in said


@pytest.mark.parametrize("is_one_file", [False, True])
async def test_a_key_with_a_passphrase_is_named_by_gateways_and_sources(tmp_path, is_one_file):
    made = make_certificates(tmp_path)
    locked = tmp_path / "locked.key"
    encrypt = "-in", made.key, "-out", locked, "-aes256", "-passout", "pass:example"
    await trio.run_process(["openssl", "pkey", *encrypt], stdin=subprocess.DEVNULL)
    files = {"certificate": made.certificate, "key": locked}
    if is_one_file:
        locked.write_text(locked.read_text() + made.certificate.read_text())
        files = {"certificate": locked}
    with pytest.raises(ConfigError, match=r"locked\.key is encrypted with a passphrase"):
        Client(Broker(address="localhost", **files), 1024)
    query = "&".join(f"{name}={file}" for name, file in files.items())
    with pytest.raises(ConfigError, match=r"locked\.key is encrypted with a passphrase"):
        open_driver(parse_source_address(f"mqtts://localhost?{query}"))
