"""What a node with two links costs for an app of ResNet-18's size, without the app itself.

Three processes run with the defaults.
The peak memory includes the start and the saves until the last round.
"""

import os
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from gossipfl.lab.swarm.network import free_ports
from scripts.bench.common.counters import cpu_s, peak_mb
from scripts.bench.common.environments import ROOT
from scripts.bench.common.figures import Figures, make_parser, progress, small
from scripts.bench.common.versions import variables_of
from tests.compatibility.nodes import ask

PARAMETERS = small(11_200_000, 4000)
NAMES = ("a", "b", "c")
APP = (
    *("--numpy-client", "scripts.bench.subjects.traffic.noise_app:Client"),
    *("--run-config", f"parameters={PARAMETERS}"),
)
PATIENCE_S = 900.0
# Processor time, on the two x86 cores of the manual.
ROUND_S_MAX = 0.45
MEMORY_MB_MAX = 890


def main() -> None:
    rounds = 8 if make_parser(__doc__, "8 rounds, not 20").parse_args().quick else 20
    costs = measure(rounds)
    figures = Figures()
    figures.note("large-app-disk", [costs["disk"]], "MB")
    figures.note("large-app-sent", [costs["sent"]], "MB a round")
    figures.add("large-app-round", costs["round"], "s", "<=", ROUND_S_MAX)
    figures.add("large-app-memory", costs["memory"], "MB", "<=", MEMORY_MB_MAX)
    figures.finish()


def measure(rounds: int) -> dict[str, float]:
    progress("three nodes")
    with tempfile.TemporaryDirectory(prefix="gossipfl-bench-") as name:
        folder = Path(name)
        with ExitStack() as stack:
            nodes = start_nodes(stack, folder)
            first = totals_after(folder, nodes, 2 * len(nodes))
            last = totals_after(folder, nodes, first["rounds"] + rounds * len(nodes))
            memory_mb = max(peak_mb(node.pid) for node in nodes) * 2**20 / 1e6
        files = (path for path in (folder / NAMES[0]).iterdir() if path.is_file())
        disk_mb = sum(path.stat().st_size for path in files) / 1e6
    made = last["rounds"] - first["rounds"]
    found = {key: (last[key] - first[key]) / made for key in ("round", "sent")}
    return found | {"memory": memory_mb, "disk": disk_mb}


def start_nodes(stack: ExitStack, folder: Path) -> list[subprocess.Popen]:
    variables = {**os.environ, **variables_of(ROOT), "HOME": str(folder)}
    options: dict[str, Any] = {"cwd": folder, "env": variables, "text": True}
    program = sys.executable, "-m", "gossipfl"

    def call(*arguments: str) -> str:
        return subprocess.check_output([*program, *arguments], **options)

    call("cluster", "create", "large", *APP)
    for name in NAMES:
        call("cluster", "admit", name, "--public-key", call("key", "--state", name).split()[0])
    addresses = [f"127.0.0.1:{port}" for port in free_ports(len(NAMES))]
    nodes = []
    for number, name in enumerate(NAMES):
        flags = ["--state", name, "--join", f"{name}.join", "--no-mdns", "--events", "none"]
        flags += ["--listen", addresses[number], "--peer", addresses[number - 1]]
        node = stack.enter_context(subprocess.Popen([*program, "node", *APP, *flags], **options))
        stack.callback(node.terminate)
        nodes.append(node)
    return nodes


def totals_after(folder: Path, nodes: list[subprocess.Popen], rounds: float) -> dict[str, float]:
    """The sums over all nodes, once each has two links and the given rounds are made."""
    deadline_s = time.monotonic() + PATIENCE_S
    while time.monotonic() < deadline_s and all(node.poll() is None for node in nodes):
        time.sleep(1)
        statuses = [ask(folder / name) or {} for name in NAMES]
        if not all(each.get("metrics") and len(each["neighbours"]) == 2 for each in statuses):
            continue
        made = sum(each["rounds"] for each in statuses)
        if made >= rounds:
            progress(f"{made} rounds")
            app_s = sum(each["metrics"]["app_s"] for each in statuses)
            own_s = sum(cpu_s(node.pid) for node in nodes) - app_s
            sent_mb = sum(each["sent_bytes"] for each in statuses) / 1e6
            return {"rounds": made, "round": own_s, "sent": sent_mb}
    raise SystemExit("the nodes have not made their rounds")
