"""Measures the bytes that a node sends until a cluster reaches FedAvg's accuracy minus one point.

Run it as scripts/bench/gossip [--quick] [--part NAME] [--seeds N] [--workers N].

All schemes run in the same simulator. Finished runs are stored under build/bench/gossip. Their
names depend on their settings and on the source code that affects them, so an interrupted or
extended benchmark continues where it stopped. Each part writes a page of docs/measurements/.
docs/measurements/gossip.md explains how runs are scored and how settings were chosen.
"""

from collections.abc import Sequence

from gossipfl.lab.simulation.churn import OnOff, Trace
from gossipfl.lab.simulation.network import Conditions
from scripts.bench.common.environments import CACHE, ROOT
from scripts.bench.common.figures import SMOKE, Figure, Figures, make_parser, small
from scripts.bench.subjects.gossip.arena import (
    FEDAVG,
    Arena,
    Part,
    Scheme,
    anchored,
    listing,
    mean,
    table,
)
from scripts.bench.subjects.gossip.mnist import (
    basis,
    frequencies,
    frontier,
    many_in_frequencies,
    with_seed,
)
from scripts.bench.subjects.gossip.runs import Run, complete, load_record

OURS = anchored(0.02)
DIRICHLET = "dirichlet:0.3"
ADAM = {"optimizer": "adam", "learning_rate": 0.003}
LOSS = Conditions(loss=0.2)
MEETING = 150
# Largest loss in points: to FedAvg under the same conditions, and to gossipfl under normal ones.
TO_FEDAVG = {"calm": 0.5, "speeds": 1.5, "adam": 1.5, "two-classes": 1.5, "islands": 2.0}
TO_CALM = {"loss": 1.0, "loss-and-churn": 2.0}
JOINER = 15
JOINS = small(150, 1)
SETTLED = 200


def conditions(seeds: Sequence[int]) -> Part:
    """All runs have a constant learning rate, because a mesh does not know when training ends."""
    arenas = _arenas(seeds)
    joins = [_join(arenas["calm"], seed) for seed in seeds]

    def report(figures: Figures) -> list[str]:
        found = {name: arena.judge() for name, arena in arenas.items()}
        final = {name: mean(each[OURS.name], "final") for name, each in found.items()}
        for name, most in TO_FEDAVG.items():
            gap = mean(found[name][FEDAVG.name], "final") - final[name]
            figures.add(f"digits-{name}-gap-to-fedavg", 100 * gap, "points", "<=", most)
        for name, most in TO_CALM.items():
            lost = 100 * (final["calm"] - final[name])
            figures.add(f"digits-{name}-lost", lost, "points", "<=", most)
        behind = [_behind(run) for run in joins]
        figures.add("digits-joiner", 100 * sum(behind) / len(behind), "points", "<=", 1)
        rows = {str(seed): [f"{100 * b:.2f}"] for seed, b in zip(seeds, behind, strict=True)}
        columns = ["points below the mean of the others"]
        title = f"A node that joins after {JOINS} rounds, {SETTLED - JOINS} rounds later, by seed"
        return [*map(table, arenas.values()), listing(title, columns, rows)]

    runs = [run for arena in arenas.values() for run in arena.runs()]
    return Part(name="conditions", runs=[*runs, *joins], report=report)


def _arenas(seeds: Sequence[int]) -> dict[str, Arena]:
    def arena(
        title: str, partition: str = DIRICHLET, task: str = "digits", **changes: dict
    ) -> Arena:
        return Arena(
            title=f"Digits, 16 nodes, {title}",
            task=task,
            partition=partition,
            schemes=[OURS],
            seeds=seeds,
            **changes,
        )

    islands = {"topology": "islands:4", "renew_s": float(MEETING)}
    return {
        "calm": arena(DIRICHLET),
        "speeds": arena("the fastest 8 times as fast", world={"speed_spread": 8.0}),
        "adam": arena("Adam", training=ADAM),
        "two-classes": arena("two classes each", "shards:2"),
        "loss": arena("20 % of frames lost", world={"conditions": LOSS}),
        "loss-and-churn": arena(
            "20 % of frames lost, 30 % of nodes away",
            world={"conditions": LOSS, "churn": OnOff(share=0.3)},
        ),
        "islands": arena(
            f"two islands without a common class, connected after {MEETING} of 300 rounds",
            "by-group",
            "islands",
            world=islands,
        ),
    }


def _join(calm: Arena, seed: int) -> Run:
    trace = Trace([(0.0, JOINER, False), (float(JOINS), JOINER, True)])
    late = Arena(
        title="",
        task=calm.task,
        partition=calm.partition,
        schemes=[],
        seeds=[],
        rounds=SETTLED,
        world={"churn": trace},
    )
    return late.run(OURS, seed)


def _behind(run: Run) -> float:
    scores = load_record(run).scores
    others = [score for node, score in enumerate(scores) if node != JOINER]
    return sum(others) / len(others) - scores[JOINER]


PARTS = {
    "frontier": frontier,
    "frequencies": frequencies,
    "frequencies-64": many_in_frequencies,
    "basis": basis,
    "conditions": conditions,
    "seeds": with_seed,
}
PAGES = small(ROOT / "docs" / "measurements", CACHE)
TITLES = {"frontier": "MNIST on 16 and 64 nodes"}
LEGEND = (
    "*Anchored, N%* is gossipfl, sending N % of the parameters a message.\n"
    "*kB to target* is a node's traffic until FedAvg's accuracy less one point.\n"
    "*Final* and *worst node* are accuracies. `figure` lines compare results with goals."
)
QUICK_KB = 45


def main() -> None:
    parser = make_parser(__doc__, "digits with one random seed")
    parser.add_argument("--part", choices=list(PARTS), action="append", help="run only this part")
    parser.add_argument("--seeds", type=int, default=5, help="number of random seeds")
    parser.add_argument("--workers", type=int, help="number of processes; default: all cores")
    options = parser.parse_args()
    parts = [quick()] if options.quick else _parts(options.part or list(PARTS), options.seeds)
    if SMOKE:
        parts += _parts(options.part or list(PARTS), 1)
        complete((run for part in parts for run in part.runs), options.workers)  # in one process
    figures = Figures()
    for part in parts:
        complete(part.runs, options.workers)
        known = len(list(figures))
        sections = part.report(figures)
        print("\n\n".join(sections), end="\n\n", flush=True)
        if SMOKE or not options.quick:
            _write(part, list(figures)[known:], sections)
    figures.finish()


def quick() -> Part:
    """Digits with one random seed, with weights and with frequencies in messages."""
    ours = anchored(0.02)
    settings = {**ours.settings, "exchange_basis": "dct2:8x8"}
    in_frequencies = Scheme(f"{ours.name}, frequencies", settings=settings)
    arena = Arena(
        title="Digits, 16 nodes, dirichlet:0.3",
        task="digits",
        partition="dirichlet:0.3",
        schemes=[ours, in_frequencies],
        seeds=range(1),
    )

    def report(figures: Figures) -> list[str]:
        found = arena.judge()
        for scheme, name in ((ours, "digits-dirichlet"), (in_frequencies, "digits-frequencies")):
            figures.add(name, mean(found[scheme.name], "kilobytes"), "kB", "<=", QUICK_KB)
        return [table(arena)]

    return Part(name="quick", runs=arena.runs(), report=report)


def _parts(names: Sequence[str], seeds: int) -> list[Part]:
    return [PARTS[name](range(seeds)) for name in names]


def _write(part: Part, figures: Sequence[Figure], sections: Sequence[str]) -> None:
    """Writes the part's page of docs/measurements/."""
    seeds = ", ".join(map(str, sorted({run.seed for run in part.runs})))
    head = [
        f"# Traffic of gossip schemes: {TITLES.get(part.name, part.name)}",
        f"Created by `scripts/bench/gossip --part {part.name}`, seeds {seeds}; "
        "[explanation](gossip.md).",
        *([LEGEND] if part.name == "frontier" else []),
        "```\n" + "\n".join(map(str, figures)) + "\n```",
    ]
    (PAGES / f"gossip-{part.name}.md").write_text("\n\n".join([*head, *sections]) + "\n")
