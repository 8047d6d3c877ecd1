"""Puts a model together from the operators of another framework.

A value on its way through the model is an array of places. It has the shape that the other
framework gives to the value, with one example in the batch. Each entry is the position of that
number in the vector that the layers here compute, which has channels last. So an operator that
reorders numbers only changes this array. Products and sums with constants become part of the
nearest layer.
"""

import math
from collections.abc import Callable, Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.errors import ConfigError
from gossipfl.exports.imports.padding import fitted
from gossipfl.learning.models.layers import (
    GRU,
    AveragePool1D,
    AveragePool2D,
    Conv1D,
    Conv2D,
    Dense,
    GlobalAverage,
    GroupNorm,
    Layer,
    LayerNorm,
    MaxPool1D,
    MaxPool2D,
    ReLU,
    Shape,
    Sigmoid,
)
from gossipfl.learning.models.layers.base import SIZE_MAX
from gossipfl.learning.models.sizes import PARAMETERS_MAX

# Products with whole inputs, before entries that are not used are known to be 0.
WEIGHTS_MAX: Final = 4 * PARAMETERS_MAX
MERGING: Final = (Dense, Conv1D, Conv2D, LayerNorm, GroupNorm)


@frozen(eq=False)
class Flow:
    """A value that depends on the input.

    version: number of layers and factors before it. Only the newest value can be used.
    """

    places: IndexArray
    version: int

    def moved(self, places: IndexArray) -> Flow:
        """The same numbers in another order or shape."""
        return Flow(places, self.version)


class Assembly:
    """A model to which layers are added. Values have channels last.

    layers, tensors: the layers, and the parameters of each.
    inputs: shape of one example for the first layer.
    order: place of each of its numbers in the examples of the other framework.
    scale: (mean, inverse deviation) of the inputs, or None.
    Each method raises ConfigError, with the remedy, if there is no such layer.
    """

    def __init__(self, shape: Shape) -> None:
        """shape: of one example."""
        size = math.prod(shape)
        if not 1 <= size <= SIZE_MAX:
            raise ConfigError(f"an example of shape {shape} is too large")
        self.layers: list[Layer] = []
        self.tensors: list[list[Float64Array]] = []
        self.inputs = self._shape = shape
        self.order: IndexArray = np.arange(size)
        self.scale: tuple[Float64Array, Float64Array] | None = None
        self._factor = np.ones(size)
        self._shift = np.zeros(size)
        self._version = 0

    def start(self) -> Flow:
        """The input, with one example in the batch."""
        return Flow(np.arange(len(self.order)).reshape(1, *self.inputs), 0)

    def affine(self, flow: Flow, factor: Float64Array, shift: Float64Array) -> Flow:
        """flow * factor + shift, with constants of its shape."""
        places = self._take(flow)
        factors = np.ones(len(self._factor))
        shifts = np.zeros(len(self._factor))
        factors[places] = np.broadcast_to(factor, places.shape)
        shifts[places] = np.broadcast_to(shift, places.shape)
        if not self._merge(factors, shifts):
            self._factor = self._factor * factors
            self._shift = self._shift * factors + shifts
        return self._next(places)

    def dense(self, flow: Flow, weights: Float64Array, bias: Float64Array) -> Flow:
        """weights: [inputs, units], for the last axis."""
        places = self._take(flow)
        inputs, units = weights.shape
        if places.shape[-1] != inputs:
            raise ConfigError(f"its weights are for {inputs} numbers, not for {places.shape[-1]}")
        if places.size > inputs:
            self._arrange(places[0])
            factor, shift = self._channels(inputs)
            tensors = [weights.T * factor, bias + shift @ weights]
            self._add(Dense(units, each=True), (*places.shape[1:-1], units), tensors)
        else:
            if len(self._factor) * units > WEIGHTS_MAX:
                raise ConfigError(f"{inputs} x {units} weights are too many")
            factor, shift = self._before()
            whole = np.zeros((len(factor), units))
            np.add.at(whole, places.ravel(), weights)
            self._add(Dense(units), (units,), [whole.T * factor, bias + shift @ whole])
        return self._next(np.arange(places.size // inputs * units).reshape(*places.shape[:-1], -1))

    def convolution(
        self,
        flow: Flow,
        weights: Float64Array,
        bias: Float64Array,
        strides: Sequence[int],
        pads: Sequence[int],
    ) -> Flow:
        """weights: [filters, *kernel, channels].  pads: zeros before all axes, then after."""
        places = self._take(flow)
        kernel = weights.shape[1:-1]
        channels = weights.shape[-1]
        axes = self._spatial(places, kernel, pads)
        if places.shape[-1] != channels:
            raise ConfigError(f"its filters are for {channels} channels, not {places.shape[-1]}")
        pads = [pads[axis + half] for half in (0, len(kernel)) for axis in axes]
        weights = weights.reshape(len(weights), *(kernel[axis] for axis in axes), channels)
        shape = tuple(places.shape[1 + axis] for axis in axes)
        self._arrange(places.reshape(*shape, channels))
        factor, shift = self._channels(channels)
        if shift.any() and any(pads):
            raise ConfigError(
                "numbers are added between an activation and a convolution with padding, for "
                "example by BatchNorm: put it before the activation"
            )
        bias = bias + (weights * shift).reshape(len(weights), -1).sum(1)
        fit = fitted(weights * factor, shape, [strides[axis] for axis in axes], pads)
        kind = Conv1D if len(axes) == 1 else Conv2D
        layer = kind(len(weights), fit.weights.shape[1], fit.stride, fit.padding)
        self._add(layer, (*fit.shape, len(weights)), [fit.weights, bias])
        result = [1] * len(kernel)
        for axis, size in zip(axes, fit.shape, strict=True):
            result[axis] = size
        return self._next(np.arange(np.prod(self._shape)).reshape(1, *result, len(weights)))

    def pool(
        self, flow: Flow, name: str, sizes: Sequence[int], strides: Sequence[int], padded: bool
    ) -> Flow:
        """name: "Max" or "Average"."""
        places = self._take(flow)
        channels = places.shape[-1]
        if name == "Average" and tuple(sizes) == places.shape[1:-1] and not padded:
            found = self.global_average(flow)
            return found.moved(found.places.reshape(1, *[1] * len(sizes), channels))
        axes = self._spatial(places, sizes, ())
        used = [sizes[axis] for axis in axes]
        if len({*used, *(strides[axis] for axis in axes)}) > 1 or padded:
            raise ConfigError("pooling needs one size for all sides, which is also its stride")
        shape = tuple(places.shape[1 + axis] for axis in axes)
        self._arrange(places.reshape(*shape, channels))
        factor, shift = self._channels(channels)
        if name == "Max" and (factor <= 0).any():
            raise ConfigError("a maximum of numbers with another sign is not supported")
        kinds: dict[tuple[str, int], Callable[[int], Layer]] = {
            ("Max", 1): MaxPool1D,
            ("Max", 2): MaxPool2D,
            ("Average", 1): AveragePool1D,
            ("Average", 2): AveragePool2D,
        }
        left = tuple(size // used[0] for size in shape)
        self._add(kinds[name, len(axes)](used[0]), (*left, channels), [])
        self._later(factor, shift)
        result = [size // taps for size, taps in zip(places.shape[1:-1], sizes, strict=True)]
        return self._next(np.arange(np.prod(self._shape)).reshape(1, *result, channels))

    def global_average(self, flow: Flow) -> Flow:
        """The mean over all axes except the first and the last, [1, channels]."""
        places = self._take(flow)
        flat = places.reshape(-1, places.shape[-1])
        is_listed = self.layers and flat.shape[-1] == self._shape[-1]  # positions in a row
        self._arrange(flat.reshape(self._shape) if is_listed else places[0])
        factor, shift = self._channels(places.shape[-1])
        self._add(GlobalAverage(), places.shape[-1:], [])
        self._later(factor, shift)
        return self._next(np.arange(places.shape[-1])[None])

    def activation(self, flow: Flow, layer: Layer) -> Flow:
        """An activation of each number."""
        places = self._take(flow)
        factor, shift = self._before()
        if shift.any() or (factor != 1).any():
            if not isinstance(layer, ReLU) or shift.any() or (factor <= 0).any():
                raise ConfigError(
                    "numbers are scaled between two activations: put a Dense layer between them"
                )
            self._factor = factor  # relu(a x) = a relu(x)
        self._add(layer, self._shape, [])
        return self._next(places)

    def layer_norm(self, flow: Flow, gain: Float64Array, bias: Float64Array) -> Flow:
        """Normalises the whole example.  gain, bias: of the value's shape."""
        places = self._take(flow)
        self._refuse_factors("LayerNorm")
        tensors = []
        for given in (gain, bias):
            tensor = np.zeros(len(self._factor))
            tensor[places] = np.broadcast_to(given, places.shape)
            tensors.append(tensor.reshape(self._shape))
        self._add(LayerNorm(), self._shape, tensors)
        return self._next(places)

    def group_norm(self, flow: Flow, groups: int) -> Flow:
        """Normalises groups of adjacent channels. A gain and a bias can follow as factors."""
        places = self._take(flow)
        self._arrange(places[0])
        self._refuse_factors("GroupNorm")
        channels = places.shape[-1]
        self._add(GroupNorm(groups), self._shape, [np.ones(channels), np.zeros(channels)])
        return self._next(np.arange(places.size).reshape(places.shape))

    def gru(self, flow: Flow, tensors: Sequence[Float64Array]) -> Flow:
        """tensors: W, U, b and c, see `GRU.bind`. The result is the last state [1, units]."""
        places = self._take(flow)
        into_x, into_h, b, c = tensors
        self._arrange(places[0])
        factor, shift = self._channels(places.shape[-1])
        units = into_h.shape[1]
        self._add(GRU(units), (units,), [into_x * factor, into_h, b + into_x @ shift, c])
        return self._next(np.arange(units)[None])

    def finish(self, flow: Flow) -> int:
        """End the model with a Dense layer, which all models have. Returns its units."""
        places = self._take(flow).ravel()
        is_dense = bool(self.layers) and self.layers[-1] == Dense(len(places))
        if is_dense and len(places) == len(self._factor):
            self.tensors[-1] = [tensor[places] for tensor in self.tensors[-1]]
        else:
            units = len(places)
            if units**2 > PARAMETERS_MAX:
                raise ConfigError(f"it returns {units:,} numbers: end it with a Dense layer")
            self.dense(flow.moved(places[None]), np.eye(units), np.zeros(units))
        return len(places)

    def drop_sigmoid(self) -> bool:
        """Remove a sigmoid at the end, which the loss brings. Returns whether there was one."""
        is_changed = self._shift.any() or (self._factor != 1).any()
        is_last = bool(self.layers) and self.layers[-1] == Sigmoid() and not is_changed
        if is_last:
            self.layers.pop()
            self.tensors.pop()
        return is_last

    def newest(self, flow: Flow) -> Flow:
        """The value, after the last layer was removed, which did not reorder it."""
        return Flow(flow.places, self._version)

    def _take(self, flow: Flow) -> IndexArray:
        if flow.version != self._version:
            raise ConfigError("two branches are not supported: each value can be used only once")
        if flow.places.min() < 0:
            raise ConfigError("a GRU returns only its last state here: use no other steps of it")
        return flow.places

    def _next(self, places: IndexArray) -> Flow:
        self._version += 1
        return Flow(places, self._version)

    def _add(self, layer: Layer, shape: Shape, tensors: list[Float64Array]) -> None:
        self.layers.append(layer)
        self.tensors.append(tensors)
        size = int(np.prod(shape))
        self._shape = shape
        if size > SIZE_MAX:
            raise ConfigError(f"it computes {size:,} numbers, at most {SIZE_MAX:,} are possible")
        if len(self._factor) != size:
            self._factor = np.ones(size)
            self._shift = np.zeros(size)

    def _before(self) -> tuple[Float64Array, Float64Array]:
        """Factor and shift that the next layer has to apply to its inputs.

        Before the first layer they become the scale of the model's inputs.
        """
        factor = self._factor
        shift = self._shift
        self._factor = np.ones(len(factor))
        self._shift = np.zeros(len(factor))
        is_scale = bool(shift.any() or (factor != 1).any()) and factor.all()
        if self.layers or not is_scale:
            return factor, shift
        self.scale = -shift / factor, factor
        return self._factor, self._shift

    def _later(self, factor: Float64Array, shift: Float64Array) -> None:
        """Leave a factor and a shift of each channel to the next layer."""
        times = len(self._factor) // len(factor)
        self._factor, self._shift = np.tile(factor, times), np.tile(shift, times)

    def _channels(self, channels: int) -> tuple[Float64Array, Float64Array]:
        """The same as `_before`, with one number for each channel."""
        factor, shift = (each.reshape(-1, channels) for each in self._before())
        if (factor != factor[0]).any() or (shift != shift[0]).any():
            raise ConfigError("numbers of one channel are scaled differently: scale all alike")
        return factor[0], shift[0]

    def _refuse_factors(self, name: str) -> None:
        factor, shift = self._before()
        if shift.any() or (factor != 1).any():
            raise ConfigError(f"numbers are scaled before {name}, which undoes it: omit that")

    def _merge(self, factor: Float64Array, shift: Float64Array) -> bool:
        """Make factor and shift a part of the layer before them, if it can have them."""
        is_scaled = self._shift.any() or (self._factor != 1).any()
        if is_scaled or not self.layers or not isinstance(self.layers[-1], MERGING):
            return False
        weights, bias = self.tensors[-1]
        factors = factor.reshape(-1, bias.size)
        shifts = shift.reshape(-1, bias.size)
        if (factors != factors[0]).any() or (shifts != shifts[0]).any():
            return False
        scale = factors[0].reshape(bias.shape)
        is_norm = isinstance(self.layers[-1], LayerNorm | GroupNorm)
        shape = bias.shape if is_norm else (-1, *[1] * (weights.ndim - 1))
        self.tensors[-1] = [
            weights * scale.reshape(shape),
            bias * scale + shifts[0].reshape(bias.shape),
        ]
        return True

    def _spatial(
        self, places: IndexArray, sizes: Sequence[int], pads: Sequence[int]
    ) -> tuple[int, ...]:
        """The axes that matter: other frameworks treat windows as images of height 1."""
        count = len(sizes)
        if count not in (1, 2) or len(places.shape) != count + 2:
            raise ConfigError("only windows and images are supported, with one or two axes")
        idle = [
            axis
            for axis in range(count)
            if places.shape[1 + axis] == sizes[axis] == 1 and not any(pads[axis::count])
        ]
        if count == 1 or not idle or (self.layers and len(self._shape) == count + 1):
            return tuple(range(count))
        return (1 - idle[0],)

    def _arrange(self, wanted: IndexArray) -> None:
        """Require this order and shape of the numbers. The inputs of the model can have any."""
        flat = wanted.ravel()
        if not self.layers:
            if len(flat) != len(self.order) or len(np.unique(flat)) < len(flat):
                raise ConfigError("parts of the input are left out: leave them out of the data")
            self.order = self.order[flat]
            self.inputs = wanted.shape
            self._factor = self._factor[flat]
            self._shift = self._shift[flat]
        elif len(flat) != len(self._factor) or (flat != np.arange(len(flat))).any():
            raise ConfigError("the numbers are reordered between two layers: leave that out")
        elif self._shape != wanted.shape:
            raise ConfigError(
                f"the shape changes from {self._shape} to {wanted.shape} between two layers: only "
                "Dense layers take any shape"
            )
        self._shape = wanted.shape
