"""Finds the data that a program names or passes."""

import time
from itertools import compress
from os import PathLike
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import ArrayLike

from gossipfl.api.recording import recorded
from gossipfl.api.series import in_order, is_panel, stacked
from gossipfl.data.datasets.named import find_file
from gossipfl.data.preprocessing.arrays import Arrays, has_rows
from gossipfl.data.readers.typed.rows import InMemory
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError

# Any also stands for a data frame of pandas or Polars, which need not be installed.
Data = str | PathLike[str] | tuple[ArrayLike, ArrayLike] | Any


def find_data(
    data: Data, groups: ArrayLike | None = None, schema: Schema | None = None
) -> Path | Arrays:
    """A path, addresses, the data set "watch" of this package, a pair (X, y), or a data frame.

    groups: [n], for a pair.  schema: of the model that the data are for, if it exists.
    Raises DataError for other data.
    """
    data = recorded(data) or data
    if isinstance(data, (str, PathLike)):
        return find_file(data)
    if is_panel(data):
        raise DataError("the cells of the data frame are series; give it with targets, as (X, y)")
    if is_frame(data):
        return in_memory(data)
    if not isinstance(data, tuple) or len(data) != 2:
        raise DataError(
            f"data are a file, a data frame or a pair of arrays (X, y), not {type(data).__name__}"
        )
    examples, targets = data
    names = getattr(examples, "columns", ())  # as data frames have them
    if is_panel(examples, schema, targets):
        names = ()
        targets = in_order(targets, examples)
        groups = in_order(groups, examples)
    return Arrays(
        _array(stacked(examples, schema, targets)),
        _array(targets),
        "the arrays",
        tuple(map(str, names)),
        None if groups is None else _array(groups),
    )


def rising_channels(data: Path | Arrays, schema: Schema) -> list[str]:
    """Warnings for times among the channels of a long signal. Arrays have no column of times."""
    if isinstance(data, Path) or not (schema.extractor and has_rows(data.examples, schema)):
        return []
    rows: Any = data.examples.reshape(len(data.examples), -1)
    rises = (rows[1:] > rows[:-1]).mean(0) > 0.99
    return [
        f"{name} rises like a time or a counter, but is learnt as a channel; leave it out"
        for name in compress(schema.channel_names, rises)
    ]


def is_frame(data: Any) -> bool:
    """Whether these are the rows of a table, as a data frame of pandas or Polars."""
    return hasattr(data, "columns") and (hasattr(data, "to_csv") or hasattr(data, "write_csv"))


def in_memory(frame: Any) -> Path:
    """What stands for the file with the rows of a data frame."""
    from gossipfl.data.readers.typed.frames import rows_of_frame  # arrays need no readers of tables

    return InMemory.of(rows_of_frame(frame, time.time()))


def _array(values: ArrayLike) -> "np.ndarray[Any, np.dtype[Any]]":
    """An array of numbers or text. Text in data frames has the dtype object."""
    found = np.asarray(values)
    if found.dtype != object:
        return found
    if not all(isinstance(each, str) for each in found.flat):
        raise DataError(
            "the arrays contain Python objects; convert them to numbers or text, without times"
        )
    return found.astype(str)
