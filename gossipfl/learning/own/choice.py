"""Decides how far an own model relies on the shared one, and how far on the device's rows.

Each candidate has a prior, and is judged by a cross-validation. The result is their mean, weighted
by both. The priors prefer the shared model, because it knows conditions that the device has not
met, which no row of the device can show. So another candidate has to be clearly better. For a
table of values, only rows that the shared model has not learnt can add to that preference.
"""

from typing import Final, Self

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.learning.models.sequential import VALUE_LOSSES, Sequential
from gossipfl.learning.own.own_model import is_linear
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.trainer.model_rows import ModelRows

# A candidate with less than this share of the likeliest one's probability is left out. This keeps
# the lone networks out of most models of values.
UNLIKELY: Final = 0.1


@attrs.frozen
class Mix:
    """The factors of the terms of an own model, and the prior probability of these factors."""

    shared: float
    lone: float
    correction: float
    prior: float
    line: float = 0.0


@attrs.frozen(kw_only=True)
class Candidates:
    """All pairs of a mix and a penalty.

    mixes: the usual one first.
    penalties: of the correction's regression, each with its prior probability.
    evidence: the most independent rows that count. Later rows differ from all former ones, so many
        rows must not make a small advantage certain.
    votes: whether the correction learns the targets by itself. Otherwise it learns what the other
        terms get wrong.
    doubts_learnt: whether the rows that the shared model has learnt can only count against it.
    """

    mixes: tuple[Mix, ...]
    penalties: dict[float, float]
    evidence: float
    votes: bool = False
    doubts_learnt: bool = False

    def with_odds(self, odds: float) -> Self:
        """With this factor for the priors of the mixes that have the shared model. 0 drops them."""
        mixes = [
            attrs.evolve(mix, prior=odds * mix.prior) if mix.shared else mix for mix in self.mixes
        ]
        return attrs.evolve(self, mixes=tuple(mix for mix in mixes if mix.prior))

    @property
    def factors(self) -> Float64Array:
        """f64[mixes, 4]: of the shared model, the lone networks, the line and the correction."""
        return np.array([(mix.shared, mix.lone, mix.line, mix.correction) for mix in self.mixes])

    def reliance(self, probabilities: Float64Array) -> float:
        """How much of its usual factor the shared model keeps, from 0 to 1. See `weigh`."""
        shares = np.minimum(self.factors[:, 0] / (self.mixes[0].shared or 1), 1)
        return float(probabilities.sum(0) @ shares)

    def weigh(self, losses: Float64Array, least: float, rows: float, is_held: Mask) -> Float64Array:
        """The probabilities f64[penalties, mixes].

        losses: f64[penalties, mixes, n] of the cross-validation.
        least: is added to each sum of losses. Smaller differences are chance.
        rows: what one row is worth, from 0 to 1.
        is_held: bool[n], the rows that the shared model has not learnt. They count a second time,
            because only they show if it has learnt the others by heart.
        """
        scores = np.log(np.outer([*self.penalties.values()], [mix.prior for mix in self.mixes]))
        sums = losses.sum(2)
        is_lone = self.factors[:, 0] == 0
        if self.doubts_learnt:
            sums = np.maximum(sums, sums[:, is_lone].min())
        scores -= self._weight_of(rows * len(is_held)) * np.log(sums + least)
        if not is_lone.all():
            of_held = losses[:, :, is_held].sum(2)
            scores -= self._weight_of(rows * is_held.sum()) * np.log(of_held + least)
        likelihoods = np.exp(scores - scores.max())
        of_mixes = likelihoods.sum(0)
        likelihoods[:, of_mixes < UNLIKELY * of_mixes.max()] = 0
        probabilities: Float64Array = likelihoods / likelihoods.sum()
        return probabilities

    def _weight_of(self, rows: float) -> float:
        """That of the logarithm of the losses of this number of independent rows."""
        return rows * self.evidence / (rows + self.evidence) / 2


FOR_VALUES: Final = Candidates(
    mixes=(
        Mix(1, 0, 1, prior=1.0),
        Mix(0.5, 0.5, 1, prior=0.01),
        Mix(0, 1, 1, prior=0.01),
        Mix(0, 0, 0, line=1, prior=0.01),
    ),
    penalties={0.03: 0.03, 0.3: 0.3, 3.0: 1.0, 30.0: 0.7},
    evidence=30,
)
# The shared model gets nearly all classes of its own training rows right, which leaves nothing to
# correct. So this correction learns the classes by itself, and votes.
FOR_CLASSES: Final = Candidates(
    mixes=(
        Mix(0.2, 0.2, 1, prior=1.0),
        Mix(1, 0, 0.5, prior=0.1),
        Mix(0, 1, 0, prior=0.1),
        Mix(0, 0, 0, line=1, prior=0.1),
    ),
    penalties={1.5: 1.0},
    evidence=12,
    votes=True,
)
# For tables. Means of two terms are seldom the best, and hardly ever bad.
FOR_TABLE_VALUES: Final = attrs.evolve(
    FOR_VALUES,
    mixes=(
        Mix(1, 0, 1, prior=1.0),
        Mix(0.5, 0.5, 1, prior=0.2),
        Mix(0.5, 0, 0.5, line=0.5, prior=0.2),
        Mix(0, 1, 1, prior=0.02),
        Mix(0, 0.5, 0.5, line=0.5, prior=0.03),
        Mix(0, 0, 0, line=1, prior=0.05),
    ),
    doubts_learnt=True,
)
# With more rows, the lone networks take the place of the line in these means. They contain it.
LONG_ROWS: Final = 200
FOR_LONG_TABLE_VALUES: Final = attrs.evolve(
    FOR_TABLE_VALUES,
    mixes=(
        Mix(1, 0, 1, prior=1.0),
        Mix(0.5, 0.5, 1, prior=0.2),
        Mix(0.5, 0.5, 0.5, prior=0.2),
        Mix(0, 1, 1, prior=0.02),
        Mix(0, 1, 0.5, prior=0.03),
        Mix(0, 0, 0, line=1, prior=0.05),
    ),
)
# What a device has alone. With a shared model, tied.py makes no choice.
FOR_TABLE_CLASSES: Final = attrs.evolve(
    FOR_CLASSES, mixes=(Mix(0, 0.2, 1, prior=0.2), *FOR_CLASSES.mixes[2:])
)
# The factor for the priors of a shared model that no other device has taught.
ALONE_ODDS: Final = 0.003
# A logistic line takes time by the cube of its inputs, so pixels and raw windows get none.
LOGISTIC_INPUTS_MAX: Final = 128
# Linear models have no lone networks. Those of signals and pictures have more features than a
# device has rows. The correction decides on rows like these, and the shared model on others.
FOR_LINEAR_VALUES: Final = attrs.evolve(
    FOR_VALUES, mixes=(Mix(1, 0, 1, prior=1.0), Mix(0, 0, 1, prior=0.02))
)
# A shared ridge regression has learnt the same votes, so the correction learns its errors.
FOR_RIDGE_CLASSES: Final = Candidates(
    mixes=(Mix(0.5, 0, 1, prior=1.0), Mix(0, 0, 1, prior=0.03)),
    penalties={0.03: 1.0, 1.5: 0.1},
    evidence=12,
)
# Logits grow without limit. A correction of their "errors" would undo the shared model.
FOR_LINEAR_CLASSES: Final = attrs.evolve(FOR_RIDGE_CLASSES, votes=True)


def candidates_for(
    spec: Sequential,
    recipe: Recipe,
    *,
    rows: int = 0,
    has_shared: bool = True,
    has_company: bool = True,
) -> Candidates:
    """rows: of the device.  has_company: whether other devices have taught the shared model."""
    has_values = spec.loss in VALUE_LOSSES
    if recipe.settings.is_implicit and not has_values:
        return FOR_RIDGE_CLASSES
    if is_linear(spec):
        return FOR_LINEAR_VALUES if has_values else FOR_LINEAR_CLASSES
    if recipe.has_base(spec) and not has_values:
        candidates = FOR_TABLE_CLASSES
    elif recipe.has_base(spec):
        is_long = rows > LONG_ROWS
        candidates = FOR_LONG_TABLE_VALUES if is_long else FOR_TABLE_VALUES
        if not (has_shared and has_company):
            candidates = candidates.with_odds(ALONE_ODDS if has_shared else 0.0)
        elif is_long and recipe.has_noised_summaries:
            # A private model is coarse, so beside many rows it counts half at most.
            candidates = attrs.evolve(candidates, mixes=candidates.mixes[1:])
    else:
        candidates = FOR_VALUES if has_values else FOR_CLASSES
    if not has_values and recipe.readings(spec.inputs) > LOGISTIC_INPUTS_MAX:
        return attrs.evolve(candidates, mixes=candidates.mixes[:-1])
    return candidates


def wrong_classes(rows: ModelRows, outputs: Float64Array | Float32Array) -> IndexArray:
    """i64[..., n]: their number in each row, for the outputs [..., n, outputs]."""
    if rows.spec.loss == "binary":
        return np.asarray(((outputs > 0) != (rows.targets > 0)).sum(-1))
    return np.asarray(outputs.argmax(-1) != rows.targets[:, 0], np.int64)
