"""Reads the signals of a MAT file with SciPy."""

import re
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.vocabulary.quantities import names_sampling_rate
from gossipfl.data.recordings.wav import CHANNELS_MAX
from gossipfl.data.table import Table, number_column
from gossipfl.errors import DataError

# Structs and cells that are nested deeper, or have more elements, are not searched.
DEPTH_MAX = 8
ELEMENTS_MAX = 1024

# Arrays by name.
Arrays = dict[str, NDArray[Any]]


def read_matlab(path: Path) -> Table:
    """Read the longest arrays as columns, with the rate if a variable has it. Raises DataError."""
    variables = _load(path)
    matrices = _matrices(variables)
    rows = max((max(matrix.shape) for matrix in matrices.values()), default=0)
    channels = _channels(matrices, rows)
    if rows < 2 or not channels:
        shown = ", ".join(list(variables)[:8])
        raise DataError(f"{path}: has no array of samples among {shown}; save one as a matrix")
    channels = _with_clock_first(channels, variables)
    columns = tuple(
        number_column(name, samples.astype(np.float64)) for name, samples in channels.items()
    )
    return Table(
        source=str(path),
        columns=columns,
        lines=np.arange(rows),
        header=tuple(column.name for column in columns),
        rate_hz=_rate_hz(matrices),
    )


def _load(path: Path) -> Arrays:
    """The variables of a file, without SciPy's own entries. Raises DataError."""
    try:
        from scipy.io.matlab import MatReadError, loadmat
    except ImportError:
        raise DataError(f"{path}: MAT files need SciPy; pip install scipy") from None
    try:
        content = loadmat(path)
    except (
        MatReadError,
        NotImplementedError,
        OSError,
        ValueError,
        TypeError,
        LookupError,
        zlib.error,
    ):
        raise DataError(f"{path}: is damaged or of version 7.3; save it with -v7") from None
    return {name: np.asarray(value) for name, value in content.items() if not name.startswith("__")}


def _matrices(variables: Arrays) -> Arrays:
    """All matrices of numbers within these variables, each with a name of its own."""
    structs = [name for name, value in variables.items() if value.dtype.names]
    matrices: Arrays = {}
    for variable, value in variables.items():
        # The name of a single struct is often that of its file.
        prefix = "" if structs == [variable] else variable
        for name, matrix in _arrays(prefix, value):
            unique = f"{name} {len(matrices)}" if name in matrices else name
            matrices[unique] = matrix
    return matrices


def _channels(matrices: Arrays, rows: int) -> Arrays:
    """The samples of each channel of the matrices that have this length."""
    channels: Arrays = {}
    for name, matrix in matrices.items():
        if rows not in matrix.shape or min(matrix.shape) > CHANNELS_MAX:
            continue
        # The CWRU bearing data begin each name with the number of the file: X105_DE_time.
        short = re.sub(r"^X\d+_", "", name)
        by_channel = matrix.T if len(matrix) == rows else matrix
        for number, samples in enumerate(by_channel, 1):
            numbered = f"{short} {number}" if len(by_channel) > 1 else short
            channels[numbered] = samples
    return channels


def _with_clock_first(channels: Arrays, variables: Arrays) -> Arrays:
    """Replace the channels that only rise by one named "t".

    Nothing changes if the first of them is a variable, because the user has named that one.
    """
    clocks = [name for name, samples in channels.items() if _only_rises(samples)]
    signals = {name: samples for name, samples in channels.items() if name not in clocks}
    if not clocks or not signals or clocks[0] in variables:
        return channels
    return {"t": channels[clocks[0]]} | signals


def _only_rises(samples: NDArray[Any]) -> bool:
    return bool((np.diff(samples.astype(np.float64)) > 0).all())


def _rate_hz(matrices: Arrays) -> float:
    """The sampling rate that a single number gives by its name, or 0."""
    single = [name for name in matrices if matrices[name].size == 1]
    names = [name for name in single if names_sampling_rate(name.rpartition(".")[2])]
    if not names:
        return 0.0
    # Beside another name, "rate" is the speed of a shaft.
    best = min(names, key=lambda name: name.lower().split(".")[-1] == "rate")
    rate = matrices[best].item()
    return float(rate) if 0 < rate < np.inf else 0.0


def _arrays(name: str, value: NDArray[Any], depth: int = 0) -> Iterator[tuple[str, NDArray[Any]]]:
    """The matrices in a variable, its structs and its cells, with names such as "a.b"."""
    if value.dtype.kind in "iuf" and value.ndim == 2:
        yield name, value
    if depth > DEPTH_MAX or not value.dtype.hasobject or value.size > ELEMENTS_MAX:
        return
    for number, element in enumerate(value.flat, 1):
        numbered = f"{name} {number}" if value.size > 1 else name
        fields = {key: np.asarray(element[key]) for key in value.dtype.names or ()}
        title = _title(fields)
        members: dict[str, Any] = fields or {"": element}  # a cell has one member without a name
        for key, member in members.items():
            if not isinstance(member, np.ndarray):
                continue
            is_titled_data = title and key.lower() == "data"
            parts = [title] if is_titled_data else [title or numbered.strip(), key]
            yield from _arrays(".".join(filter(None, parts)), member, depth + 1)


def _title(fields: Arrays) -> str:
    """The name in a struct. Measuring systems save one with "Name" and "Data" for each channel."""
    for key, value in fields.items():
        if key.lower() == "name" and value.dtype.kind == "U":
            return str(value.item()) if value.size == 1 else ""
    return ""
