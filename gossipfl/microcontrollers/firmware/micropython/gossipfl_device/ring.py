"""The newest samples of a sensor, in memory."""

import struct

from gossipfl_device.numbers import Vector, is_finite, numbers, zeros
from gossipfl_device.rows import Rows, WrongClass

TYPE_CHECKING = False  # type checkers assume True; boards lack these modules
if TYPE_CHECKING:
    from collections.abc import Sequence


_HEAD = "<HHH"  # inputs, classes, samples


class RowRing(Rows):
    """room: number of samples. Further ones replace the oldest."""

    def __init__(self, inputs: int, classes: int, room: int) -> None:
        self.inputs = inputs
        self.classes = classes
        self.count = 0
        self._features = zeros(room * inputs)
        self._labels = [0] * room
        self._next = 0

    def add(self, features: Sequence[float], label: int) -> None:
        """Adds a sample. Raises ValueError if its class or a feature is invalid."""
        row = Vector("f", features)
        if not 0 <= label < self.classes:
            raise WrongClass(f"class {label}, but there are {self.classes}, which count from 0")
        if len(row) != self.inputs or not is_finite(row):
            raise ValueError(f"a sample has {self.inputs} finite features")
        self._features[self._next * self.inputs : (self._next + 1) * self.inputs] = row
        self._labels[self._next] = label
        self._next = (self._next + 1) % len(self._labels)
        self.count = min(self.count + 1, len(self._labels))

    def read(self, place: int, features: Vector[float]) -> int:
        features[:] = self._features[place * self.inputs : (place + 1) * self.inputs]
        return self._labels[place]

    def save(self, path: str) -> None:
        """Writes all samples to a file, for `load` after a deep sleep. Raises OSError."""
        features = zeros(self.inputs)
        with open(path, "wb") as file:
            file.write(struct.pack(_HEAD, self.inputs, self.classes, self.count))
            for i in range(self.count):
                # The oldest sample comes first, so that later ones replace it first.
                label = self.read((self._next - self.count + i) % len(self._labels), features)
                file.write(struct.pack("<H", label) + bytes(features))

    def load(self, path: str) -> None:
        """Adds the samples of a file, if it exists and has the same features and classes."""
        try:
            with open(path, "rb") as file:
                content = file.read()
        except OSError:
            return
        head_bytes, row_bytes = struct.calcsize(_HEAD), 2 + 4 * self.inputs
        if len(content) < head_bytes:
            return
        inputs, classes, count = struct.unpack_from(_HEAD, content, 0)
        whole = len(content) == head_bytes + count * row_bytes  # a power cut can truncate the file
        if not whole or (inputs, classes) != (self.inputs, self.classes):
            return
        for start in range(head_bytes, len(content), row_bytes):
            (label,) = struct.unpack_from("<H", content, start)
            self.add(numbers(content[start + 2 : start + row_bytes]), label)
