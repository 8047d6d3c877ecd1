"""Logistic regression with a Gaussian prior, for classes and for labels."""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Exact, Flags, Floats
from gossipfl.learning.trainer.model_rows import ModelRows

STEPS: Final = 20


def fit_logistic(
    values: Floats,
    rows: ModelRows,
    weights: Exact,
    penalties: Exact,
    *,
    base: Exact | None = None,
    is_fitted: Flags | None = None,
) -> Exact:
    """The coefficients f64[..., k + 1, outputs] for the values f32[n, k], the offsets last.

    It takes Newton steps with Böhning's fixed bound of the Hessian, and Nesterov's momentum.
    weights: f64[..., n] of the rows. Leading axes stand for separate fits.
    penalties: f64[k + 1], the inverse variances of the prior.
    base: f64[n, outputs], logits to which the result is added.
    is_fitted: bool[outputs]. The loss leaves the others out, and their coefficients are 0.
    """
    spec = rows.spec
    is_binary = spec.loss == "binary"
    fitted = slice(None) if is_fitted is None else is_fitted
    targets = rows.targets if is_binary else rows.targets[:, :1] == np.arange(spec.outputs)
    # The rows are the last axis, because NumPy reduces a short last axis very slowly.
    wanted = np.ascontiguousarray(targets.T[fitted], np.float32)
    start = np.float32(0) if base is None else np.ascontiguousarray(base.T[fitted], np.float32)
    inputs = np.ones((len(penalties), len(values)), np.float32)
    inputs[:-1] = values.T
    gains, kept = _newton_step(inputs, weights, penalties)
    coefficients = np.zeros((*weights.shape[:-1], len(wanted), len(inputs)), np.float32)
    ahead = coefficients
    for step in range(STEPS):
        logits = ahead @ inputs + start
        beliefs = (1 + np.tanh(logits / 2)) / 2 if is_binary else softmax(logits, axis=-2)
        moved = ahead @ kept + (wanted - beliefs) @ gains
        ahead = moved + step / (step + 3) * (moved - coefficients)
        coefficients = moved
    result = np.zeros((*weights.shape[:-1], len(inputs), spec.outputs))
    result[..., fitted] = coefficients.swapaxes(-1, -2)
    return result


def softmax(logits: Floats, axis: int) -> Floats:
    powers = np.exp(logits - logits.max(axis, keepdims=True))
    powers /= powers.sum(axis, keepdims=True)
    return np.asarray(powers)


def _newton_step(inputs: Floats, weights: Exact, penalties: Exact) -> tuple[Floats, Floats]:
    """A step for the inputs f32[m, n] is linear in the errors and in the former coefficients.

    Returns both matrices, f32[..., n, m] and f32[..., m, m].
    """
    weighted = inputs.T * weights[..., None]
    inverse = np.linalg.inv(inputs.astype(np.float64) @ weighted / 2 + np.diag(penalties))
    kept = np.eye(len(inputs)) - penalties[:, None] * inverse
    return (weighted @ inverse).astype(np.float32), kept.astype(np.float32)
