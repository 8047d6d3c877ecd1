"""README's commands with real processes on this computer. Nodes know only the first one's address.

Each device has three of the ten pen digits. The computer should be idle otherwise.
"""

import json
import os
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import fmean, median
from typing import Final

import numpy as np

from scripts.bench.common.counters import cpu_s
from scripts.bench.common.datasets import pen_digits_files
from scripts.bench.common.environments import ROOT
from scripts.bench.common.figures import SMOKE, Figures, progress, small
from scripts.bench.common.versions import unpack, variables_of, warm
from scripts.bench.subjects.device_costs.many.digits import FIRST_ROWS, TARGET, read_digits
from scripts.last_release.history import last_release
from tests.loopback.computers import Computer

CROWD: Final = 48
FEW: Final = small(6, 2)
LEARNING_S: Final = 300.0
QUICK_LEARNING_S: Final = small(30.0, 0.0)
READY_MAX_S: Final = 600.0
LOOK_S: Final = small(2.0, 0.2)
# Devices whose accuracy is measured.
SAMPLED: Final = small(5, 1)


class Crowd:
    """variables: of the environment, which choose the version."""

    def __init__(self, home: Path, devices: int, variables: Mapping[str, str]) -> None:
        self.names = [f"d{device:02}" for device in range(devices)]
        self._home = home
        self._computer = Computer(home)
        # A user sets no number of threads.
        inherited = self._computer.variables.items()
        usual = {name: value for name, value in inherited if not name.endswith("_NUM_THREADS")}
        self._computer.variables = usual | dict(variables)
        self._nodes: dict[str, subprocess.Popen[bytes]] = {}
        with socket.create_server(("127.0.0.1", 0)) as free:
            self._address = f"127.0.0.1:{free.getsockname()[1]}"
        train, test = map(read_digits, pen_digits_files())
        test.append(home / "test.csv", np.arange(len(test.digits)))
        for device, name in enumerate(self.names):
            train.append(home / f"{name}.csv", train.draw(device)[:FIRST_ROWS])

    @property
    def pids(self) -> list[int]:
        return [node.pid for node in self._nodes.values() if node.poll() is None]

    def join(self) -> int:
        """Starts the first node, and then all others at once. Returns how many have exchanged."""
        first, *others = self.names
        self._start(first, "--target", TARGET)
        self._wait_for("node.ready", [first])
        invitation = self._computer.run("cluster", "invite", "--devices", str(len(others)))
        for name in others:
            self._start(name, "--join", invitation.strip())
        return self._wait_for("exchange.first", self.names)

    def restart(self) -> int:
        """Kills all nodes, and starts them at once. Returns how many have exchanged again."""
        self.kill()
        for name in self.names:
            self._start(name)
        return self._wait_for("exchange.first", self.names)

    def kill(self) -> None:
        for node in self._nodes.values():
            node.kill()
        for node in self._nodes.values():
            node.wait()

    def accuracies(self) -> list[float]:
        """In percent, of some running devices, on all ten digits."""
        running = [name for name, node in self._nodes.items() if node.poll() is None]
        sample = running[:: max(1, len(running) // SAMPLED)][:SAMPLED]
        command = "evaluate", "test.csv", "--json", "--state"
        return [100 * json.loads(self._computer.run(*command, name))["accuracy"] for name in sample]

    def count_definitions(self) -> int:
        """Each one restarts all nodes. Their number depends on the order of the requests."""
        return (self._home / f"{self.names[0]}.log").read_text().count('"definition.used"')

    def _start(self, name: str, *options: str) -> None:
        command = [sys.executable, "-m", "gossipfl", "node", "--state", name, *options]
        command += ["--data", f"{name}.csv", "--no-mdns", "--events", "json"]
        if name == self.names[0]:
            command += ["--listen", self._address]
        else:
            command += ["--listen", "127.0.0.1:0", "--peer", self._address]
        with (self._home / f"{name}.log").open("w") as log:
            self._nodes[name] = subprocess.Popen(
                command, cwd=self._home, env=self._computer.variables, stdout=log, stderr=log
            )

    def _wait_for(self, event: str, names: Sequence[str]) -> int:
        """The number of these nodes that log the event in time, and still run."""
        deadline_s = time.monotonic() + READY_MAX_S
        while True:
            time.sleep(LOOK_S)
            logs = {name: (self._home / f"{name}.log").read_text() for name in names}
            running = [name for name in names if self._nodes[name].poll() is None]
            ready = [name for name in running if f'"{event}"' in logs[name]]
            if ready == running or time.monotonic() >= deadline_s:
                break
        for name in sorted(logs.keys() - set(ready)):
            progress(f"{name} has no {event}: {logs[name][-300:]}")
        return len(ready)


@contextmanager
def _open_crowd(devices: int, variables: Mapping[str, str]) -> Iterator[Crowd]:
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as name:
        crowd = Crowd(Path(name, "home"), devices, variables)
        try:
            yield crowd
        finally:
            crowd.kill()


def measure_crowd(figures: Figures, quick: bool) -> None:
    """48 devices join at once, learn for five minutes, and return after `kill -9`."""
    devices = FEW if quick else CROWD
    variables = variables_of(ROOT)
    warm({"now": variables})
    with _open_crowd(devices, variables) as crowd:
        start_s = time.monotonic()
        figures.add("crowd-joined", crowd.join(), "devices", ">=", devices)
        figures.note("crowd-joining", [time.monotonic() - start_s], "s")
        time.sleep(QUICK_LEARNING_S if quick else LEARNING_S)
        figures.add("crowd-back", crowd.restart(), "devices", ">=", devices)
        figures.add("crowd-accuracy", min(crowd.accuracies()), "%", ">=", 85)


def measure_node(figures: Figures, quick: bool) -> None:
    """The median of six nodes after five minutes. Six of the last release run meanwhile."""
    trees = {"now": ROOT, "earlier": ROOT if SMOKE else unpack(last_release(ROOT))}
    versions = {name: variables_of(tree) for name, tree in trees.items()}
    warm(versions)
    crowds = {}
    ends_s = {}
    processor_s = {}
    memory_mb = {}
    with ExitStack() as stack:
        for version, variables in versions.items():
            crowds[version] = stack.enter_context(_open_crowd(FEW, variables))
            if crowds[version].join() < FEW:
                sys.exit(f"not all nodes of the version `{version}` have joined")
            ends_s[version] = time.monotonic() + (QUICK_LEARNING_S if quick else LEARNING_S)
        for version, crowd in crowds.items():
            time.sleep(max(0.0, ends_s[version] - time.monotonic()))
            processor_s[version] = median(map(cpu_s, crowd.pids))
            memory_mb[version] = median(map(_resident_mb, crowd.pids))
        for version, crowd in crowds.items():
            progress(f"{version}: {crowd.count_definitions()} definitions")
            figures.note(f"node-processor-{version}", [processor_s[version]], "s")
            figures.note(f"node-accuracy-{version}", [fmean(crowd.accuracies())], "%")
            figures.note(f"node-memory-{version}", [memory_mb[version]], "MB")
    figures.add("node-memory", memory_mb["now"] / memory_mb["earlier"], "x", "<=", 1.02)
    figures.add("node-processor", processor_s["now"] / processor_s["earlier"], "x", "<=", 0.9)


def _resident_mb(pid: int) -> float:
    pages = int(Path(f"/proc/{pid}/statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") / 1e6
