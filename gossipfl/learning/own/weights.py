"""Weighs the candidates of a device by their errors on held-out rows, and then on new ones.

The experts are each candidate and the mean of each pair, because a mean is often better than both.
Their weights follow the fixed-share algorithm (Herbster and Warmuth 1998). It keeps a small weight
for each expert, so one that was wrong during a disturbance returns within a few rows.
"""

from collections.abc import Mapping
from enum import IntEnum
from itertools import combinations_with_replacement
from typing import Any, Final, Self

import numpy as np
from attrs import define

from gossipfl.common.arrays import Float64Array
from gossipfl.learning.models.sequential import VALUE_LOSSES, Sequential


class Kind(IntEnum):
    """The candidates. ensemble.py describes them."""

    OWN = 0
    SHARED = 1
    TWIN = 2
    RECENT = 3
    CHANGED = 4
    SENSOR = 5
    PASSED = 6


_PAIRS: Final = np.array([*combinations_with_replacement(Kind, 2)])
# f64[experts, kinds]: the share of each candidate.
EXPERTS: Final = np.eye(len(Kind))[_PAIRS].mean(1)


def _prior(*, of_twin: float) -> Float64Array:
    """The own model is preferred, because a cross-validation on all rows has chosen it."""
    odds = np.array([1, 0.1, of_twin, 0.1, 0.02, 0.02, 0.02])[_PAIRS].prod(1)
    return np.asarray(odds / odds.sum())


PRIOR: Final = _prior(of_twin=0.2)
# The twin passes NEGLIGIBLE here, so fewer devices are worse than alone. Classes would lose by it.
PRIOR_FOR_VALUES: Final = _prior(of_twin=0.4)
# What one row counts, and the share of all weight that it returns to the prior.
RATE: Final = 0.25
SHARE: Final = 1e-4
# Beyond this multiple of the usual loss, a loss counts by its logarithm, as in a t-distribution.
TAIL: Final = 4.0
# The odds of a candidate for a new change, before its trial.
NEW_ODDS: Final = 0.02
# Smaller weights are left out of the mix, because each candidate widens the model.
NEGLIGIBLE: Final = 0.15
# The least usual share of wrong classes. With less, one wrong label would decide the weights.
WRONG_SHARE_MIN: Final = 0.02


def shares_of_kinds(of_experts: Float64Array) -> Float64Array:
    """f64[..., kinds] with sums of 1, for the weights f64[..., experts]."""
    shares = of_experts @ EXPERTS
    shares[shares < np.minimum(NEGLIGIBLE, shares.max(-1, keepdims=True))] = 0
    return np.asarray(shares / shares.sum(-1, keepdims=True))


@define(eq=False)
class Weights:
    """of_experts: f64[experts], with a sum of 1.  tried: the `Change.number` of the last trial.

    of_held: the weights that the held-out rows alone have given. `of_experts` contains them.
    prior: the weights before any row.
    """

    of_experts: Float64Array = PRIOR
    tried: int = -1
    of_held: Float64Array = PRIOR
    prior: Float64Array = PRIOR

    @classmethod
    def first(cls, spec: Sequential) -> Self:
        """The weights before any row, for this kind of model."""
        prior = PRIOR_FOR_VALUES if spec.loss in VALUE_LOSSES else PRIOR
        return cls(of_experts=prior, of_held=prior, prior=prior)

    @property
    def of_kinds(self) -> Float64Array:
        """f64[kinds], with a sum of 1."""
        return shares_of_kinds(self.of_experts)

    def update(self, losses: Float64Array, worth: float) -> Float64Array:
        """Count rows in the order of time. Returns f64[n, experts], the weights before each row.

        losses: f64[experts, n], as multiples of the usual loss.
        worth: of one row, usually 1. The rows of a fast log repeat each other.
        """
        bounded = np.nan_to_num(losses, nan=np.finfo(float).max)
        likelihoods = (1 + bounded / TAIL) ** (-RATE * worth)
        weights = self.of_experts
        earlier = np.empty(likelihoods.T.shape)
        for row, of_row in enumerate(likelihoods.T):
            earlier[row] = weights
            weights = weights * of_row
            weights /= weights.sum()
            weights += SHARE * worth * (self.prior - weights)
        self.of_experts = weights
        return earlier

    def replace_held(self, of_held: Float64Array) -> None:
        """Each fit judges the same held-out rows again, and they must count only once."""
        weights = self.of_experts / self.of_held * of_held
        self.of_experts = weights / weights.sum()
        self.of_held = of_held

    def admit(self, number: int, likelihoods: Mapping[Kind, float]) -> None:
        """Replace the candidates for the former change by those for this one.

        likelihoods: of their trial, where the other candidates have 1.
        """
        is_former = EXPERTS[:, [Kind.CHANGED, Kind.SENSOR]].any(1)
        weights = np.where(is_former, 0, self.of_experts)
        weights /= weights.sum()
        for kind, likelihood in likelihoods.items():
            weights[EXPERTS[:, kind] == 1] = NEW_ODDS * likelihood
        self.of_experts = (1 - SHARE) * weights / weights.sum() + SHARE * self.prior
        self.tried = number

    def encode(self) -> tuple[bytes, int, bytes]:
        """Plain values, for the next start."""
        of_experts = self.of_experts.astype("<f8").tobytes()
        return of_experts, self.tried, self.of_held.astype("<f8").tobytes()

    @classmethod
    def decode(cls, stored: Any, spec: Sequential) -> Self:
        """The reverse of `encode`, also without its last value. Anything else gives the prior."""
        first = cls.first(spec)
        match stored:
            case (packed, int(tried), *more) if (weights := _unpack(packed)) is not None:
                of_held = _unpack(next(iter(more), None))
                return cls(weights, tried, PRIOR if of_held is None else of_held, first.prior)
        return first


def _unpack(packed: Any) -> Float64Array | None:
    if not isinstance(packed, bytes) or len(packed) != PRIOR.nbytes:
        return None
    weights = np.frombuffer(packed, "<f8")
    is_valid = ((weights >= np.finfo(float).tiny) & (weights <= 1)).all()
    return weights / weights.sum() if is_valid else None
