"""Reads rows with the group that each belongs to, such as the person who wore the watch."""

from pathlib import Path
from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.preprocessing.arrays import Arrays, as_windows
from gossipfl.data.preprocessing.labels import labels_of
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.readers.npz_archive import DAMAGE
from gossipfl.data.readers.npz_source import load_npz
from gossipfl.data.recordings.folder import has_recordings
from gossipfl.data.table import missing_columns
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError

GROUP_ARRAY: Final = "group"
Groups = NDArray[np.generic]


def read_groups(
    path: Path | Arrays, builder: ExampleBuilder, column: str | None, given: FileFormat = PLAIN
) -> tuple[Dataset, Groups]:
    """Examples and the group of each, from arrays, the array `group` of an NPZ file, or a column.

    Raises DataError.
    """
    if has_recordings(path, builder.schema):
        named = [(GROUP_ARRAY, column)] if column else []
        rows = builder.read(path, attrs.evolve(given, columns=(*given.columns, *named)))
        if rows.groups is None:
            raise DataError(
                f"{rows.source}: no groups; use folders such as PERSON/CLASS, or name a part of "
                "the file names, such as --group name2"
            )
        return attrs.evolve(rows, groups=None), rows.groups  # each group has to remain a node
    if isinstance(path, Arrays) or is_npz(path):
        rows = builder.read(path, given)
        groups = path.groups if isinstance(path, Arrays) else _array(path)
        if groups is not None and len(groups) != len(rows):  # a long signal is cut into windows
            arrays = path if isinstance(path, Arrays) else load_npz(path, needs_target=False)
            arrays = attrs.evolve(arrays, groups=groups).at_rate(given.rate)
            groups = as_windows(arrays, builder.schema).groups
        count = 0 if groups is None else len(groups)
        if groups is None or count != len(rows):
            raise DataError(
                f"{rows.source}: {count} groups for {len(rows)} rows; give each row one"
            )
        return rows, groups
    if builder.schema.is_signal:
        return _of_signal(path, builder, column, given)
    if builder.schema.windowing != Windowing():
        raise DataError(f"{path}: a group is of rows, not of windows; save windows as NPZ")
    if column is None:
        raise DataError(f"{path}: say which column tells the group, with --group COLUMN")
    examples = builder.read_examples(path, given, beside=(column,))
    table = examples.timeline.table
    found = table.find(column)
    if found is None:
        raise missing_columns(table, [column])
    labels, places = labels_of(found)
    return examples.dated, np.array([*labels, ""])[places[examples.rows]]


def _of_signal(
    path: Path, builder: ExampleBuilder, column: str | None, given: FileFormat
) -> tuple[Dataset, Groups]:
    """Without a column, the groups are those that validation keeps apart."""
    groups = (*filter(None, [column]), *builder.schema.groups)
    examples = type(builder)(attrs.evolve(builder.schema, groups=groups)).read_examples(path, given)
    if column and examples.timeline.table.find(column) is None:
        raise missing_columns(examples.timeline.table, [column])
    assert examples.groups is not None
    return attrs.evolve(examples.dataset, recordings=None, groups=None), examples.groups


def _array(path: Path) -> Groups:
    try:
        with np.load(path, allow_pickle=False) as archive:
            return np.asarray(archive[GROUP_ARRAY]).reshape(-1)
    except (*DAMAGE, OSError, KeyError):
        raise DataError(
            f"{path}: no array '{GROUP_ARRAY}' with a group per row; add one, or use iid"
        ) from None
