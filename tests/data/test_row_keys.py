"""Nodes store the keys of rows, so each kind has to stay the same."""

import numpy as np

from gossipfl.data.dataset import Dataset
from gossipfl.data.row_keys import example_keys, hash_cells, lesson_keys

READINGS = np.array([[21.5, -0.0], [3e38, 7]], np.float32)
TARGETS = np.array([[0.1], [2]], np.float32)


def test_stored_keys_stay():
    stamps = np.array([[1, 1.7e9], [1, 1.8e9]])
    rows = Dataset(features=READINGS, targets=TARGETS, columns=("a", "b"), source="", stamps=stamps)
    assert hash_cells(READINGS).tolist() == [11629926965102839478, 1587964706437835226]
    assert lesson_keys(READINGS, TARGETS).tolist() == [18398884180389290132, 17834899842446072385]
    assert example_keys(rows).tolist() == [14501281819076458638, 5679092422808874835]
