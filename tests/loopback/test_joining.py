"""Real nodes whose inviting device is off."""

import signal
import subprocess
import sys
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
import trio

import gossipfl
from gossipfl.api.model import Model
from gossipfl.errors import Unreachable
from gossipfl.node.model_loading import find_model
from tests.equipment.mosquitto import free_port
from tests.loopback.computers import DEADLINE_S, LOCAL, Computer, until

OFFLINE = {"listen": "127.0.0.1:0", "mdns": False}
COLD = {"outdoor": -4, "wind": 1}


@pytest.fixture
def first(tmp_path, monkeypatch):
    """A stopped node, and its invitation."""
    monkeypatch.setenv("HOME", str(tmp_path))
    listen = f"127.0.0.1:{free_port()}"
    with gossipfl.Node(tmp_path / "first", target="setpoint", listen=listen, mdns=False) as node:
        invitation = node.invite()
    return node, invitation


def teach(node, count):
    readings = [{"outdoor": row % 20 - 5, "wind": row % 7} for row in range(count)]
    replies = node.learn([22 - each["outdoor"] / 4 for each in readings], readings=readings)
    assert [reply["rows"] for reply in replies] == [1] * count


def test_a_program_goes_on_and_its_lessons_teach_after_the_admission(tmp_path, first):
    inviter, invitation = first
    events = []
    node = gossipfl.Node(tmp_path / "pi", join=invitation, on_event=events.append, **OFFLINE)
    node.start(wait=False)
    try:
        teach(node, 60)
        assert "inviting device" in node.status()["joining"]
        assert "node.ready" not in [each["event"] for each in events]
        with inviter:
            teach(inviter, 12)
            until(lambda: (node.status()["readings"] or 0) >= 60)
            until(lambda: node.ask(COLD)["value"] == pytest.approx(23, abs=0.3))
    finally:
        node.stop()


def test_start_waits_while_the_node_works_and_stop_ends_that(tmp_path, first):
    events = []
    settings = {"join": first[1], "target": "setpoint", "on_event": events.append, **OFFLINE}
    node = gossipfl.Node(tmp_path / "pi", **settings)
    with ThreadPoolExecutor() as pool:
        starting = pool.submit(node.start)
        try:
            until(lambda: any(each["event"] == "join.awaited" for each in events))
            teach(node, 40)
            node.wait(1, DEADLINE_S)
            until(lambda: node.ask(COLD)["value"] == pytest.approx(23, abs=0.3))
            for own in (node, gossipfl.Node(tmp_path / "pi")):
                assert own.model().ask(COLD)["value"] == pytest.approx(23, abs=0.3)
            assert not starting.done()
        finally:
            node.stop()
        with pytest.raises(Unreachable, match="stopped while it was waiting for the inviting"):
            starting.result(DEADLINE_S)
    stored = Model(find_model(None, tmp_path / "pi"))
    assert stored.ask(COLD)["value"] == pytest.approx(23, abs=0.3)


def test_a_start_that_is_stopped_while_it_loads_returns(tmp_path, monkeypatch):
    loads = threading.Event()

    async def load(*_):
        loads.set()
        await trio.sleep_forever()

    monkeypatch.setattr(gossipfl.Node, "_run_member", load)
    node = gossipfl.Node(tmp_path / "pi", target="setpoint", **OFFLINE)
    with ThreadPoolExecutor() as pool:
        starting = pool.submit(node.start)
        loads.wait(DEADLINE_S)
        node.stop()
        assert starting.result(DEADLINE_S) is node


def test_a_service_without_its_file_works_and_stores_no_key(tmp_path):
    pi = Computer(tmp_path / "pi")
    state = pi.home / ".gossipfl/node"
    as_service = "sh", "-c", 'SYSTEMD_EXEC_PID=$$ exec "$@"', "sh"
    arguments = "node", "--join", str(tmp_path / "missing"), "--target", "setpoint", *LOCAL
    command = [*as_service, sys.executable, "-m", "gossipfl", *arguments]
    for _ in range(2):
        with subprocess.Popen(command, env=pi.variables, stderr=subprocess.PIPE) as process:
            try:
                assert any(b"join.awaited" in line for line in process.stderr)
                teach(gossipfl.Node(state), 3)
                assert "waiting for an invitation" in pi.run("status")
            finally:
                process.terminate()
                process.communicate()
        assert not (state / "device.key").exists()


def test_labels_need_no_admission_and_make_no_key(tmp_path):
    state = tmp_path / "pi"
    node = gossipfl.Node(state, join=tmp_path / "missing", data="python://", **OFFLINE)
    node.start(wait=False)
    try:
        node.label("defrost", since="2025-01-01T10:00Z", until="2025-01-01T11:00Z")
    finally:
        node.stop()
    assert len(node.labels()) == 1
    assert not (state / "device.key").exists()


def test_a_command_becomes_a_member_and_only_then_saves_its_flags(tmp_path, first):
    inviter, invitation = first
    pi = Computer(tmp_path / "pi")
    state = pi.home / ".gossipfl/node"
    with pi.serving("node", "--join", invitation, "--target", "setpoint", "--save") as wait:
        wait("join.awaited")
        node = gossipfl.Node(state)
        teach(node, 20)
        assert not (state / "saved.toml").exists()
        with inviter:
            wait("node.ready")
        assert (state / "saved.toml").exists()
        until(lambda: node.ask(COLD)["value"] == pytest.approx(23, abs=0.3))


@pytest.mark.parametrize(("number", "status"), [(signal.SIGINT, 130), (signal.SIGTERM, -15)])
def test_a_waiting_command_serves_its_page_and_ends_as_one_that_has_not_joined(
    tmp_path, first, number, status
):
    pi = Computer(tmp_path / "pi")
    port = free_port()
    arguments = "node", "--join", first[1], "--target", "setpoint", "--page", str(port), *LOCAL
    with subprocess.Popen(
        [sys.executable, "-m", "gossipfl", *arguments],
        env=pi.variables,
        stderr=subprocess.PIPE,
        text=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler),
    ) as process:
        try:
            assert any("join.awaited" in line for line in process.stderr)
            assert "waiting for the inviting device" in pi.run("status")
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=DEADLINE_S) as page:
                assert page.status == 200
        finally:
            process.send_signal(number)
        assert "node.stopped" in process.stderr.read()
    assert process.returncode == status
