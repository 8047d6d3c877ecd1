"""Each kind of layer as ONNX operators.

A function takes the graph, the layer and the name of its input [batch, *shape]. It returns the
name of its output. Images have their channels last here, and first in the operators of ONNX.
"""

import math
from collections.abc import Callable
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array
from gossipfl.data.transforms.steps import (
    rounding_steps,
)
from gossipfl.exports.formats.onnx_graph import Graph, integers
from gossipfl.exports.formats.onnx_steps import write_steps
from gossipfl.exports.formats.parts import LAYER_STEPS, Part
from gossipfl.kernels import layout
from gossipfl.kernels.reference.activations import logistic
from gossipfl.kernels.reference.normalisation import EPSILON
from gossipfl.learning.int8.inference import Int8Model
from gossipfl.learning.int8.stages import Pair, Stage

Writer = Callable[[Graph, Part, str], str]
AXES = 3  # of an image


def _steps(graph: Graph, part: Part, x: str) -> str:
    return write_steps(graph, LAYER_STEPS[part.bound.kind](part), x)


def _dense(graph: Graph, part: Part, x: str) -> str:
    weights, biases = part.tensors
    if len(part.bound.shape) == 1:
        return graph.add("Gemm", graph.add("Flatten", x), weights, biases, transB=1)
    return _linear(graph, x, weights, biases)


def _linear(graph: Graph, x: str, weights: Float32Array, biases: Float32Array) -> str:
    """Applied to each vector along the last axis."""
    return graph.add("Add", graph.add("MatMul", x, weights.T), biases)


def _channels_first(graph: Graph, x: str, axes: int) -> str:
    """axes: number of axes of one example."""
    return graph.add("Transpose", x, perm=[0, axes, *range(1, axes)])


def _channels_last(graph: Graph, x: str, axes: int) -> str:
    """The reverse of `_channels_first`."""
    return graph.add("Transpose", x, perm=[0, *range(2, axes + 1), 1])


def _moves(stage: Stage, axes: int = 2) -> dict[str, Any]:
    """The attributes of a convolution along the last axes of the stage's image."""
    before, after = zip(*stage.padding[-axes:], strict=True)
    return {"strides": stage.stride[-axes:], "pads": before + after}


def _convolution(graph: Graph, part: Part, x: str) -> str:
    (weights, biases) = part.tensors
    axes = len(part.before)
    x = _channels_first(graph, x, axes)
    filters = np.moveaxis(weights, -1, 1)
    found = graph.add("Conv", x, filters, biases, **_moves(part.stage, axes - 1))
    return _channels_last(graph, found, axes)


def _pool(operator: str) -> Writer:
    def write(graph: Graph, part: Part, x: str) -> str:
        if len(part.bound.shape) == 1:  # GlobalAverage
            return graph.add("ReduceMean", x, axes=[*range(1, len(part.before))], keepdims=0)
        # Windows are images of height 1 in the geometry.
        axes = len(part.before)
        kernel = part.bound.geometry[2:4][1 - axes :]
        x = _channels_first(graph, x, axes)
        x = graph.add(operator, x, kernel_shape=kernel, strides=kernel)
        return _channels_last(graph, x, axes)

    return write


def _layer_norm(graph: Graph, part: Part, x: str) -> str:
    return graph.add("LayerNormalization", x, *part.tensors, axis=1, epsilon=EPSILON)


def _group_norm(graph: Graph, part: Part, x: str) -> str:
    """InstanceNormalization, with each group as a channel."""
    channels, groups = part.bound.geometry
    apart = integers(0, math.prod(part.before[:-1]), groups, channels // groups)
    x = graph.add("Transpose", graph.add("Reshape", x, apart), perm=[0, 2, 1, 3])
    ones = np.ones(groups, np.float32)
    zeros = np.zeros(groups, np.float32)
    flat = graph.add("Reshape", x, integers(0, groups, -1))
    normal = graph.add("InstanceNormalization", flat, ones, zeros, epsilon=EPSILON)
    normal = graph.add("Reshape", normal, integers(0, groups, -1, channels // groups))
    normal = graph.add("Transpose", normal, perm=[0, 2, 1, 3])
    normal = graph.add("Reshape", normal, integers(0, *part.before))
    gain, bias = part.tensors
    return graph.add("Add", graph.add("Mul", normal, gain), bias)


def _gru(graph: Graph, part: Part, x: str) -> str:
    """ONNX has the gates in the order update, reset, new."""
    into_x, into_h, b, c = (
        np.concatenate([update, reset, new])[None]
        for reset, update, new in (np.split(tensor, 3) for tensor in part.tensors)
    )
    last = graph.add(
        "GRU",
        graph.add("Transpose", x, perm=[1, 0, 2]),
        *(into_x, into_h, np.concatenate([b, c], 1)),
        place=1,
        hidden_size=part.bound.shape[0],
        linear_before_reset=1,
    )
    return graph.add("Squeeze", last, integers(0))


def _fastgrnn(graph: Graph, part: Part, x: str) -> str:
    into_x, into_h, (for_gate, for_new), zeta, nu = part.tensors
    zeta = logistic(zeta)
    nu = logistic(nu)
    step = Graph(f"{graph.scope}/step")
    both = step.add("Add", "input", step.add("MatMul", "state", into_h.T))
    gate = step.add("Sigmoid", step.add("Add", both, for_gate))
    new = step.add("Tanh", step.add("Add", both, for_new))
    # zeta (1 - gate) + nu
    share = step.add("Sub", zeta + nu, step.add("Mul", gate, zeta))
    kept = step.add("Mul", gate, "state")
    state = step.add("Add", step.add("Mul", share, new), kept)
    units = part.bound.shape[0]
    body = step.finish(
        {"state": [None, units], "input": [None, units]},
        {state: [None, units]},
    )
    steps = graph.add("Transpose", graph.add("MatMul", x, into_x.T), perm=[1, 0, 2])
    batch = graph.add("Shape", x, start=0, end=1)
    start = graph.add("ConstantOfShape", graph.add("Concat", batch, integers(units), axis=0))
    return graph.add("Scan", start, steps, body=body, num_scan_inputs=1)


def _transformer(graph: Graph, part: Part, x: str) -> str:
    """The order of the tensors is that of `TransformerBlock.bind`."""
    into, out, wider, narrower, for_out, for_wider, for_narrower, *norms = part.tensors
    times, width = part.before
    heads = part.bound.geometry[layout.HEADS - layout.GEOMETRY]
    apart = integers(0, times, heads, width // heads)
    normal = graph.add("LayerNormalization", x, *norms[:2], axis=-1, epsilon=EPSILON)
    query, key, value = (
        graph.add("Reshape", graph.add("MatMul", normal, weights.T), apart)
        for weights in np.split(into, 3)
    )
    scores = graph.add(
        "MatMul",
        graph.add("Transpose", query, perm=[0, 2, 1, 3]),
        graph.add("Transpose", key, perm=[0, 2, 3, 1]),
    )
    scores = graph.add("Mul", scores, np.float32(math.sqrt(heads / width)))
    value = graph.add("Transpose", value, perm=[0, 2, 1, 3])
    mixed = graph.add("MatMul", graph.add("Softmax", scores, axis=-1), value)
    mixed = graph.add("Transpose", mixed, perm=[0, 2, 1, 3])
    mixed = graph.add("Reshape", mixed, integers(0, times, width))
    x = graph.add("Add", x, _linear(graph, mixed, out, for_out))
    normal = graph.add("LayerNormalization", x, *norms[2:], axis=-1, epsilon=EPSILON)
    hidden = graph.add("Relu", _linear(graph, normal, wider, for_wider))
    return graph.add("Add", x, _linear(graph, hidden, narrower, for_narrower))


WRITERS: Final[dict[int, Writer]] = {
    **dict.fromkeys(LAYER_STEPS, _steps),
    layout.DENSE: _dense,
    layout.LAYER_NORM: _layer_norm,
    layout.GROUP_NORM: _group_norm,
    layout.GRU: _gru,
    layout.FASTGRNN: _fastgrnn,
    layout.CONVOLUTION: _convolution,
    layout.MAX_POOL: _pool("MaxPool"),
    layout.AVERAGE_POOL: _pool("AveragePool"),
    layout.TRANSFORMER: _transformer,
}


def write_int8(graph: Graph, network: Int8Model, x: str) -> str:
    """[batch, outputs] from model inputs [batch, inputs]. `int8/inference.py` has the rules.

    The file stores weights as integers. Runtimes compute with whole numbers in floats, so that the
    results do not depend on how a runtime rounds integers.
    """
    stages = network.stages
    arrays = network.arrays
    x = write_steps(graph, rounding_steps(arrays["step"][0], stages.codes), x)
    for number, stage in enumerate(stages.stages):
        graph.scope = f"stage{number}"
        if stage.computes and stage.codes is None:
            return _last(graph, arrays, number, x)
        x = _channels_first(graph, graph.add("Reshape", x, integers(0, *stage.image)), AXES)
        if stage.codes is None:
            x = graph.add("MaxPool", x, kernel_shape=stage.kernel, strides=stage.stride)
        else:
            sums = _sums(graph, stage, arrays, number, x)
            x = _rounded(graph, sums, network.factors(number), stage.codes)
        x = _channels_last(graph, x, AXES)
    raise AssertionError("the last stage of a quantised model computes")


def _sums(graph: Graph, stage: Stage, arrays: dict[str, NDArray[Any]], number: int, x: str) -> str:
    """A convolution. An average is a convolution of each channel with ones."""
    channels = stage.result[2]
    if stage.kind == layout.AVERAGE_POOL:
        ones = np.ones((channels, 1, *stage.kernel), np.float32)
        return graph.add("Conv", x, ones, group=channels, **_moves(stage))
    weights = arrays[f"weights{number}"].reshape(channels, *stage.kernel, -1)
    filters = _floats(graph, np.moveaxis(weights, -1, 1))
    return graph.add(
        "Conv", x, filters, arrays[f"biases{number}"].astype(np.float32), **_moves(stage)
    )


def _rounded(graph: Graph, sums: str, factors: NDArray[np.float64], codes: Pair) -> str:
    """Halves upwards. In float64, which holds the products to far more digits than needed."""
    kinds = graph.onnx.TensorProto
    found = graph.add("Mul", graph.add("Cast", sums, to=kinds.DOUBLE), factors.reshape(-1, 1, 1))
    found = graph.add("Floor", graph.add("Add", found, np.float64(0.5)))
    lowest, highest = (np.float64(code) for code in codes)
    return graph.add("Cast", graph.add("Clip", found, lowest, highest), to=kinds.FLOAT)


def _last(graph: Graph, arrays: dict[str, NDArray[Any]], number: int, x: str) -> str:
    """The last layer is Dense. Its sums are not rounded."""
    weights = _floats(graph, arrays[f"weights{number}"])
    biases = arrays[f"biases{number}"].astype(np.float32)
    sums = graph.add("Gemm", graph.add("Flatten", x), weights, biases, transB=1)
    return graph.add("Mul", sums, arrays[f"steps{number}"])


def _floats(graph: Graph, codes: NDArray[np.int8]) -> str:
    return graph.add("DequantizeLinear", codes, np.float32(1))
