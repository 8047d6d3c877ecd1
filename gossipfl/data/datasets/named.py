"""Data sets that commands and programs can name instead of a file."""

from os import PathLike
from pathlib import Path
from typing import Final

import numpy as np

from gossipfl.common.paths import readable
from gossipfl.data.datasets.published import read_published
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.readers.endings import SUFFIXES, is_npz
from gossipfl.data.readers.npz_archive import load
from gossipfl.errors import DataError

WATCH: Final = "watch"
PEOPLE: Final = 10
WATCH_HZ: Final = 25.0


def find_file(name: str | PathLike[str]) -> Path | Arrays:
    """The path, or the data set "watch" if there is no file with this name.

    The examples themselves, if it is a published data set (see `published.py`) or a folder of NPZ
    files. Raises DataError.
    """
    path = readable(Path(name), DataError)
    if name == WATCH and not path.exists():
        return _watch()
    return read_published(path) or _read_archives(path) or path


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
