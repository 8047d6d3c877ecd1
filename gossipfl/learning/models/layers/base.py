"""The interface of layers.

A layer is bound to the shape of its input. The result describes the shape of its output, its
parameters, and the row of the plan that computes it.
"""

import math
from typing import Final, Protocol

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array
from gossipfl.errors import ConfigError

SIZE_MAX: Final = 1 << 20  # largest number of entries per example, anywhere in the model

Shape = tuple[int, ...]


@frozen
class Tensor:
    """A part of the parameter vector: its name, its shape and its initial values.

    fill: initial value of all entries. With a limit above 0, they are uniform in fill +- limit.
    """

    name: str
    shape: Shape
    fill: float = 0.0
    limit: float = 0.0

    @property
    def size(self) -> int:
        """Number of entries."""
        return math.prod(self.shape)

    def initial(self, rng: np.random.Generator) -> Float32Array:
        """f32[size], with the same bits on all platforms."""
        if not self.limit:
            return np.full(self.size, self.fill, np.float32)
        draws = rng.random(self.size, dtype=np.float32)
        return (draws * 2 - 1) * np.float32(self.limit) + np.float32(self.fill)


@frozen
class Bound:
    """A layer with a known input shape.

    kind: kind of the plan's row, which selects the kernels.  shape: of one output.
    tensors: parameters, weights before biases, as in the parameter vector.
    geometry: additional numbers for the kernels, from the row's column GEOMETRY on.
    operations: multiply-adds of the forward pass for one example.
    """

    kind: int
    shape: Shape
    tensors: tuple[Tensor, ...] = ()
    geometry: tuple[int, ...] = ()
    operations: int = 0

    @property
    def parameters(self) -> int:
        """Number of parameters."""
        return sum(tensor.size for tensor in self.tensors)


class Layer(Protocol):
    """One layer of a Sequential."""

    def bind(self, shape: Shape) -> Bound:
        """The layer for inputs of this shape. Raises ConfigError if it does not accept them."""


def positive(name: str, size: int) -> int:
    """`size`. Raises ConfigError unless it is an integer from 1 to SIZE_MAX."""
    if type(size) is not int or not 1 <= size <= SIZE_MAX:
        raise ConfigError(f"{name} needs a positive integer, not {size!r}")
    return size


def window(name: str, shape: Shape) -> tuple[int, int]:
    """(times, channels). Raises ConfigError for other shapes."""
    if len(shape) != 2:
        raise ConfigError(f"{name} takes windows (times, channels), not the shape {shape}")
    return shape[0], shape[1]


def image(name: str, shape: Shape) -> tuple[int, int, int]:
    """(height, width, channels). Raises ConfigError for other shapes."""
    if len(shape) != 3:
        raise ConfigError(f"{name} takes images (height, width, channels), not the shape {shape}")
    return shape[0], shape[1], shape[2]
