"""Temperature scaling (Guo et al. 2017): a classifier is then right in 90 % of the rows for which
it claims 90 %.

Models claim too much for machines and people that they hardly know. Dividing the outputs by one
number, the temperature, moves all probabilities without changing the predicted classes. It follows
from answers to rows that the model had not learnt, which are counted by the odds that it claimed.

Few rows justify no certainty. So of n independent answers, each right one counts as wrong with the
share 1 / (n + 2), as in Platt scaling (Platt 1999). The mean claim leaves at least that doubt.
Successive rows that are alike count less.

Training and exchanges use the plain outputs. Files have the temperature in the last layer, so a
program that reads them needs no extra step. Files of private clusters leave it out, because it
follows from the rows of one device.
"""

from functools import cached_property, lru_cache
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.learning.independence import independence_of

# A lead is the logarithm of an answer's probability, divided by the mean one of the other classes.
LEAD_STEP: Final = 0.25
LEADS: Final = LEAD_STEP * (np.arange(160) + 0.5)
# Natural logarithms of the temperatures that are compared. Before any row is counted, they are
# normally distributed around 0.
LOGARITHMS: Final = np.linspace(-1.2, 3.5, 95)
# A cross-validation counts at most as this number of rows, so that later rows soon outweigh it.
VALIDATED_ROWS_MAX: Final = 100


@frozen(eq=False, slots=False, getstate_setstate=True)
class Claims:
    """claimed: f64[n], the probability of each answer, in the order of time.  right: bool[n].

    Both are [n, k] if rows have several labels.  classes: the number of possible answers.
    weights: f64[n], what each row of a stratified sample counts.
    """

    claimed: Float64Array
    right: Mask
    classes: int = 2
    weights: Float64Array | None = None

    @cached_property
    def counts(self) -> Float64Array:
        """f64[LEADS, 2]: the independent wrong and right answers with each lead."""
        claimed = self.claimed.reshape(len(self.claimed), -1)
        doubts = np.maximum(1 - claimed, np.finfo(float).eps)
        leads = np.nan_to_num(np.log(claimed / doubts * max(self.classes - 1, 1)))  # if diverged
        steps = np.clip(leads / LEAD_STEP, 0, len(LEADS) - 1).astype(np.int64)
        weights = None if self.weights is None else self.weights.repeat(claimed.shape[1])
        counts = np.bincount(2 * steps.ravel() + self.right.ravel(), weights, 2 * len(LEADS))
        return np.asarray(independence_of(LEADS[steps]) * counts.reshape(-1, 2), np.float64)


def find_temperature(later: Claims | None, validated: Claims | None = None) -> float:
    """The mean of the temperatures that explain these answers, or 1 without any.

    later: for new or held-out rows.  validated: of a cross-validation on the training rows.
    """
    known = [claims for claims in (later, validated) if claims is not None]
    if not known:
        return 1.0
    counts = np.zeros((len(LEADS), 2))
    if later is not None:
        counts += later.counts
    if validated is not None:
        counts += validated.counts * min(1.0, VALIDATED_ROWS_MAX / validated.counts.sum())
    doubt = 1 / (sum(claims.counts.sum() for claims in known) + 2)
    wrong, right = counts.T
    of_right, of_wrong = _costs_of_answers(known[0].classes)
    costs = of_right @ ((1 - doubt) * right) + of_wrong @ (wrong + doubt * right)
    costs += LOGARITHMS**2 / 2
    likely = np.exp(costs.min() - costs)
    estimate = likely @ LOGARITHMS / likely.sum()
    # With a few rows, the prior would outweigh the doubt.
    mean_doubts = np.exp(-of_wrong) @ (wrong + right) / counts.sum()
    return float(np.exp(max(estimate, np.interp(doubt, mean_doubts, LOGARITHMS))))


@lru_cache(maxsize=4)
def _costs_of_answers(classes: int) -> tuple[Float64Array, Float64Array]:
    """The losses f64[temperatures, LEADS] of a right answer, and those of a wrong one."""
    odds = LEADS / np.exp(LOGARITHMS)[:, None] - np.log(max(classes - 1, 1))
    return np.logaddexp(0, -odds), np.logaddexp(0, odds)
