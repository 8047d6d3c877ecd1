"""Runs models in 8-bit integers. These rules define every bit of the result.

Codes. An input x becomes the code round(clip(x * (1 / step))), in float32, with halves to even.
NaN becomes 0. Codes are -127..127, or 0..255 after a ReLU. Zero is always 0, also in the padding
of convolutions. Weights are -127..127.

Sums. A dense layer or convolution computes bias + the sum of code times weight, over taps in the
order (row, column, channel). An average is the sum of its codes. All sums fit into 32 bits for
any codes. Int8Model refuses models for which this is not certain.

Rounding. A sum becomes the code clip((sum * multiplier + 2**(shift - 1)) >> shift), in 64 bits,
with an arithmetic shift and halves upwards. Multipliers are 0 to 2**31 - 1, shifts 1 to 62. Each
filter has its own, an average has one for all channels. ReLU is part of the clipping. Max pooling
compares codes.

Outputs. The sums of the last stage are not rounded: float32(sum) * steps[filter], in float32. If
the model has a target scale, each output is then multiplied by its deviation, rounded to float32,
and added to its mean.

Each sum is rounded only once, because rounding commutes with ReLU and max pooling. NumPy computes
the products in float64, which represents them exactly.
"""

import math
from functools import cached_property
from typing import Any

import attrs
import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array
from gossipfl.data.transforms.targets import from_scale
from gossipfl.errors import StateError
from gossipfl.kernels import layout
from gossipfl.learning.int8.stages import Pair, Shape3, Stage, Stages, size_of, stages_of
from gossipfl.learning.models.sequential import Sequential

Codes = NDArray[np.int16]
Sums = NDArray[np.int64]
SUM_MAX = 2**31 - 1
CODE_MAX = layout.LEVELS
SHIFT_MAX = 62
BLOCK = 1 << 22  # number of entries in the patches that are processed at a time


@attrs.frozen(eq=False, slots=False, getstate_setstate=True)
class Int8Model:
    """The integers of a trained model.

    arrays: in the order of `Stages.arrays`. Raises ConfigError for a model that cannot run in
    int8, and StateError for arrays that violate the rules above.
    """

    spec: Sequential
    arrays: dict[str, NDArray[Any]]

    def __attrs_post_init__(self) -> None:
        for name, kind, shape in self.stages.arrays():
            array = self.arrays.get(name)
            if array is None or array.dtype != np.dtype(kind) or array.shape != shape:
                raise StateError(f"int8 model: {name} does not suit its layers; make it anew")
        for number, stage in enumerate(self.stages.stages):
            if not self._obeys(number, stage):
                raise StateError(f"int8 model: stage {number} is out of range; make it anew")
        if not _positive(self.arrays["step"]):
            raise StateError("int8 model: its step is no positive number; make it anew")

    def _obeys(self, number: int, stage: Stage) -> bool:
        """Whether the sums fit into 32 bits, and their rounding into 64."""
        largest = np.full(1, stage.taps * CODE_MAX, np.int64)
        if stage.kind == layout.CONVOLUTION:
            weights = np.abs(self.arrays[f"weights{number}"].astype(np.int64)).sum(1)
            largest = weights * CODE_MAX + np.abs(self.arrays[f"biases{number}"].astype(np.int64))
        if largest.max() > SUM_MAX:
            return False
        if not stage.computes:
            return True
        if stage.codes is None:
            return _positive(self.arrays[f"steps{number}"])
        shifts = self.arrays[f"shifts{number}"]
        inside = shifts.min() >= 1 and shifts.max() <= SHIFT_MAX
        return bool(inside and self.arrays[f"multipliers{number}"].min() >= 0)

    @cached_property
    def stages(self) -> Stages:
        """The operations of the model."""
        return stages_of(self.spec)

    @property
    def size(self) -> int:
        """Size of all arrays in bytes."""
        return size_of(self.stages.arrays())

    def factors(self, number: int) -> NDArray[np.float64]:
        """What the sums of a stage are multiplied by before they are rounded."""
        return np.asarray(
            self.arrays[f"multipliers{number}"] / 2.0 ** self.arrays[f"shifts{number}"]
        )

    def encode(self) -> bytes:
        """All arrays, concatenated."""
        return b"".join(self.arrays[name].tobytes() for name, _, _ in self.stages.arrays())

    def divided(self, by: np.float32) -> "Int8Model":
        """The same sums with smaller outputs."""
        name = f"steps{len(self.stages.stages) - 1}"
        return attrs.evolve(self, arrays={**self.arrays, name: self.arrays[name] / by})

    def outputs(self, features: Float32Array) -> Float32Array:
        """f32[n, outputs] of features f32[n, inputs]."""
        found = np.empty((len(features), self.spec.outputs), np.float32)
        most = max(
            math.prod((*stage.result[:2], *stage.kernel, stage.image[2]))
            for stage in self.stages.stages
        )
        rows = max(1, BLOCK // most)
        for start in range(0, len(features), rows):
            found[start : start + rows] = self._run(features[start : start + rows])
        return from_scale(self.spec.target_scale, found)

    def _run(self, features: Float32Array) -> Float32Array:
        codes = quantise(features, self.arrays["step"][0], self.stages.codes)
        for number, stage in enumerate(self.stages.stages):
            parts = patches(codes, stage.image, stage.kernel, stage.stride, stage.padding)
            if not stage.computes:
                codes = parts.max((3, 4))
                continue
            sums = self._sums(parts, number, stage)
            if stage.codes is None:
                numbers: Float32Array = sums.astype(np.float32) * self.arrays[f"steps{number}"]
                return numbers.reshape(len(features), -1)
            arrays = self.arrays[f"multipliers{number}"], self.arrays[f"shifts{number}"]
            codes = requantise(sums, *arrays, stage.codes)
        raise AssertionError("the last stage of a quantised model computes")

    def _sums(self, parts: Codes, number: int, stage: Stage) -> Sums:
        """i64[n, down, across, channels]; products in float64, where such sums are exact."""
        if stage.kind == layout.AVERAGE_POOL:
            total: Sums = parts.sum((3, 4), dtype=np.int64)
            return total
        weights = self.arrays[f"weights{number}"].astype(np.float64)
        flat = parts.reshape(-1, stage.taps).astype(np.float64)
        sums: Sums = (flat @ weights.T).astype(np.int64) + self.arrays[f"biases{number}"]
        return sums.reshape(len(parts), *stage.result)


def decode_int8(spec: Sequential, content: bytes) -> Int8Model:
    """The reverse of `encode`.

    Raises StateError for a wrong length, and the errors of Int8Model.
    """
    listed = stages_of(spec).arrays()
    start = 0
    if len(content) != size_of(listed):
        raise StateError("int8 model: of another length than its layers need; make it anew")
    arrays: dict[str, NDArray[Any]] = {}
    for name, kind, shape in listed:
        count = int(np.prod(shape))
        arrays[name] = np.frombuffer(content, kind, count, start).reshape(shape)
        start += arrays[name].nbytes
    return Int8Model(spec, arrays)


def quantise(numbers: Float32Array, step: np.float32, codes: Pair) -> Codes:
    """The codes of numbers."""
    with np.errstate(over="ignore", invalid="ignore"):
        scaled = np.nan_to_num(numbers * (np.float32(1) / step), nan=0.0)
    rounded: Codes = np.rint(np.clip(scaled, *codes)).astype(np.int16)
    return rounded


def requantise(
    sums: Sums, multipliers: NDArray[np.int32], shifts: NDArray[np.uint8], codes: Pair
) -> Codes:
    """The codes of sums, whose last axis are the filters."""
    wide = shifts.astype(np.int64)
    found = (sums * multipliers.astype(np.int64) + (np.int64(1) << (wide - 1))) >> wide
    rounded: Codes = np.clip(found, *codes).astype(np.int16)
    return rounded


def patches(x: Any, image: Shape3, kernel: Pair, stride: Pair, padding: tuple[Pair, ...]) -> Any:
    """What the kernel covers: [n, down, across, kernel down, kernel across, channels]."""
    padded = np.pad(x.reshape(len(x), *image), [(0, 0), *padding, (0, 0)])
    windows = sliding_window_view(padded, kernel, (1, 2))[:, :: stride[0], :: stride[1]]
    return windows.transpose(0, 1, 2, 4, 5, 3)


def _positive(steps: NDArray[Any]) -> bool:
    return bool(np.isfinite(steps).all() and (steps > 0).all())
