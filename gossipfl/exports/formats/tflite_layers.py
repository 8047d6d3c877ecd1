"""Each kind of layer as TFLite operators.

A function takes the graph, the layer and its input [1, *shape], and returns its output.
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
from gossipfl.exports.formats.parts import LAYER_STEPS, Part
from gossipfl.exports.formats.tflite_graph import Codes, Graph, Tensor
from gossipfl.exports.formats.tflite_steps import write_steps
from gossipfl.kernels import layout
from gossipfl.kernels.reference.activations import logistic
from gossipfl.kernels.reference.normalisation import EPSILON
from gossipfl.learning.int8.float_runtimes import float_factors
from gossipfl.learning.int8.inference import Int8Model
from gossipfl.learning.int8.stages import Pair, Stage

Writer = Callable[[Graph, Part, Tensor], Tensor]
SAME = 0
VALID = 1  # padding in TensorFlow's schema
SIGNED: Final = Codes()
UNSIGNED: Final = Codes(zero=-128)  # codes 0 to 255


def _steps(graph: Graph, part: Part, x: Tensor) -> Tensor:
    return write_steps(graph, LAYER_STEPS[part.bound.kind](part), x)


def _dense(graph: Graph, part: Part, x: Tensor) -> Tensor:
    weights, biases = part.tensors
    found = graph.linear(graph.reshape(x, *part.stage.image[1:]), weights, biases)
    return graph.reshape(found, 1, *part.bound.shape)


def _slide(
    graph: Graph, name: str, stage: Stage, x: Tensor, *learned: Tensor | Float32Array, **more: Any
) -> Tensor:
    """Add a convolution or a pooling. Windows are images of height 1."""
    if not learned:
        more |= {"FilterHeight": stage.kernel[0], "FilterWidth": stage.kernel[1]}
    more |= {"StrideH": stage.stride[0], "StrideW": stage.stride[1]}
    image = graph.reshape(x, 1, *stage.image)
    padding = SAME if np.any(stage.padding) else VALID
    return graph.add(name, image, *learned, shape=(1, *stage.result), Padding=padding, **more)


def _convolution(graph: Graph, part: Part, x: Tensor) -> Tensor:
    weights, biases = part.tensors
    filters = weights.reshape(len(weights), *part.stage.kernel, -1)
    found = _slide(graph, "CONV_2D", part.stage, x, filters, biases)
    return graph.reshape(found, 1, *part.bound.shape)


def _pool(name: str) -> Writer:
    def write(graph: Graph, part: Part, x: Tensor) -> Tensor:
        return graph.reshape(_slide(graph, name, part.stage, x), 1, *part.bound.shape)

    return write


def _normal(graph: Graph, x: Tensor, *axes: int) -> Tensor:
    """Mean 0 and variance 1 along the axes."""
    centred = graph.each("SUB", x, graph.reduce("MEAN", x, *axes))
    variance = graph.reduce("MEAN", graph.each("MUL", centred, centred), *axes)
    factor = graph.each("RSQRT", graph.each("ADD", variance, np.float32(EPSILON)))
    return graph.each("MUL", centred, factor)


def _scaled(graph: Graph, x: Tensor, gain: Float32Array, bias: Float32Array) -> Tensor:
    return graph.each("ADD", graph.each("MUL", x, gain), bias)


def _layer_norm(graph: Graph, part: Part, x: Tensor) -> Tensor:
    flat = _normal(graph, graph.reshape(x, 1, math.prod(part.before)), 1)
    gain, bias = part.tensors
    return graph.reshape(_scaled(graph, flat, gain.ravel(), bias.ravel()), 1, *part.before)


def _group_norm(graph: Graph, part: Part, x: Tensor) -> Tensor:
    channels, groups = part.bound.geometry
    apart = graph.reshape(x, 1, math.prod(part.before[:-1]), groups, channels // groups)
    gain, bias = part.tensors
    return _scaled(graph, graph.reshape(_normal(graph, apart, 1, 3), 1, *part.before), gain, bias)


def _gru(graph: Graph, part: Part, x: Tensor) -> Tensor:
    into_x, into_h, b, c = part.tensors
    units = part.bound.shape[0]

    def step(body: Graph, row: Tensor, state: Tensor) -> Tensor:
        own, given = (
            [body.linear(x, *each) for each in zip(np.split(w, 3), np.split(bias, 3), strict=True)]
            for x, w, bias in ((state, into_h, c), (row, into_x, b))
        )
        reset, update = (
            body.each("LOGISTIC", body.each("ADD", given[gate], own[gate])) for gate in (0, 1)
        )
        new = body.each("TANH", body.each("ADD", given[2], body.each("MUL", reset, own[2])))
        kept = body.each("MUL", update, body.each("SUB", state, new))
        return body.each("ADD", new, kept)

    return graph.loop(graph.reshape(x, *part.before), units, step)


def _fastgrnn(graph: Graph, part: Part, x: Tensor) -> Tensor:
    into_x, into_h, (for_gate, for_new), zeta, nu = part.tensors
    zeta, nu = logistic(zeta), logistic(nu)

    def step(body: Graph, row: Tensor, state: Tensor) -> Tensor:
        both = body.each("ADD", body.linear(row, into_x), body.linear(state, into_h))
        gate = body.each("LOGISTIC", body.each("ADD", both, for_gate))
        new = body.each("TANH", body.each("ADD", both, for_new))
        # zeta (1 - gate) + nu
        share = body.each("SUB", zeta + nu, body.each("MUL", gate, zeta))
        kept = body.each("MUL", gate, state)
        return body.each("ADD", body.each("MUL", share, new), kept)

    return graph.loop(graph.reshape(x, *part.before), part.bound.shape[0], step)


def _transformer(graph: Graph, part: Part, x: Tensor) -> Tensor:
    """The order of the tensors is that of `TransformerBlock.bind`."""
    into, out, wider, narrower, for_out, for_wider, for_narrower, *norms = part.tensors
    times, width = part.before
    heads = part.bound.geometry[layout.HEADS - layout.GEOMETRY]
    x = graph.reshape(x, times, width)
    normal = _scaled(graph, _normal(graph, x, 1), norms[0], norms[1])
    query, key, value = (
        graph.transpose(
            graph.reshape(graph.linear(normal, weights), times, heads, width // heads), 1, 0, 2
        )
        for weights in np.split(into, 3)
    )
    scores = graph.add("BATCH_MATMUL", query, key, shape=(heads, times, times), AdjY=True)
    scores = graph.each("MUL", scores, np.float32(math.sqrt(heads / width)))
    scores = graph.each("SOFTMAX", scores)
    mixed = graph.add("BATCH_MATMUL", scores, value, shape=value.shape)
    mixed = graph.reshape(graph.transpose(mixed, 1, 0, 2), times, width)
    x = graph.each("ADD", x, graph.linear(mixed, out, for_out))
    normal = _scaled(graph, _normal(graph, x, 1), norms[2], norms[3])
    hidden = graph.each("RELU", graph.linear(normal, wider, for_wider))
    x = graph.each("ADD", x, graph.linear(hidden, narrower, for_narrower))
    return graph.reshape(x, 1, times, width)


WRITERS: Final[dict[int, Writer]] = {
    **dict.fromkeys(LAYER_STEPS, _steps),
    layout.DENSE: _dense,
    layout.LAYER_NORM: _layer_norm,
    layout.GROUP_NORM: _group_norm,
    layout.GRU: _gru,
    layout.FASTGRNN: _fastgrnn,
    layout.CONVOLUTION: _convolution,
    layout.MAX_POOL: _pool("MAX_POOL_2D"),
    layout.AVERAGE_POOL: _pool("AVERAGE_POOL_2D"),
    layout.TRANSFORMER: _transformer,
}


def write_int8(graph: Graph, network: Int8Model, x: Tensor) -> Tensor:
    """[1, outputs] as floats, from model inputs [1, inputs]. `int8/inference.py` has the rules.

    TFLite multiplies each sum by the scales of input and weights. Here the scale of all codes is 1,
    and that of weights is the factor between the codes of input and result.
    """
    stages = network.stages
    arrays = network.arrays
    # Rounded as floats, because QUANTIZE rounds halves in another way.
    x = write_steps(graph, rounding_steps(arrays["step"][0], stages.codes), x)
    x = graph.add("QUANTIZE", x, shape=x.shape, kind="INT8", codes=_kind(stages.codes))
    for number, stage in enumerate(stages.stages):
        if not stage.computes:
            x = _slide(graph, "MAX_POOL_2D", stage, x, kind="INT8", codes=x.codes)
        elif stage.codes is not None:
            x = _summed(graph, network, number, stage.codes, x)
    return _last(graph, arrays, len(stages.stages) - 1, x)


def _summed(graph: Graph, network: Int8Model, number: int, codes: Pair, x: Tensor) -> Tensor:
    """A convolution or an average. An average is a convolution of each channel with ones."""
    stage = network.stages.stages[number]
    arrays = network.arrays
    channels = stage.result[2]
    factors = np.maximum(float_factors(network.factors(number), codes), np.finfo(np.float32).tiny)
    scales = tuple(np.broadcast_to(factors, channels).tolist())
    if stage.kind == layout.CONVOLUTION:
        name = "CONV_2D"
        options = {}
        weights = arrays[f"weights{number}"].reshape(channels, *stage.kernel, -1)
        biases = arrays[f"biases{number}"]
        axis = 0
    else:
        name = "DEPTHWISE_CONV_2D"
        options = {"DepthMultiplier": 1}
        weights = np.ones((1, *stage.kernel, channels), np.int8)
        biases = np.zeros(channels, np.int32)
        axis = 3
    learned = (
        graph.constant(weights, Codes(scales, axis=axis)),
        graph.constant(biases, Codes(scales)),
    )
    found = _slide(graph, name, stage, x, *learned, kind="INT8", codes=_kind(codes), **options)
    if codes[0] == 0:
        return found
    lowest = graph.constant(np.array(codes[0], np.int8), SIGNED)  # TFLite has -128 too
    return graph.add("MAXIMUM", found, lowest, shape=found.shape, kind="INT8", codes=SIGNED)


def _last(graph: Graph, arrays: dict[str, NDArray[Any]], number: int, x: Tensor) -> Tensor:
    """The last layer is Dense. Its sums are not rounded, so they are whole numbers in floats."""
    weights = graph.constant(arrays[f"weights{number}"], SIGNED)
    biases = arrays[f"biases{number}"].astype(np.float32)
    floats, factors = (graph.add("DEQUANTIZE", codes, shape=codes.shape) for codes in (x, weights))
    sums = graph.linear(graph.reshape(floats, 1, weights.shape[1]), factors, biases)
    return graph.each("MUL", sums, arrays[f"steps{number}"])


def _kind(codes: Pair) -> Codes:
    return UNSIGNED if codes[0] == 0 else SIGNED
