"""Finds the column whose offset best explains a change, as after the replacement of a sensor.

Weather and faults move several columns, or the targets as well. So the change of all means is
compared with their covariance. The result is only a candidate, which later rows can reject.
"""

from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.learning.own.lone import CONSTANT
from gossipfl.learning.trainer.model_rows import ModelRows

# The column's own mean has to move by this many deviations.
SIZE_MIN: Final = 0.5
# The offset has to explain this share of the change's squared Mahalanobis distance.
EXPLAINED: Final = 0.7
# An offset moves all readings alike. With this much more of them equal, the sensor is stuck.
STUCK_SHARE: Final = 0.5
# Added to the correlations, because columns can be equal or constant.
RIDGE: Final = 0.01


@frozen
class Offset:
    """The readings at this place have risen by `size`, at the scale of the model's inputs."""

    place: int
    size: float

    def added(self, features: Float32Array, pieces: Pieces) -> Float32Array:
        """The inputs f32[n, inputs] that the new sensor would have given."""
        readings = features[:, : features.shape[1] - len(pieces.columns)].copy()
        readings[:, self.place] += self.size
        return pieces.transform(readings)


def find_offset(sample: ModelRows, is_old: Mask, readings: int) -> Offset | None:
    """is_old: bool[n], rows from before the change.  readings: see `Recipe`."""
    values = _values(sample, is_old, readings)
    old = values[is_old]
    deviations = np.maximum(old.std(0), CONSTANT)
    change = (values[~is_old].mean(0) - old.mean(0)) / deviations
    standardised = (old - old.mean(0)) / deviations
    correlations = standardised.T @ standardised / len(old)
    precision = np.linalg.inv(correlations + RIDGE * np.eye(len(change)))
    pulls = precision @ change
    sizes = pulls / precision.diagonal()
    explained = pulls * sizes
    place = int(explained.argmax())
    has_moved = change[place] * np.sign(sizes[place]) > SIZE_MIN
    if place >= readings or not has_moved or explained[place] < EXPLAINED * (pulls @ change):
        return None
    column = sample.features[:, place]
    if _equal_share(column[~is_old]) > _equal_share(column[is_old]) + STUCK_SHARE:
        return None
    return Offset(place, float(sizes[place] * deviations[place]))


def _equal_share(readings: Float32Array) -> float:
    return float(np.mean(readings == np.median(readings)))


def _values(sample: ModelRows, is_old: Mask, readings: int) -> Float64Array:
    """f64[n, k]: readings and targets. For classes, readings less the old mean of their class."""
    values = sample.features[:, :readings].astype(np.float64)
    if sample.spec.loss != "cross-entropy":
        return np.hstack([values, sample.targets])
    for code in range(sample.spec.outputs):
        is_class = sample.targets[:, 0] == code
        known = values[is_class & is_old]
        values[is_class] = values[is_class] - known.mean(0) if len(known) else 0
    return values
