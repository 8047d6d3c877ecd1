"""Measures the accuracy of private clusters, and what an attack finds in their messages.

Run it as scripts/bench/privacy [--quick] [--only PART].

The tasks are handwritten digits over 16 and 64 nodes, and exercises recorded by the smartwatches of
10 wearers, one on each node. For these, the inputs are the mean and the deviation of each channel.
"""

import math
import statistics
import time
from statistics import NormalDist

import numpy as np

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.accountant import best_attack, epsilon_of
from gossipfl.cluster.privacy.course import covariance, plan_course
from gossipfl.cluster.privacy.terms import Privacy, parse_privacy
from gossipfl.common.options import read_options
from gossipfl.data.datasets.named import find_file
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.kernels import layout
from gossipfl.kernels.engine import kinds, steps
from gossipfl.lab.simulation.experiment import Experiment, run
from gossipfl.lab.simulation.measurement import Point
from gossipfl.lab.simulation.population import Rows, split_rows
from gossipfl.lab.spec import PRIVATE_ROUNDS, ROUNDS, SimulationSpec
from gossipfl.learning.models.layers import (
    GRU,
    Conv2D,
    Dense,
    FastGRNN,
    GlobalAverage,
    MaxPool2D,
    Positions,
    ReLU,
    TransformerBlock,
)
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.trainer.execution import CLIPPED_BATCH, clipped_batch, take_memory
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.reading import read
from gossipfl.tasks.spec import ClusterSpec, ModelSpec
from scripts.bench.common.datasets import digits_files
from scripts.bench.common.figures import Figures, measure_parts, progress, small
from scripts.bench.subjects.privacy.batches import attack_batches
from scripts.bench.subjects.privacy.eavesdropping import attack, invert
from scripts.bench.subjects.privacy.episodes import find_episode

NODES = 16
SEEDS = 3
# Smallest accuracy in per cent, by terms and number of nodes. --quick measures the first two.
ACCURACY = {
    ("epsilon=3", 16): 91.5,
    ("epsilon=3", 64): 89.0,
    ("epsilon=8", 16): 92.5,
    ("epsilon=1", 16): 80.0,
    ("epsilon=8,alone", 16): 91.0,
    ("epsilon=3,alone", 16): 85.0,
}
WATCH = 76.0
WEARERS = 10
# (terms, members that conspire with the attacker). --quick makes the first two attacks.
ATTACKS: list[tuple[str | None, int]] = [
    (None, 0),
    ("epsilon=3", 0),
    ("epsilon=3", 3),
    ("epsilon=8,alone", 0),
    ("epsilon=3,alone", 0),
]
BLIND = 0.9  # an attack that finds less in an open mesh proves nothing about a private one
CHANCE = 0.55  # guessing has 0.5, with a standard error below 0.02
TRAFFIC_MAX = 1.2
RATIO_MAX = 1.5
# (sigma, steps, epsilon) of Google's dp-accounting 0.6.0, as in the tests of the accountant
PUBLISHED = [(26.38, 50, 0.9999812), (9.833, 50, 2.9999933), (4.2443, 50, 7.99991)]
IMAGES = Conv2D(8, 3), ReLU(), MaxPool2D(2), Conv2D(16, 3), ReLU(), MaxPool2D(2), Dense(10)
ATTENTION = Dense(32, each=True), Positions(), TransformerBlock(4, 64), GlobalAverage(), Dense(6)
MODELS = {
    "64-10": Sequential(Dense(10), shape=(64,), loss="cross-entropy"),
    "64-32-10": Sequential(Dense(32), ReLU(), Dense(10), shape=(64,), loss="cross-entropy"),
    "784-60-10": Sequential(Dense(60), ReLU(), Dense(10), shape=(784,), loss="cross-entropy"),
    "images 8x8": Sequential(*IMAGES, shape=(8, 8, 1), loss="cross-entropy"),
    "images 28x28": Sequential(*IMAGES, shape=(28, 28, 1), loss="cross-entropy"),
    "GRU 32": Sequential(GRU(32), Dense(6), shape=(50, 6), loss="cross-entropy"),
    "FastGRNN 32": Sequential(FastGRNN(32), Dense(6), shape=(50, 6), loss="cross-entropy"),
    "transformer 32": Sequential(*ATTENTION, shape=(50, 6), loss="cross-entropy"),
}


def digits(seed: int) -> Rows:
    """Digits with a tenth of the training rows for validation, so each node trains on 80 or 81."""
    schema = manifest(None).schema
    train, test = (read(path, schema=schema) for path in digits_files())
    return split_rows(train, test, None, 0.1, seed)


def manifest(terms: str | None, **options: object) -> Manifest:
    """The cluster that `gossipfl cluster create` makes, with --privacy or without."""
    path, _ = digits_files()
    spec = read_options(SimulationSpec, {"privacy": terms, **options})
    return make_manifest("digits", spec.learning, spec.cluster, like=path)


def train(agreed: Manifest, rows: Rows, nodes: int, seed: int, partition: str = "iid") -> Point:
    """The result of all private steps, and the exchanges after them."""
    experiment = Experiment(
        manifest=agreed,
        nodes=nodes,
        partition=partition,
        rounds=small(PRIVATE_ROUNDS, 8),
        evaluate_every=PRIVATE_ROUNDS,
        seed=seed,
    )
    return run(experiment, rows).curve[-1]


def accuracy(figures: Figures, quick: bool) -> None:
    """Accuracy of the averaged models, on rows that no node has."""
    seeds = 1 if quick else SEEDS

    def scores(terms: str | None, nodes: int) -> list[float]:
        progress(f"accuracy with {terms or 'no privacy'} over {nodes} nodes")
        agreed = manifest(terms)
        points = (train(agreed, digits(seed), nodes, seed) for seed in range(seeds))
        return [100 * point.average.test.mean for point in points]

    figures.note(f"accuracy-ordinary-{NODES}-nodes", scores(None, NODES), "%")
    for terms, nodes in list(ACCURACY)[: small(2, 1) if quick else None]:
        score = statistics.mean(scores(terms, nodes))
        least = ACCURACY[terms, nodes]
        figures.add(f"accuracy-{terms}-{nodes}-nodes", score, "%", ">=", least, runs=seeds)


def watch(figures: Figures, quick: bool) -> None:
    """Accuracy on a fifth of the windows of each wearer."""
    progress("accuracy on data of smartwatches")
    found = []
    for seed in range(1 if quick else SEEDS):
        train_part, test_part = wearers(seed)
        agreed = make_manifest(
            "watch", ModelSpec(), ClusterSpec(privacy="epsilon=3"), like=train_part
        )
        rows, test = (read(each, schema=agreed.schema) for each in (train_part, test_part))
        divided = split_rows(rows, test, train_part.groups, 0.1, seed)
        point = train(agreed, divided, WEARERS, seed, "by-group")
        found.append(100 * point.average.test.mean)
    figures.add(
        "accuracy-epsilon=3-watch", statistics.mean(found), "%", ">=", WATCH, runs=len(found)
    )


def wearers(seed: int) -> tuple[Arrays, Arrays]:
    """Training and test windows of all wearers, each as mean and deviation of 6 channels."""
    watch = find_file("watch")
    assert isinstance(watch, Arrays)
    windows, classes, groups = map(np.asarray, (watch.examples, watch.targets, watch.groups))
    inputs = np.concatenate([windows.mean(1), windows.std(1)], 1)
    order = np.random.default_rng(seed).permutation(len(inputs))
    test, rest = np.split(order, [len(order) // 5])
    return (
        Arrays(inputs[rest], classes[rest], "watch", groups=groups[rest]),
        Arrays(inputs[test], classes[test], "watch"),
    )


def traffic(figures: Figures, quick: bool) -> None:
    """Bytes that a node sends, relative to an open mesh with the same model and settings."""
    progress("traffic")
    private = manifest("epsilon=3")
    usual = manifest(None, linear=True, keep_ratio=private.keep_ratio)
    sent = [train(each, digits(0), NODES, 0).sent_bytes for each in (private, usual)]
    figures.add("bytes-over-open-mesh", sent[0] / sent[1], "times", "<=", TRAFFIC_MAX)


def attacks(figures: Figures, quick: bool) -> None:
    """Runs the same attack on an open mesh, where it must succeed, and on private ones."""
    for terms, conspirators in ATTACKS[: 2 if quick else None]:
        name = "open" if terms is None else terms
        name += f"-{conspirators}-conspirators" if conspirators else ""
        progress(f"attack: {name}")
        rounds = small(ROUNDS if terms is None else PRIVATE_ROUNDS, 8)
        outcomes = [
            attack(manifest(terms), digits(seed), NODES, rounds, seed, conspirators)
            for seed in range(1 if quick else SEEDS)
        ]
        area = statistics.mean(each.area for each in outcomes)
        if terms is None:
            figures.add("attack-open-auc", area, "AUC", ">=", BLIND, runs=len(outcomes))
            continue
        found = 100 * statistics.mean(each.found for each in outcomes)
        mu = exposed(terms, conspirators)
        most = round(NormalDist().cdf(mu / math.sqrt(2)), 3)
        figures.add(f"attack-{name}-auc", area, "AUC", "<=", most, runs=len(outcomes))
        most = round(100 * best_attack(mu, 0.01), 1)
        figures.add(f"attack-{name}-found", found, "%", "<=", most, runs=len(outcomes))


def batches(figures: Figures, quick: bool) -> None:
    """The attack over several batches. Without noise, it has to exceed the limit by far."""
    progress("attack: batches")
    count = small(6 if quick else 24, 2)
    most = round(NormalDist().cdf(exposed("epsilon=3", 0) / math.sqrt(2)), 3)
    areas = attack_batches(count, 0)
    figures.add("attack-batches-auc", areas.own, "AUC", "<=", most)
    figures.add("attack-later-batches-auc", areas.later, "AUC", "<=", CHANCE)
    control = attack_batches(count, 0, has_noise=False)
    figures.add("attack-batches-without-noise-auc", control.own, "AUC", ">=", BLIND)


def reconstruction(figures: Figures, quick: bool) -> None:
    """Reconstructs the inputs of nodes with four rows each, in an open mesh and a private one."""
    most = round(NormalDist().cdf(exposed("epsilon=3", 0) / math.sqrt(2)), 3)
    # In an open mesh, the first rounds show most.
    cases = {
        "open": (manifest(None, linear=True, standardise="example"), 20),
        "epsilon=3": (manifest("epsilon=3"), small(PRIVATE_ROUNDS, 8)),
    }
    for name, (agreed, rounds) in cases.items():
        progress(f"reconstruction: {name}")
        area = statistics.mean(
            invert(agreed, digits(seed), NODES, rounds, seed)
            for seed in range(1 if quick else SEEDS)
        )
        limit = (">=", BLIND) if name == "open" else ("<=", most)
        figures.add(f"reconstruction-{name}-auc", area, "AUC", *limit)


def exposed(terms: str, conspirators: int) -> float:
    """The proven limit against this number of conspirators, as mu."""
    promised = parse_privacy(terms)
    if conspirators <= 1:
        return math.sqrt(promised.budget)
    course = plan_course(promised, [(i, bytes([i] * 32)) for i in range(1, NODES + 1)], bytes(16))
    rest = course.graph[conspirators:, conspirators:]  # all others are partners of each other
    inverse = np.linalg.inv(covariance(rest, course.own, course.pair))
    return math.sqrt(course.steps * inverse[0, 0])


def gradients(figures: Figures, quick: bool) -> None:
    """Time for 64 clipped gradients, relative to the gradient of their mean."""
    worst = 0.0
    for name, spec in list(MODELS.items())[: small(None, 2)]:
        ratio = clipped_over_plain(spec, small(40, 1) if quick else 200)
        progress(f"time of clipped gradients relative to plain ones, {name}: {ratio:.2f}")
        worst = max(worst, ratio)
    figures.add("clipped-over-plain-gradient", worst, "times", "<=", RATIO_MAX)


def clipped_over_plain(spec: Sequential, repeats: int) -> float:
    """The ratio of the shortest times of many short runs, because other programs disturb them."""
    rows = CLIPPED_BATCH
    rng = np.random.default_rng(0)
    batch = clipped_batch(spec, rows)
    plan = spec.plan(rows)
    memory = take_memory(plan)
    program = kinds.program(plan.table, layout.SGD, True)
    vectors = memory.vectors
    workspace = memory.workspace
    workspace[:] = 0
    vectors[layout.PARAMETERS, : spec.parameters] = spec.initial(0)
    start = int(plan.table[0, layout.SOURCE])
    workspace[start : start + rows * spec.inputs] = rng.normal(size=rows * spec.inputs)
    results = np.zeros(spec.parameters), np.empty(batch)
    own = np.empty((batch, plan.padded), np.float32)

    def plain() -> None:
        steps.run_gradient(program, vectors, workspace, rows)

    def clipped() -> None:
        for _ in range(rows // batch):
            steps.run_clipped(program, (vectors, workspace), batch, 1.0, results, own)

    best = {plain: math.inf, clipped: math.inf}
    for _ in range(repeats):
        for call in best:
            began_s = time.thread_time()
            for _ in range(5):
                call()
            best[call] = min(best[call], time.thread_time() - began_s)
    return best[clipped] / best[plain]


def episodes(figures: Figures, quick: bool) -> None:
    """Looks for half an hour of a class. Rows as the unit are the control."""
    draws = small(300 if quick else 2000, 3)
    days = Privacy(epsilon=3, per="day")
    of_rows = find_episode(Privacy(epsilon=3), 30, draws)
    figures.add("half-hour-found-rows", 100 * of_rows, "%", ">=", 90, runs=draws)
    of_days = find_episode(days, 30, draws)
    figures.add("half-hour-found-days", 100 * of_days, "%", "<=", 5, runs=draws)


def accountant(figures: Figures, quick: bool) -> None:
    """Compares epsilon with published values."""
    worst = max(
        abs(epsilon_of(math.sqrt(count) / sigma) / epsilon - 1)
        for sigma, count, epsilon in PUBLISHED
    )
    figures.add("accountant-error", 100 * worst, "%", "<=", 1)


def main() -> None:
    measure_parts(
        __doc__,
        {
            "accuracy": accuracy,
            "watch": watch,
            "traffic": traffic,
            "attacks": attacks,
            "batches": batches,
            "episodes": episodes,
            "reconstruction": reconstruction,
            "gradients": gradients,
            "accountant": accountant,
        },
    )
