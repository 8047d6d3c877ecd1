"""Data sets of windows: from NPZ files, the included smartwatches, and simulated signals."""

import zipfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.data.datasets.named import WATCH, find_file
from gossipfl.data.preprocessing.arrays import Arrays
from scripts.bench.common.figures import small

Floats = NDArray[np.float32]
Integers = NDArray[np.int64]
Pair = tuple[Floats, Integers]  # windows [n, rows, channels], and their classes

# The roles of data sets, in the order in which they are printed.
CHOSEN = "used to choose settings"
REPORTED = "only reported"
MORE_CHOSEN = "also used to choose settings"
KEPT = "kept back"
ROLES: Final = CHOSEN, REPORTED, MORE_CHOSEN, KEPT
TUNING_FOLDER: Final = "tuning"
# The eight data sets that have targets: role, and rows and channels of a window.
EIGHT: Final = {
    "digits": (CHOSEN, (6144, 1)),
    "muscles": (CHOSEN, (100, 8)),
    "arrows": (CHOSEN, (251, 1)),
    "gearbox": (CHOSEN, (512, 4)),
    WATCH: (REPORTED, (100, 6)),
    "sounds": (REPORTED, (8192, 1)),
    "leaves": (REPORTED, (427, 1)),
    "hand": (REPORTED, (150, 1)),
}
WEARERS: Final = 8  # for training; the other two are for the test
NODES: Final = 4  # if a file has no groups
SIMULATED_BEARINGS: Final = "simulated bearings"


@frozen(eq=False)
class DataSet:
    """groups: the person, machine or load of each training window. Each group is a node."""

    name: str
    role: str
    train: Pair
    test: Pair
    groups: Integers


def find_sets(folders: Sequence[Path]) -> list[DataSet]:
    """The smartwatches and the folders' files, or simulated signals. Raises ValueError."""
    found = [read_watches()]
    for folder in folders:
        paths = sorted(folder.glob("*.npz"))
        if not paths:
            raise ValueError(f"{folder} has no .npz file")
        found += [read_set(path) for path in paths if path.stem != WATCH]
    if not folders:
        found += [simulate(SIMULATED_BEARINGS, bearing), simulate("simulated beats", beat)]
    return sorted(found, key=lambda each: ROLES.index(each.role))


def read_set(path: Path) -> DataSet:
    """Raises ValueError."""
    try:
        with np.load(path) as file:
            train, test = (
                (np.atleast_3d(file[f"X_{part}"].astype(np.float32)), file[f"y_{part}"].astype(int))
                for part in ("train", "test")
            )
            groups = file.get("group_train")
    except KeyError, OSError, ValueError, zipfile.BadZipFile:
        needed = "the numeric arrays X_train, y_train, X_test and y_test"
        raise ValueError(f"{path} needs {needed}") from None
    if groups is None:
        groups = np.random.default_rng(0).permutation(len(train[1])) % NODES
    role = MORE_CHOSEN if path.resolve().parent.name == TUNING_FOLDER else KEPT
    role = EIGHT[path.stem][0] if path.stem in EIGHT else role
    return DataSet(path.stem, role, train, test, np.unique(groups, return_inverse=True)[1])


def read_watches() -> DataSet:
    data = find_file(WATCH)
    assert isinstance(data, Arrays)
    assert data.groups is not None
    every = small(slice(None), slice(None, None, 8))
    classes, people = (each[every].astype(int) for each in (data.targets, data.groups))
    windows = data.examples[every].astype(np.float32)
    return _divide(WATCH, REPORTED, windows, classes, people, is_train=people <= WEARERS)


def simulate(name: str, make: Callable[[np.random.Generator, int, float], Floats]) -> DataSet:
    """Four classes on six machines of different speeds. Two of the machines are the test."""
    rng = np.random.default_rng(0)
    machines, classes = np.indices((6, 4, small(25, 6)))[:2].reshape(2, -1)
    speeds = 0.9 + 0.04 * machines
    windows = np.array([make(rng, *each) for each in zip(classes, speeds, strict=True)])
    return _divide(name, KEPT, windows[..., None], classes, machines, is_train=machines % 3 != 1)


def bearing(rng: np.random.Generator, fault: int, speed: float) -> Floats:
    """Vibration at 12 kHz. Each fault but 0 strikes a resonance at a rate of its own."""
    seconds = rng.random() + np.arange(small(2048, 600)) / 12_000
    turns = 30 * speed * seconds
    found = np.sin(2 * np.pi * turns) + rng.normal(0, 0.5, len(seconds))
    if fault:
        strikes = (2.4, 3.6, 5.4)[fault - 1]  # in a turn
        since_s = (turns * strikes % 1) / (30 * speed * strikes)
        found += rng.uniform(1.5, 3) * np.exp(-800 * since_s) * np.sin(2 * np.pi * 3200 * since_s)
    return found.astype(np.float32)


def beat(rng: np.random.Generator, kind: int, speed: float) -> Floats:
    """A single waveform. The classes differ in the width of its peak and the sign of its echo."""
    at = speed * (np.linspace(-1, 1, 200) - rng.uniform(-0.3, 0.1))
    peak = np.exp(-((at / (0.04, 0.06)[kind % 2]) ** 2))
    echo = (0.2, -0.2)[kind // 2] * np.exp(-(((at - 0.4) / 0.1) ** 2))
    return (rng.uniform(0.7, 1.3) * (peak + echo) + rng.normal(0, 0.12, len(at))).astype(np.float32)


def _divide(
    name: str,
    role: str,
    windows: Floats,
    classes: Integers,
    groups: Integers,
    *,
    is_train: NDArray[np.bool_],
) -> DataSet:
    train, test = ((windows[chosen], classes[chosen]) for chosen in (is_train, ~is_train))
    return DataSet(name, role, train, test, groups[is_train])
