"""Ridge regression and extra trees on one device. `rival.py` runs this file with scikit-learn.

python candidates.py FILE.npz... reads the arrays `known`, `targets` and `asked`, and the places
`kept` and `held` of the known rows. Targets that are whole numbers are among `classes` classes.
For each file and candidate, it prints JSON: the outputs for the held rows after a fit of the kept
ones, and for the asked rows after a fit of all. Outputs are values, or probabilities of classes.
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


def make_ridge(targets: NDArray[Any]) -> Any:
    if targets.dtype.kind == "i":
        return make_pipeline(StandardScaler(), LogisticRegression(max_iter=1000))
    return make_pipeline(StandardScaler(), RidgeCV(np.logspace(-3, 3, 13)))


def outputs(
    make: Callable[[NDArray[Any]], Any],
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


def answer(arrays: Mapping[str, NDArray[Any]]) -> list[dict[str, Any]]:
    return [
        {
            "held": outputs(make, arrays, arrays["kept"], arrays["known"][arrays["held"]]),
            "asked": outputs(make, arrays, slice(None), arrays["asked"]),
        }
        for make in (make_ridge, make_trees)
    ]


if __name__ == "__main__":
    print(json.dumps([answer(np.load(path)) for path in sys.argv[1:]]))
