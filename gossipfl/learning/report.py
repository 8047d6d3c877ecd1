"""Reports on predictions: recall, confusion, R squared."""

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, softmax
from gossipfl.data.dataset import Dataset
from gossipfl.errors import DataError
from gossipfl.learning.evaluation import binary_losses
from gossipfl.learning.models.sequential import Loss


@frozen(kw_only=True, eq=False)
class ClassReport:
    """Report on a classification.

    confusion: i64[k, k], rows by true class, columns by predicted class.
    loss: mean cross-entropy.
    """

    confusion: NDArray[np.int64]
    loss: float

    @property
    def samples(self) -> int:
        """Number of rows."""
        return int(self.confusion.sum())

    @property
    def accuracy(self) -> float:
        """Share of correct classes."""
        return float(self.confusion.trace() / self.samples)

    @property
    def recall(self) -> list[float | None]:
        """For each class, the share of its rows with a correct prediction, or None without rows."""
        return _shares(self.confusion.diagonal(), self.confusion.sum(1))

    @property
    def precision(self) -> list[float | None]:
        """For each class, the share of its predictions that are correct, or None without any."""
        return _shares(self.confusion.diagonal(), self.confusion.sum(0))

    @property
    def f1(self) -> list[float | None]:
        """For each class, the harmonic mean of precision and recall, or None without both."""
        return list(map(_f1, self.precision, self.recall, strict=False))

    @property
    def score(self) -> float:
        """The accuracy. Higher is better."""
        return self.accuracy


@frozen(kw_only=True)
class ValueReport:
    """Report on a regression, per target: root mean squared error and R squared.

    r_squared: share of the variance explained, or None for a constant target.
    mae: mean absolute error.
    """

    rmse: tuple[float, ...]
    r_squared: tuple[float | None, ...]
    samples: int
    mae: tuple[float, ...] = ()

    @property
    def score(self) -> float:
        """The mean R squared, or 0 if all targets are constant. Higher is better."""
        known = [value for value in self.r_squared if value is not None]
        return sum(known) / len(known) if known else 0.0


@frozen(kw_only=True)
class LabelReport:
    """Report on several labels, each of which is 0 or 1.

    accuracy: share of correct answers per label.  recall: share of the ones that were predicted, or
    None without ones.
    precision: share of the predicted ones that are correct, or None without predicted ones.
    loss: mean binary cross-entropy.
    """

    accuracy: tuple[float, ...]
    recall: tuple[float | None, ...]
    precision: tuple[float | None, ...]
    loss: float
    samples: int

    @property
    def score(self) -> float:
        """The mean accuracy. Higher is better."""
        return sum(self.accuracy) / len(self.accuracy)

    @property
    def f1(self) -> tuple[float | None, ...]:
        """For each label, the harmonic mean of precision and recall, or None without both."""
        return tuple(map(_f1, self.precision, self.recall, strict=False))


Report = ClassReport | ValueReport | LabelReport


def class_logits(outputs: Float32Array) -> Float32Array:
    """Logits of a softmax, f32[n, classes].

    For the single logit of a binary loss, the other class gets 0.
    """
    if outputs.shape[1] > 1:
        return outputs
    return np.concatenate([np.zeros_like(outputs), outputs], 1)


def probabilities(outputs: Float32Array) -> Float64Array:
    """Class probabilities f64[n, classes] from a classifier's outputs f32[n, k]."""
    return softmax(class_logits(outputs).astype(np.float64))


def label_probabilities(outputs: Float32Array) -> Float64Array:
    """Probability that each label is 1, f64[n, k], from logits f32[n, k]."""
    found: Float64Array = np.exp(-np.logaddexp(0, -outputs.astype(np.float64)))
    return found


def judge_outputs(loss: Loss, outputs: Float32Array, truth: Dataset) -> Report:
    """The report on outputs f32[n, k] of a model with this loss, for the rows of `truth`.

    Raises DataError if a label is neither 0 nor 1.
    """
    if truth.classification:
        return _judge_classes(class_logits(outputs), truth.targets.astype(np.int64))
    if loss != "binary":
        return judge_values(outputs, truth.targets.astype(np.float32))
    targets = truth.targets.astype(np.float64)
    if not np.isin(targets, (0, 1)).all():
        raise DataError(f"{truth.source}: labels are 0 and 1, nothing else; correct those rows")
    return _judge_labels(outputs.astype(np.float64), targets)


def _judge_classes(logits: Float32Array, classes: NDArray[np.int64]) -> ClassReport:
    count = logits.shape[1]
    cells = classes * count + logits.argmax(1)
    confusion = np.bincount(cells, minlength=count * count).reshape(count, count)
    chosen = probabilities(logits)[np.arange(len(classes)), classes]
    # A softmax that underflows to 0 would give an infinite loss.
    losses = -np.log(np.maximum(chosen, np.finfo(np.float64).tiny))
    return ClassReport(confusion=confusion.astype(np.int64), loss=float(losses.mean()))


def judge_values(outputs: Float32Array, targets: Float32Array) -> ValueReport:
    """The report on predicted values f32[n, k]. Both arguments are in the unit of the values."""
    mean_square = np.square(outputs.astype(np.float64) - targets).mean(0)
    variance = targets.var(0, dtype=np.float64)
    shares = [
        1 - float(error) / float(spread) if spread > 0 else None
        for error, spread in zip(mean_square, variance, strict=True)
    ]
    rmse = tuple(float(error) ** 0.5 for error in mean_square)
    mae = tuple(np.abs(outputs.astype(np.float64) - targets).mean(0).tolist())
    return ValueReport(rmse=rmse, r_squared=tuple(shares), samples=len(targets), mae=mae)


def _judge_labels(logits: Float64Array, targets: Float64Array) -> LabelReport:
    found = logits > 0
    ones = targets > 0
    hits = (found & ones).sum(0)
    return LabelReport(
        accuracy=tuple((found == ones).mean(0).tolist()),
        recall=tuple(_shares(hits, ones.sum(0))),
        precision=tuple(_shares(hits, found.sum(0))),
        loss=float(binary_losses(logits, targets).mean()),
        samples=len(targets),
    )


def _shares(hits: NDArray[np.int64], of: NDArray[np.int64]) -> list[float | None]:
    counts = zip(hits.tolist(), of.tolist(), strict=True)
    return [hit / count if count else None for hit, count in counts]


def _f1(precision: float | None, recall: float | None) -> float | None:
    if precision and recall:
        return 2 * precision * recall / (precision + recall)
    return None if precision is None and recall is None else 0.0
