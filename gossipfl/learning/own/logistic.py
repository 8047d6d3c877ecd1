"""Logistic regression with a Gaussian prior, for classes and for labels."""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Exact, Floats
from gossipfl.learning.report import probabilities
from gossipfl.learning.trainer.model_rows import ModelRows

STEPS: Final = 20


def fit_logistic(
    values: Floats,
    rows: ModelRows,
    weights: Exact,
    penalties: Exact,
    *,
    base: Exact | float = 0.0,
) -> Exact:
    """The coefficients f64[k + 1, outputs] for the values f32[n, k] of the rows, the offsets last.

    It takes Newton steps with Böhning's fixed bound of the Hessian, and Nesterov's momentum.
    penalties: f64[k + 1], the inverse variances of the prior.
    base: f64[n, outputs], logits to which the result is added.
    """
    spec = rows.spec
    is_binary = spec.loss == "binary"
    wanted = rows.targets if is_binary else rows.targets[:, :1] == np.arange(spec.outputs)
    inputs = np.column_stack([values, np.ones(len(values))])
    weighted = inputs.T * weights
    inverse = np.linalg.inv(weighted @ inputs / 2 + np.diag(penalties))
    coefficients = ahead = np.zeros((len(weighted), spec.outputs))
    for step in range(STEPS):
        logits = (base + inputs @ ahead).astype(np.float32)
        beliefs = (1 + np.tanh(logits / 2)) / 2 if is_binary else probabilities(logits)
        moved = ahead + inverse @ (weighted @ (wanted - beliefs) - penalties[:, None] * ahead)
        ahead = moved + step / (step + 3) * (moved - coefficients)
        coefficients = moved
    return coefficients
