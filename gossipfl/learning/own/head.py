"""A device's head: a correction of the shared model's last layer, for the classes of a table.

It is a logistic regression on the shared hidden units, like the local head of FedRep (Collins et
al. 2021, arXiv:2102.07078). A fixed Gaussian prior ties it to the shared weights, so few rows move
it little and many rows far. It is fitted on the finished shared model, and never leaves the device.
Inputs that no shared unit reads, such as local columns, stand beside the units.

The shared model knows its own training rows by heart, which would leave nothing to correct. So the
head learns copies with noise on the readings. Each row then teaches its neighbourhood.
"""

import math
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Exact, Indices
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.learning.own.logistic import STEPS, fit_logistic
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.trainer.model_rows import ModelRows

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
# Multiply-adds that take as long as a step takes for each output of each copy.
STEP_OPERATIONS: Final = 400


class Head:
    """Fits heads on the hidden units of `shared`, for some of the rows of `sample`.

    operations: about the multiply-adds of one `fit`.
    """

    def __init__(self, shared: Term, sample: ModelRows, table: Pieces) -> None:
        repeats = max(1, COPIES // (2 * len(sample)) * 2)
        self._places: Indices = np.arange(len(sample)).repeat(repeats)
        self._shared = shared
        copies = _noisy_copies(sample, self._places, table)
        self._features = copies.features
        self._unknown = np.flatnonzero(~shared.weights.any(0))[:UNKNOWN_INPUTS_MAX]
        unknown = self._features[:, self._unknown] / table.size
        values = np.hstack([shared.hidden(self._features), unknown])
        self._values = attrs.evolve(copies, features=values)
        self._of_shared = shared.outputs(self._features)
        self._size = table.size
        self._repeats = repeats
        self.operations = STEPS * STEP_OPERATIONS * len(self._places) * sample.spec.outputs

    def fit(self, votes: Term, weights: Exact) -> Term:
        """The shared model with the head that suits its sum with `votes`.

        weights: f64[n] of the sample. Rows with 0 are left out.
        """
        of_copies = weights[self._places] / self._repeats
        used = np.flatnonzero(of_copies)
        copies = self._values.take(used)
        if not copies:
            return self._shared
        logits = self._of_shared + votes.outputs(self._features)
        # With all classes, the head would suppress those that only other devices have met.
        is_met = copies.class_counts() > 0 if copies.spec.loss == "cross-entropy" else None
        middle = copies.features.mean(0)
        penalties = np.append(np.full(len(middle), WEIGHT_PENALTY), OFFSET_PENALTY)
        values = copies.features - middle
        fitted = fit_logistic(
            values, copies, of_copies[used], penalties, base=logits[used], is_fitted=is_met
        )
        coefficients = fitted[:-1].T
        added, of_unknown = np.hsplit(coefficients, [len(self._shared.biases)])
        heads = self._shared.heads + added
        slopes = self._shared.slopes.copy()
        slopes[:, self._unknown] += of_unknown / self._size
        offsets = self._shared.offsets + fitted[-1] - coefficients @ middle
        return attrs.evolve(self._shared, heads=heads, slopes=slopes, offsets=offsets)


def _noisy_copies(sample: ModelRows, places: Indices, table: Pieces) -> ModelRows:
    """Successive copies get opposite noise (antithetic sampling), so no row moves by chance."""
    readings = sample.features[places, : len(table.knots)]
    noise = np.random.default_rng(0).standard_normal(readings.shape, np.float32)
    noise[1::2] = -noise[:-1:2]
    deviation = NOISE * math.sqrt(min(1.0, NOISY_ROWS / len(sample)))
    readings += np.float32(deviation * table.size) * noise
    return attrs.evolve(sample, features=table.transform(readings), targets=sample.targets[places])
