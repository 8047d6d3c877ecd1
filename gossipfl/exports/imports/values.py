"""Operators that only reorder numbers, or compute with constants.

Files from outside can ask for any amount of memory, so results are limited before they are made.
"""

import math
import struct
from collections.abc import Callable, Sequence
from typing import Any, Final

import numpy as np
from attrs import define, field
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array
from gossipfl.errors import ConfigError
from gossipfl.exports.imports.assembly import Assembly, Flow
from gossipfl.learning.models.layers import Layer
from gossipfl.learning.models.layers.base import SIZE_MAX

Array = NDArray[Any]
Value = Array | Flow
Operator = Callable[..., Any]
NODES_MAX: Final = 2000
MADE_MAX: Final = 32 * SIZE_MAX
# What parsers and operators raise for files that contradict themselves.
DAMAGE: Final = (struct.error, LookupError, ValueError, TypeError, ArithmeticError, AttributeError)
OPERATIONS: Final[dict[str, Callable[[Any, Any], Any]]] = {
    "Add": np.add,
    "Sub": np.subtract,
    "Mul": np.multiply,
    "Div": np.divide,
}


# What to do about common operators of ONNX and TFLite without a counterpart.
ADVICE: Final = {
    **dict.fromkeys(("LSTM", "RNN", "UNIDIRECTIONAL_SEQUENCE_LSTM", "WHILE"), "use a GRU in ONNX"),
    **dict.fromkeys(
        ("LeakyRelu", "PRelu", "Elu", "Selu", "Gelu", "Erf", "HardSwish", "HardSigmoid"),
        "use ReLU, Tanh or Sigmoid",
    ),
    **dict.fromkeys(
        ("LEAKY_RELU", "PRELU", "ELU", "GELU", "HARD_SWISH", "RELU6"), "use ReLU, Tanh or Sigmoid"
    ),
    **dict.fromkeys(("DEPTHWISE_CONV_2D", "ConvTranspose"), "use ordinary convolutions"),
    **dict.fromkeys(
        ("QUANTIZE", "QuantizeLinear", "DequantizeLinear", "QLinearConv", "QLinearMatMul"),
        "export the model without 8-bit integers",
    ),
    **dict.fromkeys(
        ("TreeEnsembleClassifier", "TreeEnsembleRegressor", "SVMClassifier", "SVMRegressor"),
        "a mesh cannot average such models; train a perceptron",
    ),
}


def unknown(operator: str) -> str:
    """The complaint about an operator without a counterpart."""
    return f"no layer here does this: {ADVICE.get(operator, 'train the model without it')}"


@define(eq=False)
class Calculator:
    """Applies operators to constants and to values that depend on the input.

    softmax: the result of a softmax, which has to be the last operator.
    """

    assembly: Assembly
    softmax: Flow | None = field(default=None, init=False)
    _made: int = field(default=0, init=False)

    def allow(self, *shape: int) -> None:
        """Raises ConfigError if an array of this shape, with all earlier ones, is too large."""
        size = math.prod(max(int(length), 0) for length in shape)
        self._made += size
        if size > SIZE_MAX or self._made > MADE_MAX:
            raise ConfigError(f"it computes arrays that are too large, such as {shape}")

    def reorder(self, value: Value, change: Callable[[Array], Array]) -> Value:
        """Apply a function that only reorders or selects numbers."""
        return value.moved(change(value.places)) if isinstance(value, Flow) else change(value)

    def reshape(self, value: Value, shape: Sequence[int], batch: int = 1) -> Value:
        """Sizes of 0 stay as they are. -1 is what is left.  batch: examples in the file."""
        given = shape_of(value)
        wanted = [given[axis] if size == 0 else int(size) for axis, size in enumerate(shape)]
        if isinstance(value, Flow) and batch > 1:
            wanted = _for_one(wanted, given, batch)
        return self.reorder(value, lambda array: array.reshape(wanted))

    def combine(self, name: str, one: Value, other: Value) -> Value:
        """Add, subtract, multiply or divide."""
        shape = np.broadcast_shapes(shape_of(one), shape_of(other))
        self.allow(*shape)
        if not isinstance(one, Flow) and not isinstance(other, Flow):
            with np.errstate(all="ignore"):
                found: Array = OPERATIONS[name](one, other)
            is_whole = found.dtype.kind == "f" and one.dtype.kind == other.dtype.kind == "i"
            return found.astype(np.int64) if is_whole else found
        if isinstance(one, Flow) and isinstance(other, Flow):
            raise ConfigError(
                "two branches meet: residual connections and gates have no counterpart"
            )
        return self._affine(name, one, other, shape)

    def _affine(self, name: str, one: Value, other: Value, shape: tuple[int, ...]) -> Value:
        is_first = isinstance(one, Flow)
        flow, constant = (one, other) if is_first else (other, one)
        assert isinstance(flow, Flow)
        assert not isinstance(constant, Flow)
        number = constant.astype(np.float64)
        nothing = np.zeros(())
        same = np.ones(())
        if int(np.prod(shape)) != flow.places.size:
            raise ConfigError(f"a constant of shape {constant.shape} repeats the value")
        flow = flow.moved(flow.places.reshape(shape))
        match name:
            case "Add":
                return self.assembly.affine(flow, same, number)
            case "Sub":
                sign = 1.0 if is_first else -1.0
                return self.assembly.affine(flow, np.array(sign), -sign * number)
            case "Mul":
                return self.assembly.affine(flow, number, nothing)
        if not is_first or not number.all():
            raise ConfigError("a division by values, or by 0, has no counterpart")
        return self.assembly.affine(flow, 1 / number, nothing)


def shape_of(value: Value) -> tuple[int, ...]:
    """The shape in the other framework."""
    return value.places.shape if isinstance(value, Flow) else value.shape


def constant(value: Value | None, what: str) -> Array:
    """An array that does not depend on the input. Raises ConfigError."""
    if value is None or isinstance(value, Flow):
        raise ConfigError(f"{what} are computed from the input, not learned")
    return value


def learned(value: Value | None, missing: int | tuple[()] | None = None) -> Float64Array:
    """Weights, or zeros of the shape `missing` if an operator can lack them. Raises ConfigError."""
    if value is None and missing is not None:
        return np.zeros(missing)
    return constant(value, "its weights").astype(np.float64)


def flow_of(value: Value | None) -> Flow:
    """A value that depends on the input. Raises ConfigError."""
    if not isinstance(value, Flow):
        raise ConfigError("it does not depend on the input")
    return value


def activation(layer: Layer) -> Operator:
    """The operator of ONNX or TFLite for this layer."""
    return lambda node, x: node.assembly.activation(flow_of(x), layer)


def _for_one(wanted: list[int], given: Sequence[int], batch: int) -> list[int]:
    """The shape for one example, from that for `batch` examples.  given: the shape before."""
    if -1 in wanted:
        places = [0]
    elif math.prod(wanted) == math.prod(given):
        places = []
    else:
        # The axis of the examples follows on as many numbers as before. Recurrent layers have it
        # second, and other axes can have the same size.
        before = {math.prod(given[:axis]) for axis, size in enumerate(given) if size == 1}
        places = [axis for axis in range(len(wanted)) if math.prod(wanted[:axis]) in before]
    for axis in places:
        if wanted[axis] == batch:
            return [*wanted[:axis], 1, *wanted[axis + 1 :]]
    return wanted
