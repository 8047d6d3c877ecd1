"""What the readers of all formats find in a file."""

from typing import Literal, Self

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.errors import ConfigError
from gossipfl.exports.imports.assembly import Assembly, Flow
from gossipfl.exports.imports.values import Value
from gossipfl.learning.models.layers import Layer, Shape

Answer = Literal["classes", "sigmoid", "values", "unknown"]


@frozen(eq=False)
class Found:
    """Layers with their numbers.

    layers: all except the last Dense.  tensors: of all layers, in the order of the vector.
    inputs: shape of one example.  order: where each of its numbers is in the file's input.
    scale: (mean, inverse deviation) of each input, or None.
    outputs: units of the last layer.  answer: what they are.
    classes, features: names of outputs and of one row's inputs, if the file has them.
    codes: f32[k, inputs], numbers that stand for a missing reading, or NaN.
    """

    layers: tuple[Layer, ...]
    tensors: tuple[Float64Array, ...]
    inputs: Shape
    order: IndexArray
    scale: tuple[Float64Array, Float64Array] | None
    outputs: int
    answer: Answer
    classes: tuple[str, ...]
    features: tuple[str, ...] = ()
    codes: NDArray[np.float32] | None = None

    @classmethod
    def of(
        cls,
        assembly: Assembly,
        result: Value | None,
        softmax: Flow | None,
        classes: tuple[str, ...] = (),
    ) -> Self:
        """softmax: its result, if there is one. It has to be `result`. Raises ConfigError."""
        if not isinstance(result, Flow):
            raise ConfigError("its result does not depend on its input")
        if result.places.ndim > 1 and len(result.places) > 1:
            raise ConfigError("its result has no row for each example: export it without a reshape")
        if softmax is not None and softmax.version != result.version:
            raise ConfigError("a softmax between two layers has no counterpart")
        answer: Answer = "unknown" if softmax is None else "classes"
        if softmax is None and assembly.drop_sigmoid():
            answer = "sigmoid"
            result = assembly.newest(result)
        outputs = assembly.finish(result)
        return cls(
            layers=tuple(assembly.layers[:-1]),
            tensors=tuple(tensor for tensors in assembly.tensors for tensor in tensors),
            inputs=assembly.inputs,
            order=assembly.order,
            scale=assembly.scale,
            outputs=outputs,
            answer=answer,
            classes=classes,
        )

    @property
    def parameters(self) -> NDArray[np.float32]:
        """f32[d], in the order of `Sequential`."""
        return np.concatenate([tensor.ravel() for tensor in self.tensors]).astype(np.float32)

    @property
    def is_reordered(self) -> bool:
        """Whether examples need another order than the file's input."""
        return bool((self.order != np.arange(len(self.order))).any())
