"""The simple rival of a model: a ridge or logistic regression on standardised readings."""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.dataset import Dataset
from gossipfl.learning.models.sequential import VALUE_LOSSES, Sequential
from gossipfl.learning.own.logistic import fit_logistic
from gossipfl.learning.own.regression import regress
from gossipfl.learning.trainer.model_rows import ModelRows

# The default of scikit-learn's Ridge and LogisticRegression.
PENALTY: Final = 1.0
# Time and memory grow with the square of the inputs. Of a picture, the rival gets every n-th value.
INPUTS_MAX: Final = 2000
# The usual steps of `fit_logistic` refine a model. From zero, they stop far before the optimum.
LOGISTIC_STEPS: Final = 200


def linear_outputs(spec: Sequential, known: Dataset, readings: Float32Array) -> Float32Array:
    """The values or logits f32[n, outputs] for these readings, after learning the known rows."""
    columns = slice(None, None, -(-readings.shape[1] // INPUTS_MAX))
    inputs = known.features[:, columns]
    means = inputs.mean(0, dtype=np.float64)
    deviations = inputs.std(0, dtype=np.float64)
    deviations[np.ptp(inputs, axis=0) == 0] = np.inf
    values = ((inputs - means) / deviations).astype(np.float32)
    asked = ((readings[:, columns] - means) / deviations).astype(np.float32)
    fit = _ridge if spec.loss in VALUE_LOSSES else _logistic
    return fit(spec, values, known, asked).astype(np.float32)


def _ridge(
    _: Sequential, values: Float32Array, known: Dataset, asked: Float32Array
) -> Float64Array:
    targets = known.targets.astype(np.float64)
    none_is_old = np.zeros(len(values), np.bool_)
    (outputs,) = regress(values, targets, np.ones(len(values)), none_is_old, [PENALTY]).outputs(
        asked
    )
    return np.asarray(outputs)


def _logistic(
    spec: Sequential, values: Float32Array, known: Dataset, asked: Float32Array
) -> Float64Array:
    if len(values) < values.shape[1]:
        # The coefficients lie in the span of the rows, in which each step costs far less.
        basis, _ = np.linalg.qr(values.T)
        values = values @ basis
        asked = asked @ basis
    targets = known.targets.reshape(len(known), -1).astype(np.float32)
    rows = ModelRows(spec, values, targets)
    precision = PENALTY * np.eye(values.shape[1] + 1)
    weights = np.ones((1, len(values)))
    (coefficients,) = fit_logistic(values, rows, weights, precision, steps=LOGISTIC_STEPS)
    return np.asarray(asked @ coefficients[:-1] + coefficients[-1])
