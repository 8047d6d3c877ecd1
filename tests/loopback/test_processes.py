"""Real processes, sockets and signals: three nodes on this machine.

No result depends on speed: every wait ends as soon as its condition holds, and has a long timeout.
"""

import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final

import numpy as np
import pytest
import trio

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.errors import StateError
from gossipfl.lab.swarm.member import Member
from gossipfl.lab.swarm.swarm import Swarm, from_files
from gossipfl.learning.models.sequential import perceptron
from gossipfl.runtime.state.opening import open_store
from gossipfl.runtime.state.saved import Saved
from gossipfl.transports.mdns_port import multicast_fault

PATIENCE_S: Final = 120.0
FAST: Final = ("--interval-s", "0.05", "--checkpoint-interval-s", "0.5", "--settle-s", "0.2")
MANIFEST: Final = Manifest(
    cluster="loopback",
    schema=Schema(columns=3, target="y", classes=("0", "1")),
    layers=perceptron((8,)),
    keep_ratio=0.2,
)


@pytest.fixture
def directory() -> Iterator[Path]:
    """A short path, since the path of a Unix socket is limited to about 100 bytes."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as path:
        yield Path(path)


@pytest.fixture
async def swarm(directory: Path) -> Swarm:
    if await multicast_fault("127.0.0.1"):
        pytest.skip("loopback carries no multicast here")
    swarm = Swarm(directory, MANIFEST, from_files([write_data(directory, i) for i in range(3)]))
    swarm.link_by_mdns(view=4)
    return swarm


def write_data(directory: Path, number: int) -> Path:
    rng = np.random.default_rng(number)
    targets = rng.integers(0, 2, 60)
    points = rng.normal(size=(60, 3)) + targets[:, None]
    path = directory / f"readings-{number}.npz"
    np.savez(path, X=points.astype("f4"), y=targets)
    return path


async def status(member: Member) -> dict[str, Any]:
    return await member.ask("status")


async def until(condition: Callable[[list[dict[str, Any]]], bool], *members: Member) -> None:
    """Wait until all these nodes answer and the condition holds for their answers."""
    with trio.fail_after(PATIENCE_S):
        while True:
            try:
                if condition([await status(member) for member in members]):
                    return
            except StateError:
                assert member_runs(*members)
            await trio.sleep(0.1)


def member_runs(*members: Member) -> bool:
    return all(member.process and member.process.poll() is None for member in members)


async def shown(member: Member) -> str:
    """What `gossipfl status` prints about the node."""
    command = [sys.executable, "-m", "gossipfl", "status", "--state", str(member.home)]
    done = await trio.run_process(command, capture_stdout=True)
    return done.stdout.decode()


def names(answer: dict[str, Any]) -> set[str]:
    return {neighbour["name"] for neighbour in answer["neighbours"]}


def meshed(answers: list[dict[str, Any]]) -> bool:
    """Whether every node has exchanged with all others, and more than 20 times in all."""
    links = [link for answer in answers for link in answer["neighbours"]]
    return all(link["exchanges"] for link in links) and all(
        len(names(answer)) == len(answers) - 1 and answer["exchanges"] > 20 for answer in answers
    )


async def end(member: Member, number: signal.Signals) -> int:
    """Send a signal to the process and return its exit status."""
    assert member.process is not None
    member.process.send_signal(number)
    with trio.fail_after(PATIENCE_S):
        return await member.process.wait()


def events(member: Member, kind: str) -> list[dict[str, Any]]:
    found = [json.loads(line) for line in member.events.read_text().splitlines()]
    return [event for event in found if event["event"] == kind]


def saved_by(member: Member) -> Saved:
    store, saved, aside = open_store(member.home / "state.db", MANIFEST.id)
    store.close()
    assert aside is None
    return saved


@pytest.mark.smoke
async def test_three_processes_connect_and_one_leaves(swarm: Swarm) -> None:
    leaver, *others = swarm.members
    async with swarm.running(*FAST):
        await until(meshed, *swarm.members)
        assert f"{leaver.name} of cluster loopback" in await shown(leaver)
        before = await status(leaver)
        assert before["links_seeded"] == 0
        assert await end(leaver, signal.SIGTERM) == 0
        await until(meshed, *others)
    assert leaver.errors.read_text() == ""
    assert not leaver.socket.exists()
    assert [event["signal"] for event in events(leaver, "node.stopping")] == ["SIGTERM"]
    assert len(events(leaver, "node.stopped")) == 1
    saved = saved_by(leaver)
    assert saved.model is not None
    assert saved.model.rounds >= before["rounds"]
    assert len(saved.links) == 2
    # Model and links are complete, so nothing has to be replayed.
    assert saved.rows == []


async def test_a_killed_process_resumes(swarm: Swarm) -> None:
    victim, *others = swarm.members
    async with swarm.running(*FAST):
        await until(meshed, *swarm.members)
        await until(lambda answers: answers[0]["rounds"] > 60, victim)
        assert await end(victim, signal.SIGKILL) == -signal.SIGKILL
        kept = saved_by(victim)
        assert kept.model is not None
        await until(lambda answers: all(len(names(a)) == 1 for a in answers), *others)
        await swarm.start(victim, *FAST)
        await until(meshed, *swarm.members)
        answers = [await status(member) for member in swarm.members]
        assert [answer["links_seeded"] for answer in answers] == [0, 0, 0]
        assert answers[0]["rounds"] >= kept.model.rounds > 0
        # A node answers exchanges before its own first round.
        await until(lambda answers: answers[0]["rounds"] > kept.model.rounds, victim)
    resumed = [event["resumed_rounds"] for event in events(victim, "node.starting")]
    assert resumed == [0, kept.model.rounds]
    assert all(events(member, "link.seeded") == [] for member in swarm.members)


async def run_alone(member: Member, *extra: str) -> subprocess.CompletedProcess[bytes]:
    """Run `gossipfl node` until it ends by itself."""
    command = [sys.executable, "-m", "gossipfl", "node", "--events", "none", *member.arguments]
    with trio.fail_after(PATIENCE_S):
        return await trio.run_process(
            [*command, *extra], capture_stdout=True, capture_stderr=True, check=False
        )


def assert_one_line(done: subprocess.CompletedProcess[bytes], *words: str) -> None:
    assert done.returncode == 2
    assert done.stdout == b""
    (line,) = done.stderr.decode().splitlines()
    assert line.startswith("gossipfl: ")
    for word in words:
        assert word in line


def lone(directory: Path) -> Swarm:
    """A swarm of one node without discovery."""
    swarm = Swarm(directory, MANIFEST, from_files([write_data(directory, 0)]))
    swarm.members[0].arguments += ["--no-mdns"]
    return swarm


async def test_a_node_learns_from_an_appended_log(directory: Path) -> None:
    log = directory / "log.csv"

    def write(rows: int) -> None:
        rng = np.random.default_rng(rows)
        with log.open("a") as file:
            file.write("" if file.tell() else "a,b,c,y\n")
            for i in range(rows):
                a, b, c = rng.normal(size=3) + i % 2
                file.write(f"{a:.3f},{b:.3f},{c:.3f},{i % 2}\n")

    def has_read(rows: int) -> Callable[[list[dict[str, Any]]], bool]:
        return lambda answers: answers[0]["readings"] == rows

    write(60)
    swarm = Swarm(directory, MANIFEST, from_files([log]))
    (member,) = swarm.members
    member.arguments += ["--no-mdns", "--listen", "127.0.0.1:0", "--folder-interval-s", "0.2"]
    async with swarm.running(*FAST):
        write(20)
        await until(has_read(80), member)
        write(10)
        log.rename(directory / "log.csv.1")
        write(15)
        await until(has_read(105), member)
    assert sum(event["rows"] for event in events(member, "data.arrived")) == 45


async def test_a_port_in_use_is_reported(directory: Path) -> None:
    (member,) = lone(directory).members
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        done = await run_alone(member, "--listen", f"127.0.0.1:{port}")
    assert_one_line(done, f"port {port}", "in use")


@pytest.mark.smoke
async def test_a_bad_data_file_is_reported(directory: Path) -> None:
    (member,) = lone(directory).members
    data = directory / "readings-0.npz"
    data.write_bytes(os.urandom(500))
    done = await run_alone(member, "--listen", "127.0.0.1:0")
    assert_one_line(done, str(data))


async def test_a_state_directory_in_use_is_reported(directory: Path) -> None:
    swarm = lone(directory)
    (member,) = swarm.members
    async with swarm.running("--listen", "127.0.0.1:0"):
        done = await run_alone(member, "--listen", "127.0.0.1:0")
        assert_one_line(done, str(member.home))
        assert (await status(member))["name"] == member.name
