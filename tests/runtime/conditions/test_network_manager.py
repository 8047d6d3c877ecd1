"""NetworkManager is asked over D-Bus; no reply can delay or end a node."""

import contextlib
import shutil
import socket
import subprocess
import threading

import pytest

from gossipfl.runtime.conditions import network_manager
from gossipfl.runtime.conditions.network_manager import read_metered

jeepney = pytest.importorskip("jeepney")
blocking = pytest.importorskip("jeepney.io.blocking")
NAME = "org.freedesktop.NetworkManager"
SIGNAL = jeepney.new_signal(jeepney.DBusAddress("/a", interface="a.b"), "c").serialise(1)


@pytest.fixture
def bus(tmp_path_factory):
    """The address of a real bus that serves only this test."""
    if not shutil.which("dbus-daemon"):
        pytest.skip("needs dbus-daemon")
    address = f"unix:path={tmp_path_factory.mktemp('bus')}/bus"
    command = ["dbus-daemon", "--session", "--nofork", "--print-address", f"--address={address}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as daemon:
        daemon.stdout.readline()
        yield address
        daemon.terminate()


@pytest.mark.parametrize(
    ("value", "expected"),
    [(("u", 1), True), (("u", 3), True), (("u", 4), False), (("u", 0), False), (("s", "1"), None)],
)
def test_the_property_is_read_from_the_system_bus(bus, monkeypatch, value, expected):
    monkeypatch.setenv("DBUS_SYSTEM_BUS_ADDRESS", bus)
    monkeypatch.setattr(network_manager, "TIMEOUT_S", 60)

    def serve():
        while (call := manager.receive(timeout=60)).body != (NAME, "Metered"):
            pass
        manager.send(jeepney.new_method_return(call, "v", (value,)))

    with blocking.open_dbus_connection(bus, auth_timeout=60) as manager:
        manager.send_and_get_reply(jeepney.message_bus.RequestName(NAME))
        thread = threading.Thread(target=serve)
        thread.start()
        assert read_metered() is expected
        thread.join()


def test_without_network_manager_nothing_is_known(bus):
    assert read_metered(bus) is None


@pytest.mark.parametrize(
    "replies",
    [b"", b"l" + b"\xff" * 100, b"x" * 100, SIGNAL * 10_000],
    ids=["silence", "endless", "nonsense", "signals"],
)
def test_a_broken_bus_is_ignored(tmp_path, monkeypatch, replies):
    monkeypatch.setattr(network_manager, "TIMEOUT_S", 0.2)

    def serve():
        # The client closes the connection when it has read enough.
        with (
            contextlib.suppress(OSError),
            listening.accept()[0] as stream,
            stream.makefile("rb") as lines,
        ):
            lines.readline()
            stream.sendall(b"OK 0123456789abcdef\r\n")
            lines.readline()
            stream.sendall(replies)
            lines.read()

    with socket.socket(socket.AF_UNIX) as listening:
        listening.bind(str(tmp_path / "bus"))
        listening.listen()
        thread = threading.Thread(target=serve)
        thread.start()
        assert read_metered(f"unix:path={tmp_path}/bus") is None
        thread.join()


def test_without_a_bus_nothing_is_known(tmp_path):
    assert read_metered(f"unix:path={tmp_path}/bus") is None
    assert read_metered("tcp:host=localhost") is None
