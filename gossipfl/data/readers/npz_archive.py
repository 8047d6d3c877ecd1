"""Reads the arrays of NumPy archives.

Pickled data is refused, and sizes are checked before memory is allocated.
"""

import contextlib
import lzma
import math
import zipfile
import zlib
from compression import zstd
from pathlib import Path
from typing import IO

import numpy as np

from gossipfl.common.vocabulary.quantities import names_sampling_rate
from gossipfl.data.preprocessing.arrays import Array, Arrays
from gossipfl.data.readers.faults import unreadable
from gossipfl.errors import DataError

ARRAY_BYTES_MAX = 512 * 2**20
KEYS = (("X", "y"), ("X_train", "y_train"))

# What zipfile and its decompressors raise for damaged archives. That of bzip2 raises OSError.
# RuntimeError: a password, or an unknown method.  ValueError: names that cannot be decoded.
_OF_DECOMPRESSORS = (zlib.error, lzma.LZMAError, zstd.ZstdError, EOFError)
DAMAGE = (*_OF_DECOMPRESSORS, zipfile.BadZipFile, RuntimeError, ValueError)


def load(path: Path, *, needs_target: bool = True) -> Arrays:
    """The arrays X and y, or X_train and y_train. Raises DataError."""
    try:
        with zipfile.ZipFile(path) as archive:
            names = archive.namelist()
            held = {name.removesuffix(".npy") for name in names if name.endswith(".npy")}
            pair = next((keys for keys in KEYS if held.issuperset(keys)), None)
            if pair is None and not needs_target and "X" in held:
                features = read_member(path, archive, "X")
                targets: Array = np.empty((*features.shape[:1], 0), np.float32)
            elif pair is None:
                raise DataError(
                    f"{path}: no arrays X and y (or X_train and y_train), but "
                    f"{', '.join(sorted(held)[:8]) or 'nothing'}; save both with numpy.savez"
                )
            else:
                features, targets = (read_member(path, archive, name) for name in pair)
            group = "group" + (pair or KEYS[0])[0].removeprefix("X")
            groups = _beside(path, archive, held & {group}, math.prod(features.shape[:1]))
            rate = _beside(path, archive, {*filter(names_sampling_rate, held)}, 1)
    except OSError as error:
        raise unreadable(path, error) from None
    except DAMAGE:
        raise DataError(f"{path}: damaged or not an NPZ; save it with numpy.savez") from None
    rate_hz = float(rate[0]) if rate is not None and rate.dtype.kind in "iuf" else 0.0
    if not 0 <= rate_hz < math.inf:
        raise DataError(f"{path}: its rate is {rate_hz:g}; save the rows a second, or 0")
    return Arrays(features, targets, str(path), groups=groups, rate_hz=rate_hz)


def _beside(path: Path, archive: zipfile.ZipFile, names: set[str], size: int) -> Array | None:
    """An optional array [size]. One of another size or kind has another meaning."""
    for name in sorted(names):
        with contextlib.suppress(DataError):
            if (found := read_member(path, archive, name)).size == size:
                return found.reshape(-1)
    return None


def read_member(path: Path | str, archive: zipfile.ZipFile, name: str) -> Array:
    """One array of an archive. Raises DataError.  path: for messages."""
    info = archive.getinfo(f"{name}.npy")
    if info.file_size > ARRAY_BYTES_MAX:
        raise DataError(f"{path}: {name} is above {ARRAY_BYTES_MAX >> 20} MiB; keep fewer rows")
    try:
        with archive.open(info) as file:
            _check_header(path, name, file, info.file_size)
        with archive.open(info) as file:
            return np.lib.format.read_array(file, allow_pickle=False)
    except ValueError as error:
        raise DataError(f"{path}: {name} is damaged ({error}); save it with numpy.savez") from None


def _check_header(path: Path | str, name: str, file: IO[bytes], size: int) -> None:
    """Raises DataError if the header claims more data than the file has.

    NumPy would allocate memory for it.
    """
    readers = {
        (1, 0): np.lib.format.read_array_header_1_0,
        (2, 0): np.lib.format.read_array_header_2_0,
    }
    version = np.lib.format.read_magic(file)
    if version not in readers:
        raise ValueError(f"format {version}")
    shape, _, dtype = readers[version](file)
    if dtype.hasobject:
        raise DataError(
            f"{path}: {name} holds Python objects, which are never unpickled; save arrays"
        )
    if min(shape, default=0) < 0 or math.prod(shape) * dtype.itemsize > size:
        raise ValueError("its header claims more than the file holds")
