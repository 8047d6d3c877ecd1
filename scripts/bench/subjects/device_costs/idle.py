"""Measures what a node costs while nothing happens: bytes and wake-ups.

Run it as scripts/bench/device-costs idle [--quick] [--only PART].

bytes: five nodes on `lan` that have learnt, for eight virtual hours, without mDNS.
wake-ups: five real nodes with `--preset battery`, for six minutes. One has no alarm, one has an
alarm, and one has an alarm on a log that gets a row each minute. The other two are the first and
an invited node of README's cluster.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import Final
from unittest import mock

import numpy as np
import trio

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.lab.swarm.swarm import Swarm, from_files
from scripts.bench.common.environments import ROOT
from scripts.bench.common.figures import Figures, make_parser, progress, small
from scripts.bench.common.versions import Variables, variables_of, warm
from tests.loopback.computers import Computer
from tests.loopback.test_chip_in_first_cluster import write_rows

PARTS: Final = ("bytes", "wake-ups")
KINDS: Final = {
    "probes": ("Ping", "Pong"),
    "exchanges": ("Request", "Reply"),
    "members": ("Members",),
    "acknowledgements": ("acknowledgements",),
}
ALARM: Final = ("--alarm", "current > 99")
BATTERY: Final = ("--preset", "battery")
NODES: Final = {"plain": (), "alarm": ALARM, "log": ALARM}
# Minutes for the start, and as many for the count.
MINUTES: Final = 3
DAY_MB_MAX: Final = 0.7
# In a minute, for each node.
WAKE_UPS_MAX: Final = {"plain": 13, "alarm": 26, "log": 40, "first": 51, "invited": 35}
NODE: Final = "node", "--data", "rows.csv"
ROW: Final = "0.1,0.2,idle\n"


def measure_bytes(figures: Figures, variables: Variables, quick: bool) -> None:
    hours = small(2.0, 0.001) if quick else 8.0
    command = [sys.executable, str(Path(__file__).with_name("idle_bytes.py")), str(hours)]
    progress("five nodes")
    output = subprocess.check_output(command, env=os.environ | variables)
    sent: dict[str, int] = json.loads(output.splitlines()[-1])
    for kind, messages in KINDS.items():
        size = sum(sent.get(message, 0) for message in messages)
        figures.note(kind, [size / 1e6], "MB")
    figures.add("day", sum(sent.values()) / 1e6, "MB", "<=", DAY_MB_MAX)


def measure_wakeups(figures: Figures, variables: Variables, quick: bool) -> None:
    minute_s = small(10.0, 0.05) if quick else 57.0

    async def count(folder: Path, founded: dict[str, int]) -> dict[str, int]:
        swarm = _make_swarm(folder, variables)
        async with swarm.running(*BATTERY):
            pids = founded | {x.name: x.process.pid for x in swarm.members if x.process}
            await _keep_logging(folder / "log.csv", minute_s)
            before = {name: _count_sleeps(pid) for name, pid in pids.items()}
            await _keep_logging(folder / "log.csv", minute_s)
            return {name: _count_sleeps(pid) - before[name] for name, pid in pids.items()}

    with tempfile.TemporaryDirectory(prefix="gossipfl-bench-") as temporary, ExitStack() as stack:
        sleeps = trio.run(count, Path(temporary, "swarm"), _run_founded(stack, variables))
    for name, target in WAKE_UPS_MAX.items():
        rate = sleeps[name] * 60 / (MINUTES * minute_s)
        figures.add(f"wake-ups-{name}", rate, "a minute", "<=", target)


def _run_founded(stack: ExitStack, variables: Variables) -> dict[str, int]:
    """The process of each node."""
    first, invited = found_cluster(stack, variables, *BATTERY)
    stack.enter_context(invited.serving(*NODE, *BATTERY))("link.up")
    return {"first": first.pid("node"), "invited": invited.pid("node")}


def found_cluster(
    stack: ExitStack, variables: dict[str, str], *flags: str
) -> tuple[Computer, Computer]:
    """A first device that runs with these flags, and an invited one that has stopped."""
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="gossipfl-")))
    with mock.patch.dict(os.environ, variables):
        first = Computer(folder / "first")
        invited = Computer(folder / "invited")
    write_rows(first.home / "rows.csv", "power", 0)
    write_rows(invited.home / "rows.csv", "power", 1)
    stack.enter_context(first.serving(*NODE, "--target", "power", *flags))("training.started")
    invitation = first.run("cluster", "invite").strip()
    with invited.serving(*NODE, "--join", invitation) as wait_for:
        wait_for("exchange.first")
    return first, invited


def _make_swarm(folder: Path, variables: Variables) -> Swarm:
    folder.mkdir()
    readings = np.random.default_rng(0).normal(size=(200, 2))
    rows = "".join(f"{a:.3f},{b:.3f},{'busy' if a > b else 'idle'}\n" for a, b in readings)
    files = [folder / f"{name}.csv" for name in NODES]
    for file in files:
        file.write_text(f"current,vibration,state\n{rows}")
    schema = Schema(columns=("current", "vibration"), target="state", classes=("busy", "idle"))
    manifest = Manifest(cluster="pumps", schema=schema)
    swarm = Swarm(folder, manifest, from_files(files), names=list(NODES))
    swarm.link_by_peers(view=2)
    for member in swarm.members:
        member.arguments += NODES[member.name]
        member.variables = variables
    return swarm


async def _keep_logging(path: Path, minute_s: float) -> None:
    for _ in range(MINUTES):
        async with await trio.open_file(path, "a") as log:
            await log.write(ROW)
        await trio.sleep(minute_s)


def _count_sleeps(pid: int) -> int:
    """How often the thread of the event loop has gone to sleep."""
    status = Path(f"/proc/{pid}/status").read_text()
    (count,) = re.findall(r"(?m)^voluntary_ctxt_switches:\s*(\d+)", status)
    return int(count)


def main() -> None:
    parser = make_parser(__doc__, "two virtual hours, and one real minute")
    parser.add_argument("--only", choices=PARTS, action="append", help="run only these parts")
    arguments = parser.parse_args()
    variables = variables_of(ROOT)
    warm({"now": variables})
    figures = Figures()
    parts = arguments.only or PARTS
    if "bytes" in parts:
        measure_bytes(figures, variables, arguments.quick)
    if "wake-ups" in parts:
        measure_wakeups(figures, variables, arguments.quick)
    figures.finish()
