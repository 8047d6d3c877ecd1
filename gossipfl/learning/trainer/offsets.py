"""Adapts the cluster's model to one device, with one number that is added to each output.

The classes have other frequencies on each device, and its sensors can read a little high or low.
The offsets make the model expect each class about as often as the device's rows have it, or remove
its mean error. Training and exchanges do not use the offsets. They serve until the node has an
own model (`learning/own/`).
"""

import math
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, Vector
from gossipfl.learning.learner import NO_OFFSETS
from gossipfl.learning.models.sequential import VALUE_LOSSES
from gossipfl.learning.report import probabilities
from gossipfl.learning.trainer import execution
from gossipfl.learning.trainer.model_rows import ModelRows

# More rows would hardly change the offsets, but delay each evaluation.
ROWS_MAX: Final = 1024
# Offsets change the odds between two classes by at most this factor. So they never overrule an
# answer with a probability above 95 %.
ODDS_MAX: Final = 19.0
# Pseudo-counts for each class and for values. They keep offsets small if a device has few rows.
CLASS_ROWS = 1.0
VALUE_ROWS = 8.0
# A class with less than this share of a device's rows is never lowered. It can be a fault that only
# other devices have had. Devices learn together in order to recognise such faults.
RARE: Final = 0.02
ITERATIONS: Final = 30


def find_offsets(rows: ModelRows, parameters: Vector) -> Vector:
    """The offsets f32[outputs] for the model f32[d], or NO_OFFSETS if the rows give none.

    It uses at most ROWS_MAX rows, evenly spread.
    """
    spec = rows.spec
    if not len(rows) or spec.loss == "binary":
        return NO_OFFSETS
    some = rows.take(np.arange(0, len(rows), math.ceil(len(rows) / ROWS_MAX)))
    outputs = execution.forward(spec, parameters, some.features)
    if not np.isfinite(outputs).all():
        return NO_OFFSETS
    if spec.loss in VALUE_LOSSES:
        errors = some.targets - outputs.astype(np.float64)
        exact = errors.sum(0) / (len(some) + VALUE_ROWS)
    else:
        exact = _of_classes(some, probabilities(outputs))
    offsets: Vector = exact.astype(np.float32)
    return offsets


def _of_classes(rows: ModelRows, shares: Float64Array) -> Float64Array:
    """Scales each class until its expected number of rows is the counted one.

    shares: the model's probabilities f64[n, classes].
    """
    own = np.bincount(rows.targets[:, 0].astype(np.int64), minlength=shares.shape[1])
    is_rare = own < RARE * len(rows)
    counted = rows.class_counts() + CLASS_ROWS
    weights = rows.targets[:, 1] if rows.weighted else 1.0
    factors = np.ones(len(counted))
    most = math.sqrt(ODDS_MAX)
    is_usual = ~is_rare
    for _ in range(ITERATIONS):
        expected = (weights / (shares @ factors)) @ shares + CLASS_ROWS
        # The wrappers `clip` and `max` would take half of the time.
        factors = np.minimum(np.maximum(counted / expected, 1 / most), most)
        factors[is_rare] = np.maximum.reduce(factors[is_usual], initial=1 / most)
    return np.log(factors)


def with_offsets(parameters: Vector, offsets: Vector) -> Vector:
    """A copy of the model f32[d] with the offsets in its last biases."""
    adapted = parameters.copy()
    adapted[len(adapted) - len(offsets) :] += offsets
    return adapted
