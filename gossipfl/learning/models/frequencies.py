"""Exchanges the first layer of a model as frequencies of the images or windows that it reads.

Neighbouring pixels are similar, so the weights that read them change in similar ways. Most of such
a change is in a few low frequencies, and messages contain only the largest entries of a change. The
model itself, its training and its predictions stay as they are.

Frequencies are scaled by the square root of their usual amplitude in an image, which falls with 1 /
frequency. So entries that change the layer's outputs more are sent sooner. Scaled by the amplitude
itself, high frequencies are hardly ever sent, and the models of many nodes move apart.

- The first anchor must have equal bits on all devices. So it is computed with sums in a fixed
  order, and with a cosine that does not depend on the C library. All later conversions can round
  differently, because anchors change only by deltas.
- Low frequencies come first, each with its entries for all units. So the chosen entries are close
  together, and their positions take fewer bytes.
"""

import math
import re
from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Vector
from gossipfl.errors import ConfigError

Reals = NDArray[np.floating[Any]]
PLAIN: Final = "identity"
HELP: Final = (
    "an exchange basis is identity, dct1:TxC or dct2:HxW, such as dct1:100x6 or dct2:28x28"
)
LENGTH_MAX: Final = 1024  # of an axis; its matrix has the square of this number of entries
_TERMS: Final = 12  # of the cosine's Taylor series, enough for float64 up to a quarter turn


@frozen
class Frequencies:
    """A vector's weights [units, height, width, channels] from `start` on, and their scaled DCT-II.

    The frequencies are [height * width, channels, units], the lowest one first. So entries that
    change much are close together, and their positions take fewer bits in messages.

    Windows have the height 1.
    """

    units: int
    height: int
    width: int
    channels: int
    start: int = 0

    def exact(self, vector: Vector) -> Vector:
        """`vector` f32[d] with frequencies in place of the weights. All devices get the same bits,
        because every sum has a fixed order.
        """
        return self._forward(vector, _cosines, _sum_in_order)

    def forward(self, vector: Vector) -> Vector:
        """Like `exact`, but faster. The last bits depend on the processor."""
        return self._forward(vector, _single, np.matmul)

    @np.errstate(over="ignore", invalid="ignore")
    def backward(self, vector: Vector) -> Vector:
        """The reverse of `forward`."""
        order, scale = _ascending(self.height, self.width)
        found = np.empty((len(order), self.channels * self.units), np.float32)
        found[order] = self._part(vector).reshape(found.shape) / scale
        found = np.matmul(_single(self.width).T, self._images(found))
        found = np.matmul(_single(self.height).T, found.reshape(self.height, -1))
        return self._join(found.reshape(-1, self.units).T, vector)

    @np.errstate(over="ignore", invalid="ignore")  # a model can have diverged
    def _forward(
        self,
        vector: Vector,
        matrix: Callable[[int], Reals],
        multiply: Callable[[Reals, Reals], Reals],
    ) -> Vector:
        found: Reals = np.ascontiguousarray(self._part(vector).reshape(self.units, -1).T)
        found = multiply(matrix(self.height), found.reshape(self.height, -1))
        found = multiply(matrix(self.width), self._images(found))
        order, scale = _ascending(self.height, self.width)
        return self._join(found.reshape(len(order), -1)[order] * scale, vector)

    def _images(self, found: Reals) -> Reals:
        return found.reshape(self.height, self.width, -1)

    def _join(self, found: Reals, vector: Vector) -> Vector:
        joined = vector.copy()
        self._part(joined)[:] = found.ravel()
        return joined

    def _part(self, vector: Vector) -> Vector:
        size = self.units * self.height * self.width * self.channels
        return vector[self.start : self.start + size]


def parse_exchange_basis(text: str, units: int, inputs: int, start: int = 0) -> Frequencies | None:
    """The frequencies of a layer with this number of units and inputs. None for "identity".

    start: of its weights in the exchanged vector.  Raises ConfigError.
    """
    if text == PLAIN:
        return None
    match = re.fullmatch(r"(dct[12]):([1-9]\d{0,5})x([1-9]\d{0,5})", text, re.ASCII)
    if match is None:
        raise ConfigError(f"{HELP}, not {text[:60]!r}")
    first = int(match[2])
    second = int(match[3])
    height, width = (1, first) if match[1] == "dct1" else (first, second)
    channels, rest = divmod(inputs, height * width)
    if rest or not channels or (match[1] == "dct1" and channels != second):
        raise ConfigError(f"exchange basis {text}: the first layer has {inputs} inputs")
    if max(height, width) > LENGTH_MAX:
        raise ConfigError(f"exchange basis {text}: at most {LENGTH_MAX} rows, columns or times")
    return Frequencies(units, height, width, channels, start)


def _sum_in_order(matrix: Reals, found: Reals) -> Reals:
    """`np.matmul(matrix, found)` in float64, with separate products and sums in ascending order."""
    total = np.zeros(found.shape)
    for place in range(matrix.shape[1]):
        total += matrix[:, place, None] * found[..., place, None, :]
    return total


@lru_cache
def _ascending(height: int, width: int) -> tuple[NDArray[np.int64], Vector]:
    """The order of the frequencies (u, v), and their scales f32[height * width, 1] in this order.

    They are sorted by the distance from (0, 0); ties are in raster order. The mean square of all
    scales is 1.
    """
    u, v = np.divmod(np.arange(height * width, dtype=np.int64), width)
    squares = (u * width) ** 2 + (v * height) ** 2
    order = np.argsort(squares, kind="stable")
    amplitudes = 1 / (1 + np.sqrt(squares[order]) / min(height, width))
    # `fsum` gives the same bits on all devices.
    mean = math.fsum(amplitudes.tolist()) / len(order)
    return order, np.sqrt(amplitudes / mean).astype(np.float32)[:, None]


@lru_cache
def _single(length: int) -> Reals:
    return _cosines(length).astype(np.float32)


@lru_cache
def _cosines(length: int) -> Reals:
    """The orthonormal DCT-II matrix f64[length, length], with the same bits on all devices.

    `np.cos` can differ in the last bit, so the cosine is a sum of its own.
    """
    places = np.arange(length, dtype=np.int64)
    turns = places[:, None] * (2 * places + 1) % (4 * length)  # of a quarter turn / length
    turns = np.minimum(turns, 4 * length - turns)
    sign = np.where(turns > length, -1.0, 1.0)
    angles = np.minimum(turns, 2 * length - turns) * (math.pi / 2 / length)
    found: Reals = np.ones_like(angles)
    for term in range(_TERMS, 0, -1):
        found = 1 - found * (angles * angles) / (2 * term * (2 * term - 1))
    found *= sign * math.sqrt(2 / length)
    found[0] = math.sqrt(1 / length)
    return found
