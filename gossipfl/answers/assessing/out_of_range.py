"""Names the columns that make a row unlike all rows from which a model has learnt.

It finds sensors that are broken or have another unit. It does not find new kinds of machine states,
whose readings can all be in range.
"""

from itertools import compress
from typing import Final

import numpy as np

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.data.quality.sizes import lanes_of
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.pieces import UNIT
from gossipfl.data.transforms.statistics import REACH

# Readings are out of range if they leave `Experience.extent` by this share of its length.
MARGIN: Final = 0.2
# Without an extent, they are this number of deviations from the mean of all devices, and
# also outside the range of the operator's file.
FAR: Final = 4.0
# The same for models without pieces, which do not know that range.
FAR_ALONE: Final = 5.0
TINY: Final = 1e-38


class RangeCheck:
    """Compares columns of measured numbers that have a name.

    Without statistics of the readings, nothing is compared. Tasks without labels disable the check,
    because they say more about their rows themselves.
    """

    def __init__(self, model: UsableModel, *, is_enabled: bool = True) -> None:
        schema = model.manifest.schema
        scale = model.row_scale
        width = schema.scaled_width
        named = {lane.place: lane.name for lane in lanes_of(schema, schema.width)}
        if schema.extractor:
            named = _levels(schema)
            scale = model.scale
        extent = model.experience.extent if model.experience else None
        limits = {}
        if is_enabled and extent is not None and not schema.extractor:
            limits = {place: _around(*extent[:, place].tolist()) for place in named}
        elif is_enabled and scale is not None and len(scale.mean) == width:
            for place in filter(scale.is_measured, named):
                mean = float(scale.mean[place])
                deviation = 1 / (float(scale.inverse_deviation[place]) or TINY)
                low, high = _limits(schema.knots, place)
                limits[place] = mean + low * deviation, mean + high * deviation, deviation
        self._names = [named[place] for place in limits]
        self._places = np.array([*limits], np.int64) - width  # in the last row of an example
        self._low, self._high, self._deviation = np.reshape([*limits.values()], (-1, 3)).T
        self._known = self._low, self._high
        if extent is not None and not schema.extractor:
            self._known = tuple(extent[:, [*limits]].astype(np.float64))

    def table(self, width: int) -> tuple[IndexArray, Float64Array]:
        """The compared places in a row, and f64[5, places]: limits, known ends and deviations."""
        return self._places + width, np.array(
            [self._low, self._high, *self._known, self._deviation]
        )

    def find(self, features: Float32Array) -> list[str]:
        """The column that is furthest out, or "", for the last row of each example f32[n, inputs].

        features: as `UsableModel.outputs` takes them.
        """
        return [names[0] if names else "" for names in self.named(self.excess(features))]

    def excess(self, features: Float32Array) -> Float64Array:
        """f64[n, compared columns]: about how many deviations they are out, below REACH."""
        return self._distance(features, self._low, self._high)

    def beyond_known(self, features: Float32Array) -> Float64Array:
        """The same from the ends of the known readings, without a margin."""
        return self._distance(features, *self._known)

    def _distance(
        self, features: Float32Array, low: Float64Array, high: Float64Array
    ) -> Float64Array:
        readings = features.take(self._places, axis=1)
        if not (np.count_nonzero(readings < low) or np.count_nonzero(readings > high)):
            return np.zeros(readings.shape)  # the usual call is spared the arithmetic
        beyond = np.maximum(low - readings, readings - high)
        deviations = np.fmax(beyond, 0) / self._deviation
        return np.asarray(deviations / (1 + deviations / REACH))

    def named(self, excess: Float64Array) -> list[tuple[str, ...]]:
        """The columns with an excess in each row, the furthest first."""
        names: list[tuple[str, ...]] = [()] * len(excess)
        for row in np.flatnonzero(excess.any(1)):
            names[row] = self.named_in_row(excess[row].tolist())
        return names

    def named_in_row(self, excess: list[float]) -> tuple[str, ...]:
        """The same for one row."""
        order = sorted(compress(range(len(excess)), excess), key=excess.__getitem__, reverse=True)
        return tuple(dict.fromkeys([self._names[place] for place in order]))

    def nearest_inside(self, features: Float32Array) -> Float32Array:
        """A copy of the examples in which no reading is out of range."""
        inside = features.copy()
        inside[:, self._places] = np.clip(features[:, self._places], self._low, self._high)
        return inside


def _around(low: float, high: float) -> tuple[float, float, float]:
    """The limits for readings with this extent, and about their deviation."""
    length = (high - low) or abs(high) or 1.0
    return low - MARGIN * length, high + MARGIN * length, length / 4


def _levels(schema: Schema) -> dict[int, str]:
    """The features with the mean and the deviation of a named channel -> its name."""
    channels = schema.row_columns if schema.channel_names == schema.row_names else ()
    wanted = {f"{name} {each}": name for name in channels for each in ("mean", "deviation")}
    return {place: wanted[name] for place, name in enumerate(schema.names) if name in wanted}


def _limits(knots: tuple[tuple[int, ...], ...], place: int) -> tuple[float, float]:
    """Readings are in range between them, in deviations from the mean."""
    if not knots:
        return -FAR_ALONE, FAR_ALONE
    if not knots[place]:  # the column has two values, of which one can be rare
        return -np.inf, np.inf
    return min(-FAR, knots[place][0] / UNIT), max(FAR, knots[place][-1] / UNIT)
