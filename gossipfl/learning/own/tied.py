"""The own model for the classes of a table, if other devices have taught the shared one:

    own = SHARED_FACTOR * shared model + votes + head

The votes are a ridge regression of the device's classes at its own scale (basis.py). They prefer
the columns that the shared model uses. The head corrects the sum of both on the shared hidden units
(`_Head`). All factors and priors are fixed, because a cross-validation on a newcomer's 20 rows
cannot show which model is better. It only measures the temperature, and guards against a shared
model that clearly misleads.
"""

import math
from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.learning.own.basis import Basis
from gossipfl.learning.own.history import PARTS
from gossipfl.learning.own.logistic import STEPS, fit_logistic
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

# For `_Head`.
# The inverse variances of the prior. A few rows say little about how frequent a class is.
WEIGHT_PENALTY: Final = 12.0
OFFSET_PENALTY: Final = 20.0
# The noise, in deviations of the cluster's readings. Beyond this number of rows it falls with their
# root, because it would blur the sharp borders that many rows show.
NOISE: Final = 0.6
NOISY_ROWS: Final = 20
# Each row gets as many pairs of copies as fit into this number, or else one copy.
COPIES: Final = 1024
# The most inputs beside the units. A fit takes time by the square of their number.
UNKNOWN_INPUTS_MAX: Final = 128
# This logit leaves a class out of the loss.
ABSENT: Final = -30.0
# Multiply-adds that take as long as a step takes for each output of each copy.
STEP_OPERATIONS: Final = 400


class _Head:
    """Fits heads on the hidden units of `shared`, for some of the rows of `sample`.

    It is a logistic regression on the shared hidden units, like the local head of FedRep (Collins
    et al. 2021, arXiv:2102.07078). A fixed Gaussian prior ties it to the shared weights, so few
    rows move it little and many rows far. It is fitted on the finished shared model, and never
    leaves the device. Inputs that no shared unit reads, such as local columns, stand beside the
    units.

    The shared model knows its own training rows by heart, which would leave nothing to correct. So
    the head learns copies with noise on the readings. Each row then teaches its neighbourhood.

    operations: about the multiply-adds of one head.
    """

    def __init__(self, shared: Term, sample: ModelRows, table: Pieces) -> None:
        repeats = max(1, COPIES // (2 * len(sample)) * 2)
        self._places: IndexArray = np.arange(len(sample)).repeat(repeats)
        self._shared = shared
        self._copies = _noisy_copies(sample, self._places, table)
        self._unknown = np.flatnonzero(~shared.weights.any(0))[:UNKNOWN_INPUTS_MAX]
        self._size = table.size
        self._repeats = repeats
        self.operations = STEPS * STEP_OPERATIONS * len(self._places) * sample.spec.outputs

    def fit(self, votes: Sequence[Term], weights: Float64Array) -> list[Term]:
        """For each of the votes, the shared model with the head that suits their sum.

        weights: f64[votes, n] of the sample. Rows with 0 are left out.
        """
        copies = self._copies
        features = copies.features
        of_copies = weights[:, self._places] / self._repeats
        is_used = of_copies > 0
        of_shared = self._shared.outputs(features)
        logits = np.array([(of_shared + term.outputs(features)).T for term in votes], np.float32)
        is_fitted = None
        if copies.spec.loss == "cross-entropy":
            # Otherwise the head would suppress the classes that only other devices have met.
            has_class = copies.targets[:, :1] == np.arange(copies.spec.outputs)
            logits[~(is_used @ has_class)] += ABSENT
            is_fitted = has_class.any(0)
        values = np.hstack([self._shared.hidden(features), features[:, self._unknown] / self._size])
        middle = values.mean(0)
        values -= middle
        precision = np.array([_precision(values, used) for used in is_used])
        fits = fit_logistic(values, copies, of_copies, precision, base=logits, is_fitted=is_fitted)
        return [self._corrected(fit[:-1].T, fit[-1] - middle @ fit[:-1]) for fit in fits]

    def _corrected(self, coefficients: Float64Array, offsets: Float64Array) -> Term:
        """coefficients: f64[outputs, units + unknown inputs]."""
        shared = self._shared
        heads, of_unknown = np.hsplit(coefficients, [len(shared.biases)])
        slopes = shared.slopes.copy()
        slopes[:, self._unknown] += of_unknown / self._size
        return attrs.evolve(shared, heads=shared.heads + heads, slopes=slopes).plus(offsets)


def _precision(values: Float32Array, is_used: Mask) -> Float64Array:
    """See `fit_logistic`. The prior of the offsets holds at the mean of the used values."""
    shares = is_used / max(1, int(is_used.sum()))
    middle = np.append(shares.astype(np.float32) @ values, 1.0)
    of_weights = np.diag(np.append(np.full(values.shape[1], WEIGHT_PENALTY), 0.0))
    return np.asarray(of_weights + OFFSET_PENALTY * np.outer(middle, middle))


def _noisy_copies(sample: ModelRows, places: IndexArray, table: Pieces) -> ModelRows:
    """Successive copies get opposite noise (antithetic sampling), so no row moves by chance."""
    readings = sample.features[places, : len(table.knots)]
    noise = np.random.default_rng(0).standard_normal(readings.shape, np.float32)
    noise[1::2] = -noise[:-1:2]
    deviation = NOISE * math.sqrt(min(1.0, NOISY_ROWS / len(sample)))
    readings += np.float32(deviation * table.size) * noise
    return attrs.evolve(sample, features=table.transform(readings), targets=sample.targets[places])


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
        self._head = _Head(shared.times(SHARED_FACTOR), sample, table)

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
