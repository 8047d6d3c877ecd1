"""Simulated nodes that make their own examples, and judge models themselves."""

from collections.abc import Callable, Sequence
from functools import cache
from hashlib import sha256
from typing import Any, cast

import numpy as np
from attrs import frozen

from gossipfl.adapters.context import NodeContext
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Vector
from gossipfl.data.dataset import Dataset
from gossipfl.lab.simulation.attacks.base import Poison
from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.measurement import Candidate, Measurement, Owner
from gossipfl.lab.simulation.population import Population, Rows
from gossipfl.lab.simulation.threat import Threat
from gossipfl.lab.simulation.world import Member
from gossipfl.tasks.conflicts import check
from gossipfl.tasks.options import Interaction
from gossipfl.tasks.registry import task_of


def context_of(node: int, nodes: int, seed: int) -> NodeContext:
    """What a user's code knows about a simulated node. `swarm` gives apps the same settings."""
    return NodeContext(node, {"partition-id": node, "num-partitions": nodes}, {"seed": seed})


@frozen(kw_only=True, eq=False)
class NoRows(Rows):
    """Its only row is a hash of the interaction's code, so studies tell it from other data."""

    interaction: Interaction

    @classmethod
    def of(cls, interaction: Interaction) -> NoRows:
        digest = np.array([[*sha256(interaction.code.encode()).digest()]], np.float32)
        name = interaction.code.partition("\n")[0]
        columns = ("",) * digest.size
        row = Dataset(features=digest, targets=digest, columns=columns, source=name)
        return cls(train=row, validation=row, test=row, interaction=interaction)


class Actor(Member):
    """judge: returns the score of a model f32[d] on this node, for validation (0) or test (1).

    It takes None for actions that ignore the observation.
    """

    judge: Callable[[Vector | None, int], float]


class Actors(Population):
    """The nodes of a simulation without rows. Raises ConfigError."""

    def __init__(
        self, manifest: Manifest, rows: NoRows, nodes: int, seed: int, threat: Threat
    ) -> None:
        if isinstance(threat.attack, Poison):
            check({"poisoned rows", *task_of(manifest.schema).features})
        self.manifest, self.parts, self.shared = manifest, [rows.train] * nodes, manifest.initial()
        self.seeds = stream(seed, "trainers").integers(2**32, size=nodes).tolist()
        self.groups, self._agreed = (), ()
        self.training = manifest.training
        self._interaction = rows.interaction
        self._seed = seed

    def member(self, node: int) -> Member:
        manifest = self.manifest
        seed = self.seeds[node]
        place = (node, len(self), self._seed)
        learner = self._interaction.learner(manifest, context_of(*place), seed)
        robust = manifest.make_robust_mixing(seed, learner)
        found = Actor(
            learner, self.parts[node], self.shared, 2 * manifest.keep_ratio, caution=robust
        )
        # Of many nodes, only some are evaluated.
        judge = cache(lambda: self._interaction.judge(manifest, context_of(*place)))
        seeds = stream(self._seed, "own", node).integers(2**31, size=2).tolist()
        found.judge = lambda parameters, part: judge()(parameters, seeds[part])
        return found


class OwnScores(Measurement):
    """Asks each node for the score of its model."""

    scores_current = False

    def review(self, candidates: Sequence[Candidate]) -> dict[str, Any]:
        """The evaluated nodes' mean test score without observing."""
        actors = [cast(Actor, each.member) for each in self._judged(candidates)]
        scores = [each.judge(None, 1) for each in actors]
        return {"blind_score": sum(scores) / len(scores)}

    def _score(self, member: Owner, parameters: Vector) -> tuple[float, float]:
        assert isinstance(member, Actor)
        model = id(member), sha256(parameters.data).digest()
        if model not in self._known:
            self._known[model] = member.judge(parameters, 0), member.judge(parameters, 1)
        return self._known[model]
