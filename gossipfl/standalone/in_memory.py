"""Examples from arrays and from CSV text, as programs for release 0.1.0 ask for them."""

from collections.abc import Iterable
from pathlib import Path
from tempfile import TemporaryDirectory

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.data.dataset import Dataset
from gossipfl.data.format import PLAIN
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.one_file import load_one
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError
from gossipfl.tasks.registry import task_of


def make_examples(
    schema: Schema,
    features: NDArray[np.float32],
    targets: NDArray[np.float64],
    names: tuple[str, ...],
    source: str,
) -> Dataset:
    """Examples from rows f32[n, columns] with targets f64[n, k], which are class indices or values.

    names: of the columns. Raises DataError if there are too few rows for a window.
    """
    windowing = schema.windowing
    if len(features) and not windowing.count(len(features)):
        raise DataError(
            f"{source}: {len(features)} rows, but one example takes {windowing.rows}; record longer"
        )
    wanted = windowing.targets(targets[:, 0].astype(np.int64) if schema.classes else targets)
    return Dataset(
        features=windowing.cut(features),
        targets=wanted.astype(np.int64) if schema.classes else wanted.astype(np.float32),
        columns=attrs.evolve(schema, columns=names).names,
        source=source,
        reach=windowing.reach,
    )


def read_csv(path: Path, *, schema: Schema) -> Dataset:
    """Examples from a text file with any ending."""
    builder = task_of(schema).builder
    with file_errors(path):
        table = load_one(path, builder.selection(PLAIN), PLAIN)
        return builder.examples(builder.arranged(table, PLAIN), PLAIN).dataset


def read_csv_lines(lines: Iterable[str], name: str, *, schema: Schema) -> Dataset:
    """Examples from a table in text. `name` stands for the file in messages. Raises DataError."""
    with TemporaryDirectory() as folder:  # the reader needs two passes over the text
        path = Path(folder) / "lines.csv"
        with path.open("w", encoding="utf-8") as file:
            file.writelines(line if line.endswith("\n") else f"{line}\n" for line in lines)
        try:
            return attrs.evolve(read_csv(path, schema=schema), source=name)
        except DataError as error:
            raise DataError(str(error).replace(str(path), name)) from None
