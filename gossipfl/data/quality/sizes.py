"""Measures how large the numbers of each column are."""

from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.coarse import noise_floor
from gossipfl.data.transforms.statistics import COUNT_MIN, START_OWNER, Moments

# Wider rows are pictures or spectra, and not sensors with a name.
COLUMNS_MAX: Final = 256
# Between the sizes of machines, which differ by up to about 20, and a prefix such as kilo.
THOUSANDFOLD: Final = 150.0
# A unit does not change the deviation relative to the size. This is its largest factor.
SHAPE: Final = 3.0
# A scale that is too narrow by this factor hinders training. Fewer rows do not show that.
OUTGROWN: Final = 10.0
RANGE_ROWS: Final = 40


@frozen(kw_only=True)
class Lane:
    """A column of measured numbers.

    place: of its mean in input statistics.  offset: what was subtracted from readings.
    unit: in which the cluster has it, or "".
    """

    name: str
    place: int
    offset: float
    unit: str


def lanes_of(schema: Schema, groups: int) -> tuple[Lane, ...]:
    """The columns of measured numbers.  groups: number of means in input statistics."""
    names = schema.row_columns
    width = schema.width
    if not names or len(names) > COLUMNS_MAX or groups not in (width, schema.inputs):
        return ()
    if schema.extractor:  # examples and their statistics have no readings
        return ()
    units = schema.column_units
    return tuple(
        Lane(
            name=name,
            place=groups - width + places[0],
            offset=rule.offset,
            unit=units[name],
        )
        for name, places, rule in zip(names, schema.places, schema.rules, strict=True)
        if rule.kind == "number"
    )


def sizes_of(lane: Lane, entries: Sequence[Moments]) -> Float64Array:
    """f64[m, 2]: the mean and the deviation of a column in those entries in which it varies."""
    means = np.array([entry.mean[lane.place] for entry in entries], np.float64) + lane.offset
    deviations = np.sqrt([float(entry.variance[lane.place]) for entry in entries])
    return np.column_stack([means, deviations])[deviations > noise_floor(means)]


def has_target_sizes(schema: Schema) -> bool:
    """Other tasks have their targets among the inputs, or predict no single readings."""
    is_input = {*schema.target} & {*schema.row_columns}
    has_scales = len(schema.target_scale) == len(schema.target)
    return has_scales and schema.has_readings_as_inputs and not is_input


def outgrown_ranges(rows: Dataset, schema: Schema) -> dict[str, tuple[float, float]]:
    """The range of most values of each target for which the schema's scale is much too narrow."""
    if not (rows.is_labelled and has_target_sizes(schema)) or len(rows) < RANGE_ROWS:
        return {}
    ranges = np.quantile(rows.targets, (0.01, 0.99), axis=0).T.tolist()
    return {
        name: (low, high)
        for name, (low, high), scale in zip(schema.target, ranges, schema.target_scale, strict=True)
        if widened(scale, (low, high))[1] > OUTGROWN * scale[1]
    }


def widened(scale: tuple[float, float], bounds: tuple[float, float]) -> tuple[float, float]:
    """(mean, deviation) that also cover this range within two deviations."""
    mean, deviation = scale
    low = min(bounds[0], mean - 2 * deviation)
    high = max(bounds[1], mean + 2 * deviation)
    return (low + high) / 2, (high - low) / 4


def is_comparable(entry: Moments) -> bool:
    """Whether published statistics are of readings. Those of the fewest rows can be withdrawn."""
    return entry.count > COUNT_MIN and entry.owner != START_OWNER
