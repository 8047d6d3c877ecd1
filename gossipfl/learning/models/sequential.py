"""Models declared layer by layer, over one flat float32 vector.

Sequential(GRU(32), LayerNorm(), Dense(6), shape=(50, 9), loss="cross-entropy")
"""

import contextlib
import itertools
import math
from collections.abc import Iterable, Sequence
from functools import cached_property, lru_cache
from typing import Final, Literal

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.data.transforms.targets import TargetScale
from gossipfl.errors import ConfigError
from gossipfl.kernels import layout
from gossipfl.learning.models.layers import Bound, Dense, Layer, ReLU, Shape, Tensor
from gossipfl.learning.models.layers.base import SIZE_MAX, positive
from gossipfl.learning.models.plan import Plan, Planner, target_width
from gossipfl.learning.models.sizes import PARAMETERS_MAX

PLANS_MAX = 32
DEPTH_MAX = 64

Loss = Literal["cross-entropy", "squared-error", "binary", "huber"]
LOSSES: dict[str, int] = {
    "cross-entropy": layout.CROSS_ENTROPY,
    "squared-error": layout.SQUARED_ERROR,
    "binary": layout.BINARY,
    "huber": layout.HUBER,
}
VALUE_LOSSES = ("squared-error", "huber")
# Positions of the smallest squares for which this is faster. Adding single positions to the
# gradient of an image takes up to three times as long as a dense product.
POSITIONS_MIN: Final = 3


@frozen(init=False, slots=False)
class Sequential:
    """Layers that are applied one after the other.

    shape: of one example, for example (features,) or (times, channels). Rows are flattened.
    loss: "cross-entropy" for classes. "binary" for outputs that are 0 or 1 each, also for two
        classes. "squared-error" for values, or "huber", which is less sensitive to outliers.
    target_scale: (mean, deviation) of each value. The layers learn values at mean 0 and deviation
        1, and `predict` returns them in their unit. Empty if they are learned as they are.
    Raises ConfigError if shapes do not fit or the model has more than PARAMETERS_MAX parameters.
    """

    layers: tuple[Layer, ...]
    shape: Shape
    loss: Loss
    target_scale: TargetScale

    def __init__(
        self, *layers: Layer, shape: Shape, loss: Loss, target_scale: TargetScale = ()
    ) -> None:
        self.__attrs_init__(layers, tuple(shape), loss, target_scale)

    def __attrs_post_init__(self) -> None:
        if self.loss not in LOSSES:
            raise ConfigError(f"loss is {' or '.join(LOSSES)}, not {self.loss!r}")
        if not 1 <= len(self.layers) <= DEPTH_MAX:
            raise ConfigError(f"a model has 1 to {DEPTH_MAX} layers, not {len(self.layers)}")
        for size in self.shape:
            positive("shape", size)
        if not self.shape or max(math.prod(shape) for shape in self._shapes) > SIZE_MAX:
            raise ConfigError(f"an example has 1 to {SIZE_MAX} entries in every layer")
        if self.loss == "cross-entropy" and self.outputs < 2:
            raise ConfigError("cross-entropy needs at least 2 classes")
        if self.target_scale and (
            self.loss not in VALUE_LOSSES or len(self.target_scale) != self.outputs
        ):
            raise ConfigError(
                f"a target scale is for the losses {' and '.join(VALUE_LOSSES)}, a pair each output"
            )
        if self.parameters > PARAMETERS_MAX:
            raise ConfigError(
                f"{self.summary()}: at most {PARAMETERS_MAX:,} parameters; {self._largest()}"
            )

    @cached_property
    def bound(self) -> tuple[Bound, ...]:
        """The layers with their input shapes."""
        return _bind(self.layers, self.shape)

    def _largest(self) -> str:
        sizes = [bound.parameters for bound in self.bound]
        place = sizes.index(max(sizes))
        return f"layer {place + 1}, {self.names[place]}, is the largest with {sizes[place]:,}"

    @property
    def names(self) -> tuple[str, ...]:
        """Names of the layers: their kind, and a number for layers with parameters, as in
        `tensors`.
        """
        numbers = itertools.count(1)
        return tuple(
            f"{type(layer).__name__}{next(numbers) if bound.tensors else ''}"
            for layer, bound in zip(self.layers, self.bound, strict=True)
        )

    @property
    def _shapes(self) -> tuple[Shape, ...]:
        return (self.shape, *(bound.shape for bound in self.bound))

    @cached_property
    def inputs(self) -> int:
        """Number of entries in one example."""
        return math.prod(self.shape)

    @cached_property
    def outputs(self) -> int:
        """Number of classes or predicted values."""
        return math.prod(self.bound[-1].shape)

    @cached_property
    def parameters(self) -> int:
        """Length d of the parameter vector."""
        return sum(tensor.size for _, tensor in self._named())

    @property
    def target_columns(self) -> int:
        """Number of float32 columns in a target row: a class index, or the predicted values."""
        return target_width(LOSSES[self.loss], self.outputs)

    @property
    def tensors(self) -> tuple[tuple[str, int, int], ...]:
        """(name, start, stop) in the order of the vector.

        Numbers count the layers with parameters.
        """
        found = []
        start = 0
        for name, tensor in self._named():
            found.append((name, start, start + tensor.size))
            start += tensor.size
        return tuple(found)

    def layer_tensors(
        self, parameters: NDArray[np.float32]
    ) -> list[tuple[NDArray[np.float32], ...]]:
        """For each layer, its tensors as views of the vector f32[d]."""
        parts = (parameters[start:stop] for _, start, stop in self.tensors)
        return [tuple(next(parts).reshape(t.shape) for t in bound.tensors) for bound in self.bound]

    def _named(self) -> list[tuple[str, Tensor]]:
        learning = [bound for bound in self.bound if bound.tensors]
        return [
            (f"{tensor.name}{place}", tensor)
            for place, bound in enumerate(learning, start=1)
            for tensor in bound.tensors
        ]

    def initial(self, seed: int, first_scale: float = 1.0) -> NDArray[np.float32]:
        """The initial parameters f32[d].

        They have the same bits on all platforms, because nodes never send them.

        Uniform random numbers and their product with a rounded limit are exact. Normal ones would
        need a logarithm.

        first_scale: factor of the first random weights.
        """
        rng = np.random.Generator(np.random.PCG64(seed))
        tensors = [tensor for _, tensor in self._named()]
        parts = [tensor.initial(rng) for tensor in tensors]
        first = next((place for place, tensor in enumerate(tensors) if tensor.limit), None)
        if first is not None:
            parts[first] *= np.float32(first_scale)
        return np.concatenate(parts) if parts else np.zeros(0, np.float32)

    @cached_property
    def operations(self) -> int:
        """Multiply-adds of one forward pass."""
        return sum(bound.operations for bound in self.bound)

    def plan(self, batch: int, *, weighted: bool = False) -> Plan:
        """The plan for `batch` rows at a time.

        weighted: a second column of targets has the weights of the rows, for a cross-entropy.
        """
        return _plan(self, batch, weighted)

    def describe(self) -> str:
        """Such as "the layers Dense 32, ReLU, Dense 1: 161 parameters, 644 bytes"."""
        layers = []
        for layer, bound, shape in zip(self.layers, self.bound, self._shapes[1:], strict=True):
            kind = type(layer).__name__
            layers.append(f"{kind} {shape[-1]}" if bound.parameters else kind)
        noun = "layer" if len(layers) == 1 else "layers"
        size = f"{self.parameters:,} parameters, {4 * self.parameters:,} bytes"
        return f"the {noun} {', '.join(layers)}: {size}"

    def summary(self) -> str:
        """One line with shapes, parameters, bytes, and multiply-adds of one forward pass."""
        names = [type(layer).__name__ for layer in self.layers]
        shapes = ["x".join(map(str, shape)) for shape in self._shapes]
        steps = [f" {name} {shape}" for name, shape in zip(names, shapes[1:], strict=True)]
        return (
            f"{shapes[0]}{''.join(steps)}, {self.loss}, {self.parameters:,} parameters, "
            f"{4 * self.parameters:,} bytes, {self.operations:,} multiply-adds"
        )


@lru_cache(maxsize=PLANS_MAX)
def _plan(model: Sequential, batch: int, weighted: bool) -> Plan:
    """Cached, so that learners of equal models share the plan and its spare memory."""
    planner = Planner(model.inputs, batch)
    for bound in joined(model.bound):
        planner.layer(bound.kind, math.prod(bound.shape), bound.geometry)
    return planner.finish(layout.WEIGHTED_CROSS_ENTROPY if weighted else LOSSES[model.loss])


def _bind(layers: Iterable[Layer], shape: Shape) -> tuple[Bound, ...]:
    """Raises ConfigError with the number of the layer that does not accept its input."""
    found: list[Bound] = []
    for place, layer in enumerate(layers, start=1):
        try:
            found.append(layer.bind(found[-1].shape if found else shape))
        except ConfigError as error:
            raise ConfigError(f"layer {place}: {error}") from None
    return tuple(found)


def natural_shape(layers: Iterable[Layer], shape: Shape) -> Shape:
    """`shape`, or a window or an image with one channel if the layers do not accept `shape`."""
    for found in (shape, (*shape, 1)) if len(shape) > 1 else ():
        with contextlib.suppress(ConfigError):
            _bind(layers, found)
            return found
    return shape


def perceptron(hidden: Iterable[int]) -> tuple[Layer, ...]:
    """The hidden layers of a multilayer perceptron: Dense and ReLU for each width."""
    return tuple(layer for width in hidden for layer in (Dense(width), ReLU()))


def joined(layers: Sequence[Bound]) -> list[Bound]:
    """Joins layers that one kernel computes faster than several. Not in models with rounding.

    A convolution, a maximum over squares and a ReLU become one row of the plan. ReLU and the
    maximum can change places, because neither result nor gradient depends on their order.
    """
    if any(layer.kind == layout.FAKE_QUANTISE for layer in layers):
        return list(layers)
    found: list[Bound] = []
    place = 0
    while place < len(layers):
        part = layers[place : place + 1 + _following(layers[place : place + 3])]
        found.append(_join(part) if len(part) > 1 else part[0])
        place += len(part)
    return found


def _following(layers: Sequence[Bound]) -> int:
    """The number of layers that can be joined with the first one."""
    first, *kinds = (layer.kind for layer in layers)
    if first != layout.CONVOLUTION or layout.MAX_POOL not in kinds:
        return 0
    pool = layers[1 + kinds.index(layout.MAX_POOL)]
    if math.prod(pool.geometry[2:4]) < POSITIONS_MIN:
        return 0
    if set(kinds) == {layout.MAX_POOL, layout.RELU}:
        return 2
    return 1 if pool is layers[1] else 0


def _join(layers: Sequence[Bound]) -> Bound:
    first = layers[0]
    pool = next(layer for layer in layers if layer.kind == layout.MAX_POOL)
    floor = int(any(layer.kind == layout.RELU for layer in layers))
    geometry = (*first.geometry, *pool.geometry[2:4], floor)
    return Bound(layout.POOLED, pool.shape, first.tensors, geometry)
