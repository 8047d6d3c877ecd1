"""Measures the costs of this checkout beside those of a release, in turns.

The nodes are those of `traffic mesh`. In a last run, every second node has the release.
The number of rounds until 95 % varies by a third from run to run, and so do the bytes. Their share
outside the frames varies less. Steps are timed as in scripts/bench/speed kernels.

The parts pace (26 minutes), demo (2 minutes), memory (1 minute), rehearsal (4 minutes), plain
(5 minutes), start (1 minute) and instructions (6 minutes) run only if they are named.
"""

import itertools
import statistics
from collections import Counter
from collections.abc import Sequence
from functools import partial
from typing import Final

import trio
from attrs import frozen

from scripts.bench.common.counters import enter_own_namespace
from scripts.bench.common.datasets import digits_files
from scripts.bench.common.environments import ROOT
from scripts.bench.common.figures import (
    SMOKE,
    Figures,
    Unavailable,
    measure_part,
    progress,
    small,
)
from scripts.bench.common.versions import Variables, Versions, unpack, variables_of, warm
from scripts.bench.subjects.speed import aarch64
from scripts.bench.subjects.speed.training.models import MODELS
from scripts.bench.subjects.speed.training.trainers import Contest, Worker
from scripts.bench.subjects.traffic.mesh import NODES, digits_swarm
from scripts.last_release.costs import demo, memory, pace, plain, profiles, start
from scripts.last_release.costs.rounds import compare_rehearsal, compare_rounds

# With five runs, the ratio of the bytes would scatter by a tenth.
SEEDS: Final = range(15)
PASSES = 10
QUICK_PASSES = small(3, 1)
TURNS = small(8, 1)
# Least times of equal code differ by this factor.
NOISE: Final = 1.05
USUAL_PARTS: Final = "steps", "rounds", "nodes"
PARTS: Final = (
    *USUAL_PARTS,
    *("demo", "pace", "memory", "plain", "rehearsal", "start", "instructions"),
)


@frozen
class Run:
    """sent, resident: bytes by their purpose. The memory is that of the largest node."""

    sent: Counter[str]
    resident: Counter[str]
    peak_bytes: int
    exchanges: int


def compare(commit: str, parts: Sequence[str], *, quick: bool) -> Figures:
    """Most parts move this process into a network namespace. Raises Unavailable."""
    trees = {"now": ROOT, "earlier": ROOT if SMOKE else unpack(commit)}
    versions = {name: variables_of(tree) for name, tree in trees.items()}
    warm(versions)
    figures = Figures()
    comparisons = {
        "steps": compare_steps,
        "rounds": compare_rounds,
        "nodes": compare_nodes,
        "pace": pace.compare_learning,
        "memory": memory.compare_memory,
        "plain": plain.compare_plain,
        "rehearsal": compare_rehearsal,
        "start": start.compare_start,
        "instructions": compare_instructions,
    }
    # The demo is first, because it downloads.
    if "demo" in parts:
        demo.compare_demo(figures, commit)
    for name, comparison in comparisons.items():
        if name in parts:
            measure_part(name, partial(comparison, figures, versions, quick))
    return figures


def compare_instructions(figures: Figures, versions: Versions, quick: bool) -> None:
    """Those of training steps on AArch64, as scripts/bench/speed aarch64 counts them."""
    names = aarch64.NAMES[:1] if quick else aarch64.NAMES
    steps, released = (aarch64.count_steps(variables, names) for variables in versions.values())
    for name, step, earlier in zip(names, steps, released, strict=True):
        ratio = step["instructions"] / earlier["instructions"]
        figures.add(f"instructions-{name}", ratio, "x", "<=", 1)


def compare_steps(figures: Figures, versions: Versions, quick: bool) -> None:
    with (
        Worker("gossipfl", **versions["now"]) as now,
        Worker("gossipfl", **versions["earlier"]) as earlier,
    ):
        models = list(MODELS.values())[: small(None, 1)]
        contests = [Contest(model, {"now": now, "earlier": earlier}) for model in models]
        for contest in contests * (QUICK_PASSES if quick else PASSES):
            contest.measure(TURNS)
    for contest in contests:
        name = contest.model.name
        best = contest.best
        print(f"{name:16}{1e6 * best['now']:10.2f} us, earlier {1e6 * best['earlier']:.2f} us")
        figures.add(f"time-{name}", best["now"] / best["earlier"], "x", "<=", NOISE)


def compare_nodes(figures: Figures, versions: Versions, quick: bool) -> None:
    digits_files()  # there is no network afterwards
    if not enter_own_namespace():
        raise Unavailable("a network namespace")
    if SMOKE:
        run = trio.run(_learn, 0, list(versions.values()))
        runs = {name: [run] for name in versions}
    else:
        runs = _take_turns(versions, SEEDS[:1] if quick else SEEDS)
    for name, found in runs.items():
        figures.note(f"bytes-to-95-{name}", [run.sent.total() / 1e6 for run in found], "MB")
        figures.note(f"exchanges-{name}", [run.exchanges for run in found], "exchanges")
        figures.note(f"memory-{name}", [run.peak_bytes / 1e6 for run in found], "MB")
        print(f"{name}, kB sent: {_means([run.sent for run in found], 1e3)}")
        print(f"{name}, MB resident: {_means([run.resident for run in found], 1e6)}")
    targets = (
        ("bytes-to-95", _sent, 1.1),
        ("share-outside-frames", _outside, 1.1),
        ("memory", _peak, memory.MEMORY_SHARE),
    )
    for name, measure, target in targets:
        now, earlier = (statistics.median(map(measure, runs[each])) for each in versions)
        figures.add(name, now / earlier, "x", "<=", target, runs=len(runs["now"]))


def _take_turns(versions: Versions, seeds: Sequence[int]) -> dict[str, list[Run]]:
    runs: dict[str, list[Run]] = {name: [] for name in versions}
    for seed, name in itertools.product(seeds, versions):
        progress(f"{NODES} nodes, {name}, seed {seed}")
        runs[name].append(trio.run(_learn, seed, [versions[name]]))
    progress(f"{NODES} nodes of both versions")
    return runs | {"mixed": [trio.run(_learn, seeds[0], list(versions.values()))]}


async def _learn(seed: int, versions: Sequence[Variables]) -> Run:
    """Runs nodes, which have these versions in turn, until they have learned the digits."""
    with digits_swarm(NODES, seed) as task, profiles.capture() as packets:
        members = task.swarm.members
        for member, variables in zip(members, itertools.cycle(versions)):
            member.variables = variables
        async with task.learned(seed) as views:
            sent = profiles.captured_bytes(packets)
            resident = [profiles.resident_bytes(e.process.pid) for e in members if e.process]
    return Run(
        sent,
        max(resident, key=Counter.total),
        max(view.status.memory_bytes for view in views),
        sum(view.status.job.exchanges for view in views) // 2,
    )


def _sent(run: Run) -> float:
    return run.sent.total()


def _outside(run: Run) -> float:
    return 1 - run.sent[profiles.FRAMES] / run.sent.total()


def _peak(run: Run) -> float:
    return run.peak_bytes


def _means(counts: Sequence[Counter[str]], unit: float) -> str:
    total = sum(counts, Counter[str]())
    return ", ".join(f"{kind} {n / len(counts) / unit:.1f}" for kind, n in total.most_common())
