"""Examples from NumPy archives."""

from pathlib import Path
from typing import Final

import numpy as np
from attrs import evolve
from numpy.typing import NDArray

from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cleaning.measures import SAME
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import Doubt
from gossipfl.data.preprocessing.arrays import (
    Arrays,
    as_windows,
    flat_features,
    infer_array_schema,
    read_arrays,
    without_targets,
)
from gossipfl.data.preprocessing.named_rows import find_change, other_units
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import DataError

NAMED_MAX: Final = 12


def read_npz(
    path: Path,
    *,
    schema: Schema,
    needs_target: bool = True,
    given: FileFormat = PLAIN,
    scale: Scale | None = None,
) -> Dataset:
    """Examples from the arrays X and y, or X_train and y_train; see `read_arrays`.

    needs_target: refuse files without y. Otherwise their dataset is not labelled.
    given: its rate replaces the file's.
    """
    arrays = load_npz(path, needs_target=needs_target).at_rate(given.rate)
    _check_units(arrays, schema, given)
    return read_arrays(arrays, schema=schema, scale=scale)


def with_order_note(rows: Dataset, schema: Schema) -> Dataset:
    """Adds a doubt if the cluster has named columns, whose order a device's owner has not chosen.

    The readings cannot decide it, because a new node has no statistics of other devices.
    """
    if isinstance(schema.columns, int) or schema.extractor or schema.width < 2:
        return rows
    doubt = Doubt(
        "X has no names, so its columns are read in the cluster's order: "
        f"{first_names(schema.row_names, NAMED_MAX)}; if yours differs, give a CSV file with names"
    )
    return evolve(rows, notes=(*rows.notes, doubt))


def read_npz_inputs(
    path: Path, *, schema: Schema, scale: Scale | None, given: FileFormat = PLAIN
) -> NDArray[np.float32]:
    """The array X, f32[n, inputs], without targets. Raises DataError.

    scale: of each input of a row, as the model knows it.
    """
    found = load_npz(path, needs_target=False)
    unlabelled = without_targets(found.examples, str(path), schema, given.rate or found.rate_hz)
    _check_units(unlabelled, schema, given)
    windows = as_windows(unlabelled, schema)
    return flat_features(str(path), windows.examples, schema, scale)


def _check_units(arrays: Arrays, schema: Schema, given: FileFormat) -> None:
    """Raises DataError if this device writes a column in another unit than the model has."""
    names = [name for name, *_ in other_units(schema, given)]
    own = given.own_names(schema)
    has_values = arrays.targets.size and not schema.classes
    for name, unit in zip(schema.target, schema.units, strict=False) if has_values else ():
        key = without_unit(own.get(name, name))
        if find_change(key, name, ColumnRule(unit=unit), given) != SAME:
            names.append(name)
    if names:
        raise DataError(
            f"{arrays.source}: this device, or --unit, gives {names[0]} another unit than the "
            "model has, and an NPZ file can be in either; give a CSV file, which is converted"
        )


def infer_npz_schema(path: Path) -> Schema:
    """The schema that fits the file. Text and integer targets are classes."""
    return infer_array_schema(load_npz(path))


def load_npz(path: Path, *, needs_target: bool = True) -> Arrays:
    """The arrays of a file. Raises DataError."""
    from gossipfl.data.readers.npz_archive import load  # few nodes need it, and `zipfile`

    return load(path, needs_target=needs_target)
