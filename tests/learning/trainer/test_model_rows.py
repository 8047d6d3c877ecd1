"""Choosing some of a model's rows."""

import numpy as np
import pytest

from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.trainer.model_rows import ModelRows

SPEC = Sequential(Dense(1), shape=(2,), loss="squared-error")


@pytest.mark.parametrize(
    ("places", "is_copied"), [([0, 1, 2], False), ([0, 2], True), ([1, 2, 3], True)]
)
def test_first_rows_of_a_full_store_are_chosen_without_a_copy(places, is_copied):
    features = np.arange(8, dtype=np.float32).reshape(4, 2)
    rows = ModelRows(SPEC, features, -features[:, :1])
    chosen = rows.where(np.isin(np.arange(4), places))
    assert np.array_equal(chosen.features, features[places])
    assert np.array_equal(chosen.targets, rows.targets[places])
    assert np.shares_memory(chosen.features, features) != is_copied
