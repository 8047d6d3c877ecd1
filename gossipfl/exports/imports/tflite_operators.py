"""TFLite operators as layers.

A function takes the node, then its inputs, and returns the output.
"""

import inspect
from importlib import import_module
from typing import Any, Final

import numpy as np
from attrs import Factory, define

from gossipfl.common.signatures import signature_of
from gossipfl.errors import ConfigError
from gossipfl.exports.imports.assembly import Flow
from gossipfl.exports.imports.padding import same_pads
from gossipfl.exports.imports.values import (
    Array,
    Calculator,
    Operator,
    Value,
    activation,
    constant,
    flow_of,
    learned,
    shape_of,
)
from gossipfl.learning.models.layers import Layer, ReLU, Sigmoid, Tanh

SAME: Final = 0  # padding in TensorFlow's schema
# Activations that are part of another operator, by their numbers in the schema.
FUSED: Final[dict[int, Layer | None]] = {0: None, 1: ReLU(), 4: Tanh()}
# Options without an effect on models in floats.
IDLE: Final = frozenset(
    (
        *("AsymmetricQuantizeInputs", "OutType", "PotScaleInt16", "QuantizedBiasType"),
        "ValuesCount",
    )
)
# Methods that the schema's classes have for a list, beside that for its entries.
LISTS: Final = ("AsNumpy", "Length", "IsNone")


@define(eq=False)
class Node(Calculator):
    """options: the operator's table in the file.  options_read: their names."""

    options: Any = None
    options_read: set[str] = Factory(set)

    def read(self, kind: str) -> Any:
        """The options as this table of the schema."""
        if self.options is None:
            raise ConfigError("it has no options: the file is damaged")
        return Options(open_table(self.options, kind), self.options_read)

    def activated(self, flow: Flow, number: int) -> Flow:
        """The value after the activation with this number."""
        if number not in FUSED:
            raise ConfigError("its activation has no counterpart: use ReLU, Tanh or Sigmoid")
        layer = FUSED[number]
        return flow if layer is None else self.assembly.activation(flow, layer)


def _combine(name: str) -> Operator:
    def run(node: Node, one: Value, other: Value) -> Value:
        found = node.combine(name, one, other)
        if not isinstance(found, Flow) or node.options is None:
            return found
        return node.activated(found, node.read(f"{name}Options").FusedActivationFunction())

    return run


def _softmax(node: Node, x: Value) -> Flow:
    if node.read("SoftmaxOptions").Beta() != 1:
        raise ConfigError("its factor has no counterpart: use a softmax without Beta")
    node.softmax = flow_of(x)
    if node.softmax.places.size != node.softmax.places.shape[-1]:
        raise ConfigError("attention has no counterpart")
    return node.softmax


def _fully_connected(node: Node, x: Value, weights: Value, bias: Value | None = None) -> Flow:
    matrix = learned(weights).T
    flow = flow_of(x)
    options = node.read("FullyConnectedOptions")
    if not options.KeepNumDims():
        flow = flow.moved(flow.places.reshape(-1, len(matrix)))
    if len(flow.places) > 1:  # rows of one example, which the batch of 1 hides
        flow = flow.moved(flow.places[None])
    added = learned(bias, matrix.shape[1])
    found = node.assembly.dense(flow, matrix, added)
    return node.activated(found, options.FusedActivationFunction())


def _convolution(node: Node, x: Value, weights: Value, bias: Value | None = None) -> Flow:
    options = node.read("Conv2DOptions")
    filters = learned(weights)
    if (options.DilationHFactor(), options.DilationWFactor()) != (1, 1):
        raise ConfigError("dilations have no counterpart")
    strides = (options.StrideH(), options.StrideW())
    kernel = filters.shape[1:-1]
    pads = same_pads(shape_of(x)[1:3], kernel, strides) if options.Padding() == SAME else [0] * 4
    added = learned(bias, len(filters))
    found = node.assembly.convolution(flow_of(x), filters, added, strides, pads)
    return node.activated(found, options.FusedActivationFunction())


def _pool(name: str) -> Operator:
    def run(node: Node, x: Value) -> Flow:
        options = node.read("Pool2DOptions")
        shape = shape_of(x)
        sizes = options.FilterHeight(), options.FilterWidth()
        strides = options.StrideH(), options.StrideW()
        uneven = any(size % taps for size, taps in zip(shape[1:3], sizes, strict=True))
        padded = options.Padding() == SAME and uneven
        found = node.assembly.pool(flow_of(x), name, sizes, strides, padded)
        return node.activated(found, options.FusedActivationFunction())

    return run


def _mean(node: Node, x: Value, axes: Value) -> Flow:
    flow = flow_of(x)
    rank = flow.places.ndim
    reduced = {int(axis) % rank for axis in np.atleast_1d(constant(axes, "axes"))}
    if reduced != set(range(1, rank - 1)):
        raise ConfigError("only means over all positions of each channel have a counterpart")
    found = node.assembly.global_average(flow)
    if not node.read("ReducerOptions").KeepDims():
        return found
    return found.moved(found.places.reshape(1, *[1] * (rank - 2), -1))


def _reshape(node: Node, x: Value, shape: Value | None = None) -> Value:
    wanted = (
        node.read("ReshapeOptions").NewShapeAsNumpy()
        if shape is None
        else constant(shape, "shapes")
    )
    return node.reshape(x, [int(size) for size in wanted])


def _transpose(node: Node, x: Value, order: Value) -> Value:
    axes = constant(order, "axes").tolist()
    return node.reorder(x, lambda array: array.transpose(axes))


def _expand(node: Node, x: Value, axis: Value) -> Value:
    place = int(constant(axis, "axes").ravel()[0])
    return node.reorder(x, lambda array: np.expand_dims(array, place))


def _squeeze(node: Node, x: Value) -> Value:
    axes = node.read("SqueezeOptions").SqueezeDimsAsNumpy()
    chosen = None if isinstance(axes, int) else tuple(int(axis) for axis in axes)
    return node.reorder(x, lambda array: array.squeeze(chosen))


def _shape(node: Node, x: Value) -> Array:
    return np.array(shape_of(x), np.int64)


def _strided_slice(node: Node, x: Value, begin: Value, end: Value, strides: Value) -> Value:
    """Of lists such as shapes."""
    options = node.read("StridedSliceOptions")
    if len(shape_of(x)) != 1:
        raise ConfigError("parts of an example are left out: leave them out of the data")
    start, stop, step = (int(constant(each, "places")[0]) for each in (begin, end, strides))
    if options.ShrinkAxisMask() & 1:
        return node.reorder(x, lambda array: array[start])
    chosen = slice(
        None if options.BeginMask() & 1 else start, None if options.EndMask() & 1 else stop, step
    )
    return node.reorder(x, lambda array: array[chosen])


def _pack(node: Node, *parts: Value) -> Array:
    arrays = [constant(part, "parts of a list") for part in parts]
    return np.stack(arrays, node.read("PackOptions").Axis())


def _dequantise(node: Node, x: Value) -> Value:
    """Constants are decoded when they are read."""
    return constant(x, "8-bit integers").astype(np.float64)


OPERATORS: Final[dict[str, Operator]] = {
    **{name.upper(): _combine(name) for name in ("Add", "Sub", "Mul", "Div")},
    "RELU": activation(ReLU()),
    "TANH": activation(Tanh()),
    "LOGISTIC": activation(Sigmoid()),
    "SOFTMAX": _softmax,
    "FULLY_CONNECTED": _fully_connected,
    "CONV_2D": _convolution,
    "MAX_POOL_2D": _pool("Max"),
    "AVERAGE_POOL_2D": _pool("Average"),
    "MEAN": _mean,
    "RESHAPE": _reshape,
    "TRANSPOSE": _transpose,
    "EXPAND_DIMS": _expand,
    "SQUEEZE": _squeeze,
    "SHAPE": _shape,
    "STRIDED_SLICE": _strided_slice,
    "PACK": _pack,
    "DEQUANTIZE": _dequantise,
}


class Options:
    """A table of the schema.

    read: gets the names of the options that are read.
    """

    def __init__(self, table: Any, read: set[str]) -> None:
        self._table = table
        self._read = read

    def __getattr__(self, name: str) -> Any:
        self._read.add(name)
        return getattr(self._table, name)


def open_table(table: Any, kind: str) -> Any:
    """A table of the file, as this class of the schema."""
    found = getattr(import_module("tflite"), kind)()
    found.Init(table.Bytes, table.Pos)
    return found


def names_by_number(enumeration: str) -> dict[int, str]:
    """For an enumeration of TFLite. Its class also has numbers such as `__firstlineno__`."""
    members = vars(getattr(import_module("tflite"), enumeration))
    return {number: name for name, number in members.items() if not name.startswith("_")}


def check_options(operator: Any, read: set[str]) -> None:
    """Raises ConfigError if an option has an effect and was not read."""
    table = operator.BuiltinOptions()
    kind = names_by_number("BuiltinOptions").get(operator.BuiltinOptionsType(), "NONE")
    if table is None or kind == "NONE":
        return
    found = open_table(table, kind)
    empty = _empty(kind)
    for name in _names(type(found)) - read - IDLE:
        value = getattr(found, name)()
        if value != getattr(empty, name)():
            raise ConfigError(f"its option {name}={value} has no counterpart")


def _empty(kind: str) -> Any:
    """A table whose options have their defaults."""
    builder = import_module("flatbuffers").Builder(16)
    builder.StartObject(0)
    builder.Finish(builder.EndObject())
    return getattr(import_module("tflite"), kind).GetRootAs(builder.Output(), 0)


def _names(table: type) -> set[str]:
    """All options with one value."""
    return {
        name
        for name, method in vars(table).items()
        if name[0].isupper() and name != "Init" and not name.endswith(LISTS)
        if inspect.isfunction(method) and len(signature_of(method).parameters) == 1
    }
