"""Three nodes, as Prometheus and Home Assistant see them."""

import json
import os
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any, Final

import pytest
import trio

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.lab.swarm.swarm import Swarm, from_files
from gossipfl.monitoring.home_assistant.publisher import client_id
from gossipfl.protocol.devices.mqtt import Published, publish
from gossipfl.runtime.mqtt.broker import Broker
from gossipfl.runtime.mqtt.client import Client
from gossipfl.runtime.state.home import Home
from gossipfl.topologies.complete import Complete
from tests.equipment.mosquitto import MOSQUITTO, NO_BROKER, free_port, mosquitto
from tests.fleet.prometheus.server import needs_prometheus, scraping

PATIENCE_S: Final = 120.0
FAST: Final = ("--interval-s", "0.1", "--settle-s", "0.2", "--folder-interval-s", "0.5")
MANIFEST: Final = Manifest(
    cluster="home",
    schema=Schema(columns=("temperature", "light"), target="room", classes=("01", "02")),
    layers=(),
)


@pytest.fixture
def swarm() -> Iterator[Swarm]:
    """A cluster whose model is right as soon as it has learnt: bright rooms are 02."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as path:  # sockets need a short one
        directory = Path(path)
        files = [directory / f"readings-{number}.csv" for number in range(3)]
        for number, file in enumerate(files):
            rows = [
                f"{20 + number + row % 5},{row % 2 * 100 + row % 7},0{1 + row % 2}"
                for row in range(100)
            ]
            file.write_text("\n".join(["temperature,light,room", *rows]) + "\n")
        swarm = Swarm(directory, MANIFEST, from_files(files))
        swarm.link_by_topology(Complete())
        yield swarm


async def kill(process: trio.Process) -> None:
    """trio's default warns if a process takes 5 s to end, and a warning fails a test."""
    process.kill()


@needs_prometheus
async def test_prometheus_reads_all_devices_at_one_address(swarm: Swarm, tmp_path: Path) -> None:
    port = free_port()
    command = [sys.executable, "-m", "gossipfl", "watch", "--no-mdns", "--preset", "local"]
    command += ["--cluster", str(swarm.directory / "cluster"), "--page", f"127.0.0.1:{port}"]
    command += ["--state", str(swarm.directory / "watch")]
    async with swarm.running(*FAST), trio.open_nursery() as nursery:
        for member in swarm.members:
            command += ["--peer", (await member.ask("status"))["address"]]
        run = partial(trio.run_process, command, stdout=subprocess.DEVNULL, deliver_cancel=kill)
        nursery.start_soon(partial(run, env={**os.environ, "HOME": str(tmp_path)}))
        async with scraping(tmp_path, port) as prometheus:
            await prometheus.wait_for("count(gossipfl_validation_accuracy_ratio) == 3")
            found = await prometheus.query("gossipfl_rounds_total > 0")
            assert {each["metric"]["node"] for each in found} == {"node-0", "node-1", "node-2"}
            assert {each["metric"]["cluster"] for each in found} == {"home"}
        nursery.cancel_scope.cancel()


CORE: Final = Path(__file__).parents[2] / ".venv-home-assistant"


@pytest.mark.skipif(
    not (CORE / "installed").exists(), reason="scripts/lab/home-assistant installs it"
)
async def test_a_real_home_assistant_shows_all_nodes(swarm: Swarm, tmp_path: Path) -> None:
    port = free_port()
    command = [CORE / "bin/python", Path(__file__).with_name("home_assistant_core.py")]
    alarms = "--alarm", "02 for 0 s", "--alarm", "light < 0"
    options = *FAST, "--mqtt", f"127.0.0.1:{port}"
    former, changed = "binary_sensor.node_0_alarm_light_0", "binary_sensor.node_0_alarm_light_5"
    learnt = {
        "sensor.node_0_predicted_room": "02",
        "binary_sensor.node_0_alarm_02": "on",
        former: "off",
        "binary_sensor.node_1_problem": "off",
        "sensor.node_2_neighbours": "2",
    }

    async with trio.open_nursery() as nursery:
        with mosquitto(tmp_path, port, "allow_anonymous true"):
            async with swarm.running(*options, *alarms):
                start = partial(
                    trio.run_process, [*command, tmp_path, str(port)], stdout=subprocess.PIPE
                )
                core = await nursery.start(start)
                # In one wait, because they arrive in any order, and also together.
                await until(core, lambda found: found.items() >= learnt.items())
                process = swarm.members[0].process
                assert process is not None
                process.kill()
                await until(
                    core, lambda found: found["sensor.node_0_predicted_room"] == "unavailable"
                )
                await swarm.members[0].stop()
                await swarm.start(swarm.members[0], *options, "--alarm", "light < -5")
                await until(core, lambda found: found.get(changed) == "off" and former not in found)
        nursery.cancel_scope.cancel()
    await core.stdout.aclose()


async def until(core: trio.Process, holds: Callable[[dict[str, str]], bool]) -> dict[str, str]:
    """The states of Home Assistant as soon as they suit a condition."""
    assert core.stdout is not None
    rest = b""
    with trio.fail_after(PATIENCE_S):
        async for part in core.stdout:
            *lines, rest = (rest + part).split(b"\n")
            for line in lines:
                states: dict[str, str] = json.loads(line)
                if holds(states):
                    return states
    raise AssertionError("Home Assistant has ended")


class Listener:
    """The newest message of each topic, as Home Assistant gets them."""

    def __init__(self) -> None:
        self.found: dict[str, str] = {}
        self.counts = Counter[tuple[str, str]]()
        self._arrived = trio.Event()

    def take(self, message: Published) -> None:
        self.found[message.topic] = message.payload.decode()
        self.counts[message.topic, self.found[message.topic]] += 1
        self._arrived.set()
        self._arrived = trio.Event()

    async def until(self, topic: str, holds: Callable[[Any], bool]) -> None:
        """Waits for a message that suits a condition."""
        with trio.fail_after(PATIENCE_S):
            while not (topic in self.found and holds(self.found[topic])):
                await self._arrived.wait()


@pytest.mark.skipif(MOSQUITTO is None, reason=NO_BROKER)
async def test_home_assistant_gets_the_prediction_for_the_newest_row(
    swarm: Swarm, tmp_path: Path
) -> None:
    port, listener = free_port(), Listener()
    topic = "gossipfl/home/node-0"

    def is_back(times: int, text: str) -> bool:
        """The newest message would not show an "offline" that arrives together with "online"."""
        return text == "online" and listener.counts[f"{topic}/alive", "offline"] >= times

    with mosquitto(tmp_path, port, "allow_anonymous true"):
        client = Client(Broker(address=f"127.0.0.1:{port}", plain=True), 65_536)
        async with (
            swarm.running(*FAST, "--mqtt", f"127.0.0.1:{port}"),
            trio.open_nursery() as nursery,
        ):
            session = await client.open("#")
            nursery.start_soon(session.run, listener.take)
            await listener.until(f"{topic}/alive", lambda text: text == "online")
            # The last row of the file is a bright one.
            await listener.until(f"{topic}/state", lambda text: '"prediction": "02"' in text)
            discovery = "homeassistant/device/gossipfl_home_node-0/config"
            await listener.until(discovery, bool)  # retained messages come in any order
            assert json.loads(listener.found[discovery])["device"]["name"] == "node-0"

            with (swarm.directory / "readings-0.csv").open("a") as file:
                file.write("21,3,\n")
            await listener.until(f"{topic}/state", lambda text: '"prediction": "01"' in text)

            # Home Assistant has started again, and needs everything.
            del listener.found[discovery], listener.found[f"{topic}/state"]
            await session.post(publish("homeassistant/status", b"online"))
            await listener.until(discovery, bool)
            await listener.until(f"{topic}/state", bool)

            # The broker publishes the will of a former session, which a new one with the same id
            # ends. The node is still there.
            await session.post(publish(f"{topic}/alive", b"offline", retain=True))
            await listener.until(f"{topic}/alive", partial(is_back, 1))
            client.client_id = client_id(Home(swarm.members[0].home).device_key().public)
            former = await client.open("none")
            await listener.until(f"{topic}/alive", partial(is_back, 2))
            await former.stream.aclose()

            process = swarm.members[0].process
            assert process is not None
            process.kill()
            await listener.until(f"{topic}/alive", lambda text: text == "offline")
            nursery.cancel_scope.cancel()
