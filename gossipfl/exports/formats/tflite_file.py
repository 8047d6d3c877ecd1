"""Writes trained models as TFLite files (schema version 3), and compares them with LiteRT."""

import io
import json
import zipfile
from collections.abc import Iterable
from importlib import import_module
from typing import Any, Final

import numpy as np

from gossipfl.answers.trained import IntegerModel, TrainedModel, UsableModel
from gossipfl.common.arrays import Float32Array
from gossipfl.exports.formats.parts import (
    DESCRIPTION,
    INPUT,
    OUTPUTS,
    answer_of,
    answer_steps,
    description,
    legend,
    line_steps,
    load_package,
    offsets_of,
    parts_of,
    reading_steps,
    scaling_steps,
)
from gossipfl.exports.formats.signal_operators import tflite_features
from gossipfl.exports.formats.tflite_graph import Codes, Graph, Operator, Tensor
from gossipfl.exports.formats.tflite_layers import WRITERS, write_int8
from gossipfl.exports.formats.tflite_steps import write_steps

NAMES: Final = "names.json"
SPELLINGS: Final = {"BatchMatmul": "BatchMatMul", "Padv2": "PadV2"}

SCHEMA: Final = 3
ALIGNMENT: Final = 16  # of constants, as runtimes read them in place
SIGNATURE: Final = "serving_default"  # the name that TensorFlow gives
# Tables of options. Operators that are missing here have none.
OPTIONS: Final = {
    "ADD": "AddOptions",
    "AVERAGE_POOL_2D": "Pool2DOptions",
    "BATCH_MATMUL": "BatchMatMulOptions",
    "CONCATENATION": "ConcatenationOptions",
    "CONV_2D": "Conv2DOptions",
    "DEPTHWISE_CONV_2D": "DepthwiseConv2DOptions",
    "DIV": "DivOptions",
    "FULLY_CONNECTED": "FullyConnectedOptions",
    "GATHER": "GatherOptions",
    "MAX_POOL_2D": "Pool2DOptions",
    "MEAN": "ReducerOptions",
    "MUL": "MulOptions",
    "REDUCE_MAX": "ReducerOptions",
    "SOFTMAX": "SoftmaxOptions",
    "SUB": "SubOptions",
    "SUM": "ReducerOptions",
    "WHILE": "WhileOptions",
}


def _encode_graphs(graphs: list[Graph], inputs: str, outputs: str) -> bytes:
    """The file.  inputs, outputs: names of the first graph's only input and output.

    Raises ConfigError if the package tflite is not installed.
    """
    return _Writer().file(graphs, inputs, outputs)


class _Writer:
    """FlatBuffers are written from the inside out: first the parts, then the table with them."""

    def __init__(self) -> None:
        self.schema = load_package("tflite")
        self.builder = import_module("flatbuffers").Builder(1 << 16)
        self.buffers = [self._table("Buffer")]  # the first one is empty, for values
        self.codes: list[str] = []

    def file(self, graphs: list[Graph], inputs: str, outputs: str) -> bytes:
        subgraphs = self._list([self._graph(graph) for graph in graphs])
        operator_codes = self._list([self._code(name) for name in self.codes])
        (first,) = graphs[0].inputs
        (last,) = graphs[0].outputs
        ends = [
            self._list(
                [
                    self._table(
                        "TensorMap", Name=self.builder.CreateString(name), TensorIndex=tensor.place
                    )
                ]
            )
            for name, tensor in ((inputs, first), (outputs, last))
        ]
        key = self.builder.CreateString(SIGNATURE)
        signature = self._table("SignatureDef", Inputs=ends[0], Outputs=ends[1], SignatureKey=key)
        model = self._table(
            "Model",
            Version=SCHEMA,
            OperatorCodes=operator_codes,
            Subgraphs=subgraphs,
            Description=self.builder.CreateString("gossipfl"),
            Buffers=self._list(self.buffers),
            SignatureDefs=self._list([signature]),
        )
        self.builder.Finish(model, b"TFL3")
        return bytes(self.builder.Output())

    def _graph(self, graph: Graph) -> int:
        return self._table(
            "SubGraph",
            Tensors=self._list([self._tensor(tensor) for tensor in graph.tensors]),
            Inputs=self._integers(tensor.place for tensor in graph.inputs),
            Outputs=self._integers(tensor.place for tensor in graph.outputs),
            Operators=self._list([self._operator(operator) for operator in graph.operators]),
        )

    def _tensor(self, tensor: Tensor) -> int:
        buffer = 0
        if tensor.content:
            data = self._constant(tensor.content)
            buffer = len(self.buffers)
            self.buffers.append(self._table("Buffer", Data=data))
        codes = {} if tensor.codes is None else {"Quantization": self._codes(tensor.codes)}
        return self._table(
            "Tensor",
            Shape=self._integers(tensor.shape),
            Type=getattr(self.schema.TensorType, tensor.kind),
            Buffer=buffer,
            Name=self.builder.CreateString(f"t{tensor.place}"),
            **codes,
        )

    def _codes(self, codes: Codes) -> int:
        scales = np.array(codes.scales, "f4")
        zeros = np.full(len(codes.scales), codes.zero, "i8")
        return self._table(
            "QuantizationParameters",
            Scale=self.builder.CreateNumpyVector(scales),
            ZeroPoint=self.builder.CreateNumpyVector(zeros),
            QuantizedDimension=codes.axis,
        )

    def _operator(self, operator: Operator) -> int:
        if operator.name not in self.codes:
            self.codes.append(operator.name)
        fields = {
            "OpcodeIndex": self.codes.index(operator.name),
            "Inputs": self._integers(operator.inputs),
            "Outputs": self._integers(operator.outputs),
        }
        if kind := OPTIONS.get(operator.name):
            fields["BuiltinOptionsType"] = getattr(self.schema.BuiltinOptions, kind)
            fields["BuiltinOptions"] = self._table(kind, **operator.options)
        return self._table("Operator", **fields)

    def _code(self, name: str) -> int:
        number = getattr(self.schema.BuiltinOperator, name)
        # Old runtimes read the code from a field of one byte.
        return self._table(
            "OperatorCode", DeprecatedBuiltinCode=min(number, 127), Version=1, BuiltinCode=number
        )

    def _table(self, kind: str, **fields: Any) -> int:
        getattr(self.schema, f"{kind}Start")(self.builder)
        for name, value in fields.items():
            getattr(self.schema, f"{kind}Add{name}")(self.builder, value)
        return int(getattr(self.schema, f"{kind}End")(self.builder))

    def _list(self, offsets: list[int]) -> int:
        self.builder.StartVector(4, len(offsets), 4)
        for offset in reversed(offsets):
            self.builder.PrependUOffsetTRelative(offset)
        return int(self.builder.EndVector())

    def _integers(self, numbers: Iterable[int]) -> int:
        return int(self.builder.CreateNumpyVector(np.array(list(numbers), "i4")))

    def _constant(self, content: bytes) -> int:
        self.builder.StartVector(1, len(content), ALIGNMENT)
        start = self.builder.head - len(content)
        self.builder.head = start
        self.builder.Bytes[start : start + len(content)] = content
        return int(self.builder.EndVector())


def tflite_file(model: UsableModel, rounded: bool = True) -> bytes:
    """The content of a TFLite file that takes raw readings, one example at a time.

    rounded: see `parts_of`.
    Raises ConfigError if the package tflite is not installed.
    """
    manifest = model.manifest
    graph = Graph()
    first = graph.tensor((1, *manifest.schema.shape))
    x = write_steps(graph, reading_steps(model, offsets_of(model)), first)
    if extractor := manifest.schema.extractor:
        x = tflite_features(graph, extractor.plan, x)
    added = write_steps(graph, line_steps(model), x)
    x = write_steps(graph, scaling_steps(model), x)
    if isinstance(model, IntegerModel):
        x = write_int8(graph, model.network, x)
    else:
        x = graph.reshape(x, 1, *manifest.model().shape)
        for part in parts_of(model, rounded=rounded):
            x = WRITERS[part.bound.kind](graph, part, x)
    if model.lines is not None:
        x = graph.each("ADD", x, added)
    graph.inputs, graph.outputs = (first,), (write_steps(graph, answer_steps(model), x),)
    content = _encode_graphs(graph.siblings, INPUT, OUTPUTS[answer_of(model)])
    return _with_names(content, model)


def micro_calls(content: bytes) -> list[str]:
    """The methods of TFLite Micro's resolver that register the operators of a file."""
    schema = load_package("tflite")
    model = schema.Model.GetRootAs(content)
    codes = (model.OperatorCodes(i).BuiltinCode() for i in range(model.OperatorCodesLength()))
    names = (schema.opcode2name(code).title().replace("_", "") for code in codes)
    return sorted(f"Add{SPELLINGS.get(name, name)}" for name in names)


def run_tflite(content: bytes, features: Float32Array) -> Float32Array | None:
    """The outputs for f32[n, inputs], or None if LiteRT is not installed."""
    try:
        runtime = import_module("ai_edge_litert.interpreter")
    except ImportError:
        return None
    run = runtime.Interpreter(model_content=content).get_signature_runner()
    ((name, given),) = run.get_input_details().items()
    found = [run(**{name: row.reshape(given["shape"])}) for row in features]
    return np.concatenate([output for outputs in found for output in outputs.values()])


def _with_names(content: bytes, model: UsableModel) -> bytes:
    """TFLite files can end with a ZIP archive of files that belong to the model."""
    file = io.BytesIO(content)
    with zipfile.ZipFile(file, "a") as archive:
        archive.writestr(zipfile.ZipInfo(NAMES), json.dumps(legend(model)))
        if isinstance(model, TrainedModel):
            archive.writestr(zipfile.ZipInfo(DESCRIPTION), description(model))
    return file.getvalue()
