"""A straight line, or a logistic one for classes. With few rows, it often beats any network."""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.learning.models.sequential import VALUE_LOSSES
from gossipfl.learning.own.basis import Basis
from gossipfl.learning.own.history import PARTS
from gossipfl.learning.own.logistic import fit_logistic
from gossipfl.learning.own.lone import Frame
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.own.regression import regress
from gossipfl.learning.trainer.model_rows import ModelRows

# From least squares to a constant.
PENALTIES: Final = 0.03, 0.3, 3.0, 30.0, 3000.0
# Of a logistic regression on standardised columns.
LOGISTIC_PENALTY: Final = 1.0


def fit_lines(
    sample: ModelRows, parts: IndexArray, weights: Float64Array, is_old: Mask, recipe: Recipe
) -> list[Term]:
    """A regression on the columns for each part of the rows, which leaves that part out.

    weights, is_old: see `regress`.
    """
    readings = sample.features[:, : recipe.readings(sample.spec.inputs)]
    if sample.spec.loss in VALUE_LOSSES:
        lines = _fit_straight(
            attrs.evolve(sample, features=readings), parts, weights, is_old, recipe
        )
    else:
        factors = Frame.measure(sample, recipe).factors[: readings.shape[1]]
        basis = Basis(means=readings.mean(0), gains=factors)
        values = basis.values(readings)
        precision = LOGISTIC_PENALTY * np.eye(values.shape[1] + 1)
        is_learnt = parts != np.arange(PARTS)[:, None]
        fits = fit_logistic(values, sample, weights * is_learnt, precision)
        lines = [basis.term(fit[:-1]).plus(fit[-1]) for fit in fits]
    of_pieces = np.zeros((sample.spec.outputs, len(recipe.pieces)))
    return [Term.linear(np.hstack([line.slopes, of_pieces]), line.offsets) for line in lines]


def _fit_straight(
    sample: ModelRows, parts: IndexArray, weights: Float64Array, is_old: Mask, recipe: Recipe
) -> list[Term]:
    """Ridge regressions, all with the penalty that suits the left-out rows best."""
    readings = sample.features
    targets = sample.targets.astype(np.float64)
    plain = attrs.evolve(recipe, pieces=())
    fits = []
    losses = np.zeros(len(PENALTIES))
    for part in range(PARTS):
        is_judged = parts == part
        # Columns that were preferred for the judged rows would make noise look like a law.
        basis = Basis.measure(readings[~is_judged], targets[~is_judged], plain)
        values = basis.values(readings)
        regression = regress(values, targets, weights * ~is_judged, is_old, PENALTIES)
        errors = regression.outputs(values[is_judged]) - targets[is_judged]
        losses += np.square(errors).sum(2) @ weights[is_judged]
        fits.append((basis, regression))
    best = losses.argmin()
    return [basis.term(fit.coefficients[best]).plus(fit.offsets[best]) for basis, fit in fits]
