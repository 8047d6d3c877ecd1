"""What a curious host of a group learns about the three other members.

It applies the attack of `eavesdropping.py` to each share, and to each sum without its own part. Two
controls must leak: an ordinary cluster, and groups whose masks are switched off. The task is digits
over 16 nodes with different classes, and 15 % wrong labels.
"""

import math
from collections import defaultdict
from collections.abc import Sequence
from typing import Final
from unittest import mock

import attrs
import numpy as np

from gossipfl.lab.simulation.experiment import Experiment
from gossipfl.lab.simulation.population import Population
from gossipfl.lab.spec import ROUNDS
from gossipfl.learning.trainer.training import Trainer
from gossipfl.protocol.gossip.anchored import AnchoredGossip
from gossipfl.protocol.groups.masks import Masks
from gossipfl.protocol.groups.seat import Seat
from scripts.bench.common.figures import Figures, progress, small
from scripts.bench.subjects.privacy.differential_privacy import NODES, SEEDS, digits, manifest
from scripts.bench.subjects.privacy.eavesdropping import (
    Floats,
    Model,
    judge,
    losses,
    train,
    with_odd_rows,
)

SIZE: Final = 4
PARTITION: Final = "dirichlet:0.5"
# The members that do not host, for each group.
OTHERS: Final = [range(host + 1, host + SIZE) for host in range(0, NODES, SIZE)]
SHARE_MAX: Final = 0.03
# The least that the attack has to find in a control.
CORRELATION_MIN = 0.7
NAMED_MIN = 60.0
AREA_MIN = 0.75


class View:
    """The updates that an attacker has seen from each sender.

    pulls: their sum.  gains: by how much each has reduced the loss of the odd rows.
    """

    def __init__(self, scene: Scene) -> None:
        self._scene = scene
        self.pulls: dict[int, Floats] = defaultdict(float)
        self.gains: dict[int, list[Floats]] = defaultdict(list)

    def note(self, sender: int, model: Model, update: Floats, pull: Floats | None = None) -> None:
        spec = self._scene.spec
        odd = self._scene.odd
        after = (model + update).astype(np.float32)
        self.pulls[sender] += update if pull is None else pull
        self.gains[sender].append(losses(spec, model, *odd) - losses(spec, after, *odd))

    def correlation(self, senders: Sequence[int]) -> float:
        """With what sets a device's updates apart.  senders: the one that stands for each node."""
        truth = self._scene.truth - self._scene.weights @ self._scene.truth
        nodes = [node for group in OTHERS for node in group]
        return float(np.mean([np.corrcoef(self.pulls[senders[x]], truth[x])[0, 1] for x in nodes]))

    def area(self, senders: Sequence[int]) -> float:
        """How well odd rows of these senders are told from those that no node has."""
        owners = self._scene.owners
        owners = np.where(owners < 0, -1, np.where(owners % SIZE, np.take(senders, owners), NODES))
        gains = {senders[x]: np.mean(self.gains[senders[x]], 0) for group in OTHERS for x in group}
        return judge(gains, owners, 0)[0]

    def named(self) -> list[bool]:
        """For each odd row, whether its node has the highest score of the three in its group."""
        found = []
        for group in OTHERS:
            gains = np.array([np.mean(self.gains[node], 0) for node in group])
            guesses = group[0] + (gains / gains.std(1, keepdims=True)).argmax(0)
            found += [*(guesses == self._scene.owners)[np.isin(self._scene.owners, group)]]
        return found


class Scene:
    """One simulation.

    truth: the sum of each node's own updates.  trained: the node that has trained last.
    """

    def __init__(self, seed: int, *, has_groups: bool) -> None:
        rounds = small(ROUNDS, 8)
        ordinary = Experiment(
            manifest=manifest(None),
            nodes=NODES,
            partition=PARTITION,
            rounds=rounds,
            evaluate_every=rounds,
            seed=seed,
        )
        self._rows, self.odd, self.owners = with_odd_rows(ordinary, digits(seed))
        agreed = manifest(None, secure_aggregation=has_groups)
        self._experiment = attrs.evolve(ordinary, manifest=agreed)
        self.spec = agreed.model()
        self.truth, self.weights = np.zeros((NODES, agreed.parameters)), np.zeros(NODES)
        self.trained = 0

    def run(self) -> None:
        members = Population.members
        fit = Trainer.fit
        learners = []

        def noting_members(population):
            found = members(population)
            learners[:] = [each.learner for each in found]
            self.weights = np.array(population.sizes) / sum(population.sizes)
            return found

        def noting_fit(trainer, start, correction):
            self.trained, found = learners.index(trainer), fit(trainer, start, correction)
            self.truth[self.trained] += found.parameters - start - trainer.step_size * correction
            return found

        with (
            mock.patch.object(Population, "members", noting_members),
            mock.patch.object(Trainer, "fit", noting_fit),
        ):
            train(self._experiment, self._rows)


def watch_neighbours(seed: int) -> View:
    """What the neighbours of each node see in an ordinary cluster."""
    scene = Scene(seed, has_groups=False)
    merge = AnchoredGossip.merge
    view = View(scene)

    def noting(scheme, replica, link, anchor, record, theirs, ours_first):
        ours = scheme.read(record.ours.payload)
        (sent, own) = np.zeros((2, len(anchor)))
        sent[theirs.indices], own[ours.indices] = theirs.values, ours.values
        weight = record.ours.samples / (record.ours.samples + record.theirs.samples)
        view.note(int.from_bytes(link, "big"), anchor, sent, weight * (sent - own))
        merge(scheme, replica, link, anchor, record, theirs, ours_first)

    with mock.patch.object(AnchoredGossip, "merge", noting):
        scene.run()
    return view


def watch_hosts(seed: int, *, has_masks: bool) -> tuple[View, View, float]:
    """What hosts see in shares and in sums, and the correlation of shares with their content."""
    scene = Scene(seed, has_groups=True)
    share_update = Seat.share_update
    cover = Masks.cover
    shares = View(scene)
    sums = View(scene)
    contents = []
    bodies = []
    # Seats send only what differs from their usual update, which follows from their earlier shares.
    usual: dict[tuple[int, bool], Floats] = defaultdict(float)
    parts: dict[bytes, list[Floats]] = defaultdict(list)

    def covering(masks, use, numbers):
        contents.append(numbers)
        return cover(masks, use, numbers) if has_masks else numbers

    def sharing(seat, *arguments):
        share = share_update(seat, *arguments)
        node = scene.trained
        session = seat.session
        bodies.append(session.read(share.body))
        if seat.place:
            updates = []
            for is_sent, numbers in ((True, bodies[-1]), (False, contents[-1])):
                sent = session.expand(numbers)
                updates.append(sent + usual[node, is_sent])
                usual[node, is_sent] += session.gain * sent
            shares.note(node, session.model, updates[0])
            parts[session.digest].append(updates[1])
            if len(parts[session.digest]) == SIZE - 1:
                sums.note(node // SIZE, session.model, sum(parts.pop(session.digest)))
        return share

    with (
        mock.patch.object(Masks, "cover", covering),
        mock.patch.object(Seat, "share_update", sharing),
    ):
        scene.run()
    return shares, sums, abs(np.corrcoef(np.concatenate(contents), np.concatenate(bodies))[0, 1])


def attacks(figures: Figures, quick: bool) -> None:
    """A part of scripts/bench/secure-aggregation."""
    seeds = range(1 if quick else SEEDS)
    nodes = range(NODES)
    groups = [node // SIZE for node in nodes]
    progress("attack: ordinary cluster")
    ordinary = [watch_neighbours(seed) for seed in seeds]
    progress("attack: groups without masks")
    unmasked = [watch_hosts(seed, has_masks=False)[0] for seed in seeds]
    progress("attack: groups")
    shares, sums, alike = zip(*(watch_hosts(seed, has_masks=True) for seed in seeds), strict=True)

    figures.add("share-and-content-correlation", max(alike), "r", "<=", SHARE_MAX)
    for name, views in (("ordinary", ordinary), ("unmasked", unmasked), ("groups", shares)):
        named = [each for view in views for each in view.named()]
        # Guesses exceed this in one of 700 runs.
        chance = round(100 * (1 / 3 + 3 * math.sqrt(2 / 9 / len(named))), 1)
        limit = ("<=", chance) if name == "groups" else (">=", NAMED_MIN)
        figures.add(f"device-named-of-three-{name}", 100 * np.mean(named), "%", *limit)
    correlation = np.mean([each.correlation(nodes) for each in ordinary])
    figures.add("update-correlation-ordinary", correlation, "r", ">=", CORRELATION_MIN)
    # A sum of three independent updates has this correlation with each.
    most = round(1 / math.sqrt(SIZE - 1), 2)
    correlation = np.mean([each.correlation(groups) for each in sums])
    figures.add("update-correlation-groups", correlation, "r", "<=", most)
    area = float(np.mean([each.area(nodes) for each in ordinary]))
    figures.add("odd-row-found-ordinary", area, "AUC", ">=", AREA_MIN)
    # Sums do not hide that a row is there. They only must not show more.
    found = np.mean([each.area(groups) for each in sums])
    figures.add("odd-row-found-groups", found, "AUC", "<=", round(area, 3))
