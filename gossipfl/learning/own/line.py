"""A straight line through the device's own values. With few rows, it often beats any network."""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Exact, Flags, Indices
from gossipfl.learning.own.basis import Basis
from gossipfl.learning.own.history import PARTS
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.own.regression import regress
from gossipfl.learning.trainer.model_rows import ModelRows

# From least squares to a constant.
PENALTIES: Final = 0.03, 0.3, 3.0, 30.0, 3000.0


def fit_lines(
    sample: ModelRows, parts: Indices, weights: Exact, is_old: Flags, recipe: Recipe
) -> list[Term]:
    """A ridge regression on the columns for each part of the rows, which leaves that part out.

    All have the penalty that suits the left-out rows best.  weights, is_old: see `regress`.
    """
    readings = sample.features[:, : recipe.readings(sample.spec.inputs)]
    targets = sample.targets.astype(np.float64)
    basis = Basis.measure(readings, targets, attrs.evolve(recipe, pieces=()))
    values = basis.values(readings)
    regressions = []
    losses = np.zeros(len(PENALTIES))
    for part in range(PARTS):
        is_judged = parts == part
        regression = regress(values, targets, weights * ~is_judged, is_old, PENALTIES)
        errors = regression.outputs(values[is_judged]) - targets[is_judged]
        losses += np.square(errors).sum(2) @ weights[is_judged]
        regressions.append(regression)
    best = losses.argmin()
    lines = []
    for regression in regressions:
        line = basis.term(regression.coefficients[best]).plus(regression.offsets[best])
        slopes = np.pad(line.slopes, ((0, 0), (0, len(recipe.pieces))))
        lines.append(Term.linear(slopes, line.offsets))
    return lines
