"""Evaluates the nodes' models on rows that no node trains on: validation rows and test rows."""

from collections.abc import Sequence
from hashlib import blake2b
from typing import Final, Protocol

import numpy as np
from attrs import frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.transforms.basis import Basis
from gossipfl.data.transforms.pipeline import transform
from gossipfl.data.transforms.statistics import Scale
from gossipfl.lab.simulation.own_fit import Answering
from gossipfl.learning.evaluation import evaluate_outputs
from gossipfl.learning.models.sequential import VALUE_LOSSES, Sequential
from gossipfl.learning.report import judge_values
from gossipfl.learning.trainer.execution import predict
from gossipfl.protocol.gossip.replica import Replica

DIGEST_BYTES: Final = 16


@frozen
class Score:
    """The mean and the worst value over all nodes: accuracy, or R squared for a regression."""

    mean: float
    worst: float


@frozen(kw_only=True)
class Look:
    """The scores of one kind of model.

    validation: for the selection of settings. test: for reports.
    """

    validation: Score
    test: Score


@frozen(kw_only=True)
class Point:
    """One evaluation of all nodes.

    time_s: virtual seconds. rounds, sent_bytes: means per node.
    average: scores of the averaged models, which nodes use for predictions.
    current: scores of the models that nodes train; None if a score costs whole episodes.
    spread: root mean square distance of the current models from their mean.
    own: scores of the averaged models on the validation rows of each node; None if nodes have none.
    """

    time_s: float
    rounds: float
    sent_bytes: float
    average: Look
    current: Look | None
    spread: float
    own: Score | None = None


class Owner(Protocol):
    """The node that predicts with a model.  See `world.Member`, which is one."""

    @property
    def scale(self) -> Scale | None: ...
    @property
    def held(self) -> Dataset | None: ...

    @property
    def rows(self) -> Dataset: ...

    def complete(self, parameters: Float32Array) -> Float32Array:
        """The whole model, from the part that is gossiped."""

    def adapt(self, parameters: Float32Array) -> Float32Array:
        """The same, with the offsets for the node's own rows."""

    def answering(self, shared: TrainedModel, rounds: int) -> Answering:
        """How the node answers."""


@frozen(eq=False)
class Vectors:
    """A node's vectors, without the other parts of a `Replica`, which take long to create."""

    parameters: Float32Array
    control: Float32Array
    anchored: Float32Array
    average: Float32Array

    @classmethod
    def copy_of(cls, replica: Replica) -> Vectors:
        vectors = replica.parameters, replica.control, replica.anchored, replica.average
        return cls(*(vector.copy() for vector in vectors))


@frozen(eq=False)
class Candidate:
    """A model to evaluate, and the node that completes it."""

    replica: Replica | Vectors
    member: Owner


class Measurement:
    """Evaluates models on both data sets. Of many nodes, a fixed sample of `most` is evaluated."""

    scores_current = True

    def __init__(
        self,
        spec: Sequential,
        basis: Basis,
        validation: Dataset,
        test: Dataset,
        rng: np.random.Generator,
        most: int = 64,
    ) -> None:
        """validation, test: rows before standardisation, because nodes can use different scales."""
        self._spec = spec
        self._basis = basis
        self._raw = np.concatenate([validation.features, test.features])
        self._targets = [_targets(validation), _targets(test)]
        self._border = len(validation)
        self._rng = rng
        self._most = most
        self._chosen: list[int] | None = None
        self._prepared: tuple[Scale | None, Float32Array] | None = None
        # Scores of this evaluation by model. At the start all models are equal, and the last ones
        # are evaluated twice.
        self._known: dict[tuple[int, bytes], tuple[float, float]] = {}

    def test_scores(self, candidates: Sequence[Candidate]) -> list[float]:
        """The test score of each evaluated node's averaged model."""
        judged = self._judged(candidates)
        return [self._score(each.member, each.replica.average)[1] for each in judged]

    def ranked(self, candidates: Sequence[Candidate]) -> list[Candidate]:
        """The evaluated nodes, from the lowest test score to the highest."""
        judged = self._judged(candidates)
        return sorted(judged, key=lambda each: self._score(each.member, each.replica.average)[1])

    def looks(self, candidates: Sequence[Candidate]) -> tuple[Look, Look | None]:
        """The scores of the (average, current) models."""
        self._known.clear()
        judged = self._judged(candidates)
        average = self._look([(each.member, each.replica.average) for each in judged])
        current = [(each.member, each.replica.parameters) for each in judged]
        return average, self._look(current) if self.scores_current else None

    def own_score(self, candidates: Sequence[Candidate]) -> Score | None:
        """The scores of the averaged models, each on the node's own validation rows."""
        scores = [
            self._part(predict(self._spec, whole, held.features), _targets(held))
            for each in self._judged(candidates)
            if (held := each.member.held) is not None
            for whole in [each.member.adapt(each.replica.average)]
        ]
        return _summary(scores) if scores else None

    def spread(self, candidates: Sequence[Candidate]) -> float:
        """Root mean square distance of the evaluated models from their mean."""
        models = np.stack([each.replica.parameters for each in self._judged(candidates)])
        # As float64, because equal models shall have no distance.
        distances = models - models.mean(0, dtype=np.float64)
        return float(np.sqrt(np.square(distances).sum(1).mean()))

    def _judged(self, candidates: Sequence[Candidate]) -> list[Candidate]:
        if self._chosen is None:
            order = self._rng.permutation(len(candidates))[: self._most]
            self._chosen = sorted(order.tolist())
        return [candidates[node] for node in self._chosen]

    def _look(self, models: Sequence[tuple[Owner, Float32Array]]) -> Look:
        scores = [self._score(member, model) for member, model in models]
        validation, test = ([pair[part] for pair in scores] for part in (0, 1))
        return Look(validation=_summary(validation), test=_summary(test))

    def _score(self, member: Owner, parameters: Float32Array) -> tuple[float, float]:
        whole = member.complete(parameters)
        model = id(member.scale), blake2b(whole.data, digest_size=DIGEST_BYTES).digest()
        if model not in self._known:
            self._known[model] = self._judge(whole, member.scale)
        return self._known[model]

    def _judge(self, whole: Float32Array, scale: Scale | None) -> tuple[float, float]:
        outputs = predict(self._spec, whole, self._features(scale))
        first = outputs[: self._border]
        second = outputs[self._border :]
        validation, test = self._targets
        return self._part(first, validation), self._part(second, test)

    def _features(self, scale: Scale | None) -> Float32Array:
        """The prepared features. They are computed again only if the node uses another scale."""
        if self._prepared is None or self._prepared[0] is not scale:
            self._prepared = scale, transform(self._basis, self._raw, scale)
        return self._prepared[1]

    def _part(self, outputs: Float32Array, targets: Float32Array) -> float:
        if self._spec.loss in VALUE_LOSSES:
            return judge_values(outputs, targets).score
        if self._spec.loss == "cross-entropy":  # the loss would take most of the time
            return np.count_nonzero(outputs.argmax(1) == targets[:, 0]) / len(targets)
        found = evaluate_outputs(self._spec.loss, outputs, targets)
        assert found.accuracy is not None
        return found.accuracy


def _summary(values: Sequence[float]) -> Score:
    return Score(sum(values) / len(values), min(values))


def _targets(dataset: Dataset) -> Float32Array:
    return dataset.targets.reshape(len(dataset), -1).astype(np.float32)
