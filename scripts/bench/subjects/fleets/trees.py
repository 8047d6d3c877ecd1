"""Extra trees of scikit-learn. `cloud.py` runs this file with a Python that has it.

python trees.py FILE.npz reads the arrays `known`, `targets` and `asked`, and prints the answers
as JSON. Targets that are whole numbers are classes.
"""

import json
import sys
from typing import Any

import numpy as np
from numpy.typing import NDArray
from sklearn.ensemble import ExtraTreesClassifier, ExtraTreesRegressor

TREES = 100
# Larger tables get larger leaves, which bounds the memory and the time.
ROWS_PER_LEAF_ROW = 8000


def make_trees(targets: NDArray[Any]) -> Any:
    leaf = max(1, len(targets) // ROWS_PER_LEAF_ROW)
    if targets.dtype.kind == "i":
        return ExtraTreesClassifier(TREES, min_samples_leaf=leaf, random_state=0)
    return ExtraTreesRegressor(TREES, min_samples_leaf=2 * leaf, random_state=0)


if __name__ == "__main__":
    arrays = np.load(sys.argv[1])
    trees = make_trees(arrays["targets"]).fit(arrays["known"], arrays["targets"])
    print(json.dumps(trees.predict(arrays["asked"]).tolist()))
