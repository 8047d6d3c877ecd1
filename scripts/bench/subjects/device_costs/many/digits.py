"""Pen digits as the CSV files of devices, each of which sees three of the ten."""

from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

TARGET: Final = "digit"
FIRST_ROWS: Final = 180
DIGITS: Final = 10
# What is added to the number of a device, to get its digits.
OFFSETS: Final = np.array([0, 1, 3])


@frozen(eq=False)
class Digits:
    """features: f32[n, inputs].  digits: i64[n]."""

    features: NDArray[np.float32]
    digits: NDArray[np.int64]

    @property
    def labels(self) -> NDArray[np.str_]:
        return np.char.add("n", self.digits.astype(str))

    def draw(self, device: int) -> NDArray[Any]:
        """The rows that a device can get, in its own order. Other devices can get them too."""
        is_own = np.isin(self.digits, (device + OFFSETS) % DIGITS)
        return np.random.default_rng(device).permutation(np.flatnonzero(is_own))

    def append(self, path: Path, rows: NDArray[Any]) -> None:
        lines = []
        if not path.exists():
            lines.append([*(f"p{column}" for column in range(self.features.shape[1])), TARGET])
        for row in rows:
            lines.append([*(f"{value:g}" for value in self.features[row]), f"n{self.digits[row]}"])
        with path.open("a") as file:
            file.writelines(",".join(line) + "\n" for line in lines)


def read_digits(path: Path) -> Digits:
    with np.load(path) as arrays:
        return Digits(arrays["X"], arrays["y"])
