"""Measures the bytes that a node sends until a cluster reaches FedAvg's accuracy minus one point.

The task is MNIST with a model of 191 kB, on 16 and 64 nodes, and with short messages.
Finished runs are stored under build/bench/gossip. Their names depend on their settings and on the
source code that affects them, so an interrupted or extended benchmark continues where it stopped.
"""

from collections.abc import Sequence
from typing import Any

from scripts.bench.common.figures import Figures, make_parser
from scripts.bench.subjects.gossip.arena import (
    KEEP,
    PARTITIONS,
    ROUNDS,
    Arena,
    Outcome,
    Scheme,
    anchored,
    limited,
    mean,
    table,
)
from scripts.bench.subjects.gossip.runs import complete

# By number of nodes and partition.
WEIGHTS_KB = {(16, "iid"): 200, (16, "dirichlet"): 300, (64, "iid"): 300, (64, "dirichlet"): 450}
WEIGHTS_BYTES = 600
SHORT_BYTES = 350
QUICK_KB = 45
SHORT_ROUNDS = 600
LARGE_ROUNDS = 400  # of 64 nodes, which learn more slowly
LARGE = {"nodes": 64, "every": 20, "world": {"topology": "random:8"}}

Arenas = dict[str, Arena]


def main() -> None:
    parser = make_parser(__doc__, "digits with one random seed")
    parser.add_argument("--seeds", type=int, default=5, help="number of random seeds")
    parser.add_argument("--workers", type=int, help="number of processes; default: all cores")
    options = parser.parse_args()
    figures = Figures()
    if options.quick:
        _measure_digits(figures, options.workers)
    else:
        _measure_mnist(figures, range(options.seeds), options.workers)
    figures.finish()


def _measure_digits(figures: Figures, workers: int | None) -> None:
    arena = Arena(
        title="Digits, 16 nodes, dirichlet:0.3",
        task="digits",
        partition="dirichlet:0.3",
        schemes=[anchored(0.02)],
        seeds=range(1),
    )
    _run([arena], workers)
    figures.add("digits-dirichlet", mean(_ours(arena), "kilobytes"), "kB", "<=", QUICK_KB)


def _measure_mnist(figures: Figures, seeds: Sequence[int], workers: int | None) -> None:
    few = _arenas("MNIST, 16 nodes, {}", anchored(KEEP), seeds)
    many = _arenas("MNIST, 64 nodes, {}", anchored(KEEP), seeds, rounds=LARGE_ROUNDS, **LARGE)
    title = f"MNIST, 16 nodes, {{}}, messages of at most {SHORT_BYTES} bytes"
    short = _arenas(title, limited(SHORT_BYTES), seeds, rounds=SHORT_ROUNDS)
    _run([*few.values(), *many.values(), *short.values()], workers)
    for kind, arena in (*few.items(), *many.items()):
        found = _ours(arena)
        name = f"mnist-{arena.nodes}-{kind}"
        figures.add(name, mean(found, "kilobytes"), "kB", "<=", WEIGHTS_KB[arena.nodes, kind])
        figures.add(f"{name}-message", mean(found, "frame_bytes"), "bytes", "<=", WEIGHTS_BYTES)
    for kind, arena in short.items():
        found = _ours(arena)
        name = f"mnist-16-{kind}-short"
        figures.add(f"{name}-message", mean(found, "frame_bytes"), "bytes", "<=", SHORT_BYTES)
        arrived = sum(each.kilobytes < each.total_kilobytes for each in found)
        figures.add(f"{name}-reached", arrived, "seeds", ">=", len(seeds))


def _run(arenas: Sequence[Arena], workers: int | None) -> None:
    complete([run for arena in arenas for run in arena.runs()], workers)
    for arena in arenas:
        print(table(arena), end="\n\n", flush=True)


def _arenas(title: str, scheme: Scheme, seeds: Sequence[int], **changes: Any) -> Arenas:
    """One arena for each partition, whose name replaces {} in the title."""
    return {
        kind: Arena(
            title=title.format(partition),
            task="mnist",
            partition=partition,
            schemes=[scheme],
            seeds=seeds,
            **{"rounds": ROUNDS, **changes},
        )
        for kind, partition in PARTITIONS.items()
    }


def _ours(arena: Arena) -> list[Outcome]:
    return arena.judge()[arena.schemes[-1].name]
