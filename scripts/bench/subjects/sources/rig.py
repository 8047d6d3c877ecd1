"""A broker, a publisher and node processes on loopback, for all parts of this benchmark."""

import json
import os
import shutil
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from typing import Any, Final

import numpy as np
import trio
from attrs import frozen

from gossipfl.cluster.draft import Draft
from gossipfl.errors import StateError
from gossipfl.lab.swarm.member import Member
from gossipfl.operator.directory import PEER, Operator
from gossipfl.protocol.devices.mqtt import connect, publish
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.memory_folder import LINK, remove_folder
from gossipfl.runtime.state.moving import take_admission
from gossipfl.sources.live.recording import LATEST, RECORDING
from gossipfl.sources.live.rows import time_text
from scripts.bench.common.figures import SMOKE, need, progress
from tests.equipment.mosquitto import free_port, mosquitto

HOST: Final = "127.0.0.1"
MACHINE: Final = "room2"
OPEN: Final = "allow_anonymous true"
# The first start compiles the kernels.
PATIENCE_S: Final = 180.0
ASK_S: Final = 0.05
HISTORY_ROWS: Final = 600
Status = dict[str, Any]


@frozen
class Rig:
    """folder: is also the home directory of all commands.  port: of the broker."""

    folder: Path
    port: int

    @property
    def address(self) -> str:
        return f"mqtt://{HOST}:{self.port}"

    async def command(self, *arguments: str | Path) -> str:
        """Runs gossipfl to its end, and returns its output."""
        done = await trio.run_process(
            [sys.executable, "-m", "gossipfl", *arguments],
            capture_stdout=True,
            capture_stderr=True,
            check=False,
            cwd=self.folder,
            env=os.environ | {"HOME": str(self.folder)},
        )
        if done.returncode:
            raise RuntimeError(f"gossipfl {arguments[0]}: {done.stderr.decode()}")
        return done.stdout.decode()

    def node(self, name: str, *flags: str | Path, within: Path | None = None) -> Member:
        """A node that is ready to start.  within: the folder of its state directory."""
        home = (within or self.folder) / name
        home.mkdir(mode=0o700, exist_ok=True)
        place = "--state", home, "--no-mdns", "--listen", f"{HOST}:0"
        return Member(name, home, [*map(str, place + flags)], variables={"HOME": str(self.folder)})


@contextmanager
def open_rig(*, with_broker: bool = True) -> Iterator[Rig]:
    need("mosquitto")
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as name:
        rig = Rig(Path(name), free_port())
        if with_broker:
            with mosquitto(rig.folder, rig.port, OPEN):
                yield rig
        else:
            yield rig
    progress(f"load of the last minute: {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores")


@asynccontextmanager
async def running(*nodes: Member, enter: Sequence[str] = ()) -> AsyncIterator[None]:
    """enter: is put before the command of each node."""
    try:
        for node in nodes:
            await node.start([*enter])
        yield
    finally:
        with trio.CancelScope(shield=True):
            for node in nodes:
                await cut_power(node)


async def cut_power(node: Member) -> None:
    """Kills the node, and deletes all that it has in memory."""
    await node.kill()
    for link in (LINK, LATEST):
        remove_folder(node.home, link)


async def until(
    node: Member, is_reached: Callable[[Status], object], every_s: float = ASK_S
) -> Status:
    """The first status that meets the condition. Raises NodeDied or TooSlowError."""
    with trio.fail_after(PATIENCE_S):
        while True:
            with suppress(StateError):  # it starts, or changes its model
                if is_reached(status := await node.ask("status")):
                    return status
            if node.process is None or node.process.poll() is not None:
                raise node.died()
            await trio.sleep(every_s)


def is_connected(status: Status) -> bool:
    return all(each["connected"] for each in status["sources"])


def readings_of(status: Status) -> int:
    """Values that the node has taken from messages since its start."""
    return sum(each["readings"] for each in status["sources"])


@asynccontextmanager
async def publisher(port: int) -> AsyncIterator[trio.SocketStream]:
    """A session with the broker, which takes the packets of `message`."""
    async with await trio.open_tcp_stream(HOST, port) as stream:
        await stream.send_all(connect("", 0, None, None))
        await stream.receive_some()
        yield stream


def message(topic: str, values: object, *, retain: bool = False) -> bytes:
    return publish(topic, json.dumps(values).encode(), retain=retain)


def values_at(time_s: float, columns: int, rng: np.random.Generator) -> list[float]:
    """Levels between 1 and 7 that swing within an hour or so, with noise."""
    swing = 2 * np.sin(time_s / (500 + 37 * np.arange(columns)))
    return np.round(4 + swing + rng.normal(0, 0.1, columns), 2).tolist()


async def keep_publishing(
    port: int, names: Sequence[str], every_s: float, clock: Callable[[], float] = time.time
) -> None:
    """Each sensor of the machine has a topic, and the sensors take turns."""
    rng = np.random.default_rng(0)
    async with publisher(port) as stream:
        while True:
            for name, value in zip(names, values_at(clock(), len(names), rng), strict=True):
                await stream.send_all(message(f"{MACHINE}/{name}", value))
                await trio.sleep(every_s / len(names))


def line_at(time_s: float, columns: int, rng: np.random.Generator) -> str:
    return ",".join([time_text(time_s), *map(str, values_at(time_s, columns, rng))]) + "\n"


def write_history(rig: Rig, names: Sequence[str]) -> Path:
    """A file with a row for each of the last minutes."""
    rng = np.random.default_rng(1)
    now_s = time.time() // 60 * 60
    path = rig.folder / "history.csv"
    times = [now_s - 60 * each for each in range(HISTORY_ROWS, 0, -1)]
    lines = [line_at(each, len(names), rng) for each in times]
    path.write_text(f"time,{','.join(names)}\n{''.join(lines)}")
    return path


@frozen
class Cluster:
    """Anomaly detection on the columns of `history`. Its nodes are not linked."""

    rig: Rig
    history: Path
    operator: Operator

    @classmethod
    async def create(cls, rig: Rig, names: Sequence[str]) -> Cluster:
        history = write_history(rig, names)
        if SMOKE:  # its nodes have no model, and so start sooner
            return cls(rig, history, Operator.create(rig.folder / "cold", Draft.of("cold", {})))
        await rig.command("cluster", "create", "cold", "--like", history, "--anomalies")
        return cls(rig, history, Operator(rig.folder / ".gossipfl" / "clusters" / "cold"))

    def with_file(self, name: str = "file", within: Path | None = None) -> Member:
        """Its file is NAME.csv in the folder of the rig."""
        file = shutil.copy(self.history, self.rig.folder / f"{name}.csv")
        return self.admit(self.rig.node(name, "--data", file, within=within))

    async def compile(self) -> None:
        """Runs a node once, so that later ones find their kernels."""
        async with running(node := self.with_file("compiling")):
            await until(node, lambda now: now["rounds"] and now["predictions"])

    def with_broker(self, *flags: str, within: Path | None = None) -> Member:
        """Its recording begins with the rows of the file, so that it trains at once."""
        flags = "--data", self.rig.address, "--machine", MACHINE, *flags
        node = self.rig.node("live", *flags, within=within)
        (node.home / RECORDING).mkdir()
        shutil.copy(self.history, node.home / RECORDING)
        return self.admit(node)

    def admit(self, node: Member) -> Member:
        home = Home(node.home)
        take_admission(home, self.operator.admit(node.name, home.device_key().public, (PEER,)))
        return node
