"""ONNX operators as layers.

A function takes the node with its attributes, then its inputs. It returns the output, or several.
Images of ONNX have their channels first, those of `Assembly` last.
"""

from collections.abc import Sequence
from typing import Any, Final

import numpy as np
from attrs import frozen

from gossipfl.errors import ConfigError
from gossipfl.exports.imports.assembly import Flow
from gossipfl.exports.imports.onnx_node import Node
from gossipfl.exports.imports.padding import same_pads
from gossipfl.exports.imports.values import (
    Array,
    Operator,
    Value,
    activation,
    constant,
    flow_of,
    learned,
    shape_of,
)
from gossipfl.kernels.reference.normalisation import EPSILON
from gossipfl.learning.models.layers import ReLU, Sigmoid, Tanh

# Numbers of the types float and double, and of the narrower float16 and bfloat16.
FLOATS: Final = (1, 11, 10, 16)


@frozen(eq=False)
class Complement:
    """1 - p, the probability of the first of two classes."""

    of: Flow


def _combine(name: str) -> Operator:
    def run(node: Node, one: Value, other: Value) -> Value | Complement:
        is_one = isinstance(one, np.ndarray) and bool((one == 1).all())
        if name == "Sub" and is_one and isinstance(other, Flow) and _is_probability(node, other):
            return Complement(other)
        return node.combine(name, one, other)

    return run


def _is_probability(node: Node, flow: Flow) -> bool:
    """Whether it is the probability of the second of two classes."""
    return flow.places.size == 1 and node.assembly.layers[-1:] == [Sigmoid()]


def _softmax(node: Node, x: Value) -> Value:
    flow = flow_of(x)
    is_new = node.opset >= 13
    axis = node.get("axis", -1 if is_new else 1)
    shape = flow.places.shape
    # Older files have one softmax over all axes from this one on. The first axis is the batch.
    chosen = shape[axis] if is_new else int(np.prod(shape[axis:]))
    if chosen != flow.places.size or (len(shape) > 1 and axis % len(shape) == 0):
        raise ConfigError("only a softmax over all outputs of an example has a counterpart")
    node.softmax = flow
    return flow


def _dropout(
    node: Node, x: Value, ratio: Value | None = None, is_training: Value | None = None
) -> Value:
    if is_training is not None and constant(is_training, "settings").any():
        raise ConfigError("it is set to training: export the model for predictions")
    return x


def _cast(node: Node, x: Value | Complement) -> Value | Complement:
    kind = node.get("to")
    if isinstance(x, np.ndarray):
        name = {1: "f4", 6: "i4", 7: "i8", 9: "?", 10: "f2", 11: "f8"}.get(kind)
        if name is None:
            raise ConfigError("its type of numbers is not supported")
        return x.astype(name)
    if kind not in FLOATS:
        raise ConfigError("rounding to integers has no counterpart: train the model without it")
    return x


def _normalizer(node: Node, x: Value) -> Value:
    """Only probabilities, whose sum is 1, stay as they are."""
    if node.get("norm", "MAX") != "L1" or x is not node.softmax:
        raise ConfigError(
            "dividing each example by its length has no counterpart: train the model without it, "
            "for example with a StandardScaler"
        )
    return x


def _gemm(node: Node, x: Value, weights: Value, bias: Value | None = None) -> Flow:
    matrix = learned(weights) * float(node.get("alpha", 1.0))
    matrix = matrix.T if node.get("transB", 0) else matrix
    if node.get("transA", 0):
        raise ConfigError("its input is transposed, with the batch last")
    added = learned(bias, matrix.shape[1])
    added = np.broadcast_to(added, (1, matrix.shape[1]))[0] * float(node.get("beta", 1.0))
    return node.assembly.dense(flow_of(x), matrix, added)


def _matmul(node: Node, x: Value, weights: Value) -> Flow:
    matrix = learned(weights)
    if matrix.ndim != 2:
        raise ConfigError(f"its weights have the shape {matrix.shape}, not that of a matrix")
    return node.assembly.dense(flow_of(x), matrix, np.zeros(matrix.shape[1]))


def _last(flow: Flow) -> Flow:
    return flow.moved(np.moveaxis(flow.places, 1, -1))


def _first(flow: Flow) -> Flow:
    return flow.moved(np.moveaxis(flow.places, -1, 1))


def _convolution(node: Node, x: Value, weights: Value, bias: Value | None = None) -> Flow:
    filters = np.moveaxis(learned(weights), 1, -1)
    if node.get("group", 1) != 1 or set(node.get("dilations", [1])) != {1}:
        raise ConfigError("groups and dilations have no counterpart")
    added = learned(bias, len(filters))
    kernel = filters.shape[1:-1]
    strides = node.get("strides", [1] * len(kernel))
    pads = _pads(node, shape_of(x)[2:], kernel, strides)
    return _first(node.assembly.convolution(_last(flow_of(x)), filters, added, strides, pads))


def _pads(node: Node, shape: Sequence[int], kernel: Sequence[int], strides: Any) -> list[int]:
    automatic = node.get("auto_pad", "NOTSET")
    if automatic not in ("SAME_UPPER", "SAME_LOWER"):
        return list(node.get("pads", [0] * 2 * len(kernel)))
    pads = same_pads(shape, kernel, strides)
    axes = len(kernel)
    return pads if automatic == "SAME_UPPER" else pads[axes:] + pads[:axes]


def _pool(name: str) -> Operator:
    def run(node: Node, x: Value) -> Flow:
        sizes = node.get("kernel_shape")
        strides = node.get("strides", [1] * len(sizes))
        if node.get("ceil_mode", 0) or set(node.get("dilations", [1])) != {1}:
            raise ConfigError("ceil_mode and dilations have no counterpart")
        padded = any(_pads(node, shape_of(x)[2:], sizes, strides))
        flow = _last(flow_of(x))
        return _first(node.assembly.pool(flow, name, sizes, strides, padded))

    return run


def _global_average(node: Node, x: Value) -> Flow:
    flow = flow_of(x)
    found = node.assembly.global_average(_last(flow))
    return found.moved(found.places.reshape(1, -1, *[1] * (flow.places.ndim - 2)))


def _mean(node: Node, x: Value, axes: Value | None = None) -> Flow:
    flow = flow_of(x)
    given = node.axes(axes)
    rank = flow.places.ndim
    reduced = sorted(axis % rank for axis in given) if given else []
    left = [axis for axis in range(1, rank) if axis not in reduced]
    if 0 in reduced or len(left) != 1 or not reduced:
        raise ConfigError("only means over all positions of each channel have a counterpart")
    found = node.assembly.global_average(flow.moved(np.moveaxis(flow.places, left[0], -1)))
    if not node.get("keepdims", 1):
        return found
    return found.moved(found.places.reshape([-1 if axis == left[0] else 1 for axis in range(rank)]))


def _batch_norm(
    node: Node, x: Value, gain: Value, bias: Value, mean: Value, variance: Value
) -> Flow:
    flow = flow_of(x)
    shape = (-1, *[1] * (flow.places.ndim - 2))
    factor = learned(gain) / np.sqrt(learned(variance) + float(node.get("epsilon", 1e-5)))
    shift = learned(bias) - learned(mean) * factor
    return node.assembly.affine(flow, factor.reshape(shape), shift.reshape(shape))


def _check_epsilon(node: Node) -> None:
    if abs(float(node.get("epsilon", EPSILON)) - EPSILON) > 0.1 * EPSILON:
        raise ConfigError(f"its epsilon is not {EPSILON:g}: train it with that")


def _layer_norm(node: Node, x: Value, gain: Value, bias: Value | None = None) -> Flow:
    flow = flow_of(x)
    _check_epsilon(node)
    axis = node.get("axis", -1) % flow.places.ndim
    if axis == 0 or int(np.prod(flow.places.shape[axis:])) != flow.places.size:
        raise ConfigError("only the normalisation of a whole example has a counterpart")
    added = learned(bias, ())
    return node.assembly.layer_norm(flow, learned(gain), added)


def _group_norm(node: Node, x: Value, gain: Value, bias: Value) -> Flow:
    _check_epsilon(node)
    flow = _last(flow_of(x))
    groups = int(node.get("num_groups"))
    found = node.assembly.group_norm(flow, groups)
    channels = found.places.shape[-1]
    factor, shift = (
        np.repeat(each, channels // len(each)) for each in (learned(gain), learned(bias))
    )
    return _first(node.assembly.affine(found, factor, shift))


def _gru(
    node: Node,
    x: Value,
    into_x: Value,
    into_h: Value,
    bias: Value | None = None,
    lengths: Value | None = None,
    state: Value | None = None,
) -> tuple[Flow, Flow]:
    """ONNX has the gates in the order update, reset, new."""
    activations = [str(each).lower() for each in node.get("activations", ("Sigmoid", "Tanh"))]
    if activations != ["sigmoid", "tanh"]:
        raise ConfigError(f"its activations {activations} have no counterpart: use the usual ones")
    if lengths is not None and (constant(lengths, "lengths") != shape_of(x)[0]).any():
        raise ConfigError("windows of different lengths have no counterpart")
    weights = learned(into_x)
    recurrent = learned(into_h)
    if len(weights) != 1 or node.get("direction", "forward") != "forward":
        raise ConfigError("only one direction is supported")
    if not node.get("linear_before_reset", 0):
        raise ConfigError("it resets the state before the product: in Keras, use reset_after=True")
    if state is not None and learned(state).any():
        raise ConfigError("it begins with a state other than 0")
    units = recurrent.shape[-1]
    both = np.zeros(6 * units) if bias is None else learned(bias)[0]
    tensors = []
    for tensor in (weights[0], recurrent[0], both[: 3 * units], both[3 * units :]):
        update, reset, new = np.split(tensor, 3)
        tensors.append(np.concatenate([reset, update, new]))
    flow = flow_of(x)
    times = flow.places.shape[0]
    found = node.assembly.gru(flow.moved(flow.places.transpose(1, 0, 2)), tensors)
    steps = np.full((times, 1, 1, units), -1)
    steps[-1, 0, 0] = found.places[0]
    return found.moved(steps), found.moved(found.places[None])


def _reshape(node: Node, x: Value, shape: Value) -> Value:
    wanted = constant(shape, "shapes").tolist()
    if 0 not in wanted:
        node.get("allowzero")
    return node.reshape(x, wanted, node.batch)


def _flatten(node: Node, x: Value) -> Value:
    axis = node.get("axis", 1)
    shape = shape_of(x)
    if isinstance(x, Flow) and axis in (0, -len(shape)):
        raise ConfigError("it makes one example of a whole batch")
    return node.reshape(x, [int(np.prod(shape[:axis])), -1])


def _transpose(node: Node, x: Value) -> Value:
    order = node.get("perm")
    return node.reorder(x, lambda array: array.transpose(order))


def _squeeze(node: Node, x: Value, axes: Value | None = None) -> Value:
    given = node.axes(axes)
    chosen = None if given is None else tuple(given)
    return node.reorder(x, lambda array: array.squeeze(chosen))


def _unsqueeze(node: Node, x: Value, axes: Value | None = None) -> Value:
    given = tuple(node.axes(axes) or ())
    return node.reorder(x, lambda array: np.expand_dims(array, given))


def _gather(node: Node, x: Value, places: Value) -> Value:
    chosen = constant(places, "places").astype(np.int64)
    axis = node.get("axis", 0)
    node.allow(*chosen.shape, *np.delete(shape_of(x), axis))
    return node.reorder(x, lambda array: array.take(chosen, axis))


def _slice(node: Node, x: Value, *given: Value | None) -> Value:
    read = [None if each is None else constant(each, "places").tolist() for each in given]
    read = read or [node.get(name) for name in ("starts", "ends", "axes")]
    starts, ends, axes, steps = read + [None] * (4 - len(read))
    chosen = [slice(None)] * len(shape_of(x))
    for place, (start, end) in enumerate(zip(starts or [], ends or [], strict=True)):
        axis = axes[place] if axes else place
        step = steps[place] if steps else 1
        # A very small end means "to the start" for negative steps.
        chosen[axis] = slice(start, None if step < 0 and end < -shape_of(x)[axis] else end, step)
    return node.reorder(x, lambda array: array[tuple(chosen)])


def _concat(node: Node, *parts: Value | Complement) -> Value:
    first, last = parts[0], parts[-1]
    if len(parts) == 2 and isinstance(first, Complement) and first.of is last:
        node.get("axis")
        return first.of  # 1 - p and p: the probabilities of two classes
    others = [part for part in parts if not isinstance(part, Complement)]
    if len(others) < len(parts):
        raise ConfigError("only the probabilities of two classes, in their order, are supported")
    arrays = [constant(part, "parts of a list") for part in others]
    node.allow(sum(array.size for array in arrays))
    return np.concatenate(arrays, node.get("axis", 0))


def _filled(node: Node, shape: Value) -> Array:
    sizes = constant(shape, "shapes").tolist()
    node.allow(*sizes)
    return np.full(sizes, node.get("value", np.zeros(1, np.float32))[0])


def _expand(node: Node, x: Value, shape: Value) -> Value:
    wanted = np.broadcast_shapes(shape_of(x), tuple(constant(shape, "shapes").tolist()))
    node.allow(*wanted)
    return node.reorder(x, lambda array: np.broadcast_to(array, wanted))


def _constant(node: Node) -> Array:
    (name,) = node.attributes
    return np.asarray(node.get(name))


def _shape(node: Node, x: Value) -> Array:
    start = node.get("start", 0)
    end = node.get("end")
    return np.array(shape_of(x)[start:end], np.int64)


def _clip(node: Node, x: Value, lowest: Value | None = None, highest: Value | None = None) -> Any:
    raise ConfigError("limits such as those of ReLU6 have no counterpart: use ReLU")


def _scaler(node: Node, x: Value) -> Flow:
    """The standardisation of scikit-learn."""
    offset, scale = (np.array(node.get(name), np.float64) for name in ("offset", "scale"))
    return node.assembly.affine(flow_of(x), scale, -offset * scale)


def _linear_classifier(node: Node, x: Value) -> tuple[None, Flow]:
    """Logistic regression of scikit-learn."""
    flow = flow_of(x)
    bias = np.array(node.get("intercepts"), np.float64)
    weights = np.array(node.get("coefficients"), np.float64).reshape(len(bias), -1).T
    transform = node.get("post_transform", "NONE")
    is_pair = len(bias) == 2 and not weights.sum(1).any() and not bias.sum()
    if transform == "LOGISTIC" and is_pair:
        weights = weights / 2
        bias = bias / 2  # softmax of -z/2 and z/2 is the sigmoid of z
    elif transform != "SOFTMAX":
        raise ConfigError("one classifier for each class has no counterpart: use a multinomial one")
    labels = node.get("classlabels_strings") or node.get("classlabels_ints") or ()
    node.classes = tuple(
        each.decode(errors="replace") if isinstance(each, bytes) else str(each) for each in labels
    )
    node.softmax = node.assembly.dense(flow, weights, bias)
    return None, node.softmax


def _linear_regressor(node: Node, x: Value) -> Flow:
    targets = node.get("targets", 1)
    bias = np.atleast_1d(np.array(node.get("intercepts", np.zeros(targets)), np.float64))
    if len(bias) != targets:
        raise ConfigError(f"it has {len(bias)} intercepts for {targets} results")
    weights = np.array(node.get("coefficients"), np.float64).reshape(len(bias), -1).T
    return node.assembly.dense(flow_of(x), weights, bias)


OPERATORS: Final[dict[str, Operator]] = {
    **{name: _combine(name) for name in ("Add", "Sub", "Mul", "Div")},
    "Identity": lambda node, x: x,
    "Dropout": _dropout,
    "Cast": _cast,
    "Normalizer": _normalizer,
    **dict.fromkeys(("Softmax", "LogSoftmax"), _softmax),
    "Relu": activation(ReLU()),
    "Tanh": activation(Tanh()),
    "Sigmoid": activation(Sigmoid()),
    "Gemm": _gemm,
    "MatMul": _matmul,
    "Conv": _convolution,
    "MaxPool": _pool("Max"),
    "AveragePool": _pool("Average"),
    "GlobalAveragePool": _global_average,
    "ReduceMean": _mean,
    "BatchNormalization": _batch_norm,
    "LayerNormalization": _layer_norm,
    "GroupNormalization": _group_norm,
    "GRU": _gru,
    "Reshape": _reshape,
    "Flatten": _flatten,
    "Transpose": _transpose,
    "Squeeze": _squeeze,
    "Unsqueeze": _unsqueeze,
    "Gather": _gather,
    "Slice": _slice,
    "Concat": _concat,
    "ConstantOfShape": _filled,
    "Expand": _expand,
    "Constant": _constant,
    "Shape": _shape,
    "Clip": _clip,
    "Scaler": _scaler,
    "LinearClassifier": _linear_classifier,
    "LinearRegressor": _linear_regressor,
}
