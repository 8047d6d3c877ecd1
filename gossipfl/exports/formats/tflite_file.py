"""Writes trained models as TFLite files, and compares them with LiteRT."""

import io
import json
import zipfile
from importlib import import_module
from typing import Final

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
from gossipfl.exports.formats.tflite_bytes import encode_graphs
from gossipfl.exports.formats.tflite_graph import Graph
from gossipfl.exports.formats.tflite_layers import WRITERS, write_int8
from gossipfl.exports.formats.tflite_steps import write_steps

NAMES: Final = "names.json"
SPELLINGS: Final = {"BatchMatmul": "BatchMatMul", "Padv2": "PadV2"}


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
    content = encode_graphs(graph.siblings, INPUT, OUTPUTS[answer_of(model)])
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
