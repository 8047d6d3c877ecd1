"""Evaluates model outputs in float64."""

import numpy as np
from attrs import evolve
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.transforms.targets import TargetScale, deviations_of
from gossipfl.learning.calibration import Claims
from gossipfl.learning.learner import Evaluation
from gossipfl.learning.models.sequential import Loss


def evaluate_outputs(
    loss: Loss,
    outputs: Float32Array,
    targets: Float32Array,
    weights: Float32Array | None = None,
    scale: TargetScale = (),
) -> Evaluation:
    """Evaluation of `outputs` f32[n, k], n >= 1, against targets f32[n, 1] classes or f32[n, k].

    weights: f32[n], weights of the rows in a cross-entropy. They do not affect the accuracy.
    scale: of both outputs and targets. Losses are of values at this scale, errors are in the unit
        of the values.
    """
    if loss == "cross-entropy":
        return _classes(outputs, targets[:, 0].astype(np.int64), weights)
    exact = outputs.astype(np.float64)
    if loss == "binary":
        return _bits(exact, targets)
    error = exact - targets
    losses = value_losses(loss, error)
    squares = np.square(error * deviations_of(scale, error.shape[1])).mean(0)
    return Evaluation(
        loss=float(losses.mean()),
        accuracy=None,
        error=float(squares.mean()) ** 0.5,
        samples=len(targets),
        errors=tuple((squares**0.5).tolist()),
    )


def with_errors(evaluation: Evaluation, answers: Float32Array, values: Float32Array) -> Evaluation:
    """With the errors of these answers for these values, both f32[n, k] in their unit."""
    squares = np.square(answers.astype(np.float64) - values).mean(0)
    errors = tuple(np.sqrt(squares).tolist())
    return evolve(evaluation, error=float(squares.mean()) ** 0.5, errors=errors)


def value_losses(loss: Loss, errors: Float64Array) -> Float64Array:
    losses: Float64Array = np.square(errors) if loss == "squared-error" else _huber(np.abs(errors))
    return losses


def class_losses(
    logits: Float32Array | Float64Array, classes: NDArray[np.int64]
) -> tuple[Float64Array, Float64Array]:
    """The cross-entropies f64[n] of the logits [n, k], and the denominators of their softmax."""
    # For a few rows, the wrappers around these NumPy functions would take most of the time. For
    # more, NumPy reduces a few long lines faster than many short ones, and new memory is slow.
    lines = logits.T.astype(np.float64, order="C")
    lines -= np.maximum.reduce(lines, axis=0)
    chosen = lines[classes, np.arange(len(classes))]
    sums = np.add.reduce(np.exp(lines, out=lines), axis=0)
    return np.log(sums) - chosen, sums


def _classes(
    logits: Float32Array, classes: NDArray[np.int64], weights: Float32Array | None
) -> Evaluation:
    rows = len(classes)
    losses, sums = class_losses(logits, classes)
    found = logits.argmax(1)
    hits = _hits(classes, found, logits.shape[1])
    accuracy = sum(right for right, _ in hits) / rows
    mean = np.add.reduce(losses) / rows if weights is None else np.average(losses, weights=weights)
    return Evaluation(
        loss=float(mean),
        accuracy=accuracy,
        error=None,
        samples=rows,
        hits=hits,
        # The largest term of each sum is 1.
        claims=Claims(1 / sums, found == classes, logits.shape[1]),
    )


def _hits(
    classes: NDArray[np.int64], found: NDArray[np.int64], count: int
) -> tuple[tuple[int, int], ...]:
    right = np.bincount(classes[found == classes], minlength=count).tolist()
    return tuple(zip(right, np.bincount(classes, minlength=count).tolist(), strict=True))


def _bits(logits: Float64Array, targets: Float32Array) -> Evaluation:
    losses = binary_losses(logits, targets)
    found = logits > 0
    ones = targets > 0
    hits: tuple[tuple[int, int], ...] = ()
    if logits.shape[1] == 1:  # one output distinguishes two classes
        hits = _hits(ones[:, 0].astype(np.int64), found[:, 0].astype(np.int64), 2)
    return Evaluation(
        loss=float(losses.mean()),
        accuracy=float((found == ones).mean()),
        error=None,
        samples=len(targets),
        hits=hits,
        claims=Claims(1 / (1 + np.exp(-np.abs(logits))), found == ones),
    )


def binary_losses(logits: Float64Array, targets: Float32Array | Float64Array) -> Float64Array:
    """Cross-entropies of logistic outputs, f64[n, k]."""
    found: Float64Array = np.logaddexp(0, logits) - logits * targets
    return found


def _huber(error: Float64Array) -> Float64Array:
    slope = np.minimum(error, 1)
    found: Float64Array = slope * (error - slope / 2)
    return found
