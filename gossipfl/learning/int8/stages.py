"""The integer operations of a quantised model, and the arrays that they need."""

import math
from typing import Any

import attrs
import numpy as np

from gossipfl.errors import ConfigError
from gossipfl.kernels import layout
from gossipfl.kernels.reference.fake_quantisation import codes
from gossipfl.learning.models.layers import Bound, FakeQuantise
from gossipfl.learning.models.quantised import quantised
from gossipfl.learning.models.sequential import Sequential

Shape3 = tuple[int, int, int]
Pair = tuple[int, int]


@attrs.frozen(kw_only=True)
class Stage:
    """One layer over an image. Windows are images with a height of 1, vectors are images of 1 x 1.

    kind: CONVOLUTION (also for Dense, with a 1 x 1 kernel), MAX_POOL or AVERAGE_POOL.
    image, result: (height, width, channels).  kernel, stride: (down, across).
    codes: smallest and largest code of the result. None for the last stage, which is not rounded.
    place: index of the layer in the model.
    """

    kind: int
    image: Shape3
    kernel: Pair
    stride: Pair
    result: Shape3
    place: int
    codes: Pair | None = None

    @property
    def computes(self) -> bool:
        """Whether the stage computes sums, which are rounded afterwards."""
        return self.kind != layout.MAX_POOL

    @property
    def taps(self) -> int:
        """Number of codes in each sum."""
        return math.prod(self.kernel) * (self.image[2] if self.kind == layout.CONVOLUTION else 1)

    @property
    def padding(self) -> tuple[Pair, ...]:
        """Rows of zeros (above, below) the image, and columns of zeros (left, right) of it."""
        sizes = zip(self.image, self.result, self.kernel, self.stride, strict=False)
        totals = [max((out - 1) * stride + taps - size, 0) for size, out, taps, stride in sizes]
        return tuple((total // 2, total - total // 2) for total in totals)

    @property
    def geometry(self) -> tuple[tuple[int, ...], ...]:
        """Image, result, kernel, stride, and the zeros above and left of the image."""
        before = tuple(first for first, _ in self.padding)
        return self.image, self.result, self.kernel, self.stride, before

    @property
    def steps(self) -> int:
        """Number of scales of the sums: one per filter, or one for all."""
        return self.result[2] if self.kind == layout.CONVOLUTION else 1


@attrs.frozen
class Stages:
    """All stages of a model.  codes: smallest and largest code of its inputs."""

    codes: Pair
    stages: tuple[Stage, ...]

    def arrays(self) -> list[tuple[str, Any, tuple[int, ...]]]:
        """(name, dtype, shape) of all stored arrays, in order; little-endian."""
        found: list[tuple[str, Any, tuple[int, ...]]] = [("step", "<f4", (1,))]
        for number, stage in enumerate(self.stages):
            if stage.kind == layout.CONVOLUTION:
                found.append((f"weights{number}", "i1", (stage.result[2], stage.taps)))
                found.append((f"biases{number}", "<i4", (stage.result[2],)))
            if stage.computes and stage.codes is not None:
                found.append((f"multipliers{number}", "<i4", (stage.steps,)))
                found.append((f"shifts{number}", "u1", (stage.steps,)))
            elif stage.computes:
                found.append((f"steps{number}", "<f4", (stage.steps,)))
        return found


def size_of(arrays: list[tuple[str, Any, tuple[int, ...]]]) -> int:
    """Size of the arrays in bytes."""
    return sum(np.dtype(kind).itemsize * math.prod(shape) for _, kind, shape in arrays)


def stages_of(spec: Sequential) -> Stages:
    """The stages of a model.

    Rounding commutes with ReLU and max pooling, so sums are rounded at once.

    Raises ConfigError unless the model was made by `quantised`.
    """
    if quantised(x for x in spec.layers if not isinstance(x, FakeQuantise)) != spec.layers:
        raise ConfigError(
            'only models that were trained with quantise = "int8" run in int8: train it anew'
        )
    found: list[Stage] = []
    inputs: Pair | None = None
    shape = spec.shape
    for place, bound in enumerate(spec.bound):
        if bound.kind == layout.FAKE_QUANTISE:
            inputs = _round(found, codes(bound.geometry[0]), inputs)
        elif bound.kind not in (layout.RELU, layout.DROPOUT):
            found.append(stage_of(bound, math.prod(shape), place))
        shape = bound.shape
    assert inputs is not None
    return Stages(inputs, tuple(found))


def _round(stages: list[Stage], given: Pair, inputs: Pair | None) -> Pair:
    """Assign the codes to the latest stage with sums, or to the inputs if there is none."""
    for number in reversed(range(len(stages))):
        if stages[number].computes:
            stages[number] = attrs.evolve(stages[number], codes=given)
            break
    return inputs or given


def stage_of(bound: Bound, entries: int, place: int) -> Stage:
    """The stage of a layer that computes or pools.  entries: number of entries in its input."""
    if bound.kind == layout.DENSE:
        (count,) = bound.geometry
        image = (1, count, entries // count)
        result = (1, count, math.prod(bound.shape) // count)
        one = (1, 1)
        return Stage(
            kind=layout.CONVOLUTION, image=image, kernel=one, stride=one, result=result, place=place
        )
    height, width, down, across, *rest = bound.geometry
    stride = (down, across)
    out = (height // down, width // across)
    if bound.kind == layout.CONVOLUTION:
        step, *sides = rest
        stride = (step, step)
        out = (sides[0], sides[1])
    return Stage(
        kind=bound.kind,
        image=(height, width, entries // (height * width)),
        kernel=(down, across),
        stride=stride,
        result=(*out, math.prod(bound.shape) // math.prod(out)),
        place=place,
    )
