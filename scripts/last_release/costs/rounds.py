"""Measures the processor time of a round and the memory of a node, for two releases at once.

A node of each release runs in one cluster, with the defaults for a table and equal rows. The
rounds follow each other quickly. At the usual pace, each also pays for an evaluation and for
probes, which both releases have. So the ratio of the times is an upper bound.

For the costs of rehearsal, a third node has a range that these two lack.
"""

import tempfile
from pathlib import Path
from typing import Final

import numpy as np
import trio

from gossipfl.lab.swarm.member import Member
from gossipfl.lab.swarm.swarm import Swarm, from_files
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.spec import ModelSpec
from scripts.bench.common.counters import cpu_s, peak_mb
from scripts.bench.common.figures import SMOKE, Figures, progress, small

ROWS: Final = small((200, 8000), (50,))
REHEARSING_ROWS: Final = small(600, 50)
# In deviations of the first column.
TEACHER_SHIFT: Final = 5.0
ROUNDS: Final = small(600, 3)
RUNS: Final = small(3, 1)  # the ratio of one run scatters by a twentieth
COLUMNS: Final = 8
INTERVAL_S: Final = 0.1


def compare_rounds(figures: Figures, versions: dict[str, dict[str, str]], quick: bool) -> None:
    """Adds the figures of "now" beside "earlier".  versions: the environment of each."""
    runs = 1 if quick else RUNS
    for rows in ROWS:
        ratio, more_mb = np.median([_compare(rows, versions) for _ in range(runs)], axis=0)
        figures.add(f"round-time-{rows}-rows", float(ratio), "x", "<=", 1.1, runs=runs)
        figures.add(f"more-memory-{rows}-rows", float(more_mb), "MB", "<=", 2, runs=runs)


def compare_rehearsal(figures: Figures, versions: dict[str, dict[str, str]], quick: bool) -> None:
    """The same for a node that rehearses."""
    runs = [
        _compare(REHEARSING_ROWS, versions, has_teacher=True) for _ in range(1 if quick else RUNS)
    ]
    ratio, more_mb = np.median(runs, axis=0)
    figures.add("round-time-rehearsing", float(ratio), "x", "<=", 1.1, runs=len(runs))
    figures.add("more-memory-rehearsing", float(more_mb), "MB", "<=", 2, runs=len(runs))


def _compare(
    rows: int, versions: dict[str, dict[str, str]], *, has_teacher: bool = False
) -> tuple[float, float]:
    """The ratio of the times and the difference of the megabytes, in one run."""
    progress(f"{ROUNDS} rounds with {rows} rows")
    with tempfile.TemporaryDirectory(prefix="gossipfl-bench-") as directory:
        costs = trio.run(_run, Path(directory), rows, versions, has_teacher)
    for name, (round_s, memory_mb) in costs.items():
        print(f"{name}, {rows} rows: {1e3 * round_s:.2f} ms a round, {memory_mb:.1f} MB")
    now_s, now_mb = costs["now"]
    earlier_s, earlier_mb = costs["earlier"]
    return now_s / max(earlier_s, 1e-6), now_mb - earlier_mb


def _write_rows(path: Path, rows: int, shift: float = 0.0) -> None:
    """A curve with noise, on which lone networks train for long."""
    rng = np.random.default_rng(0)
    inputs = rng.normal(size=(rows, COLUMNS))
    inputs[:, 0] += shift
    values = np.sin(inputs @ rng.normal(0, 0.5, COLUMNS)) + rng.normal(0, 0.1, rows)
    values += np.maximum(inputs[:, 0] - 3, 0)  # a bend that only the teacher has met
    header = ",".join([*(f"x{column}" for column in range(COLUMNS)), "y"])
    np.savetxt(path, np.column_stack([inputs, values]), "%.4f", ",", header=header, comments="")


async def _run(
    directory: Path, rows: int, versions: dict[str, dict[str, str]], has_teacher: bool
) -> dict[str, tuple[float, float]]:
    """The seconds of a round and the peak megabytes, for each version."""
    file = directory / "rows.csv"
    _write_rows(file, rows)
    manifest = make_manifest("costs", ModelSpec(target=("y",)), like=file)
    files = dict.fromkeys(versions, file)
    if has_teacher:
        files["teacher"] = directory / "teacher.csv"
        _write_rows(files["teacher"], rows, TEACHER_SHIFT)
    swarm = Swarm(directory, manifest, from_files([*files.values()]), names=[*files])
    swarm.link_by_peers(view=len(files) - 1)
    for member in swarm.members:
        member.variables = versions.get(member.name, versions["now"])
    async with swarm.running("--interval-s", str(INTERVAL_S)):
        first = [await _after(member, 1) for member in swarm.members]
        await trio.sleep(ROUNDS * INTERVAL_S)
        last = [await _after(member, ROUNDS) for member in swarm.members]
        costs = {}
        for member, (rounds, start_s), (end, end_s) in zip(swarm.members, first, last, strict=True):
            assert member.process is not None
            round_s = (end_s - start_s) / max(1, end - rounds)
            costs[member.name] = round_s, peak_mb(member.process.pid)
        if has_teacher and not SMOKE:
            gain = (await swarm.members[0].ask("status"))["gain"]
            assert gain["ranges_from_others"], "the node has not rehearsed"
    return costs


async def _after(member: Member, least_rounds: int) -> tuple[int, float]:
    """Wait for these rounds. Returns the rounds and the processor seconds so far."""
    assert member.process is not None
    while True:
        rounds = (await member.ask("status"))["rounds"]
        if rounds >= least_rounds:
            return rounds, cpu_s(member.process.pid)
        await trio.sleep(1)
