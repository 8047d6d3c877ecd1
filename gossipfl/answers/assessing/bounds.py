"""Finds the bounds at which a target often sits, such as the 100 % of an open valve."""

from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.cells.unit_table import TEMPERATURE
from gossipfl.data.cells.units import quantity_of
from gossipfl.data.transforms.steps import UNLIMITED

# Rounded readings repeat anyway. So an end needs over this many times the next value's rows.
PILE_TIMES: Final = 3
# The least share and number of such rows at a bound.
SHARE_MIN: Final = 0.05
ROWS_MIN: Final = 10
# Values crowd at 0 if over this share of them, and some rows more, lie within this many deviations
# of it. Values that are spread evenly from 0 on have 7 % there, and exponential ones 22 %.
CROWD_SHARE: Final = 0.12
CROWD_ROWS: Final = 3
NEAR_DEVIATIONS: Final = 0.25
# Quantities without a sign. A power, a flow, a pressure or a level can have one.
_UNSIGNED: Final = frozenset({
    *("irradiance", "light", "density", "molarity", "radioactivity", "share", "mass", "area"),
    *("volume", "speed", "frequency", "duration", "resistance", "conductance", "conductivity"),
    *("apparent power", "apparent energy", "information", "data rate"),
})  # fmt: skip
_OUTWARDS: Final = np.array([[-1.0], [1.0]])


@frozen(eq=False)
class Ends:
    """values: f64[2, k], the lowest and highest targets.  piled: how many of the rows sit there."""

    values: Float64Array
    piled: Float64Array | float = 0.0
    rows: int = 0

    @classmethod
    def of(cls, targets: Float32Array) -> Ends:
        """For f32[n, k], n >= 1."""
        piled = np.zeros((2, targets.shape[1]))
        for place, column in enumerate(targets.T):
            _, counts = np.unique(column, return_counts=True)
            if len(counts) > 1:  # a machine that has not run yet shows no bound
                piled[:, place] = counts[[0, -1]] - PILE_TIMES * counts[[1, -2]]
        return cls(np.array([targets.min(0), targets.max(0)], np.float64), piled, len(targets))

    @classmethod
    def unknown(cls, values: int) -> Ends:
        """Those of a device that can have any targets."""
        return cls(np.tile(_OUTWARDS * UNLIMITED, values))


def find_bounds(parts: Sequence[Ends]) -> Float32Array:
    """f32[2, k] for at least one part. Unlimited where few rows sit at the end of all parts."""
    ends = _OUTWARDS * np.max([_OUTWARDS * part.values for part in parts], axis=0)
    piled = np.sum([np.where(part.values == ends, part.piled, 0) for part in parts], axis=0)
    needed = max(ROWS_MIN, SHARE_MIN * sum(part.rows for part in parts))
    bounds: Float32Array = np.where(piled >= needed, ends, _OUTWARDS * UNLIMITED).astype(np.float32)
    return bounds


def crowd_at_zero(values: Float32Array | Float64Array) -> Mask:
    """bool[k]: whether the values f[n, k] pile up at 0 or just above it, as those of rain do."""
    near = np.abs(values) < NEAR_DEVIATIONS * values.std(0, dtype=np.float64)
    is_crowded = near.sum(0) >= CROWD_SHARE * len(values) + CROWD_ROWS
    # Rounded readings repeat anyway, so the zeros have to outnumber the next value.
    lowest_other = np.where(values > 0, values, np.inf).min(0)
    piled = (values == 0).sum(0) - PILE_TIMES * (values == lowest_other).sum(0)
    return np.asarray(is_crowded | (piled >= CROWD_ROWS))


def stops_at_zero(units: Sequence[str], is_crowded: Mask) -> Mask:
    """bool[k]: whether 0 is the floor of targets that were never negative.  units: k, or one."""
    quantities = [quantity_of(unit) for unit in units]
    is_unsigned = np.array([quantity in _UNSIGNED for quantity in quantities])
    is_temperature = np.array([quantity == TEMPERATURE for quantity in quantities])
    return np.asarray(is_unsigned | (is_crowded & ~is_temperature))
