"""Finds a convolution here that equals one of another framework.

Here a filter is square, and padding is "valid" (none) or "same" as in TensorFlow, which adds more
zeros behind an image than before it. PyTorch adds the same number on both sides. A larger filter
with zeros at its edges makes up for the difference.
"""

import itertools
from collections.abc import Sequence
from typing import Literal, get_args

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array
from gossipfl.errors import ConfigError
from gossipfl.learning.models.layers import Shape
from gossipfl.learning.models.layers.convolution import KERNEL_MAX

Padding = Literal["valid", "same"]


@frozen(eq=False)
class Fit:
    """weights: [filters, *kernel, channels] with equal sides.  shape: of the result."""

    weights: Float64Array
    stride: int
    padding: Padding
    shape: Shape


def fitted(weights: Float64Array, shape: Shape, strides: Sequence[int], pads: Sequence[int]) -> Fit:
    """shape: of the input, without channels.  pads: zeros before each axis, then behind each.

    Raises ConfigError if there is no such convolution.
    """
    if len(set(strides)) > 1:
        raise ConfigError("convolutions need the same stride along both sides")
    kernel = weights.shape[1:-1]
    stride = strides[0]
    axes = len(shape)
    wanted = tuple(
        (size + pads[axis] + pads[axis + axes] - kernel[axis]) // stride + 1
        for axis, size in enumerate(shape)
    )
    if min(wanted) < 1:
        raise ConfigError(f"a filter of {kernel} does not fit into {shape}")
    sides = range(max(kernel), min(2 * max(kernel) + stride, KERNEL_MAX) + 1)
    for side, padding in itertools.product(sides, get_args(Padding)):
        starts = [
            _start(size, side, stride, out, padding)
            for size, out in zip(shape, wanted, strict=True)
        ]
        offsets = [start - pad for start, pad in zip(starts, pads, strict=False) if start >= 0]
        room = [side - taps for taps in kernel]
        if len(offsets) == axes and all(
            0 <= offset <= most for offset, most in zip(offsets, room, strict=True)
        ):
            found = np.zeros((len(weights), *[side] * axes, weights.shape[-1]))
            spans = [
                slice(offset, offset + taps) for offset, taps in zip(offsets, kernel, strict=True)
            ]
            found[(slice(None), *spans)] = weights
            return Fit(found, stride, padding, wanted)
    raise ConfigError(
        f"a filter of {kernel} with a stride of {stride} and {list(pads)} zeros around {shape} has "
        "no counterpart: use no padding, or the padding that preserves the size"
    )


def same_pads(shape: Sequence[int], kernel: Sequence[int], strides: Sequence[int]) -> list[int]:
    """The zeros of the padding "same": before each axis, then as many or one more behind each."""
    totals = [
        max((-(-size // stride) - 1) * stride + taps - size, 0)
        for size, taps, stride in zip(shape, kernel, strides, strict=True)
    ]
    return [total // 2 for total in totals] + [total - total // 2 for total in totals]


def _start(size: int, side: int, stride: int, out: int, padding: str) -> int:
    """Number of zeros before the image, or -1 if the result has another size."""
    if padding == "valid":
        return 0 if side <= size and (size - side) // stride + 1 == out else -1
    return same_pads([size], [side], [stride])[0] if -(-size // stride) == out else -1
