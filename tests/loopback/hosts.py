"""Three devices form a cluster with four commands, in network namespaces and with real mDNS."""

import json
import os
import sys
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from subprocess import PIPE, CompletedProcess
from typing import Any, Final

import numpy as np
import trio

from gossipfl.lab.swarm.namespaces import Namespaces

PATIENCE_S: Final = 900.0
ROWS: Final = 300


class Host:
    """A computer with its own network stack, home directory and rows. All have one host name.

    commands: those that were typed here.  events: those of its node.
    """

    def __init__(self, home: Path, enter: list[str], nursery: trio.Nursery) -> None:
        self.home = home
        self.commands: list[tuple[str, ...]] = []
        self.events: list[dict[str, Any]] = []
        self._program = [*enter, sys.executable, "-m", "gossipfl"]
        self._nursery = nursery
        # The compiled kernels stay where they are, like those of an installed package.
        cache = os.environ.get("XDG_CACHE_HOME", str(Path.home() / ".cache"))
        variables = {**os.environ, "HOME": str(home), "XDG_CACHE_HOME": cache}
        self._run = partial(trio.run_process, cwd=home, env=variables, deliver_cancel=_kill)

    async def run(self, *arguments: str) -> CompletedProcess[bytes]:
        """Run a command to its end."""
        self.commands.append(arguments)
        command = [*self._program, *arguments]
        return await self._run(command, capture_stdout=True, capture_stderr=True, check=False)

    async def start(self, *arguments: str) -> None:
        """Start a node. Its failure ends all hosts."""
        self.commands.append(arguments)
        command = [*self._program, *arguments, "--events", "json"]
        process = await self._nursery.start(partial(self._run, command, stdout=PIPE))
        self._nursery.start_soon(self._read_events, process.stdout)

    async def wait_for(self, name: str) -> dict[str, Any]:
        """The node's first event of this name."""
        while True:
            for event in self.events:
                if event["event"] == name:
                    return event
            await trio.sleep(0.05)

    async def _read_events(self, output: trio.abc.ReceiveStream) -> None:
        rest = b""
        async with output:
            async for part in output:
                *lines, rest = (rest + part).split(b"\n")
                self.events.extend(map(json.loads, lines))


async def _kill(process: trio.Process) -> None:
    """trio's default warns if a process takes 5 s to end, which a busy machine can cause."""
    process.kill()


@asynccontextmanager
async def open_hosts(count: int) -> AsyncIterator[list[Host]]:
    """Hosts on one network. Raises ConfigError if this machine permits no namespaces."""
    network = Namespaces(count, seed=0)
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as folder, trio.fail_after(PATIENCE_S):
        async with network.running(), trio.open_nursery() as nursery:
            yield [
                Host(_make_home(Path(folder), number), network.enter(number), nursery)
                for number in range(count)
            ]
            nursery.cancel_scope.cancel()


def _make_home(folder: Path, number: int) -> Path:
    rng = np.random.default_rng(number)
    lines = ["current,vibration,state"]
    for is_busy in rng.integers(0, 2, ROWS):
        current, vibration = rng.normal(3.0 * is_busy, 1.0, 2)
        lines.append(f"{current:.3f},{vibration:.3f},{'busy' if is_busy else 'idle'}")
    home = folder / str(number)
    home.mkdir()
    (home / "rows.csv").write_text("\n".join(lines) + "\n")
    return home


async def form_cluster(first: Host, *others: Host) -> str:
    """Returns the invitation, once each device has exchanged."""
    await first.start("node", "--data", "rows.csv", "--target", "state")
    await first.wait_for("cluster.own")  # it says how to invite
    invited = await first.run("cluster", "invite", "--devices", str(len(others)))
    if invited.returncode:
        raise RuntimeError(invited.stderr.decode())
    invitation = invited.stdout.decode().strip()
    for host in others:
        await host.start("node", "--join", invitation, "--data", "rows.csv")
    for host in (first, *others):
        await host.wait_for("exchange.first")
    return invitation
