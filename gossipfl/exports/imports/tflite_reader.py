"""Reads TFLite files, as Keras and TensorFlow export them."""

from typing import Any, Final

import numpy as np

from gossipfl.errors import ConfigError
from gossipfl.exports.formats.parts import load_package
from gossipfl.exports.imports.assembly import Assembly
from gossipfl.exports.imports.found import Found
from gossipfl.exports.imports.tflite_operators import (
    OPERATORS,
    Node,
    check_options,
    names_by_number,
)
from gossipfl.exports.imports.values import NODES_MAX, Array, Value, unknown

MARK: Final = b"TFL3"
# By the numbers in the schema: the types of tensors that are read.
KINDS: Final = {0: "<f4", 1: "<f2", 2: "<i4", 4: "<i8", 6: "?", 9: "i1"}
INTEGERS: Final = "i1"
NARROW: Final = (INTEGERS, "<f2")


def load_tflite(content: bytes) -> Any:
    """The parsed file. Raises ConfigError."""
    tflite = load_package("tflite")
    if content[4:8] != MARK:
        raise ConfigError("damaged, or not a TFLite file")
    return tflite.Model.GetRootAs(content, 0)


def read_tflite(model: Any) -> Found:
    """The layers of a parsed file. Raises ConfigError, which names the operator, or DAMAGE."""
    if model.SubgraphsLength() != 1:
        raise ConfigError("loops, such as those of recurrent layers, have no counterpart")
    graph = model.Subgraphs(0)
    if graph.OperatorsLength() > NODES_MAX or graph.InputsLength() != 1:
        raise ConfigError("a model needs one input, and a few hundred operators at most")
    (start,) = graph.InputsAsNumpy()
    (end, *others) = graph.OutputsAsNumpy()
    shape = _input_shape(graph.Tensors(int(start)))
    if others:
        raise ConfigError(f"it returns {1 + len(others)} arrays: export a model with one")
    constants = {
        number: _decoded(graph.Tensors(number), array)
        for number, array in constants_of(model, graph).items()
    }
    assembly = Assembly(shape)
    node = Node(assembly)
    values: dict[int, Value | None] = {**constants, int(start): assembly.start(), -1: None}
    names = names_by_number("BuiltinOperator")
    for place in range(graph.OperatorsLength()):
        operator = graph.Operators(place)
        code = model.OperatorCodes(operator.OpcodeIndex())
        name = names.get(max(code.BuiltinCode(), code.DeprecatedBuiltinCode()), "CUSTOM")
        where = f"operator {place + 1}, {name}"
        if name not in OPERATORS:
            raise ConfigError(f"{where}: {unknown(name)}")
        node.options, node.options_read = operator.BuiltinOptions(), set()
        try:
            inputs = [values[int(each)] for each in operator.InputsAsNumpy()]
            found = OPERATORS[name](node, *inputs)
            check_options(operator, node.options_read)
        except ConfigError as error:
            raise ConfigError(f"{where}: {error}") from None
        values[int(operator.OutputsAsNumpy()[0])] = found
    return Found.of(assembly, values[int(end)], node.softmax)


def has_codes(model: Any) -> bool:
    """Whether some weights have 8 or 16 bits."""
    graph = model.Subgraphs(0)
    kinds = {graph.Tensors(number).Type() for number in range(graph.TensorsLength())}
    return any(KINDS.get(kind) in NARROW for kind in kinds)


def constants_of(model: Any, graph: Any) -> dict[int, Array]:
    """The constants of a graph, by the number of the tensor. Raises ConfigError."""
    if graph.TensorsLength() > 4 * NODES_MAX:
        raise ConfigError(f"it has {graph.TensorsLength():,} tensors, which are too many")
    found = {}
    for number in range(graph.TensorsLength()):
        tensor = graph.Tensors(number)
        data = model.Buffers(tensor.Buffer()).DataAsNumpy()
        if isinstance(data, int) or not len(data):
            continue
        if tensor.Type() not in KINDS:
            name = (tensor.Name() or b"").decode(errors="replace")
            raise ConfigError(f"tensor {name[:60]!r} has no numbers of a known type")
        shape = tensor.ShapeAsNumpy()
        array = np.frombuffer(data.tobytes(), KINDS[tensor.Type()])
        found[number] = array.reshape(() if isinstance(shape, int) else shape)
    return found


def _input_shape(tensor: Any) -> tuple[int, ...]:
    shape = tuple(int(size) for size in tensor.ShapeAsNumpy())
    if tensor.Type() != 0 or len(shape) < 2 or min(shape[1:]) < 1:
        raise ConfigError(
            "its input is no array of floats: export the model without 8-bit integers, and with a "
            "fixed shape for each example"
        )
    return shape[1:]


def _decoded(tensor: Any, array: Array) -> Array:
    """Weights can be stored as 8-bit integers with a scale for each filter."""
    codes = tensor.Quantization()
    if array.dtype != INTEGERS or codes is None or not codes.ScaleLength():
        return array
    scale = codes.ScaleAsNumpy().astype(np.float64)
    zero = codes.ZeroPointAsNumpy()
    shape = [1] * array.ndim
    if len(scale) > 1:
        shape[codes.QuantizedDimension()] = len(scale)
    found: Array = (array - np.reshape(zero, shape)) * scale.reshape(shape)
    return found
