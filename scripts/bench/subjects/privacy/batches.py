"""Membership inference on a device that learns several batches of a growing log without dates.

All rows are canaries: random readings with a random class, so each has its own direction. The
attacker knows when a candidate would have arrived. It reads all summaries, and the noised sum of
each step, which shows more than any message. It correlates these with what the candidate would add.
"""

from contextlib import ExitStack
from typing import Final
from unittest import mock

import attrs
import numpy as np

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy import learner as private
from gossipfl.cluster.privacy.batches import noised_sums
from gossipfl.cluster.privacy.batches.budget import BatchBudget, share_of_sums
from gossipfl.cluster.privacy.batches.new_rows import NewRows
from gossipfl.cluster.privacy.batches.present import Present
from gossipfl.cluster.privacy.ledger import Account, Book
from gossipfl.cluster.privacy.noise import blurred
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.privacy.used_rows import PrivacyRecords, UsedRows
from gossipfl.cluster.summaries.noised_memory import NoisedMemory
from gossipfl.common.arrays import Float64Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.pipeline import prepare

INPUTS: Final = 1000
ROWS: Final = 100  # of a batch, beside as many candidates that the device lacks
MANIFEST: Final = Manifest(
    cluster="canaries",
    schema=Schema(
        columns=INPUTS,
        target="class",
        classes=("a", "b"),
        input_scale=[(0, 1)] * INPUTS,
        independent=True,
    ),
    standardise="example",
    layers=(),
    privacy=Privacy(epsilon=3),
    continual=True,
)


@attrs.frozen
class Areas:
    """Areas under the ROC curve, from a row's own batch, and from all later ones."""

    own: float
    later: float


def attack_batches(batches: int, seed: int, *, has_noise: bool = True) -> Areas:
    rng = np.random.default_rng(seed)
    count = 2 * ROWS * batches
    candidates = Dataset(
        features=rng.standard_normal((count, INPUTS), np.float32),
        targets=rng.integers(2, size=count),
        columns=MANIFEST.schema.names,
        source="canaries",
    )
    is_member = np.arange(count) % 2 == 0
    arrivals = np.arange(count) // (2 * ROWS)
    device = _Device(rng, has_noise=has_noise)
    signs = 2 * candidates.targets - 1
    own = np.zeros(count)
    later = np.zeros(count)
    for batch in range(batches):
        log = candidates.take(np.flatnonzero(is_member & (arrivals <= batch)))
        scores = signs * (candidates.features @ device.learn(log))
        own += scores * (arrivals == batch)
        later += scores * (arrivals < batch)
    has_later = arrivals < batches - 1
    return Areas(_area(own, is_member), _area(later[has_later], is_member[has_later]))


def _area(scores: Float64Array, is_member: np.ndarray) -> float:
    absent = np.sort(scores[~is_member])
    return float(np.searchsorted(absent, scores[is_member]).mean() / len(absent))


class _Device:
    def __init__(self, rng: np.random.Generator, *, has_noise: bool) -> None:
        self._records = PrivacyRecords(Book(Account(), len), UsedRows(len))
        self._rng = rng
        self._has_noise = has_noise
        self._released: list[Float64Array] = []

    def _blur(self, values: Float64Array, sigma: float, random_bytes) -> Float64Array:
        self._released.append(blurred(values, sigma, random_bytes) if self._has_noise else values)
        return self._released[-1]

    def learn(self, log: Dataset) -> Float64Array:
        """f64[inputs]: the direction from the first class to the second, as the batch shows it."""
        new_rows = NewRows(self._records, "canaries", MANIFEST.privacy.budget, 1)
        present = Present.of({"": log}, {})
        batch = new_rows.plan(present, may_be_edited=True)
        rows = log.take(np.flatnonzero(batch.chosen))
        of_sums = new_rows.share * share_of_sums(len(rows), has_classes=True)
        line = new_rows.enter(present, batch, of_sums, len(rows))
        with ExitStack() as stack:
            for module in (private, noised_sums):
                stack.enter_context(mock.patch.object(module, "blurred", self._blur))
            directions = self._summarise(rows, of_sums), self._train(rows, line)
        return sum(direction / np.linalg.norm(direction) for direction in directions)

    def _summarise(self, rows: Dataset, cost: float) -> Float64Array:
        """A memory of its own spares the attacker the difference of two editions."""
        memory = NoisedMemory(MANIFEST)
        memory.add(rows, cost, self._rng.bytes)
        first, second = memory.summaries()
        return np.float64(second.mean - first.mean)

    def _train(self, rows: Dataset, line: int) -> Float64Array:
        """The neighbours keep the model at 0, where the gradients stay long."""
        inputs = prepare(MANIFEST.input_basis(), rows, None)
        learner = private.PrivateLearner(MANIFEST.model(), inputs, None, MANIFEST.privacy)
        budget = BatchBudget(self._records.book, line)
        learner.begin_batch(budget, private.OwnNoise(budget.sigma, self._rng.bytes), inputs)
        zeros = np.zeros(learner.size, np.float32)
        self._released.clear()
        while not learner.has_ended:
            learner.fit(zeros, zeros)
        first, second = np.sum(self._released, 0)[: 2 * INPUTS].reshape(2, INPUTS)
        return first - second
