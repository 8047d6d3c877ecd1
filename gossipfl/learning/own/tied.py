"""The own model for the classes of a table, if other devices have taught the shared one:

    own = SHARED_FACTOR * shared model + votes + head

The votes are a ridge regression of the device's classes at its own scale (basis.py). They prefer
the columns that the shared model uses. The head corrects the sum of both on the shared hidden units
(head.py). All factors and priors are fixed, because a cross-validation on a newcomer's 20 rows
cannot show which model is better. It only measures the temperature, and guards against a shared
model that clearly misleads.
"""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.learning.own.basis import Basis
from gossipfl.learning.own.head import Head
from gossipfl.learning.own.history import PARTS
from gossipfl.learning.own.networks import CALL_OPERATIONS
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.regression import regress
from gossipfl.learning.own.unmet.rare import raise_small_classes
from gossipfl.learning.trainer.model_rows import ModelRows

# The shared model is too sure on a device that it hardly knows. A head with many rows can raise it.
SHARED_FACTOR: Final = 0.3
VOTES_PENALTY: Final = 3.0
# A column that the shared model hardly uses keeps this share of the mean use. It can matter here.
USE_MIN: Final = 0.1
# The shared model misleads if the device has over this many more wrong answers with it.
WRONG_ROWS: Final = 4.0


class Tied:
    """Fits that sum to a sample of the rows.

    operations: the multiply-adds so far.
    """

    def __init__(
        self,
        shared: Term,
        sample: ModelRows,
        table: Pieces,
        *,
        basis: Basis,
        wanted: Float64Array,
        is_old: Mask,
    ) -> None:
        """wanted: f64[n, outputs], the votes for the right answers.  is_old: see `regress`."""
        self.operations = 0
        self._sample = sample
        self._basis = basis
        self._values = basis.values(sample.features)
        self._wanted = wanted
        self._is_old = is_old
        self._head = Head(shared.times(SHARED_FACTOR), sample, table)

    def fit(self, weights: Float64Array, parts: IndexArray) -> tuple[Term, Float64Array]:
        """The sum, and its outputs f64[n, outputs] by fits that have left the row's part out.

        weights: f64[n]. Rows with 0 are left out.
        """
        of_fits = [weights, *(weights * (parts != part) for part in range(PARTS))]
        if self._sample.spec.loss == "cross-entropy":
            of_fits = [raise_small_classes(self._wanted.argmax(1), each) for each in of_fits]
        votes = [self._fit_votes(each) for each in of_fits]
        corrected = self._head.fit(votes, np.array(of_fits))
        self.operations += len(votes) * self._head.operations
        whole, *partial = (Term.sum(pair) for pair in zip(corrected, votes, strict=True))
        validated = np.empty(self._wanted.shape)
        for part, term in enumerate(partial):
            is_judged = parts == part
            validated[is_judged] = term.outputs(self._sample.features[is_judged])
        return whole, validated

    def _fit_votes(self, weights: Float64Array) -> Term:
        regression = regress(self._values, self._wanted, weights, self._is_old, [VOTES_PENALTY])
        size = min(self._values.shape)
        self.operations += size * (self._values.size + size**2) + CALL_OPERATIONS
        return self._basis.term(regression.coefficients[0]).plus(regression.offsets[0])


def prefer_used(basis: Basis, shared: Term, features: Float32Array, columns: IndexArray) -> Basis:
    """The basis, with gains that follow the size of each column's weights in the shared model.

    Among many columns, some always correlate with the classes of a few rows by chance.
    Not for a private model: the sizes of its weights are mostly noise.
    columns: see `Recipe.columns`.
    """
    uses = np.bincount(columns, np.square(shared.weights).sum(0))
    is_known = uses > 0  # the shared model lacks the device's local columns
    if not is_known.any():
        return basis
    uses = np.where(is_known, uses / uses[is_known].mean() + USE_MIN, 1.0)
    gains = basis.gains * np.sqrt(uses)[columns]
    variances = features.var(0, dtype=np.float64)
    total = variances @ np.square(gains)
    size = np.sqrt(variances @ np.square(basis.gains) / total) if total else 1.0
    return attrs.evolve(basis, gains=(size * gains).astype(np.float32))


def misleads(wrong_tied: float, wrong_alone: float) -> bool:
    """Judges the wrong answers of two cross-validations.

    The first is flattered, because the shared model has learnt most of these rows.
    """
    return wrong_tied > wrong_alone + WRONG_ROWS
