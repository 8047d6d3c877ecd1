"""The peak memory of plain nodes of both versions, with an NPZ or a CSV file, in one cluster."""

import itertools
from pathlib import Path
from typing import Final

import numpy as np
import trio

from scripts.bench.common.counters import enter_own_namespace
from scripts.bench.common.datasets import digits_files
from scripts.bench.common.figures import Figures, Unavailable, small
from scripts.bench.common.versions import Versions
from scripts.bench.subjects.traffic.mesh import digits_swarm

MEMORY_SHARE: Final = 1.02
ROUNDS: Final = small(60, 1)
RUNS: Final = 3
FORMATS: Final = ("npz", "csv")


def compare_memory(figures: Figures, versions: Versions, quick: bool) -> None:
    digits_files()  # there is no network afterwards
    if not enter_own_namespace():
        raise Unavailable("a network namespace")
    runs = [trio.run(_peaks_mb, versions, seed) for seed in range(1 if quick else RUNS)]
    for kind, version in runs[0]:
        figures.note(f"memory-{kind}-{version}", [run[kind, version] for run in runs], "MB")
    shares = [run["npz", "now"] / run["npz", "earlier"] for run in runs]
    figures.add("memory-npz", max(shares), "x", "<=", MEMORY_SHARE, runs=len(runs))


async def _peaks_mb(versions: Versions, seed: int) -> dict[tuple[str, str], float]:
    nodes = list(itertools.product(FORMATS, versions))
    with digits_swarm(len(nodes), seed) as task:
        for member, (kind, version) in zip(task.swarm.members, nodes, strict=True):
            member.variables = versions[version]
            if kind == "csv":
                place = member.arguments.index("--data") + 1
                member.arguments[place] = str(_as_table(Path(member.arguments[place])))
        async with task.swarm.running("--interval-s", "0.1"):
            views = await task.swarm.views()
            while min(view.status.job.rounds for view in views) < ROUNDS:
                await trio.sleep(1)
                views = await task.swarm.views()
    return {node: view.status.memory_bytes / 1e6 for node, view in zip(nodes, views, strict=True)}


def _as_table(path: Path) -> Path:
    with np.load(path) as arrays:
        rows = np.column_stack([arrays["X"], arrays["y"]])
    names = [f"pixel{number}" for number in range(rows.shape[1] - 1)]
    table = path.with_suffix(".csv")
    np.savetxt(table, rows, "%g", ",", header=",".join([*names, "y"]), comments="")
    return table
