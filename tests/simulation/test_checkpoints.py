"""A start is interrupted at each of its checkpoints. Afterwards the node offers all it should.

The status socket and the page are real. Threads run in the event loop, so that the order is fixed.
"""

import json
from collections.abc import Awaitable, Callable
from itertools import count

import pytest
import trio
import trio.testing
from attrs import evolve

from gossipfl.jobs import defined
from gossipfl.jobs.job import Job
from gossipfl.monitoring.page.guards import TOKEN_HEADER
from gossipfl.node import listeners
from gossipfl.node.device import Device
from gossipfl.operator.viewer.fleet_history import History
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.protocol.devices.mqtt import publish
from gossipfl.runtime import status_socket
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.state.home import is_locked
from gossipfl.runtime.status_socket import ask
from gossipfl.sources.program.inbox import with_inbox
from tests.equipment.mosquitto import free_port
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S, Drafted, Machine, manifest_of
from tests.simulation.test_home_assistant import Broker

pytestmark = pytest.mark.long

FIRST, SECOND = manifest_of("x", "y"), manifest_of("x", "y", "z")
ROW = {"x": 1.0, "y": 0.5, "z": 0.0}
TOPIC = f"gossipfl/{FIRST.cluster}/pi"
# A viewer's start has ended by then, although its first link can need time.
VIEWER_CHECKPOINTS = 30


async def _in_the_loop(function, *args, **_):
    await trio.lowlevel.checkpoint_if_cancelled()
    try:
        return function(*args)
    finally:
        await trio.lowlevel.cancel_shielded_checkpoint()


@pytest.fixture
def cluster(tmp_path_factory, monkeypatch) -> Drafted:
    cluster = Drafted(tmp_path_factory.mktemp("n"), monkeypatch)
    monkeypatch.setattr(listeners, "start_status", status_socket.start_status)
    monkeypatch.setattr(trio.to_thread, "run_sync", _in_the_loop)
    monkeypatch.setattr(status_socket, "_fallbacks", lambda *_, **__: iter(()))
    monkeypatch.setattr(defined, "PASS_ON_S", 0.0)
    return cluster


@pytest.fixture
def broker(monkeypatch, nursery) -> Broker:
    broker = Broker()

    async def connect(*_):
        broker.client, far = trio.testing.memory_stream_pair()
        nursery.start_soon(broker.serve, far)
        return broker.client

    monkeypatch.setattr(trio, "open_tcp_stream", connect)
    return broker


async def pass_checkpoints(number: int) -> None:
    """In each of these turns of the event loop, each other task passes at most one checkpoint."""
    for _ in range(number):
        await trio.lowlevel.checkpoint()


def is_idle() -> bool:
    return not trio.lowlevel.current_statistics().tasks_runnable


async def request(machine: Machine, line: str, document: object = None) -> tuple[int, bytes]:
    """The status and the body of the page's answer."""
    body = b"" if document is None else json.dumps(document).encode()
    token = machine.device.listeners._page._server.token
    head = (
        f"{line} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{TOKEN_HEADER}: {token}\r\n"
        f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n"
    )
    host, _, port = machine.config.page.partition(":")
    with trio.socket.socket() as socket:
        await socket.connect((host, int(port)))
        stream = trio.SocketStream(socket)
        await stream.send_all(head.encode() + body)
        await stream.send_eof()
        answer = b"".join([part async for part in stream])
    return int(answer.split()[1]), answer.partition(b"\r\n\r\n")[2]


def send(broker: Broker, topic: str, text: str) -> None:
    """Past the broker's end of the stream, which its own task can be using."""
    broker.client.receive_stream.put_data(publish(f"{TOPIC}/{topic}", text.encode()))


async def open_pi(cluster: Drafted) -> Machine:
    """A stopped node with a sensor, a recording, a model, an alarm, a page and MQTT."""
    outlets = {"page": f"127.0.0.1:{free_port()}", "mqtt": "localhost", "mqtt_user": "pi"}
    pi = cluster.admit("pi", data="python://", row_s=1.0, **outlets)
    data, pi_inbox = with_inbox(pi.config.data)
    pi.config = evolve(pi.config, data=data, interval_s=30.0)
    cluster.inbox = pi_inbox  # its driver finds it only while something refers to it
    cluster.start(pi)
    for row in range(60):
        side = "left" if row % 2 else "right"
        pi_inbox.put({"x": row % 2 + row / 100, "y": row % 7, "z": row % 3, "side": side}, {})
        await trio.sleep(1)
    await pi.device.take_definition(cluster.sign(1, FIRST))
    await until(lambda: pi.agent.context.job.has_model and pi.agent.model.rounds, within_s=100)
    await cluster.stop(pi)
    return pi


async def try_all_of_seed(seed: Machine, _: Broker) -> None:
    assert (await ask(seed.home.status_socket, "status"))["name"] == seed.name
    assert (await ask(seed.home.status_socket, "addresses"))["addresses"] == [seed.config.listen]
    assert (await request(seed, "GET /"))[0] == 200


async def try_all_of_node(pi: Machine, broker: Broker) -> None:
    await try_all_of_seed(pi, broker)
    socket = pi.home.status_socket
    assert "average" in await ask(socket, "model")
    times = {"since_s": NOW_S + 10, "until_s": NOW_S + 20}
    assert "error" not in await ask(socket, "label", word="dusty", **times)
    (label,) = json.loads((await request(pi, "GET /labels?name=pi"))[1])
    assert (await request(pi, f"POST /withdraw?name=pi&number={label['number']}"))[0] == 200
    call = await ask(socket, "call", name="predict", body=json.dumps({"readings": ROW}))
    assert call["reply"]["class"] in FIRST.schema.classes
    assert (await request(pi, "POST /predict", {"readings": ROW}))[0] == 200

    await until(lambda: pi.found("mqtt.connected"), within_s=10)
    broker.messages.clear()
    snoozes = len(pi.found("alarm.snoozed"))
    send(broker, "predict", json.dumps({"readings": ROW}))
    send(broker, "alarm", "snooze")
    await until(lambda: broker.sent_to("/predict/reply"), within_s=10)
    await until(lambda: len(pi.found("alarm.snoozed")) > snoozes, within_s=10)


async def open_seed(cluster: Drafted) -> Machine:
    seed = cluster.admit("seed", role="seed", page=f"127.0.0.1:{free_port()}")
    cluster.start(seed)
    await seed.device.take_definition(cluster.sign(1, FIRST))
    await until(lambda: seed.agent.context.job.has_model, within_s=100)
    await cluster.stop(seed)
    return seed


ROLES = pytest.mark.parametrize(
    ("open_device", "try_all"), [(open_pi, try_all_of_node), (open_seed, try_all_of_seed)]
)


def start(cluster: Drafted, machine: Machine) -> None:
    machine.events.clear()
    cluster.start(machine)


async def at_each_checkpoint(interrupt: Callable[[int], Awaitable[bool]]) -> None:
    """interrupt: returns whether it came too late."""
    for number in count():
        if await interrupt(number):
            break
    assert number > 10


async def test_loading_can_end_at_each_checkpoint(autojump_clock, cluster, broker, monkeypatch):
    async def end_loading(number: int) -> bool:
        loaded = trio.Event()
        monkeypatch.setattr(Device, "_compile", lambda _: loaded.wait())
        start(cluster, pi)
        await pass_checkpoints(number - 1)
        is_late = pi.home.status_socket.exists() and is_idle()
        loaded.set()
        await until(lambda: pi.found("node.ready"), within_s=30)
        await try_all_of_node(pi, broker)
        await cluster.stop(pi)
        return is_late

    async with cluster.open():
        pi = await open_pi(cluster)
        await at_each_checkpoint(end_loading)


@ROLES
async def test_a_definition_can_arrive_at_each_checkpoint(
    autojump_clock, cluster, broker, open_device, try_all
):
    async def define(number: int) -> bool:
        manifest = FIRST if number % 2 else SECOND
        start(cluster, machine)
        await pass_checkpoints(number)
        is_late = bool(machine.found("node.ready"))
        await machine.device.take_definition(cluster.sign(2 + number, manifest))
        await until(lambda: machine.found("node.ready") and machine.job_of(manifest), within_s=30)
        await trio.sleep(0.1)
        await try_all(machine, broker)
        await cluster.stop(machine)
        return is_late

    async with cluster.open():
        machine = await open_device(cluster)
        await at_each_checkpoint(define)


@ROLES
async def test_a_stop_at_each_checkpoint_leaves_nothing_open_and_loses_nothing(
    autojump_clock, cluster, broker, open_device, try_all
):
    async def stop(number: int) -> bool:
        rounds = machine.agent.model.rounds
        start(cluster, machine)
        await pass_checkpoints(number)
        is_late = bool(machine.found("node.ready"))
        await cluster.stop(machine)
        assert not is_locked(machine.home.path)
        assert not machine.home.status_socket.exists()
        start(cluster, machine)
        await until(lambda: machine.found("node.ready"), within_s=30)
        assert machine.agent.model.rounds >= rounds
        await try_all(machine, broker)
        await cluster.stop(machine)
        return is_late

    async with cluster.open():
        machine = await open_device(cluster)
        await at_each_checkpoint(stop)


async def test_a_viewer_can_stop_at_each_checkpoint(autojump_clock, cluster):
    async def watch(checkpoints: int | None) -> bool:
        """Returns whether it was linked at its end."""
        device = Device(config, run_blocking=run_inline, opener=lambda _, found, *__: Job(found))
        viewer = Viewer(device.make_context(), History(device.home.events))
        async with trio.open_nursery() as nursery:
            nursery.start_soon(device.live, viewer)
            if checkpoints is None:
                await until(lambda: len(viewer.links.mesh), within_s=30)
                fleet = await ask(device.home.status_socket, "fleet")
                assert [each["name"] for each in fleet["devices"]] == ["pi"]
            await pass_checkpoints(checkpoints or 0)
            is_linked = bool(viewer.links.mesh)
            nursery.cancel_scope.cancel()
        assert not device.home.status_socket.exists()
        return is_linked

    async def stop(number: int) -> bool:
        is_late = await watch(number) or number >= VIEWER_CHECKPOINTS
        await watch(None)
        return is_late

    cluster.admit("pi", "x", "y")
    config = cluster.admit("laptop", role="viewer").config
    async with cluster.open():
        await at_each_checkpoint(stop)
