"""Data sets that commands and programs can name instead of a file."""

import gzip
import json
import math
import re
import zlib
from collections.abc import Sequence
from os import PathLike
from pathlib import Path
from typing import Any, Final

import attrs
import numpy as np

from gossipfl.common.paths import readable
from gossipfl.data.preprocessing.arrays import NUMBERS, Array, Arrays
from gossipfl.data.readers.endings import SUFFIXES, is_npz
from gossipfl.data.readers.npz_archive import load
from gossipfl.errors import DataError

WATCH: Final = "watch"
PEOPLE: Final = 10
WATCH_HZ: Final = 25.0
IDX: Final = re.compile(r"(.*)images[.-]idx(\d)-ubyte(\.gz)?")
BINARY: Final = ".bin"
# Red, green and blue of 32 x 32 pixels, one after the other.
PICTURE: Final = (3, 32, 32)
NAMES: Final = {1: "batches.meta.txt", 2: "fine_label_names.txt"}
# The start of a file with any of LEAF's keys first.
LEAF: Final = re.compile(
    rb'\s*\{\s*"(?:(?:users|num_samples|hierarchies)"\s*:\s*\[|user_data"\s*:\s*\{)'
)
# The folder into which torchvision downloads.
RAW: Final = "raw"
# In the names of files with rows for testing.
TESTS: Final = re.compile("t10k|test")
FILE_BYTES_MAX: Final = 4_000_000_000


def find_file(name: str | PathLike[str]) -> Path | Arrays:
    """The path, or the data set "watch" if there is no file with this name.

    The examples themselves, if it is a published data set (see `_read_published`) or a folder of
    NPZ files. Raises DataError.
    """
    path = readable(Path(name), DataError)
    if name == WATCH and not path.exists():
        return _watch()
    return _read_published(path) or _read_archives(path) or path


def _read_archives(folder: Path) -> Arrays | None:
    """The examples of all NPZ files, unless the folder also has tables."""
    files = sorted(folder.iterdir()) if folder.is_dir() else []
    files = [path for path in files if path.suffix.lower() in SUFFIXES]
    if not files or not all(map(is_npz, files)):
        return None
    parts = [load(path) for path in files]
    shapes = {part.examples.shape[1:] for part in parts}
    if len(shapes) > 1:
        raise DataError(f"{folder}: examples of different shapes, {shapes}; name one file")
    examples, targets = (
        np.concatenate([getattr(part, name) for part in parts]) for name in ("examples", "targets")
    )
    rates = {part.rate_hz for part in parts} - {0.0}
    if len(rates) > 1:
        raise DataError(f"{folder}: files of different rates, {rates}; name one file")
    return Arrays(examples, targets, str(folder), rate_hz=max(rates, default=0.0))


def _watch() -> Arrays:
    """Windows of ten people's exercises with a smartwatch; see watch/README.md."""
    folder = Path(__file__).parent / WATCH
    parts = []
    for person in range(1, PEOPLE + 1):
        with np.load(folder / f"wearer-{person}.npz", allow_pickle=False) as part:
            parts.append((part["X"], part["y"], np.full(len(part["y"]), person)))
    examples, targets, people = map(np.concatenate, zip(*parts, strict=True))
    return Arrays(examples, targets, WATCH, groups=people, rate_hz=WATCH_HZ)


def _read_published(path: Path) -> Arrays | None:
    """The examples of a file, or those for training in a folder. None for other files.

    - MNIST and its relatives: `train-images-idx3-ubyte` beside the labels, and `t10k-...`
      for testing
    - CIFAR-10 and CIFAR-100: the binary version, `data_batch_1.bin` or `train.bin`, with the file
      of names
    - LEAF: JSON files with `users` and `user_data`, usually in the folders `train` and `test`

    `test` of the result has those for testing, if the folder has any. Raises DataError.
    """
    if not path.is_dir():
        return attrs.evolve(_read([path]), test=_tests_beside(path)) if _reader(path) else None
    folders = [path / "train", path / "test"]
    if all(folder.is_dir() for folder in folders):
        train, test = map(_files_in, folders)
    else:
        files = _files_in(path) or (_files_in(path / RAW) if _has_only_folders(path) else [])
        test = [file for file in files if TESTS.search(file.name)]
        train = [file for file in files if file not in test]
    if not train:
        return None
    if len(train) > 1 and _reader(train[0]) is _read_idx:  # such as the parts of EMNIST
        raise DataError(f"{path}: several data sets; name one file, such as {train[0].name}")
    return attrs.evolve(_read(train), test=_read(test) if test else None)


def _has_only_folders(folder: Path) -> bool:
    return (folder / RAW).is_dir() and all(each.is_dir() for each in folder.iterdir())


def _files_in(folder: Path) -> list[Path]:
    """The files with examples. One that is there both packed and unpacked counts once."""
    return [*dict.fromkeys(map(_present, filter(_reader, sorted(folder.iterdir()))))]


def _present(path: Path) -> Path:
    """The unpacked file if it exists, otherwise the packed one. `path` if neither does."""
    plain = path.with_name(path.name.removesuffix(".gz"))
    return next((each for each in (plain, Path(f"{plain}.gz")) if each.exists()), path)


def _tests_beside(path: Path) -> Arrays | None:
    """The examples for testing that were published with this IDX file of examples for training."""
    if not IDX.fullmatch(path.name) or "train" not in path.name:
        return None
    named = (
        _present(path.with_name(path.name.replace("train", word))) for word in ("t10k", "test")
    )
    return next((_read([each]) for each in named if each.exists()), None)


def _reader(path: Path) -> Any:
    """The function that reads this file, or None."""
    if IDX.fullmatch(path.name):
        return _read_idx
    if path.suffix == BINARY and any((path.parent / name).exists() for name in NAMES.values()):
        return _read_binary
    if path.suffix == ".json" and path.is_file():
        with path.open("rb") as file:
            return _read_leaf if LEAF.match(file.read(256)) else None
    return None


def _read(paths: Sequence[Path]) -> Arrays:
    """The examples of all files, which have the same format."""
    try:
        parts = [_reader(path)(path) for path in paths]
        examples, targets, groups = (
            np.concatenate([part[place] for part in parts]) for place in range(3)
        )
    except OSError as error:
        raise DataError(f"{error.filename or paths[0]}: {error.strerror or error}") from None
    except ValueError as error:
        raise DataError(
            f"{paths[0]}: not as it was published ({error}); download it again"
        ) from None
    source = paths[0] if len(paths) == 1 else paths[0].parent
    return Arrays(examples, targets, str(source), groups=groups if groups.size else None)


def _read_idx(path: Path) -> tuple[Array, Array, Array]:
    labels = path.with_name(re.sub(r"images([.-])idx\d", r"labels\1idx1", path.name))
    return _idx_array(path), _idx_array(_present(labels)), np.empty(0)


def _idx_array(path: Path) -> Array:
    content = _content(path)
    if len(content) < 4 or content[:3] != b"\0\0\x08":
        raise ValueError("no header of an IDX file with bytes")
    rank = content[3]
    shape = np.frombuffer(content, ">u4", rank, 4).tolist()
    start = 4 + 4 * rank
    if len(content) - start != math.prod(shape):
        raise ValueError("its length does not suit its header")
    return np.frombuffer(content, np.uint8, offset=start).reshape(shape)


def _read_binary(path: Path) -> tuple[Array, Array, Array]:
    # CIFAR-100 has a coarse label before the fine one.
    labels = next(count for count, name in NAMES.items() if (path.parent / name).exists())
    names = np.array((path.parent / NAMES[labels]).read_text("utf-8").split())
    rows = np.frombuffer(_content(path), np.uint8).reshape(-1, labels + math.prod(PICTURE))
    classes = rows[:, labels - 1]
    if not rows.size or classes.max() >= len(names):
        raise ValueError("a label without a name")
    pictures = rows[:, labels:].reshape(-1, *PICTURE).transpose(0, 2, 3, 1)
    return pictures, names[classes], np.empty(0)


def _read_leaf(path: Path) -> tuple[Array, Array, Array]:
    try:
        users = json.loads(_content(path))["user_data"]
        examples = [np.array(part["x"]) for part in users.values()]
        targets = [np.array(part["y"]) for part in users.values()]
    except KeyError, TypeError, AttributeError:
        raise ValueError("no user_data with x and y") from None
    if any(array.dtype.kind not in NUMBERS for array in examples):
        raise ValueError("x is text, and models need numbers")
    groups = np.repeat(np.array([*users]), [len(each) for each in targets])
    return np.concatenate(examples), np.concatenate(targets), groups


def _content(path: Path) -> bytes:
    try:
        with gzip.open(path) if path.suffix == ".gz" else path.open("rb") as file:
            content = file.read(FILE_BYTES_MAX + 1)
    except EOFError, zlib.error, gzip.BadGzipFile:
        raise ValueError(f"{path.name} is cut off or damaged") from None
    if len(content) > FILE_BYTES_MAX:
        raise ValueError("larger than 4 GB")
    return bytes(content)
