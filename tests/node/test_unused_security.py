"""A setting for security takes effect, or the owner is told that it has none."""

import subprocess
import sys

import pytest
import trio
import trio.testing

import gossipfl
from gossipfl.common.addresses import parse_source_address
from gossipfl.config import NodeConfig, build_config
from gossipfl.errors import ConfigError
from gossipfl.microcontrollers.gateway.settings import GatewayConfig
from gossipfl.monitoring.home_assistant.publisher import HomeAssistant, make_broker
from gossipfl.node.unused_security import find_unused, find_unused_of_broker
from gossipfl.runtime.mqtt.client import Client
from gossipfl.sources.live import unused_security
from gossipfl.sources.live.listener import Listener
from gossipfl.sources.windows.live import StreamSource
from gossipfl.transports.address import parse_address
from tests.equipment.mosquitto import (
    NO_BROKER,
    TOOLS,
    free_port,
    make_certificates,
    mosquitto,
    tls,
)
from tests.sources.windows.signals import SOUND

AUTHORITY = {"mqtt_authority": "ca.pem"}
WEB = {"web_authority": "ca.pem"}


@pytest.mark.skipif(not all(TOOLS), reason=NO_BROKER)
@pytest.mark.parametrize("plain", [None, True])
async def test_an_authority_means_tls_on_this_device_unless_plain_is_asked_for(tmp_path, plain):
    made = make_certificates(tmp_path)
    port = free_port()
    config = NodeConfig(mqtt=f"localhost:{port}", mqtt_authority=made.authority, mqtt_plain=plain)
    with mosquitto(tmp_path, port, "allow_anonymous true", *(() if plain else tls(made))):
        session = await Client(make_broker(config), 1024).open(None)
        async with session.stream:
            assert isinstance(session.stream, trio.SSLStream) == (not plain)


@pytest.mark.parametrize(
    ("address", "advice"),
    [
        ("mqtts://localhost:8884", "write --mqtt localhost:8884 --no-mqtt-plain"),
        ("mqtt://[::1]/", "write --mqtt [::1] --mqtt-plain"),
        (
            "pi:secret@hall",
            "hall --no-mqtt-plain --mqtt-user USER --mqtt-password-file FILE",
        ),
        ("mqtts://hall?authority=ca.pem", "--mqtt hall --no-mqtt-plain --mqtt-authority FILE"),
        ("mqtts://pi:123/secret@hall", "log in with --mqtt-user and --mqtt-password-file"),
        ("tcp://hall:1883", "log in with --mqtt-user and --mqtt-password-file"),
    ],
)
def test_a_broker_in_the_form_of_data_is_refused_with_the_right_form(address, advice):
    for start in lambda: HomeAssistant(NodeConfig(mqtt=address)), GatewayConfig(mqtt=address).wires:
        with pytest.raises(ConfigError, match="--mqtt takes HOST or HOST:PORT") as caught:
            start()
        assert str(caught.value).endswith(advice)
        assert "secret" not in str(caught.value)


def test_no_address_with_a_scheme_is_taken_for_one_of_ipv6():
    with pytest.raises(ConfigError, match="no scheme and no path: write HOST:PORT"):
        parse_address("http://127.0.0.1:7480")


@pytest.mark.parametrize(
    ("settings", "start"),
    [
        (AUTHORITY | {"mqtt": "hall", "mqtt_plain": True}, "--mqtt-authority has no effect with"),
        (AUTHORITY | {"mqtt_user": "pi"}, "--mqtt-user and --mqtt-authority have no effect"),
        (
            {"data": "mqtt://hall", "mqtt_password_file": "p"},
            "--mqtt-password-file has no effect without --mqtt. An address of --data has its own",
        ),
        ({"data": "mqtt://hall", "mqtt_plain": False}, "turning --mqtt-plain off has no effect"),
        (
            AUTHORITY | {"data": "mqtt://hall", "mqtt": "hall:8883"},
            "--mqtt-authority has no effect on mqtt://hall",
        ),
        ({"page_password_file": "p"}, "--page-password-file has no effect without --page"),
        (WEB | {"data": "https://cam/a"}, "--web-authority has no effect on https://cam: add"),
        (
            WEB | {"peer": ["ws://seed/mesh"]},
            "--web-authority has no effect on ws://, which",
        ),
        (
            WEB | {"alarm_url": ["ntfys://host/secret"]},
            "--web-authority has no effect on ntfys",
        ),
        (WEB | {"alarm_receiver": ["a=http://b/secret"]}, "--web-authority has no effect on http:"),
    ],
)
def test_a_setting_without_an_effect_is_named(settings, start):
    (sentence,) = find_unused(build_config(settings, "the test"))
    assert sentence.startswith(start)
    assert "secret" not in sentence


def test_settings_that_take_effect_cause_no_warning():
    settings = {
        "data": ["mqtts://hall?authority=ca.pem", "mqtt://hall2", "https://cam/a?authority=c"],
        "mqtt": "hall",
        "mqtt_user": "pi",
        "page": 7480,
        "page_password_file": "p",
        "peer": ["wss://seed/mesh", "attic:7411"],
        "alarm_url": ["https://host/a"],
    }
    assert find_unused(build_config(settings | AUTHORITY | WEB, "the test")) == []


def test_a_gateway_names_certificates_without_an_effect(tmp_path):
    plain = GatewayConfig(mqtt="hall", mqtt_plain=True, mqtt_certificate=tmp_path)
    assert find_unused_of_broker(plain) == [
        "--mqtt-certificate has no effect with --mqtt-plain, which turns TLS off"
    ]
    keyed = GatewayConfig(mqtt="hall", mqtt_key=tmp_path)
    assert find_unused_of_broker(keyed) == ["--mqtt-key has no effect without --mqtt-certificate"]


@pytest.mark.parametrize(
    ("address", "start"),
    [
        ("homeassistant://hall?token_file=a&password_file=b", "password_file has no effect"),
        ("mqtt://pi:secret@hall?password_file=a", "the password in the address has no effect"),
        ("serial:///dev/ttyUSB0?password=secret", "serial:// has no login"),
        ("rtsp://cam/a?authority=ca.pem", "authority has no effect, because ffmpeg"),
        ("rtsps://cam/a?verify=no&fingerprint=00", "fingerprint has no effect, because ffmpeg"),
        ("rtsp://cam/a?password_file=a", "a password or token has no effect without a user"),
        ("https://cam/a?authority=a&fingerprint=00", "authority has no effect beside fingerprint"),
        ("https://cam/a?certificate=a", "certificate has no effect"),
        ("rtsp://pi@cam/a?password_file=a", ""),
        ("https://cam/a?token_file=a&authority=b", ""),
    ],
)
def test_an_option_of_an_address_without_an_effect_is_named(address, start):
    sentences = [*unused_security.find_unused(parse_source_address(address))]
    assert [each[: len(start)] for each in sentences] == ([start] if start else [])


async def test_a_source_warns_before_it_connects():
    address = f"mqtt://pi:secret@127.0.0.1:{free_port()}?password_file=missing"
    listener = Listener([parse_source_address(address)])
    async with trio.open_nursery() as nursery:
        nursery.start_soon(listener.run)
        await trio.testing.wait_all_tasks_blocked()
        nursery.cancel_scope.cancel()
    assert listener.feeds[0].warnings[0].startswith("the password in the address has no effect")


def test_the_stream_of_a_fast_signal_warns_too(tmp_path):
    address = parse_source_address("serial:///dev/ttyUSB0?password=secret")
    source = StreamSource(NodeConfig(state=tmp_path / "state"), SOUND, address, "")
    (warning,) = source.warnings
    assert warning.endswith("serial:// has no login, so a user or a password has no effect")


def test_python_warns_with_its_keywords(tmp_path):
    with pytest.warns(UserWarning, match="^page_password_file has no effect without page$"):
        gossipfl.Node(tmp_path, target="y", page_password_file=tmp_path / "password")


@pytest.mark.long
@pytest.mark.parametrize(
    "command",
    [
        "node --page-password-file p --listen 127.0.0.1:0 --data missing.csv",
        "seed --page-password-file p --listen 127.0.0.1:0",
        "gateway run --mqtt-authority ca.pem",
    ],
)
def test_commands_warn_before_they_start(tmp_path, command):
    """Each then ends, because it lacks a cluster or devices."""
    words = [sys.executable, "-m", "gossipfl", *command.split(), "--no-mdns", "--state", "state"]
    ended = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "has no effect without --" in ended.stderr.splitlines()[0]


def test_a_plain_connection_to_the_port_of_tls_is_reported(tmp_path):
    (tmp_path / "p").write_text("secret")
    config = NodeConfig(mqtt="localhost:8883", mqtt_user="pi", mqtt_password_file=tmp_path / "p")
    (sentence,) = find_unused(config)
    assert "without it, so its password is not encrypted. Add --no-mqtt-plain" in sentence
    assert make_broker(config).plain
    for settings in {"mqtt_plain": True}, {"mqtt_plain": False}, AUTHORITY:
        assert find_unused(build_config({"mqtt": "localhost:8883"} | settings, "the test")) == []
    (sentence,) = unused_security.find_unused(parse_source_address("mqtt://hall:8883"))
    assert sentence.endswith("mqtt:// encrypts nothing; mqtts:// does")


def test_a_password_in_the_environment_that_no_connection_uses_is_reported(monkeypatch):
    monkeypatch.setenv("GOSSIPFL_MQTT_PASSWORD", "secret")
    (sentence,) = find_unused(NodeConfig(mqtt="localhost"))
    assert sentence.startswith("GOSSIPFL_MQTT_PASSWORD has no effect on --mqtt")
    assert find_unused(build_config({"mqtt": "hall", "data": "mqtt://hall"}, "the test")) == []


def test_the_advice_on_an_address_keeps_an_authority_in_effect(tmp_path):
    config = NodeConfig(mqtt="mqtt://localhost", mqtt_authority=tmp_path / "ca.pem")
    with pytest.raises(ConfigError, match=r"write --mqtt localhost --no-mqtt-plain$"):
        make_broker(config).endpoint()
