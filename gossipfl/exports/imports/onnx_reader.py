"""Reads ONNX files, as PyTorch, Keras and scikit-learn export them."""

from collections.abc import Collection, Mapping
from functools import partial
from importlib import import_module
from importlib.util import find_spec
from typing import Any, Final

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.errors import ConfigError
from gossipfl.exports.formats.onnx_file import run_batches, run_onnx
from gossipfl.exports.formats.parts import load_package
from gossipfl.exports.imports.assembly import Assembly
from gossipfl.exports.imports.comparison import Runtime
from gossipfl.exports.imports.found import Found
from gossipfl.exports.imports.onnx_node import Node
from gossipfl.exports.imports.onnx_operators import OPERATORS
from gossipfl.exports.imports.values import DAMAGE, NODES_MAX, Array, Value, unknown

# Types of inputs and outputs: float, float16, double.
FLOATS: Final = (1, 10, 11)
# Operators of scikit-learn behind the probabilities.
NAMING: Final = ("ZipMap", "Identity")
# Domains of the operators that ONNX defines. Others can have the same names.
DOMAINS: Final = ("", "ai.onnx", "ai.onnx.ml")
FLOAT16: Final = 10
# Examples for the slow runtime.
SLOWLY: Final = 16


def load_onnx(content: bytes) -> Any:
    """The parsed file. Raises ConfigError."""
    onnx = load_package("onnx")
    try:
        model = onnx.ModelProto.FromString(content)
    except Exception as error:  # protobuf has a class of its own for each of its two versions
        raise ConfigError(f"damaged, or not an ONNX file ({type(error).__name__})") from None
    if not model.graph.node:
        raise ConfigError("an ONNX file without operators")
    return model


def read_onnx(model: Any) -> Found:
    """The layers of a parsed file. Raises ConfigError, which names the operator."""
    graph = model.graph
    if len(graph.node) > NODES_MAX:
        raise ConfigError(f"it has {len(graph.node):,} operators, at most {NODES_MAX:,} are read")
    tensors = {each.name: each for each in graph.initializer}
    name, batch, shape = _input(graph, tensors)
    assembly = Assembly(shape)
    opset = max((each.version for each in model.opset_import if each.domain == ""), default=1)
    node = Node(assembly, batch, opset)
    values: dict[str, Value | None] = {name: assembly.start(), "": None}
    output, classes = _output_of(graph)
    needed = _needed_for(graph, output)
    used = {each for _, proto in needed for each in proto.input}
    values |= {each: constant_of(tensors[each]) for each in used & tensors.keys()}
    for place, proto in needed:
        where = f"operator {place + 1}, {proto.op_type} {proto.name[:60]!r}"
        if proto.op_type not in OPERATORS or proto.domain not in DOMAINS:
            raise ConfigError(f"{where}: {unknown(proto.op_type)}")
        try:
            node.begin({each.name: _attribute(each) for each in proto.attribute})
            found = OPERATORS[proto.op_type](node, *(values[each] for each in proto.input))
            node.check_attributes()
        except ConfigError as error:
            raise ConfigError(f"{where}: {error}") from None
        except DAMAGE as error:
            raise ConfigError(f"{where}: it does not fit its inputs ({error})") from None
        results = found if isinstance(found, tuple) else (found,)
        values |= dict(zip(proto.output, results, strict=False))
    names = classes or node.classes or _class_names(graph, tensors)
    return Found.of(assembly, values[output], node.softmax, names)


def constant_of(tensor: Any) -> Array:
    """The numbers of a tensor. Raises ConfigError, also for those in other files."""
    onnx = import_module("onnx")
    if tensor.data_location == onnx.TensorProto.EXTERNAL or tensor.external_data:
        raise ConfigError(
            "its weights are in a second file, which is never opened: export it again with "
            "torch.onnx.export(..., external_data=False)"
        )
    try:
        found: Array = onnx.numpy_helper.to_array(tensor)
    except Exception as error:  # as above
        raise ConfigError(f"{tensor.name[:60]!r} is damaged ({type(error).__name__})") from None
    if found.dtype.kind not in "fiub":
        raise ConfigError(f"{tensor.name[:60]!r} has no numbers")
    return found


def _input(graph: Any, constants: Collection[str]) -> tuple[str, int, tuple[int, ...]]:
    """(name, examples in a batch, shape of one)."""
    inputs = [each for each in graph.input if each.name not in constants]
    if len(inputs) != 1:
        raise ConfigError(f"it has {len(inputs)} inputs: export a model with one")
    tensor = inputs[0].type.tensor_type
    sizes = [size.dim_value for size in tensor.shape.dim]
    if tensor.elem_type not in FLOATS or len(sizes) < 2 or min(sizes[1:]) < 1:
        raise ConfigError(
            f"its input {inputs[0].name[:60]!r} is no array of floats with a fixed shape for each "
            "example: export it with an example, and only the batch dynamic"
        )
    return inputs[0].name, max(sizes[0], 1), tuple(sizes[1:])


def _output_of(graph: Any) -> tuple[str, tuple[str, ...]]:
    """(name of the result, names of classes). Exports of scikit-learn also return labels."""
    makers = {name: node for node in graph.node for name in node.output}
    found = []
    classes = tuple[str, ...]()
    for output in graph.output:
        name = output.name
        node = makers.get(output.name)
        for _ in range(len(graph.node)):
            if node is None or node.op_type not in NAMING or not node.input:
                break
            if node.op_type == "ZipMap":
                classes = _labels(node)
            name = node.input[0]
            node = makers.get(node.input[0])
        kind = output.type.tensor_type.elem_type
        if kind in FLOATS or output.type.WhichOneof("value") != "tensor_type":
            found.append(name)
    if len(found) != 1:
        raise ConfigError(f"it returns {len(found)} arrays of floats: export a model with one")
    return found[0], classes


def _labels(node: Any) -> tuple[str, ...]:
    for attribute in node.attribute:
        if attribute.strings:
            return tuple(each.decode(errors="replace") for each in attribute.strings)
        if attribute.ints:
            return tuple(map(str, attribute.ints))
    return ()


def _class_names(graph: Any, tensors: Mapping[str, Any]) -> tuple[str, ...]:
    """The texts or numbers from which a classifier of scikit-learn selects its label."""
    for node in graph.node:
        if node.op_type == "ArrayFeatureExtractor" and node.input and node.input[0] in tensors:
            tensor = tensors[node.input[0]]
            if tensor.string_data:
                return tuple(each.decode(errors="replace") for each in tensor.string_data)
            return tuple(map(str, constant_of(tensor).ravel().tolist()))
    return ()


def _needed_for(graph: Any, output: str) -> list[tuple[int, Any]]:
    """The operators on which the output depends, in the order of the file."""
    wanted = {output}
    chosen = []
    for place in reversed(range(len(graph.node))):
        node = graph.node[place]
        if wanted.intersection(node.output):
            wanted.update(node.input)
            chosen.append((place, node))
    return chosen[::-1]


def _attribute(attribute: Any) -> Any:
    """A number, a text, a list of either, or an array."""
    onnx = import_module("onnx")
    if attribute.type == onnx.AttributeProto.TENSOR:
        return constant_of(attribute.t)
    if attribute.type in (onnx.AttributeProto.GRAPH, onnx.AttributeProto.GRAPHS):
        raise ConfigError("loops and conditions have no counterpart")
    found = onnx.helper.get_attribute_value(attribute)
    if isinstance(found, bytes):
        return found.decode(errors="replace")
    return np.array(found) if isinstance(found, float) else found


def runtime_for(content: bytes) -> Runtime:
    """ONNX Runtime, or the slow one that is part of the package onnx."""
    if find_spec("onnxruntime") is not None:
        return Runtime("ONNX Runtime", partial(run_onnx, content))
    return Runtime("ONNX's reference", partial(_run_reference, content), SLOWLY)


def _run_reference(content: bytes, features: Float32Array) -> Float32Array:
    onnx = import_module("onnx")
    reference = import_module("onnx.reference")
    model = onnx.load_from_string(content)
    evaluator = reference.ReferenceEvaluator(model)
    sizes = [size.dim_value for size in model.graph.input[0].type.tensor_type.shape.dim]
    return run_batches(evaluator, evaluator.input_names[0], sizes, features)


def is_coarse(model: Any) -> bool:
    """Whether some weights have 16 bits."""
    return any(each.data_type == FLOAT16 for each in model.graph.initializer)


def reduced(model: Any) -> bytes:
    """A file with only those operators and constants that were read, for a runtime.

    The others could need any memory, or name other files.
    """
    graph = model.graph
    kept = type(model)(ir_version=model.ir_version)
    output, _ = _output_of(graph)
    nodes = [node for _, node in _needed_for(graph, output)]
    used = {each for node in nodes for each in node.input}
    kept.opset_import.extend(model.opset_import)
    kept.graph.name = "imported"
    kept.graph.node.extend(nodes)
    kept.graph.initializer.extend(each for each in graph.initializer if each.name in used)
    constants = {each.name for each in graph.initializer}
    kept.graph.input.extend(each for each in graph.input if each.name not in constants)
    kept.graph.output.add(name=output)
    content: bytes = kept.SerializeToString()
    return content
