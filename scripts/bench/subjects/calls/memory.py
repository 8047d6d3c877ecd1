"""Compares the private memory of a node with a page that no program asks with the last release."""

import re
from pathlib import Path
from statistics import median
from typing import Final

from scripts.bench.common.environments import ONE_THREAD, ROOT
from scripts.bench.common.figures import SMOKE, Figures, small
from scripts.bench.common.versions import unpack
from scripts.bench.subjects.calls.speed import count_rounds
from scripts.last_release.history import last_release
from tests.loopback.computers import Computer, until

ROUNDS: Final = small(40, 2)


def _megabytes(computer: Computer, file: Path, target: str) -> float:
    node = "node", "--data", str(file), "--target", target, "--page", "127.0.0.1:0"
    with computer.serving(*node, "--state", "state", "--interval-s", "0.02") as wait:
        wait("node.ready")
        last = count_rounds(computer) + ROUNDS
        until(lambda: count_rounds(computer) >= last)
        status = Path(f"/proc/{computer.pid('node')}/status").read_text()
    return int(re.findall(r"RssAnon:\s+(\d+)", status)[0]) * 1024 / 1e6


def measure(figures: Figures, files: list[Path], target: str, place: Path, is_quick: bool) -> None:
    sizes = {}
    for name, code in ("before", ROOT if SMOKE else unpack(last_release(ROOT))), ("now", ROOT):
        computer = Computer(place / name)
        computer.variables |= {**ONE_THREAD, "PYTHONPATH": str(code)}
        # The first start makes the cluster, and compiles.
        _, *runs = [_megabytes(computer, files[0], target) for _ in range(2 if is_quick else 6)]
        figures.note(f"memory-{name}", runs, "MB")
        sizes[name] = median(runs)
    figures.add("added-memory", sizes["now"] - sizes["before"], "MB", "<=", 1, runs=len(runs))
