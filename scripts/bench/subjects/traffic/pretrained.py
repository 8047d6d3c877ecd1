"""Compares clusters that start with a trained model with clusters that start from random weights.

Run it as scripts/bench/traffic pretrained [--quick] [--mesh 4].

The data are the recordings of ten smartwatches, with a small network on their lowest frequencies.
For each random seed, the ten people are divided: two for the test, four (--mesh) for the mesh, one
each, and the others, whose pooled readings make the trained model. The mesh runs twice for 160
rounds, from random weights and from the trained model. Accuracies are means over all
seeds, because two people are a small test. What counts are the bytes that a node sends until the
mesh has the final accuracy of the run from random weights.
"""

import attrs
import numpy as np

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.datasets.named import find_file
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.lab.simulation.experiment import Experiment, run
from gossipfl.lab.simulation.measurement import Point
from gossipfl.lab.simulation.population import Rows
from gossipfl.lab.swarm.demo import WATCH
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.offline_training.run import Course, train_baseline
from gossipfl.runtime.kernels import warm_kernels
from gossipfl.tasks.reading import infer_schema, read
from scripts.bench.common.figures import Figures, make_parser, progress, small

TESTED = 2
ROUNDS_MAX = 160
EPOCHS = small(30, 1)
# Evaluations at the end of a run whose mean is its final accuracy.
LAST = 10


def choose(data: Arrays, people: np.ndarray) -> Arrays:
    """The examples of these people."""
    assert data.groups is not None
    chosen = np.isin(data.groups, people)
    return Arrays(
        data.examples[chosen], data.targets[chosen], data.source, groups=data.groups[chosen]
    )


def simulate(manifest: Manifest, mesh: Arrays, test: Arrays, seed: int) -> list[Point]:
    """The evaluations of a mesh with one node for each person."""
    train, judged = (read(each, schema=manifest.schema) for each in (mesh, test))
    experiment = Experiment(
        manifest=manifest,
        nodes=len(np.unique(mesh.groups)),
        partition="by-group",
        topology="complete",
        rounds=small(ROUNDS_MAX, 6),
        evaluate_every=2,
        seed=seed,
    )
    rows = Rows(train=train, validation=judged, test=judged, groups=mesh.groups)
    return list(run(experiment, rows).curve)


def mean_curve(curves: list[list[Point]]) -> np.ndarray:
    """f64[evaluations, 2]: bytes that a node has sent, and the accuracy."""
    points = [[(each.sent_bytes, each.average.test.mean) for each in curve] for curve in curves]
    return np.mean(points, axis=0)


def bytes_until(curve: np.ndarray, accuracy: float) -> float:
    """Bytes that a node has sent when the accuracy is reached, or infinity."""
    reached = curve[curve[:, 1] >= accuracy, 0]
    return float(reached[0]) if len(reached) else np.inf


def final_accuracy(curve: np.ndarray) -> float:
    return float(curve[-LAST:, 1].mean())


def make_manifest(seed: int) -> Manifest:
    """A network with 64 hidden units. Its inputs are the 12 lowest frequencies of 6 axes in
    windows of 4 s.
    """
    return Manifest(
        cluster="wearables",
        schema=infer_schema(WATCH / "wearer-1.npz"),
        standardise="channel:6",
        basis="dct1:100x6:12",
        layers=perceptron((64,)),
        keep_ratio=0.03,
        seed=seed,
        training=TrainingSettings(learning_rate=0.2, local_steps=10),
    )


def main() -> None:
    parser = make_parser(__doc__, "5 random seeds instead of 20")
    parser.add_argument("--mesh", type=int, default=4, help="people in the mesh, of eight")
    arguments = parser.parse_args()
    seeds = small(5, 1) if arguments.quick else 20
    data = find_file("watch")
    pairs = []
    sizes = []
    assert isinstance(data, Arrays)
    warm_kernels()
    for seed in range(seeds):
        people = np.random.default_rng(seed).permutation(np.unique(data.groups))
        test, mesh, others = np.split(people, [TESTED, TESTED + arguments.mesh])
        manifest = make_manifest(seed)
        trained = train_baseline(manifest, choose(data, others), Course(epochs=EPOCHS)).model
        start = trained.start()
        sizes.append(len(start.content))
        parts = choose(data, mesh), choose(data, test), seed
        agreements = manifest, attrs.evolve(manifest, start=start)
        pairs.append([simulate(each, *parts) for each in agreements])
        scratch, begun = (mean_curve([curve]) for curve in pairs[-1])
        final = final_accuracy(scratch)
        progress(
            f"seed {seed}: {final:.1%} after {bytes_until(scratch, final) / 1000:.1f} kB; the "
            f"trained model has {begun[0, 1]:.1%}, and {final:.1%} after "
            f"{bytes_until(begun, final) / 1000:.1f} kB"
        )
    scratch, begun = (mean_curve([pair[place] for pair in pairs]) for place in (0, 1))
    final = final_accuracy(scratch)
    needed = bytes_until(scratch, final)
    saved = bytes_until(begun, final)
    for name, curve, sent in (("random", scratch, needed), ("trained", begun, saved)):
        print(
            f"from {name} weights: {curve[0, 1]:.1%} at first, {final:.1%} after "
            f"{sent / 1000:.1f} kB a node, {final_accuracy(curve):.1%} in the end"
        )
    print(f"the start adds {np.mean(sizes) / 1000:.1f} kB to each join file")
    figures = Figures()
    figures.add("bytes from a trained start", saved / needed, "of those from scratch", "<=", 0.2)
    figures.finish()
