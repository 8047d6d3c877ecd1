"""Makes examples from time series: windows of successive rows, and targets in the future."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Literal

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.errors import ConfigError

Targets = IndexArray | Float64Array

IntValidator = Callable[[object, "attrs.Attribute[int]", int], None]

LENGTH_MAX = 65_536
# Samples a second of any signal.
RATE_MAX_HZ = 100_000_000
# The default stride of a log grows if its windows would have more numbers than this.
OVERLAPPING_CELLS = 2**24


def _from(low: int) -> IntValidator:
    def check(_: object, attribute: attrs.Attribute[int], value: int) -> None:
        if type(value) is not int or not low <= value <= LENGTH_MAX:
            raise ConfigError(f"{attribute.name} is {low} to {LENGTH_MAX} rows, not {value!r}")

    return check


def changes(values: NDArray[Any]) -> IndexArray:
    """i64: the rows of [n] or [n, k] that differ from the row before. NaN equals NaN."""
    now = values[1:]
    before = values[:-1]
    differ = (now != before) & ((now == now) | (before == before))
    return np.flatnonzero(differ.any(1) if differ.ndim > 1 else differ) + 1


@attrs.frozen(kw_only=True)
class Windowing:
    """How rows become examples. By default, each row is one.

    length: rows in a window, flattened from [length, columns].
    stride: rows from one window to the next. Below `length`, windows overlap.
    label: "last", the target of the last row; "majority", the most frequent class; or "whole", the
        target that all rows have. Windows with two targets are then no examples.
    horizon: rows from a window's last row to the row whose target is predicted.
    Raises ConfigError.
    """

    length: int = attrs.field(default=1, validator=_from(1))
    stride: int = attrs.field(default=1, validator=_from(1))
    label: Literal["last", "majority", "whole"] = "last"
    horizon: int = attrs.field(default=0, validator=_from(0))

    def __attrs_post_init__(self) -> None:
        if self.label not in ("last", "majority", "whole"):
            raise ConfigError(f"the label of a window is last or majority, not {self.label!r}")
        if self.label != "last" and self.horizon:
            raise ConfigError("a forecast has no majority: its label is last")

    @property
    def rows(self) -> int:
        """Number of rows that one example needs."""
        return self.length + self.horizon

    @property
    def reach(self) -> int:
        """Examples at least this far apart share no row."""
        return -(-self.rows // self.stride)

    def scaled(self, speed: float) -> Windowing:
        """The windows of the same duration in a table with `speed` times as many rows a second."""
        length, stride, horizon = (
            round(speed * n) for n in (self.length, self.stride, self.horizon)
        )
        return attrs.evolve(self, length=max(1, length), stride=max(1, stride), horizon=horizon)

    def overlapping(self, cells: int = 0) -> Windowing:
        """The windows that keep each label of a log with this many readings, as memory allows."""
        stride = 1 + cells * self.length // OVERLAPPING_CELLS
        return attrs.evolve(self, stride=min(stride, self.stride))

    def count(self, rows: int) -> int:
        """Number of examples in this number of rows."""
        return max(0, (rows - self.rows) // self.stride + 1)

    def firsts(self, rows: int, starts: IndexArray) -> IndexArray:
        """i64: the first row of each example. No example contains a pause.

        starts: first row of each stretch without a pause, ascending.
        """
        return self.firsts_within(starts, np.append(starts[1:], rows))

    def firsts_within(self, starts: IndexArray, ends: IndexArray) -> IndexArray:
        """`firsts` for stretches that end before these rows."""
        found = [
            start + self.stride * np.arange(self.count(end - start))
            for start, end in zip(starts.tolist(), ends.tolist(), strict=True)
        ]
        return np.concatenate(found).astype(np.int64)

    def cut_at(self, features: Float32Array, firsts: IndexArray) -> Float32Array:
        """f32[k, length * c], C-contiguous: the windows of f32[n, c] that begin with these rows."""
        if not len(firsts):  # perhaps fewer rows than a window has
            return np.empty((0, self.length * features.shape[1]), np.float32)
        windows = np.lib.stride_tricks.sliding_window_view(features, self.length, axis=0)
        flat = windows[firsts].transpose(0, 2, 1).reshape(len(firsts), -1)
        return np.ascontiguousarray(flat, np.float32)

    def labels(self, targets: Targets, known: Mask, firsts: IndexArray) -> tuple[Targets, Mask]:
        """The target of each of these windows, and whether it is known.

        known: whether the target of each of the n rows is known.
        """
        if self.label == "last":
            last = firsts + self.rows - 1
            return targets[last], known[last]
        if self.label == "whole":
            before = np.searchsorted(changes(targets), [firsts, firsts + self.length - 1], "right")
            return targets[firsts], known[firsts] & (before[0] == before[1])
        labels = np.where(known, targets, -1)
        windows = np.lib.stride_tricks.sliding_window_view(labels, self.length)[firsts]
        # The first class wins a tie on all devices.
        found = [np.bincount(w[w >= 0], minlength=1).argmax() for w in windows]
        return np.array(found, np.int64), np.asarray((windows >= 0).any(axis=1))

    def roll[T](self, rows: Iterable[tuple[T, list[float]]]) -> Iterator[tuple[T, list[float]]]:
        """(last row, features) of each window, as soon as that row arrives.

        rows: any description of a row, and its features. Windows do not wait for future targets.
        """
        window: deque[list[float]] = deque(maxlen=self.length)
        for number, (row, features) in enumerate(rows):
            window.append(features)
            since_first = number - (self.length - 1)
            if since_first >= 0 and since_first % self.stride == 0:
                yield row, [value for each in window for value in each]
