"""A later private batch keeps a range of values that it lacks."""

import numpy as np
import pytest

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.batches.budget import BatchBudget, pay_for_batch
from gossipfl.cluster.privacy.batches.distilling import distil
from gossipfl.cluster.privacy.learner import OwnNoise, PrivateLearner
from gossipfl.cluster.privacy.ledger import ALWAYS
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.summaries.batch_rehearsal import rehearse_batch
from gossipfl.cluster.summaries.noised_memory import NoisedMemory
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.learning.trainer.execution import forward
from gossipfl.learning.trainer.model_rows import ModelRows
from tests.cluster.privacy.test_spending import Device

MANIFEST = Manifest(
    cluster="turbines",
    schema=Schema(
        columns=("wind",),
        target="power",
        input_scale=[(0, 1)],
        target_scale=[(0, 1)],
        independent=True,
    ),
    standardise="example",
    layers=(),
    privacy=Privacy(epsilon=3),
    continual=True,
)
SPEC = MANIFEST.model()
COST = MANIFEST.privacy.budget
# The weight and the bias of a model whose power equals the wind.
LEARNT = np.float32([1, 0])
STORM = np.float32([[5]])


def rows_of(wind, power) -> Dataset:
    return Dataset(
        features=np.float32(wind), targets=np.float32(power), columns=("wind",), source=""
    )


@pytest.mark.parametrize("rehearses", [True, False], ids=["product", "control"])
def test_a_small_calm_batch_keeps_the_power_in_a_storm(rng, rehearses):
    wind = np.vstack([rng.normal(0, 0.5, (1700, 1)), rng.normal(5, 0.5, (300, 1))])
    calm = rows_of(wind[:150], 0.3 * wind[:150])
    memory = NoisedMemory(MANIFEST)
    memory.add(rows_of(wind, wind), COST / 4, rng.bytes)
    assert not memory.distils
    memory.add(calm, COST / 4, rng.bytes)
    memory = NoisedMemory(MANIFEST, memory.encode())

    book = Device(is_dated=False).records.book
    budget = BatchBudget(book, pay_for_batch(book, COST, COST / 4, "", ALWAYS))
    learner = PrivateLearner(SPEC, calm, None, MANIFEST.privacy)
    learner.begin_batch(budget, OwnNoise(budget.sigma, rng.bytes), calm)
    if rehearses:
        rehearsal = rehearse_batch(MANIFEST, [memory.summaries()], memory.shares, rng)
        learner.rehearse_in_steps(rehearsal, distils=memory.distils)
    model = LEARNT
    while not learner.has_ended:
        model = learner.fit(model, 0 * model).parameters
    assert (abs(forward(SPEC, model, STORM).item() - 5) < 0.5) == rehearses


def test_only_a_model_that_knows_the_drawn_rows_gives_them_its_values():
    coarse = ModelRows(SPEC, STORM, np.float32([[7]]), False)
    assert distil(coarse, LEARNT).targets.item() == 5
    assert distil(coarse, 0 * LEARNT) is None
