"""Layers that combine adjacent positions, separately for each channel."""

import math
from typing import ClassVar

from attrs import frozen

from gossipfl.errors import ConfigError
from gossipfl.kernels import layout
from gossipfl.learning.models.layers.base import Bound, Shape, image, positive, window


@frozen
class Pool2D:
    """Combines each size x size square of an image. Incomplete squares at the edges are dropped."""

    KIND: ClassVar[int]
    size: int

    def bind(self, shape: Shape) -> Bound:
        """Accepts images (height, width, channels)."""
        name = type(self).__name__
        height, width, channels = image(name, shape)
        size = _size(name, self.size, min(height, width))
        result = (height // size, width // size, channels)
        return Bound(self.KIND, result, geometry=(height, width, size, size))


@frozen
class MaxPool2D(Pool2D):
    """The maximum of each size x size square of an image. Incomplete squares are dropped."""

    KIND = layout.MAX_POOL


@frozen
class AveragePool2D(Pool2D):
    """The mean of each size x size square of an image. Incomplete squares are dropped."""

    KIND = layout.AVERAGE_POOL


@frozen
class Pool1D:
    """Combines every `size` steps of a window."""

    KIND: ClassVar[int]
    size: int

    def bind(self, shape: Shape) -> Bound:
        """Accepts windows (times, channels)."""
        name = type(self).__name__
        times, channels = window(name, shape)
        size = _size(name, self.size, times)
        return Bound(self.KIND, (times // size, channels), geometry=(1, times, 1, size))


@frozen
class MaxPool1D(Pool1D):
    """The maximum of every `size` steps of a window. An incomplete part at the end is dropped."""

    KIND = layout.MAX_POOL


@frozen
class AveragePool1D(Pool1D):
    """The mean of every `size` steps of a window. An incomplete part at the end is dropped."""

    KIND = layout.AVERAGE_POOL


@frozen
class GlobalAverage:
    """The mean over all positions: (..., channels) becomes (channels,)."""

    def bind(self, shape: Shape) -> Bound:
        """Accepts images and windows."""
        if len(shape) < 2:
            raise ConfigError(f"GlobalAverage takes (..., channels), not the shape {shape}")
        positions = math.prod(shape[:-1])
        return Bound(layout.AVERAGE_POOL, shape[-1:], geometry=(1, positions, 1, positions))


def _size(name: str, size: int, room: int) -> int:
    if positive(name, size) > room:
        raise ConfigError(f"{name}: a size of {size} does not fit into a side of {room}")
    return size
