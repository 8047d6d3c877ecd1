"""Rows in the format of the training kernels, and the evaluation of models on them."""

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Vector
from gossipfl.data.dataset import Dataset, pieces
from gossipfl.data.transforms.targets import VALUE_MAX, learnt_values
from gossipfl.errors import DataError
from gossipfl.learning.evaluation import class_losses, evaluate_outputs, value_losses
from gossipfl.learning.learner import NOT_JUDGED, Evaluation
from gossipfl.learning.models.sequential import VALUE_LOSSES, Sequential
from gossipfl.learning.trainer import execution


@frozen(eq=False)
class ModelRows:
    """Rows as the kernels read them.

    features: f32[n, inputs].
    targets: f32[n, target columns], with values at the model's scale.
    weighted: whether a second column of targets has the weights of the rows.
    """

    spec: Sequential
    features: Vector
    targets: Vector
    weighted: bool = False

    def __len__(self) -> int:
        return len(self.features)

    def take(self, places: NDArray[np.int64] | slice) -> ModelRows:
        """The rows with these indices."""
        if isinstance(places, slice):
            return ModelRows(self.spec, self.features[places], self.targets[places], self.weighted)
        features = self.features.take(places, axis=0)  # faster than indexing
        return ModelRows(self.spec, features, self.targets.take(places, axis=0), self.weighted)

    def where(self, is_chosen: NDArray[np.bool_]) -> ModelRows:
        """The chosen rows. If they are the first ones, nothing is copied."""
        count = int(is_chosen.sum())
        return self.take(slice(count) if is_chosen[:count].all() else np.flatnonzero(is_chosen))

    def judge(self, parameters: Vector) -> Evaluation:
        """Evaluate `parameters` f32[d] on these rows."""
        if not len(self):
            return NOT_JUDGED
        return self.judge_outputs(execution.forward(self.spec, parameters, self.features))

    def loss(self, parameters: Vector) -> float:
        """Only the loss of `judge`, which each exchange asks for."""
        if self.spec.loss == "binary" or self.weighted or not len(self):
            return self.judge(parameters).loss
        outputs = execution.forward(self.spec, parameters, self.features)
        if self.spec.loss == "cross-entropy":
            losses, _ = class_losses(outputs, self.targets[:, 0].astype(np.int64))
            return float(np.add.reduce(losses)) / len(losses)
        errors = outputs.astype(np.float64) - self.targets
        return float(value_losses(self.spec.loss, errors).sum()) / errors.size

    def wanted(self) -> NDArray[np.float64]:
        """f64[n, outputs]: the targets, with a column of 0 and 1 for each class."""
        if self.spec.loss == "cross-entropy":
            return np.asarray(self.targets[:, :1] == np.arange(self.spec.outputs), np.float64)
        return self.targets.astype(np.float64)

    def class_counts(self) -> NDArray[np.float64]:
        """Number of rows of each class, f64[classes], or the sum of their weights."""
        weights = self.targets[:, 1] if self.weighted else None
        classes = self.targets[:, 0].astype(np.int64)
        return np.bincount(classes, weights, self.spec.outputs).astype(np.float64)

    def constant_loss(self) -> float:
        """The loss of the best constant output."""
        if self.spec.loss not in VALUE_LOSSES or not len(self):
            return self.zero_loss()
        mean = self.targets.mean(0, dtype=np.float64).astype(np.float32)
        # All rows at once would take nine times the memory of their targets.
        parts = map(self.take, pieces(len(self), len(mean)))
        total = 0.0
        for part in parts:
            outputs = np.tile(mean, (len(part), 1))
            total += len(part) * part.judge_outputs(outputs).loss
        return total / len(self)

    def zero_loss(self) -> float:
        """The loss of a model whose outputs are all 0."""
        return self.judge_outputs(np.zeros((len(self), self.spec.outputs), np.float32)).loss

    def judge_outputs(self, outputs: Vector) -> Evaluation:
        """Evaluate the outputs f32[n, outputs] of a model for these rows."""
        if not len(self):
            return NOT_JUDGED
        weights = self.targets[:, 1] if self.weighted else None
        scale = self.spec.target_scale
        return evaluate_outputs(self.spec.loss, outputs, self.targets, weights, scale)


def model_rows(
    spec: Sequential,
    train: Dataset | None,
    validation: Dataset | None,
    weights: Vector | None,
    *,
    independent: bool = False,
    reach: float = VALUE_MAX,
) -> tuple[ModelRows, ModelRows | None]:
    """Convert the training rows and the validation rows. Raises DataError.

    weights: f32[classes], or None for equal ones.
    train: None for a node without labelled rows, which has no validation rows either.
    independent: no row changes what is learned from others.  reach: see `learnt_values`.
    """
    is_weighted = weights is not None
    if train is None:
        no_features = np.zeros((0, spec.inputs), np.float32)
        no_targets = np.zeros((0, spec.target_columns + is_weighted), np.float32)
        return ModelRows(spec, no_features, no_targets, is_weighted), None
    datasets = [train] if validation is None else [train, validation]
    targets = np.concatenate([_targets(spec, dataset) for dataset in datasets])
    if spec.target_scale:
        # Faults are recognised by comparison, and there can be too few validation rows for that.
        targets = learnt_values(spec.target_scale, targets, independent=independent, reach=reach)
    if weights is not None:
        targets = np.concatenate([targets, weights[targets.astype(np.int64)]], 1)
    training_rows = ModelRows(spec, train.features, targets[: len(train)], is_weighted)
    if validation is None:
        return training_rows, None
    return training_rows, ModelRows(spec, validation.features, targets[len(train) :], is_weighted)


def _targets(spec: Sequential, dataset: Dataset) -> Vector:
    """Checked targets in the kernels' format, f32[n, target columns]."""
    if not _suits(spec, dataset):
        raise DataError(f"{dataset.source}: its targets do not suit the loss {spec.loss}")
    targets = dataset.targets.reshape(len(dataset), -1)
    classes = max(spec.outputs, 2)  # one logistic output distinguishes two classes
    if dataset.classification and not 0 <= targets.min() <= targets.max() < classes:
        raise DataError(f"{dataset.source}: the model has {classes} classes, fewer than here")
    if dataset.features.shape[1] != spec.inputs or targets.shape[1] != spec.target_columns:
        raise DataError(
            f"{dataset.source}: {dataset.features.shape[1]} features and {targets.shape[1]} targets"
            f", but the model takes {spec.inputs} and {spec.target_columns}"
        )
    if not (np.isfinite(dataset.features).all() and np.isfinite(targets).all()):
        raise DataError(f"{dataset.source}: holds NaN or infinity; correct or delete those rows")
    if spec.loss == "binary" and not np.isin(targets, (0, 1)).all():
        raise DataError(f"{dataset.source}: the loss binary takes targets 0 and 1, nothing else")
    floats = targets.astype(np.float32)
    execution.check_data(spec, (dataset.features, floats))
    return floats


def _suits(spec: Sequential, dataset: Dataset) -> bool:
    if spec.loss == "binary":
        return not dataset.classification or spec.outputs == 1
    return dataset.classification == (spec.loss == "cross-entropy")
