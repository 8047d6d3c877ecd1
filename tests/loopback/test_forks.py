"""A node belongs to the process that has started it, also if its program forks or it fails."""

import multiprocessing
import os
import signal
import socket
import stat
import subprocess
import sys
import threading
import time
from contextlib import contextmanager, suppress
from functools import cached_property
from importlib import import_module
from pathlib import Path

import pytest
import trio

import gossipfl
from gossipfl.common.addresses import parse_source_address
from gossipfl.common.systems import forks, system
from gossipfl.common.systems.forks import postponing_forks, withhold
from gossipfl.errors import DataError, GossipFLError, StateError
from gossipfl.node.device import Device
from gossipfl.runtime.environment import run_inline
from gossipfl.sources.live.drivers import open_driver
from gossipfl.sources.live.listener import Listener
from gossipfl.transports.discovery import Announcement
from gossipfl.transports.interfaces import Interface
from gossipfl.transports.mdns_port import MdnsPort
from tests.equipment.mosquitto import free_port
from tests.simulation.cluster import until

pytestmark = [
    pytest.mark.skipif(sys.platform != "linux", reason="it reads /proc"),
    pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning"),
]
OFFLINE = {"listen": "127.0.0.1:0", "mdns": False}
PATIENCE_S = 120
ROOMS = [{"outdoor": x % 20, "setpoint": 22 - x % 20 / 4} for x in range(60)]
COLD = {"outdoor": 4}
ENDING_CHILD = """
import os, sys, time, gossipfl
from pathlib import Path

reader = Path("reader")
reader.write_text("#!/bin/sh\\necho $$ > pid\\nwhile echo air=1; do sleep 0.1; done\\n")
reader.chmod(0o755)
with gossipfl.Node("node", data="command://./reader", listen="127.0.0.1:0", mdns=False) as node:
    while not (Path("pid").exists() and Path("pid").read_text()):
        time.sleep(0.05)
    node.status()
    stat = Path(f"/proc/{int(Path('pid').read_text())}/stat")
    if not (child := os.fork()):
        sys.exit()
    assert os.waitpid(child, 0)[1] == 0
    node.status()
    assert stat.read_text().split()[2] != "Z"
"""


@pytest.fixture
def state(tmp_path_factory):
    return tmp_path_factory.mktemp("f") / "node"


@contextmanager
def forked(*steps):
    """Gives a child's pid, and a function that returns the result of its next step."""
    context = multiprocessing.get_context("fork")
    ours, theirs = context.Pipe()

    def work():
        theirs.send(None)
        for step in steps:
            theirs.recv()
            try:
                theirs.send(step())
            except GossipFLError as error:
                theirs.send(str(error))
        threading.Event().wait()

    def take_step():
        ours.send(None)
        return ours.recv()

    child = context.Process(target=work)
    child.start()
    try:
        ours.recv()
        yield child.pid, take_step
    finally:
        child.kill()
        child.join()
        ours.close()
        theirs.close()


def listener_of(address):
    return Listener([open_driver(parse_source_address(address), explores=True)])


def all_sockets(pid):
    inodes = set()
    for path in Path(f"/proc/{pid}/fd").iterdir():
        with suppress(FileNotFoundError):  # it was closed meanwhile
            if stat.S_ISSOCK((status := path.stat()).st_mode):
                inodes.add(status.st_ino)
    return inodes


def network_sockets(pid):
    """The inodes of those with a port or a path."""
    tables = [Path("/proc/net", name).read_text() for name in ("tcp", "udp", "unix")]
    tcp, udp, unix = ([x.split() for x in table.splitlines()[1:]] for table in tables)
    named = {int(row[9]) for row in tcp + udp} | {int(row[6]) for row in unix if row[7:]}
    return named & all_sockets(pid)


def locks_of(pid):
    infos = [path.read_text() for path in Path(f"/proc/{pid}/fdinfo").iterdir()]
    inherited = [line for info in infos for line in info.splitlines() if " FLOCK " in line]
    own = [line for line in Path("/proc/locks").read_text().splitlines() if f" {pid} " in line]
    return inherited + own


def test_a_child_teaches_and_asks_while_the_node_defines_its_model(state):
    with gossipfl.Node(state, target="setpoint", **OFFLINE) as node:
        steps = (
            lambda: node.learn(ROOMS),
            node.stop,
            lambda: node.ask(COLD)["value"],
            lambda: node.model().ask(COLD)["value"],
        )
        with forked(*steps) as (_, take_step):
            assert take_step() == [{"rows": 1}] * 60
            take_step()
            node.wait(1, PATIENCE_S)
            assert [take_step(), take_step()] == pytest.approx([21, 21], abs=0.5)


@pytest.mark.parametrize("kind", ["import", "property"])
def test_a_child_inherits_no_lock_of_a_thread_that_loads_something(kind, tmp_path, monkeypatch):
    has_begun = threading.Event()

    def load():
        if not has_begun.is_set():
            has_begun.set()
            time.sleep(0.2)
        return 1

    class Lazy:
        value = cached_property(lambda _: load())

    (tmp_path / f"slow_{kind}.py").write_text("import sys\nvalue = sys.load()")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "load", load, raising=False)
    monkeypatch.setattr(forks, "PATIENCE_S", PATIENCE_S)

    def use():
        return (import_module(f"slow_{kind}") if kind == "import" else Lazy()).value

    def use_in_time():
        signal.signal(signal.SIGALRM, lambda *_: os._exit(1))
        signal.alarm(30)
        return use()

    # Only the threads of the package count.
    thread = threading.Thread(target=trio.run, args=(run_inline, use))
    thread.start()
    has_begun.wait()
    with forked(use_in_time) as (_, take_step):
        assert take_step() == 1
    thread.join()


def test_a_child_starts_no_node_in_its_parents_directory_and_puts_no_readings(state):
    def start_another(folder):
        with gossipfl.Node(folder, target="setpoint", **OFFLINE) as other:
            return other.learn(ROOMS[0])

    node = gossipfl.Node(state, data="python://", target="setpoint", **OFFLINE)
    steps = (
        lambda: node.put(COLD),
        node.start,
        lambda: start_another(state),
        lambda: start_another(state.with_name("other")),
    )
    with node, forked(*steps) as (_, take_step):
        assert take_step().startswith("the readings of a forked child do not reach the node")
        node.stop()
        assert take_step().endswith("start the node after the fork, or stop it before")
        assert take_step().endswith("start the node after the fork, or stop it before")
        assert take_step() == {"rows": 1}
    with forked(lambda: node.start().stop()) as (_, take_step):
        assert take_step() is None


def test_a_child_holds_no_port_connection_or_lock(state):
    others = network_sockets(os.getpid())
    page = free_port()
    web = free_port()
    ports = {"page": f"127.0.0.1:{page}", "listen_web": f"127.0.0.1:{web}"}
    node = gossipfl.Node(state, target="setpoint", **ports, **OFFLINE)
    with node:
        node.learn(ROOMS)
        node.wait(1, PATIENCE_S)
        with socket.create_connection(("127.0.0.1", page)) as browser:
            browser.sendall(b"GET /healthz HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
            assert browser.recv(4) == b"HTTP"
            others.add(os.fstat(browser.fileno()).st_ino)
            assert len(network_sockets(os.getpid()) - others) >= 5
            with forked() as (child, _):
                assert network_sockets(child) == others
                assert locks_of(child) == []
                node.stop()
                assert node.start().ask(COLD)["value"] == pytest.approx(21, abs=0.5)


async def test_a_child_holds_no_port_of_mdns():
    others = network_sockets(os.getpid())
    loopback = Interface(name="lo", index=socket.if_nametoindex("lo"), addresses=("127.0.0.1",))
    port = MdnsPort(loopback, 4, Announcement(port=7411, cluster_tag="ab"))
    try:
        assert network_sockets(os.getpid()) > others
        with forked() as (child, _):
            assert network_sockets(child) == others
    finally:
        await port.close()


@pytest.mark.parametrize("address", ["mqtt://{}", "modbus://{}", "opc.tcp://{}"])
async def test_a_child_holds_no_connection_to_a_source(address):
    if address.startswith("opc"):
        pytest.importorskip("asyncua")
    with socket.create_server(("127.0.0.1", 0)) as server:
        others = network_sockets(os.getpid())
        place = f"127.0.0.1:{server.getsockname()[1]}"
        listener = listener_of(address.format(place))
        async with trio.open_nursery() as nursery:
            nursery.start_soon(listener.run)
            await trio.lowlevel.wait_readable(server)
            with server.accept()[0] as accepted:
                others.add(os.fstat(accepted.fileno()).st_ino)
                await trio.lowlevel.wait_readable(accepted)
                assert len(network_sockets(os.getpid()) - others) == 1
                with forked() as (child, _):
                    assert network_sockets(child) == others
            nursery.cancel_scope.cancel()


@pytest.fixture
def port():
    ours, theirs = os.openpty()
    with open(ours, "rb"), open(theirs, "rb"):
        yield Path(os.ttyname(theirs))


def is_locked(file):
    status = file.stat()
    place = f"{os.major(status.st_dev):02x}:{os.minor(status.st_dev):02x}:{status.st_ino}"
    return place in Path("/proc/locks").read_text().split()


@pytest.mark.parametrize("scheme", ["serial", "modbus"])
async def test_a_child_does_not_hold_the_lock_of_a_serial_port(scheme, port):
    async with trio.open_nursery() as nursery:
        nursery.start_soon(listener_of(f"{scheme}://{port}").run)
        await until(lambda: is_locked(port), within_s=PATIENCE_S)
        with forked() as (child, _):
            assert locks_of(child) == []
        nursery.cancel_scope.cancel()


def test_a_child_does_not_hold_the_lock_for_compiling(tmp_path):
    with (tmp_path / "lock").open("a") as file:
        system.lock_open_file(file)
        with forked() as (child, _):
            assert locks_of(child) == []


def test_a_child_keeps_the_programs_socket_with_the_number_of_a_closed_one():
    with withhold(socket.socket()) as closed:
        number = closed.fileno()
    with socket.create_server(("127.0.0.1", 0)) as own, forked(own.getsockname) as (_, take_step):
        assert own.fileno() == number
        assert take_step() == own.getsockname()


def test_a_fork_waits_for_a_socket_that_another_thread_is_opening(monkeypatch):
    monkeypatch.setattr("gossipfl.common.systems.forks.PATIENCE_S", PATIENCE_S)
    others = network_sockets(os.getpid())
    is_open = threading.Event()
    sockets = []

    def open_slowly():
        with postponing_forks():
            sockets.append(socket.create_server(("127.0.0.1", 0)))
            is_open.set()
            threading.Event().wait(0.2)
            withhold(sockets[0])

    threading.Thread(target=open_slowly).start()
    is_open.wait()
    with forked() as (child, _), sockets[0]:
        assert network_sockets(child) == others


def test_the_end_of_a_child_leaves_the_node_and_its_reading_program_running(state):
    subprocess.run([sys.executable, "-c", ENDING_CHILD], cwd=state.parent, check=True)


def test_neither_a_child_nor_a_stopped_node_answers_from_its_copy(state, monkeypatch):
    monkeypatch.setattr("gossipfl.jobs.calls.published.FRESH_S", 1e9)
    with gossipfl.Node(state, target="setpoint", **OFFLINE) as node:
        node.learn(ROOMS)
        assert node.ask(COLD)["value"] == pytest.approx(21, abs=0.5)
        with forked(lambda: node.ask(COLD)) as (_, take_step):
            node.stop()
            assert "no node runs" in take_step()
    with pytest.raises(StateError, match="no node runs"):
        node.ask(COLD)


def test_an_error_that_ends_the_node_is_logged_and_each_call_names_it(state, monkeypatch, caplog):
    async def refuse(*_):
        raise DataError("the card is worn")

    node = gossipfl.Node(state, target="setpoint", **OFFLINE)
    with monkeypatch.context() as broken:
        broken.setattr(Device, "_replace_agent", refuse)
        node.start()
        with forked(lambda: node.ask(COLD)) as (_, take_step):
            node.learn(ROOMS)
            node.wait(timeout_s=PATIENCE_S)
            assert caplog.messages == ["an error has ended this node: the card is worn"]
            assert take_step() == caplog.messages[0]
    asking = lambda: node.ask(COLD), lambda: node.learn(ROOMS), lambda: node.wait(99)
    for call in (*asking, node.status, node.model, node.invite):
        with pytest.raises(StateError, match="the card is worn"):
            call()
    with pytest.raises(DataError):
        node.stop()
    node.start().stop()
    with pytest.raises(StateError, match="does not run"):
        node.status()


def test_put_names_the_error_that_has_ended_the_node(state, monkeypatch):
    async def fail(*_):
        await trio.to_thread.run_sync(may_fail.wait, abandon_on_cancel=True)
        raise DataError("the card is worn")

    may_fail = threading.Event()
    monkeypatch.setattr(Listener, "run", fail)
    node = gossipfl.Node(state, data="python://", **OFFLINE).start()
    may_fail.set()
    node.wait(timeout_s=PATIENCE_S)
    with pytest.raises(StateError, match="the card is worn"):
        node.put(COLD)
    with pytest.raises(DataError):
        node.stop()
    node.put(COLD)


def test_the_model_is_there_during_a_switch_of_definitions(state, monkeypatch):
    is_switching = threading.Event()
    may_switch = threading.Event()
    prepare = Device._prepare_another_job

    async def prepare_slowly(device):
        await prepare(device)
        if device.job.has_model:
            is_switching.set()
            await trio.to_thread.run_sync(may_switch.wait, abandon_on_cancel=True)

    def lessons(*words):
        return [{"x": ord(word) + x / 99, "word": word} for x in range(40) for word in words]

    monkeypatch.setattr(Device, "_prepare_another_job", prepare_slowly)
    with gossipfl.Node(state, target="word", interval_s=0.05, **OFFLINE) as node:
        node.learn(lessons("a", "b"))
        node.wait(1, PATIENCE_S)
        node.learn(lessons("c"))
        assert is_switching.wait(PATIENCE_S)
        assert node.model().classes[:2] == ("a", "b")
        assert node.model(shared=True).classes == ("a", "b")
        threading.Timer(0.5, may_switch.set).start()
        assert gossipfl.Node(state).model(shared=True).classes == ("a", "b", "c")
