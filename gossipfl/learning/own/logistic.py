"""Logistic regression with a Gaussian prior, for classes and for labels."""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, Mask, softmax
from gossipfl.learning.trainer.model_rows import ModelRows

STEPS: Final = 20
# `fit_odds` stops after this number of steps, or when a step promises less than this gain.
NEWTON_STEPS: Final = 50
NEWTON_GAIN: Final = 1e-3


def fit_logistic(
    values: Float32Array,
    rows: ModelRows,
    weights: Float64Array,
    precision: Float64Array,
    *,
    base: Float32Array | None = None,
    is_fitted: Mask | None = None,
    steps: int = STEPS,
) -> Float64Array:
    """The coefficients f64[fits, k + 1, outputs] for the values f32[n, k], the offsets last.

    It takes Newton steps with Böhning's fixed bound of the Hessian, and Nesterov's momentum.
    Several fits at once take little longer than one.
    weights: f64[fits, n] of the rows.
    precision: f64[k + 1, k + 1], the inverse covariance of the prior, or one for each fit.
    base: f32[fits, outputs, n], logits to which the result is added.
    is_fitted: bool[outputs]. The loss leaves the others out, and their coefficients are 0.
    """
    spec = rows.spec
    is_binary = spec.loss == "binary"
    fitted = slice(None) if is_fitted is None else is_fitted
    targets = rows.targets if is_binary else rows.targets[:, :1] == np.arange(spec.outputs)
    # The rows are the last axis, because NumPy reduces a short last axis very slowly.
    wanted = np.ascontiguousarray(targets.T[fitted], np.float32)
    start = np.float32(0) if base is None else np.ascontiguousarray(base[:, fitted])
    factors = weights[:, None].astype(np.float32)
    inputs = np.ones((values.shape[1] + 1, len(values)), np.float32)
    inputs[:-1] = values.T
    scaled = (inputs * np.sqrt(of_fit / 2) for of_fit in weights)
    inverse = np.linalg.inv(np.array([each @ each.T for each in scaled]) + precision)
    coefficients = ahead = np.zeros((len(weights), len(wanted), len(inputs)))
    for step in range(steps):
        logits = _multiply(ahead.astype(np.float32), inputs) + start
        beliefs = (1 + np.tanh(logits / 2)) / 2 if is_binary else softmax(logits, axis=1)
        errors = np.asarray(factors * (wanted - beliefs), np.float32)
        descent = _multiply(errors, inputs.T) - ahead @ precision
        moved = ahead + descent @ inverse
        ahead = moved + step / (step + 3) * (moved - coefficients)
        coefficients = moved
    result = np.zeros((len(weights), len(inputs), spec.outputs))
    result[..., fitted] = coefficients.swapaxes(1, 2)
    return result


def fit_odds(
    values: Float64Array,
    is_case: Mask,
    base: Float64Array,
    weights: Float64Array,
    penalties: Float64Array,
    start: Float64Array | None = None,
) -> Float64Array:
    """The coefficients f64[k] for the log odds `base + values @ coefficients` of one class.

    It takes damped Newton steps with the exact Hessian. For a rare class, the bound of
    `fit_logistic` is a hundred times too large, and its steps as much too short.
    values: f64[n, k].  is_case, base, weights: [n].  penalties: f64[k], inverse prior variances.
    """

    def loss_of(coefficients: Float64Array) -> float:
        of_prior = float(penalties @ np.square(coefficients)) / 2
        return log_loss(base + values @ coefficients, is_case, weights) + of_prior

    coefficients = np.zeros(len(penalties)) if start is None else start
    loss = loss_of(coefficients)
    for _ in range(NEWTON_STEPS):
        beliefs = (1 + np.tanh((base + values @ coefficients) / 2)) / 2
        descent = (weights * (is_case - beliefs)) @ values - penalties * coefficients
        hessian = (values.T * (weights * beliefs * (1 - beliefs))) @ values + np.diag(penalties)
        step = np.linalg.solve(hessian, descent)
        while step @ descent > NEWTON_GAIN and (lower := loss_of(coefficients + step)) >= loss:
            step /= 2
        if not step @ descent > NEWTON_GAIN:
            break
        coefficients = coefficients + step
        loss = lower
    return coefficients


def log_loss(log_odds: Float64Array, is_case: Mask, weights: Float64Array) -> float:
    """The weighted sum for the log odds f64[n] of one class."""
    return float(weights @ np.logaddexp(0, np.where(is_case, -log_odds, log_odds)))


def _multiply(stack: Float32Array, matrix: Float32Array) -> Float32Array:
    """`stack @ matrix` as one product. NumPy would read the matrix again for each fit."""
    product: Float32Array = stack.reshape(-1, len(matrix)) @ matrix
    return product.reshape(*stack.shape[:-1], -1)
