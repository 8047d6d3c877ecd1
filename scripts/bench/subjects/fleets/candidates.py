"""Ridge regression and extra trees on one device. `rival.py` runs this file with scikit-learn.

python candidates.py FILE.npz... reads the arrays `known`, `targets` and `asked`, and the places
`kept` and `held` of the known rows. Targets that are whole numbers are among `classes` classes.
For each file and candidate, it prints JSON: the outputs for the held and for the asked rows.
Outputs are values, or probabilities of classes.
"""

import json
import sys
from collections.abc import Callable, Mapping
from typing import Any

import numpy as np
from numpy.typing import NDArray
from sklearn.linear_model import LogisticRegression, RidgeCV
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
from trees import make_trees  # type: ignore[import-not-found]  # beside this file

# Up to this number of rows, a second fit also learns the held ones. `gossipfl train` makes none.
REFITTED_MAX = 1000
Make = Callable[[NDArray[Any]], Any]


def make_ridge(targets: NDArray[Any]) -> Any:
    if targets.dtype.kind == "i":
        return make_pipeline(StandardScaler(), LogisticRegression(max_iter=1000))
    return make_pipeline(StandardScaler(), RidgeCV(np.logspace(-3, 3, 13)))


def outputs(
    make: Make,
    arrays: Mapping[str, NDArray[Any]],
    learnt: NDArray[Any] | slice,
    asked: NDArray[Any],
) -> Any:
    known = arrays["known"][learnt]
    targets = arrays["targets"][learnt]
    if targets.dtype.kind != "i":
        return make(targets).fit(known, targets).predict(asked)[:, None].tolist()
    shares = np.zeros((len(asked), int(arrays["classes"])))
    present = np.unique(targets)
    if len(present) == 1:
        shares[:, present] = 1
    else:
        shares[:, present] = make(targets).fit(known, targets).predict_proba(asked)
    return shares.tolist()


def answer(make: Make, arrays: Mapping[str, NDArray[Any]]) -> dict[str, Any]:
    held = arrays["known"][arrays["held"]]
    both = outputs(make, arrays, arrays["kept"], np.vstack([held, arrays["asked"]]))
    asked = both[len(held) :]
    if len(arrays["targets"]) <= REFITTED_MAX:
        asked = outputs(make, arrays, slice(None), arrays["asked"])
    return {"held": both[: len(held)], "asked": asked}


if __name__ == "__main__":
    devices = map(np.load, sys.argv[1:])
    makers = make_ridge, make_trees
    print(json.dumps([[answer(make, arrays) for make in makers] for arrays in devices]))
