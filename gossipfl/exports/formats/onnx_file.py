"""Writes trained models as ONNX files, and compares them with ONNX Runtime."""

import json
from typing import Any, Final

import numpy as np

from gossipfl.answers.trained import IntegerModel, TrainedModel, UsableModel
from gossipfl.common.arrays import Float32Array
from gossipfl.common.onnx_runtime import import_runtime
from gossipfl.exports.formats.onnx_graph import Graph, integers
from gossipfl.exports.formats.onnx_layers import WRITERS, write_int8
from gossipfl.exports.formats.onnx_steps import write_steps
from gossipfl.exports.formats.parts import (
    DESCRIPTION,
    INPUT,
    OUTPUTS,
    answer_of,
    answer_steps,
    description,
    legend,
    line_steps,
    offsets_of,
    parts_of,
    reading_steps,
    scaling_steps,
)
from gossipfl.exports.formats.signal_operators import onnx_features

# The oldest operators with LayerNormalization, so that older runtimes can read the files.
OPERATORS: Final = 17
FILE_VERSION: Final = 8
PRODUCER: Final = "gossipfl"


def onnx_file(model: UsableModel, rounded: bool = True) -> bytes:
    """The content of an ONNX file that takes raw readings.

    rounded: see `parts_of`.
    Raises ConfigError if the package onnx is not installed.
    """
    manifest = model.manifest
    graph = Graph("inputs")
    x = write_steps(graph, reading_steps(model, offsets_of(model)), INPUT)
    if extractor := manifest.schema.extractor:
        x = onnx_features(graph, extractor.plan, x)
    added = write_steps(graph, line_steps(model), x)
    x = write_steps(graph, scaling_steps(model), x)
    if isinstance(model, IntegerModel):
        x = write_int8(graph, model.network, x)
    else:
        x = graph.add("Reshape", x, integers(0, *manifest.model().shape))
        for part in parts_of(model, rounded=rounded):
            graph.scope = part.name
            x = WRITERS[part.bound.kind](graph, part, x)
    graph.scope = "outputs"
    if model.lines is not None:
        x = graph.add("Add", x, added)
    name = OUTPUTS[answer_of(model)]
    graph.add("Identity", write_steps(graph, answer_steps(model), x), result=name)
    proto = graph.finish(
        {INPUT: ["n", *manifest.schema.shape]}, {name: ["n", manifest.schema.outputs]}
    )
    helper = graph.onnx.helper
    file = helper.make_model(
        proto,
        producer_name=PRODUCER,
        ir_version=FILE_VERSION,
        opset_imports=[helper.make_opsetid("", OPERATORS)],
    )
    texts = {key: json.dumps(names) for key, names in legend(model).items()}
    if isinstance(model, TrainedModel):
        texts[DESCRIPTION] = description(model)
    helper.set_model_props(file, texts)
    content: bytes = file.SerializeToString()
    return content


def run_onnx(content: bytes, features: Float32Array) -> Float32Array | None:
    """The outputs for f32[n, inputs], or None if ONNX Runtime is not installed."""
    try:
        runtime = import_runtime()
    except ImportError:
        return None
    session = runtime.InferenceSession(content, providers=["CPUExecutionProvider"])
    given = session.get_inputs()[0]
    return run_batches(session, given.name, given.shape, features)


def run_batches(session: Any, name: str, sizes: list[Any], features: Float32Array) -> Float32Array:
    """name, sizes: of the input, whose first size is no number or 0 unless the file fixes it."""
    batch, *shape = sizes
    step = batch if isinstance(batch, int) and batch else len(features)
    found: list[Float32Array] = []
    filled = np.pad(features, ((0, -len(features) % step), (0, 0)))
    for start in range(0, len(filled), step):
        rows = filled[start : start + step].reshape(-1, *shape)
        outputs = session.run(None, {name: rows})
        arrays = [each for each in outputs if np.asarray(each).dtype.kind == "f"]
        # Files of scikit-learn return a dict for each row.
        found.append(arrays[0] if arrays else np.array([[*row.values()] for row in outputs[-1]]))
    return np.concatenate(found)[: len(features)].astype(np.float32)
