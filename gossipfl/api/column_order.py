"""Checks that an array without names has its columns in the order and the units of the model.

That order can differ from the user's file: `cluster define` sorts the columns, and
`cluster create` takes them from the file of another device.
"""

from collections.abc import Sequence
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.common.warn import warn_caller
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Array, input_offsets
from gossipfl.data.preprocessing.features import find_columns
from gossipfl.data.preprocessing.named_rows import other_units
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import DataError

# Deviations from an input's mean within which a column fits it, and beyond which it does not.
NEAR: Final = 3.0
FAR: Final = 5.0
# The median of many examples is more exact, so closer limits apply. They only give a warning,
# because readings can also drift that far.
MANY_EXAMPLES: Final = 30
NEAR_OF_MANY: Final = 0.75
FAR_OF_MANY: Final = 2.0
# Columns are compared in pairs.
COLUMNS_MAX: Final = 256
ROWS_MAX: Final = 64
NAMED_MAX: Final = 12


def check_order(examples: Array, schema: Schema, given: FileFormat, scale: Scale | None) -> None:
    """Raises DataError if the readings show that columns have changed places.

    It also does if this device writes another unit, unless the readings rule that unit out.
    It warns if a change of places is only likely, or if the user's file has another order, and the
    readings do not rule that order out.
    examples: [n, ...], raw readings.  scale: of each input of a row.
    """
    schema = schema.with_history(0.0)
    is_table = not (isinstance(schema.columns, int) or schema.extractor)
    has_rows = examples.ndim > 1 and examples.shape[-1] in (schema.width, schema.readings)
    if not (is_table and has_rows and examples.size and examples.dtype.kind in "iuf"):
        return
    rows = examples.reshape(-1, schema.width)
    for name, place, factor, offset in other_units(schema, given):
        as_written = _distances(rows, schema, scale)[place, place]
        converted = _distances(rows.astype(np.float64) * factor + offset, schema, scale)
        has_model_unit = as_written < NEAR and converted[place, place] > FAR
        if not (has_model_unit or np.isnan(rows[:, place]).all()):
            raise DataError(
                f"{name}: this device writes another unit than the model has, and the array can "
                "be in either; pass readings by name or a data frame, which are converted"
            )
    if schema.width > COLUMNS_MAX:
        return
    distances = _distances(rows, schema, scale)
    names = schema.readable(given.known.texts).row_names
    listed = ", ".join(names[:NAMED_MAX])
    if len(names) > NAMED_MAX:
        listed += ", ..."
    advice = f"pass a data frame, or columns in the order of model.inputs: {listed}"
    if misplaced := _misplaced(distances, NEAR, FAR):
        raise DataError(f"{_likeness(names, *misplaced)}; {advice}")
    order = _order_in_file(schema, given)
    is_ruled_out = (distances[np.arange(len(order)), order] > FAR).any()
    if order != sorted(order) and not is_ruled_out:
        problem = f"an array is not read in the order of this device's file; {advice}"
        moved = [column for column, place in enumerate(order) if column != place]
        if (distances.diagonal()[moved] > FAR).any():
            raise DataError(problem)
        warn_caller([problem])
    elif len(examples) >= MANY_EXAMPLES:
        misplaced = _misplaced(distances, NEAR_OF_MANY, FAR_OF_MANY)
        if misplaced:
            warn_caller([f"{_likeness(names, *misplaced)}; {advice}"])


def _likeness(names: Sequence[str], column: int, place: int) -> str:
    return (
        f"column {column} of the array is read as {names[column]}, but its readings are like "
        f"those of {names[place]}"
    )


def _distances(rows: Array, schema: Schema, scale: Scale | None) -> Float64Array:
    """f64[width, width]: of each column's median from each input's mean. NaN if unknown."""
    distances = np.full((schema.width, schema.width), np.nan)
    if scale is None:
        return distances
    sample = rows[:: -(-len(rows) // ROWS_MAX)].astype(np.float64)
    offsets = input_offsets(schema)[: schema.width] if schema.offsets else 0.0
    lanes = zip(schema.rules, schema.places, strict=True)
    numbers = [places[0] for rule, places in lanes if rule.kind == "number"]
    measured = [place for place in numbers if scale.is_measured(place)]
    medians = _medians(sample[:, measured])[:, None]
    present = slice(schema.width)
    apart = np.abs(medians - offsets - scale.mean[present]) * scale.inverse_deviation[present]
    distances[np.ix_(measured, measured)] = apart[:, measured]
    return distances


def _medians(rows: Float64Array) -> Float64Array:
    """Of each column's finite numbers, or NaN. np.nanmedian takes longer than a prediction."""
    is_finite = np.isfinite(rows)
    ascending = np.sort(np.where(is_finite, rows, np.nan), axis=0)
    counts = is_finite.sum(0)
    middles = np.take_along_axis(ascending, np.array([(counts - 1) // 2, counts // 2]), axis=0)
    return np.asarray(middles.mean(0))


def _misplaced(distances: Float64Array, near: float, far: float) -> tuple[int, int] | None:
    """A column that is far from its input, and the input that it fits, or None.

    Faults also make columns far. So the column in that other place must have moved too, and so on.
    """
    moved = np.flatnonzero(distances.diagonal() > far)
    while moved.size:
        fits = distances[np.ix_(moved, moved)] < near
        has_place = fits.any(axis=1)
        if has_place.all():
            return int(moved[0]), int(moved[fits[0].argmax()])
        moved = moved[has_place]
    return None


def _order_in_file(schema: Schema, given: FileFormat) -> list[int]:
    """The places of the inputs, in the order of their columns in the latest file, if known."""
    if not given.known.headers:
        return []
    header = given.known.headers[-1].names
    columns = find_columns(header, schema, given)
    positions = []
    for name, places in zip(schema.row_columns, schema.places, strict=True):
        own = columns.get(name)
        if own:
            positions.append((header.index(own), places))
    positions.sort(key=lambda each: each[0])
    return [place for _, places in positions for place in places]
