"""The state that nodes report, and the evaluation of their models on rows that no node has."""

import math
from collections.abc import Callable, Sequence
from typing import Any, Final, Protocol

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, decode_vector
from gossipfl.data.dataset import Dataset, split_validation
from gossipfl.data.transforms.pipeline import own_scale, prepare
from gossipfl.data.transforms.statistics import Scale
from gossipfl.fleet.status import NodeStatus
from gossipfl.learning.divergence import USELESS
from gossipfl.learning.models.sequential import VALUE_LOSSES
from gossipfl.learning.report import Report, ValueReport, judge_outputs
from gossipfl.learning.trainer.rate_control import RateControl
from gossipfl.learning.trainer.training import Trainer, predict
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.runtime.status_socket import read_answer


@frozen
class View:
    """The state of one node.

    average, parameters: its models, float32[d], or a sample of an app's parameters.
    scale: of its inputs.
    """

    status: NodeStatus
    average: NDArray[np.float32]
    parameters: NDArray[np.float32]
    scale: Scale | None


def view_of(status: dict[str, Any], model: dict[str, Any]) -> View:
    """A view from a node's responses to `status`, and to `model` or `sample`."""
    if "sample" in model:
        sample = decode_vector(model["sample"])
        return View(read_answer(NodeStatus, status), sample, sample, None)
    scale = None
    if model["mean"] is not None:
        inverse = decode_vector(model["inverse_deviation"])
        scale = Scale(mean=decode_vector(model["mean"]), inverse_deviation=inverse)
    vectors = decode_vector(model["average"]), decode_vector(model["parameters"])
    return View(read_answer(NodeStatus, status), *vectors, scale)


def slowest_rounds(views: Sequence[View]) -> int:
    """A node whose training fails makes no rounds, so it counts only if all do."""
    jobs = [view.status.job for view in views]
    training = [job for job in jobs if not job.trouble or job.trouble == USELESS]
    return min(job.rounds for job in training or jobs)


def distances_from_mean(models: Sequence[NDArray[np.float32]]) -> list[float]:
    """The distance of each model, float32[d], from the mean of all."""
    stacked = np.stack(models).astype(np.float64)
    return [float(distance) for distance in np.linalg.norm(stacked - stacked.mean(0), axis=1)]


def consensus_distance(models: Sequence[NDArray[np.float32]]) -> float:
    """The root mean square of the distances from the mean."""
    return float(np.sqrt(np.mean(np.square(distances_from_mean(models)))))


def percent(share: float | None) -> str:
    return "-" if share is None else f"{100 * share:.1f} %"


def _number(value: float | None) -> str:
    return "-" if value is None else f"{value:.3f}"


@frozen
class Measure:
    """How scores are shown.

    name: name of the scores. own: name of the values that nodes report about themselves. text:
        formats a score.
    """

    name: str
    own: str
    text: Callable[[float | None], str]


ACCURACY: Final = Measure("test rows", "own rows", percent)
R_SQUARED: Final = Measure("R squared", "own error", _number)


class Scores(Protocol):
    """Computes the score of a node."""

    measure: Measure

    def score_view(self, view: View) -> float | None:
        """The score; higher is better. None if it cannot be measured."""


class OwnAccuracies:
    """Uses the accuracy that each node reports. It is for nodes whose data cannot be read here."""

    measure = Measure("accuracy", "own rows", percent)

    def score_view(self, view: View) -> float | None:
        """None before the node's first evaluation, and if an app does not measure its accuracy."""
        return view.status.job.accuracy


class Evaluator:
    """Evaluates models on test rows. The score is the accuracy, or R squared for a regression."""

    def __init__(self, manifest: Manifest, test: Dataset) -> None:
        self.manifest = manifest
        self._spec = manifest.model()
        self.measure = R_SQUARED if self._spec.loss in VALUE_LOSSES else ACCURACY
        self._basis = manifest.input_basis()
        self._test = test
        self._prepared: dict[bytes, Float32Array] = {}

    def score_view(self, view: View) -> float:
        """The score of a node's averaged model, with the node's own input statistics."""
        return self.score(view.average, view.scale)

    def errors_view(self, view: View) -> dict[str, float]:
        """The root mean square error of each predicted value, in its own unit; empty for
        classes.
        """
        report = self._judge(view.average, view.scale)
        if not isinstance(report, ValueReport):
            return {}
        return dict(zip(self.manifest.schema.value_names, report.rmse, strict=True))

    def score(self, parameters: Float32Array, scale: Scale | None) -> float:
        """The score of the model float32[d] on the test rows."""
        return self._judge(parameters, scale).score

    def _judge(self, parameters: Float32Array, scale: Scale | None) -> Report:
        outputs = predict(self._spec, parameters, self._inputs(scale))
        return judge_outputs(self._spec.loss, outputs, self._test)

    def train_alone(self, readings: Dataset, rounds: int, seed: int, validation: float) -> float:
        """The score of a node that trains on these rows without neighbours."""
        model = train_alone(self.manifest, readings, rounds, seed, validation)
        return self.score(model.parameters, model.scale)

    def _inputs(self, scale: Scale | None) -> Float32Array:
        key = b"" if scale is None else scale.mean.tobytes() + scale.inverse_deviation.tobytes()
        if key not in self._prepared:
            self._prepared = {key: prepare(self._basis, self._test, scale).features}
        return self._prepared[key]


def train_alone(
    manifest: Manifest,
    readings: Dataset,
    rounds: int,
    seed: int,
    validation: float,
    *,
    look_rounds: int = 0,
) -> TrainedModel:
    """The model that a node learns without neighbours.

    validation: share of its rows that is used for validation, as on a node in a cluster.
    look_rounds: rounds between two evaluations, of which the best model is kept; 0 keeps the last
        one.
    """
    train, held = split_validation(readings, validation, np.random.default_rng(seed))
    scale = own_scale(manifest.standardise, train)
    basis = manifest.input_basis()
    judged = prepare(basis, held, scale) if look_rounds and held is not None else None
    rows = prepare(basis, train, scale)
    trainer = Trainer(manifest.model(), rows, judged, manifest.training, seed=seed)
    rates = RateControl(trainer, manifest.initial_model)
    # A replica without exchanges. It averages the model over rounds, as on a node with neighbours.
    replica = Replica(
        manifest.initial_model(),
        samples=trainer.samples,
        step_size=trainer.step_size,
        activity=manifest.keep_ratio,
    )
    best = replica.average
    lowest = math.inf
    for number in range(1, rounds + 1):
        start = replica.parameters.copy()
        fit = rates.fit(start, replica.control)
        replica.trained(start, fit.parameters, trainer.step_size)
        replica.end_round()
        if judged is not None and number % look_rounds == 0:
            loss = trainer.evaluate(replica.average).loss
            if loss < lowest:
                best = replica.average.copy()
                lowest = loss
    return TrainedModel(manifest, replica.average if judged is None else best, scale)
