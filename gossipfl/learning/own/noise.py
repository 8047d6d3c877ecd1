"""Estimates how noisy a device's values are, which sets the weight decay of the shared model."""

from typing import Final

import numpy as np

from gossipfl.learning.independence import independence_of
from gossipfl.learning.own.basis import Basis
from gossipfl.learning.own.history import ROWS_MIN
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.own.regression import regress
from gossipfl.learning.trainer.model_rows import ModelRows

NEWEST_ROWS: Final = 256
PENALTY: Final = 1.0
# One device with wild values must not flatten the model of all.
NOISE_MAX: Final = 0.5


def noise_of(rows: ModelRows, recipe: Recipe) -> float:
    """The mean squared error of a ridge regression on the newest rows, at the cluster's scale.

    Errors that last for several rows do not average out, and the regression takes a part of them
    for the law. So they count with the square of their length.
    """
    if len(rows) < ROWS_MIN:
        return NOISE_MAX
    rows = rows.take(np.arange(len(rows))[-NEWEST_ROWS:])
    # The values of a large machine can exceed the cluster's scale without being noisy.
    wanted = rows.targets / np.maximum(rows.targets.std(0, dtype=np.float64), 1.0)
    values = Basis.measure(rows.features, wanted, recipe).values(rows.features)
    is_old = np.zeros(len(rows), np.bool_)
    regression = regress(values, wanted, np.ones(len(rows)), is_old, [PENALTY])
    errors = (wanted - regression.outputs(values)[0]).astype(np.float32)
    noise = float(np.square(errors).mean()) / independence_of(errors) ** 2
    return noise if noise < NOISE_MAX else NOISE_MAX
