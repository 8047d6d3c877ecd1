"""What an invited node of README's cluster costs in both versions: memory, and bytes when idle."""

import json
import os
import statistics
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import Final
from unittest import mock

from scripts.bench.common.figures import Figures, progress, small
from scripts.bench.common.versions import Versions
from tests.loopback.computers import Computer, until
from tests.loopback.test_chip_in_first_cluster import write_rows

SHARE_MAX: Final = 1.02
RUNS: Final = 3
ROUNDS: Final = small(100, 1)
IDLE_HOURS: Final = small(8, 0.01)


def compare_plain(figures: Figures, versions: Versions, quick: bool) -> None:
    seeds = range(1 if quick else RUNS)
    for name, unit, measure in (("memory", "MB", _memory_mb), ("idle", "MB/day", _idle_mb)):
        means = {}
        for version, variables in versions.items():
            progress(f"{name} of a plain node, {version}")
            values = [measure(variables, seed) for seed in seeds]
            figures.note(f"plain-{name}-{version}", values, unit)
            means[version] = statistics.mean(values)
        share = means["now"] / means["earlier"]
        figures.add(f"plain-{name}", share, "x", "<=", SHARE_MAX, runs=len(seeds))


def _memory_mb(variables: dict[str, str], seed: int) -> float:
    """The peak of a real process that has joined, learnt and exchanged."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="gossipfl-")))
        with mock.patch.dict(os.environ, variables):
            first, invited = Computer(folder / "first"), Computer(folder / "invited")
        write_rows(first.home / "rows.csv", "power", seed)
        write_rows(invited.home / "rows.csv", "power", seed + RUNS)
        node = "node", "--data", "rows.csv"
        stack.enter_context(first.serving(*node, "--target", "power"))("training.started")
        invitation = first.run("cluster", "invite").strip()
        # The first start also fetches the join file.
        for _ in range(2):
            with invited.serving(*node, "--join", invitation) as wait_for:
                wait_for("exchange.first")

                def read_status() -> dict[str, int] | None:
                    status = json.loads(invited.run("status", "--json"))
                    return status if status["rounds"] >= ROUNDS else None

                peak = until(read_status)["memory_bytes"]
    return peak / 1e6


def _idle_mb(variables: dict[str, str], seed: int) -> float:
    """In virtual time, since the bytes of real minutes vary by far more than the limit."""
    command = [sys.executable, Path(__file__).with_name("idle_day.py"), str(IDLE_HOURS)]
    environment = os.environ | variables | {"GOSSIPFL_TEST_SEED": str(seed)}
    return float(subprocess.check_output(command, env=environment)) / 1e6
