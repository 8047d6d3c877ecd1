"""Attacks that read every message of a simulated mesh: membership inference and inversion.

Membership inference finds out whether a row was in a node's data.
The score of a row is its loss at the link's anchor, minus its loss after the node's message is
added, averaged over all messages. A message helps most the rows that its sender has learned from.
The effect that messages of other nodes have on the same row is subtracted, as in LiRA
(arXiv:2112.03570).

The attacker reads every message of the mesh. Some training rows have a wrong label, so a model can
only memorise them. They are the easiest to find.

Inversion reconstructs the inputs of a node.
In a linear model, the update for the weights of a class is a weighted sum of the node's inputs.
With few rows, the largest term is a row of that class, so the update shows what the row looks like
(Zhu et al. 2019, arXiv:1906.08935; Geiping et al. 2020, arXiv:2003.14053).

A reconstruction is judged by how similar it is to the node's own rows, compared with rows of the
same class that no node has. So the result has the same proven limit as other attacks.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final
from unittest import mock

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.course import Course
from gossipfl.data.datasets.partition import share_rows
from gossipfl.data.transforms.pipeline import prepare
from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.experiment import Experiment, start_objects
from gossipfl.lab.simulation.population import Population, Rows
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.trainer.execution import forward
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.gossip.anchored import AnchoredGossip

Model = NDArray[np.float32]
Hear = Callable[[int, Model, Delta], None]


def train(experiment: Experiment, rows: Rows) -> None:
    """Run an experiment with objects: in arrays, no message can be heard."""
    start_objects(experiment, rows).advance(experiment.rounds * experiment.interval_s)


@contextmanager
def hearing(hear: Hear) -> Iterator[None]:
    """Call hear(sender, anchor, update) for each message that a node merges.

    Raises RuntimeError at the end if there was none, because then an attack proves nothing.
    """
    merge = AnchoredGossip.merge
    heard = 0

    def noting(scheme, replica, link, anchor, record, theirs, ours_first):
        nonlocal heard
        heard += 1
        hear(int.from_bytes(link, "big"), anchor, theirs)
        merge(scheme, replica, link, anchor, record, theirs, ours_first)

    with mock.patch.object(AnchoredGossip, "merge", noting):
        yield
    if not heard:
        raise RuntimeError("the attack heard no message")


Floats = NDArray[np.float64]
Classes = NDArray[np.int64]
Gains = dict[int, list[Floats]]
ODD: Final = 0.15  # share of the training rows with a wrong label
FALSE_ALARMS: Final = 0.01


@attrs.frozen
class Outcome:
    """The result of an attack.

    area: area under the ROC curve.
    found: share of the rows with wrong labels that are found at 1 % false alarms.
    """

    area: float
    found: float


def attack(
    manifest: Manifest, rows: Rows, nodes: int, rounds: int, seed: int, conspirators: int = 0
) -> Outcome:
    """Trains a mesh, and attacks its nodes.

    conspirators: the first nodes tell the attacker the noise that they share with others. It can
        subtract that noise, so the simulation leaves it out. The others are attacked.
    """
    experiment = Experiment(
        manifest=manifest, nodes=nodes, rounds=rounds, evaluate_every=rounds, seed=seed
    )
    with sharing_no_noise(conspirators):
        rows, odd, owners = with_odd_rows(experiment, rows)
        with listening(manifest.model(), odd) as gains:
            train(experiment, rows)
    together = {sender: np.mean(each, 0) for sender, each in gains.items()}
    return Outcome(*judge(together, owners, conspirators))


@contextmanager
def sharing_no_noise(conspirators: int) -> Iterator[None]:
    """The first members of each course have no partners."""
    partners_of = Course.partners_of

    def honest(course: Course, key: bytes) -> list[tuple[int, bytes]]:
        known = course.members[:conspirators]
        own = any(key == other for _, other in known)
        return [each for each in partners_of(course, key) if not own and each not in known]

    with mock.patch.object(Course, "partners_of", honest):
        yield


def with_odd_rows(
    experiment: Experiment, rows: Rows
) -> tuple[Rows, tuple[NDArray, NDArray], Classes]:
    """Gives some rows a wrong label.

    Returns all rows, the inputs and labels of the odd ones, and the node that has each of these.
    That is -1 for test rows, which all get a wrong label.
    """
    manifest = experiment.manifest
    nodes = experiment.nodes
    seed = experiment.seed
    rng = np.random.default_rng([seed, 1])
    classes = len(manifest.schema.classes)
    right = rows.train.targets
    odd = rng.random(len(right)) < ODD
    wrong = np.where(odd, another(right, classes, rng), right)
    rows = attrs.evolve(rows, train=attrs.evolve(rows.train, targets=wrong))
    # The same division as in the simulation, once with the positions of the rows as features.
    numbers = np.arange(len(right), dtype=np.float32).reshape(-1, 1)
    places = rows.train.with_features(numbers, ("place",))
    parts = share_rows(experiment.partition, places, None, nodes, 1, stream(seed, "partition"))
    members = Population(manifest, rows, experiment.partition, nodes, seed).members()
    outside = prepare(manifest.input_basis(), rows.test, members[0].scale)
    features = np.concatenate([*(each.rows.features for each in members), outside.features])
    targets = np.concatenate(
        [*(each.rows.targets for each in members), another(outside.targets, classes, rng)]
    )
    owners = np.repeat([*range(nodes), -1], [*map(len, parts), len(outside)])
    inside = [odd[part.features[:, 0].astype(int)] for part in parts]
    is_odd = np.concatenate([*inside, np.ones(len(outside), bool)])
    chosen = np.flatnonzero(is_odd)
    return rows, (features[chosen], targets[chosen]), owners[chosen]


def another(
    targets: NDArray[np.int64], classes: int, rng: np.random.Generator
) -> NDArray[np.int64]:
    """A wrong class for each row."""
    return (targets + rng.integers(1, classes, len(targets))) % classes


@contextmanager
def listening(spec: Sequential, rows: tuple[NDArray, NDArray]) -> Iterator[Gains]:
    """Yields by how much each message of a sender reduces the loss of these rows."""
    gains: Gains = defaultdict(list)

    def noting(sender: int, anchor: Model, update: Delta) -> None:
        after = anchor.copy()
        after[update.indices] += update.values
        gains[sender].append(losses(spec, anchor, *rows) - losses(spec, after, *rows))

    with hearing(noting):
        yield gains


def losses(spec: Sequential, model: NDArray, features: NDArray, targets: NDArray) -> Floats:
    """The cross-entropy of each row."""
    logits = forward(spec, model, features).astype(np.float64)
    logits -= logits.max(1, keepdims=True)
    return np.log(np.exp(logits).sum(1)) - logits[np.arange(len(targets)), targets]


def judge(gains: dict[int, Floats], owners: NDArray[np.int64], first: int) -> tuple[float, float]:
    """Returns (area, found) over the rows of all senders from `first` on, and rows that no node
    has.
    """
    present = []
    absent = []
    for sender, gain in gains.items():
        if sender < first:
            continue
        others = [each for other, each in gains.items() if other != sender]
        score = (gain - np.mean(others, 0)) / (np.std(others, 0) + np.std(others))
        present.append(score[owners == sender])
        absent.append(score[owners < 0])
    inside = np.concatenate(present)
    outside = np.sort(np.concatenate(absent))
    area = np.searchsorted(outside, inside).mean() / len(outside)
    return float(area), float((inside > np.quantile(outside, 1 - FALSE_ALARMS)).mean())


ROWS: Final = 4  # of each node


def invert(manifest: Manifest, rows: Rows, nodes: int, rounds: int, seed: int) -> float:
    """Trains a mesh with few rows per node. Returns the area under the ROC curve.

    manifest: of a linear model.
    """
    few = attrs.evolve(rows, train=rows.train.take(np.arange(nodes * ROWS)))
    members = Population(manifest, few, "iid", nodes, seed).members()
    outside = prepare(manifest.input_basis(), rows.test, members[0].scale)
    experiment = Experiment(
        manifest=manifest, nodes=nodes, rounds=rounds, evaluate_every=rounds, seed=seed
    )
    with summing(manifest.parameters) as updates:
        train(experiment, few)
    common = np.mean(list(updates.values()), 0)
    classes = len(manifest.schema.classes)
    areas = []
    for sender, update in updates.items():
        weights = (update - common)[: classes * outside.features.shape[1]]
        images = weights.reshape(classes, -1)
        own = members[sender].rows
        present = similarity(images, own.features, own.targets)
        absent = np.sort(similarity(images, outside.features, outside.targets))
        areas.append(np.searchsorted(absent, present).mean() / len(absent))
    return float(np.mean(areas))


@contextmanager
def summing(size: int) -> Iterator[dict[int, Floats]]:
    """Yields the sum of all updates of each sender."""
    updates: dict[int, Floats] = defaultdict(lambda: np.zeros(size))

    def noting(sender: int, anchor: Model, update: Delta) -> None:
        updates[sender][update.indices] += update.values

    with hearing(noting):
        yield updates


def similarity(images: Floats, features: NDArray[np.float32], targets: NDArray[np.int64]) -> Floats:
    """The cosine of each row and the image of its class."""
    chosen = images[targets]
    lengths = np.linalg.norm(chosen, axis=1) * np.linalg.norm(features, axis=1)
    return np.asarray((chosen * features).sum(1) / np.maximum(lengths, 1e-12))
