"""Measures this checkout beside an earlier release, in turns: traffic, memory, rounds and steps.

Run it as scripts/bench/speed earlier [--quick] [--commit COMMIT] [--only PART].

The nodes are those of `traffic mesh`. In a last run, every second node has the earlier release.
The number of rounds until 95 % varies by a third from run to run, and so do the bytes. Their share
outside the frames varies less. Steps are timed as in scripts/bench/speed kernels.

The parts pace (26 minutes), demo (2 minutes), memory (1 minute), rehearsal (4 minutes), plain
(5 minutes) and start (1 minute) run only with --only. The last two need release 0.6 or later.
"""

import itertools
import os
import statistics
import subprocess
import sys
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import trio
from attrs import frozen

from scripts.bench.common.counters import enter_own_namespace
from scripts.bench.common.datasets import digits_files
from scripts.bench.common.environments import CACHE, ROOT
from scripts.bench.common.figures import (
    SMOKE,
    Figures,
    Unavailable,
    make_parser,
    measure_part,
    progress,
    small,
)
from scripts.bench.subjects.speed import clone, memory, pace, plain, profiles, start
from scripts.bench.subjects.speed.rounds import compare_rehearsal, compare_rounds
from scripts.bench.subjects.speed.training.models import MODELS
from scripts.bench.subjects.speed.training.trainers import Contest, Worker
from scripts.bench.subjects.traffic.mesh import NODES, digits_swarm
from tests.equipment.archives import extract

RELEASE: Final = "4992fbe8"  # 0.6.0
FIFTH_RELEASE: Final = "5499a335"  # 0.5.0, the last one with a fixed pace
SEVENTH_RELEASE: Final = "45907ad9"  # 0.7.0, the last one without rehearsal
RELEASE_OF_PART: Final = {"pace": FIFTH_RELEASE, "rehearsal": SEVENTH_RELEASE}
# With five runs, the ratio of the bytes would scatter by a tenth.
SEEDS: Final = range(15)
PASSES = 10
QUICK_PASSES = small(3, 1)
TURNS = small(8, 1)
# Least times of equal code differ by this factor.
NOISE: Final = 1.05
WARM: Final = "from gossipfl.runtime.kernels import warm_kernels; warm_kernels()"
LONG_PARTS: Final = {
    "pace": pace.compare_learning,
    "memory": memory.compare_memory,
    "plain": plain.compare_plain,
    "rehearsal": compare_rehearsal,
    "start": start.compare_start,
}

Variables = dict[str, str]


@frozen
class Run:
    """sent, resident: bytes by their purpose. The memory is that of the largest node."""

    sent: Counter[str]
    resident: Counter[str]
    peak_bytes: int
    exchanges: int


def main() -> None:
    parser = make_parser(__doc__, "one random seed and fewer repetitions: about a minute")
    parser.add_argument(
        "--commit", help="the earlier code; default: 0.6.0; 0.5.0 for pace, 0.7.0 for rehearsal"
    )
    parts = "steps", "nodes", "rounds", "demo", *LONG_PARTS
    parser.add_argument("--only", choices=parts, help="run only this part")
    arguments = parser.parse_args()
    commit = arguments.commit or RELEASE_OF_PART.get(arguments.only, RELEASE)
    trees = {"now": ROOT, "earlier": ROOT if SMOKE else unpack(commit)}
    versions = {name: variables_of(tree) for name, tree in trees.items()}
    figures = Figures()
    quick = arguments.quick
    if arguments.only in (None, "steps"):
        measure_part("steps", lambda: compare_steps(figures, versions, quick))
    if arguments.only in (None, "rounds"):
        warm(versions)
        measure_part("rounds", lambda: compare_rounds(figures, versions, quick))
    if arguments.only in (None, "nodes"):
        measure_part("nodes", lambda: compare_nodes(figures, versions, quick))
    if arguments.only == "demo":
        clone.compare_demo(figures, commit)
    if arguments.only in LONG_PARTS:
        warm(versions)
        measure_part(arguments.only, lambda: LONG_PARTS[arguments.only](figures, versions, quick))
    figures.finish()


def unpack(commit: str) -> Path:
    """A folder with the package of this commit. Its tests are apart, to hide no others."""
    git = "git", "-C", str(ROOT)
    try:
        name = subprocess.check_output([*git, "rev-parse", "--verify", commit], text=True)
        package = subprocess.check_output([*git, "archive", commit, "gossipfl"])
        tests = subprocess.check_output([*git, "archive", "--prefix=with-tests/", commit, "tests"])
    except (OSError, subprocess.CalledProcessError) as error:
        raise Unavailable(f"a clone with the commit {commit}") from error
    tree = CACHE / "earlier" / name.strip()
    for archive in (package, tests):
        extract(archive, tree)
    return tree


def variables_of(tree: Path) -> Variables:
    """With these, Python takes gossipfl from this folder, and not from the working directory."""
    return {"PYTHONPATH": os.pathsep.join([str(tree), str(ROOT)]), "PYTHONSAFEPATH": "1"}


def compare_steps(figures: Figures, versions: dict[str, Variables], quick: bool) -> None:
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


def compare_nodes(figures: Figures, versions: dict[str, Variables], quick: bool) -> None:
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


def warm(versions: dict[str, Variables]) -> None:
    """Compile kernels and modules, because a node that does so has another peak of memory."""
    for variables in () if SMOKE else versions.values():
        environment = os.environ | variables
        subprocess.run([sys.executable, "-c", WARM], env=environment, check=True)
        package = Path(variables["PYTHONPATH"].partition(os.pathsep)[0], "gossipfl")
        subprocess.run([sys.executable, "-m", "compileall", "-q", package], check=True)


def _take_turns(versions: dict[str, Variables], seeds: Sequence[int]) -> dict[str, list[Run]]:
    warm(versions)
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


if __name__ == "__main__":
    main()
