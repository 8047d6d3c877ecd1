"""Validation flatters a model if its rows resemble their neighbours, which were trained on."""

import numpy as np
import pytest

from gossipfl.data.dataset import Dataset, draw_validation
from gossipfl.offline_training.interleaving import is_flattered

ROWS = 800
NOISE = np.random.default_rng(0).normal(size=(ROWS, 3)).astype(np.float32)
SMOOTH = NOISE.cumsum(axis=0)
RUNS = np.arange(ROWS) // 50 % 2
SORTED = np.sort(NOISE, axis=0)


def rows_of(inputs: np.ndarray, targets: np.ndarray) -> Dataset:
    features = np.ascontiguousarray(inputs[:, :2], np.float32)
    return Dataset(features=features, targets=targets, columns=("a", "b"), source="log")


@pytest.mark.parametrize(
    ("inputs", "targets", "expected"),
    [
        pytest.param(SMOOTH, SMOOTH[:, 2:], True, id="smooth values"),
        pytest.param(SMOOTH, RUNS, True, id="classes in runs"),
        pytest.param(SMOOTH, NOISE[:, 2:], False, id="independent targets"),
        pytest.param(NOISE, SMOOTH[:, 2:], False, id="independent inputs"),
        pytest.param(NOISE * (0, 1, 1) + 0.1, RUNS, False, id="a constant input"),
        pytest.param(NOISE + 20 * RUNS[:, None], RUNS, False, id="alike only by their class"),
        pytest.param(SORTED, SORTED[:, 2:], False, id="sorted by the target"),
    ],
)
def test_neighbours_have_to_be_alike_in_inputs_and_targets(inputs, targets, expected):
    rows = rows_of(inputs, targets)
    assert is_flattered(rows, *draw_validation(rows, 0.1, np.random.default_rng(0))) == expected


@pytest.mark.smoke
@pytest.mark.parametrize("kept", [700, ROWS])
def test_a_block_at_the_end_does_not_flatter(kept):
    rows = rows_of(SMOOTH, SMOOTH[:, 2:])
    assert not is_flattered(rows, np.arange(kept), np.arange(kept, ROWS))
