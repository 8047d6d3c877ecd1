"""The training data of a board."""

import struct

from gossipfl_device.numbers import Vector


class WrongClass(ValueError):
    """A sample has a class that the cluster lacks."""


class Rows:
    """The interface of training data. Derive your own class if the samples are not in a file.

    count: number of samples. It may be 0 at first, and may change between two calls of
        Agent.poll.
    inputs: features of a sample.
    classes: number of classes, which count from 0.
    standardises: whether the samples are standardised, see scaling.py.
    values: numbers that a sample has instead of a class, see values.py.
    """

    count: int
    inputs: int
    classes: int
    standardises = False
    values = 0

    def read(self, place: int, features: Vector[float]) -> int:
        """Writes the features of sample number `place` to `features`, and returns its class."""
        raise NotImplementedError

    def read_values(self, place: int) -> Vector[float]:
        """The values of a sample, in their own units. Only samples with `values` need it."""
        raise NotImplementedError

    def unscaled(self) -> "Rows":
        """The same samples in their own units."""
        return self

    def prepared(self, features: Vector[float]) -> Vector[float]:
        """A reading as the model needs it."""
        return features


class RowFile(Rows):
    """Samples in a file, which need no memory.

    Each one is the class as u16, then the features as f32.
    """

    def __init__(self, path: str, inputs: int, classes: int) -> None:
        self._file = open(path, "rb")  # noqa: SIM115
        self._row_bytes = 2 + 4 * inputs
        length = self._file.seek(0, 2)
        if not length or length % self._row_bytes:
            raise ValueError(f"{path}: no whole number of rows of {inputs} features")
        self.count = length // self._row_bytes
        self.inputs = inputs
        self.classes = classes

    def read(self, place: int, features: Vector[float]) -> int:
        self._file.seek(place * self._row_bytes)
        label: int = struct.unpack("<H", self._file.read(2))[0]
        self._file.readinto(features)
        if label >= self.classes:
            raise WrongClass(f"sample {place} has class {label}, but there are {self.classes}")
        return label
