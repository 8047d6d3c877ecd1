"""Reads PyTorch modules of a running program.

Known layers in `torch.nn.Sequential` are read as they are. The functions of `onnx_operators.py` do
the work, because PyTorch's own export uses these operators. That export reads modules with a
`forward` of their own.
"""

import inspect
from collections.abc import Iterator
from typing import Any, Final

import numpy as np

from gossipfl.common.signatures import signature_of
from gossipfl.errors import ConfigError
from gossipfl.exports.imports.assembly import Assembly
from gossipfl.exports.imports.found import Found
from gossipfl.exports.imports.onnx_node import Node
from gossipfl.exports.imports.onnx_operators import OPERATORS
from gossipfl.exports.imports.onnx_reader import read_onnx
from gossipfl.exports.imports.torch_export import export_module
from gossipfl.exports.imports.values import Array, Value, shape_of
from gossipfl.learning.models.layers import Shape

SEQUENTIAL: Final = "Sequential.forward"
# Arguments without an effect on predictions, or only on padding, which pools do not have.
IDLE: Final = frozenset(
    ("affine", "count_include_pad", "elementwise_affine", "inplace", "momentum", "p")
)
# Modules with one operator, which takes no settings.
PLAIN: Final = {
    "ReLU": "Relu",
    "Tanh": "Tanh",
    "Sigmoid": "Sigmoid",
    "Identity": "Identity",
    "Dropout": "Dropout",
    "Dropout1d": "Dropout",
    "Dropout2d": "Dropout",
}
SOFTMAX: Final = ("Softmax", "LogSoftmax")
POOLS: Final = {"MaxPool": "MaxPool", "AvgPool": "AveragePool"}


def read_module(module: Any, shape: Shape | None = None) -> Found:
    """shape: of one example, as the module takes it. Default: the inputs of its first Linear.

    Raises ConfigError, which names a module that has no counterpart.
    """
    modules = list(_flat(module, type(module).__name__))
    has_own = any(not _forward(each).__module__.startswith("torch.") for _, each in modules)
    if shape is None:
        shape = _first_shape(modules)
    if has_own:
        return read_onnx(export_module(module, shape))
    assembly = Assembly(tuple(shape))
    node = Node(assembly, batch=1, opset=17)
    value: Value = assembly.start()
    for name, each in modules:
        try:
            settings = _Settings(each)
            value = _apply(node, settings, type(each).__name__, value)
            settings.check()
        except ConfigError as error:
            raise ConfigError(f"{name}: {error}") from None
        except (ValueError, IndexError) as error:
            raise ConfigError(f"{name}: it does not fit its inputs ({error})") from None
    return Found.of(assembly, value, node.softmax)


class _Settings:
    """A module that notes which of its arguments are read."""

    def __init__(self, module: Any) -> None:
        self._module = module
        self._read: set[str] = set()

    def __getattr__(self, name: str) -> Any:
        self._read.add(name)
        return getattr(self._module, name)

    def check(self) -> None:
        """Raises ConfigError if an argument has an effect and was not read."""
        kind = type(self._module)
        given = signature_of(kind).parameters
        for name in {*getattr(kind, "__constants__", ())} & given.keys() - self._read - IDLE:
            value = getattr(self._module, name)
            default = given[name].default
            for_each_side = value if isinstance(value, tuple) else (value,)
            if default is not inspect.Parameter.empty and set(for_each_side) != {default}:
                raise ConfigError(f"its argument {name}={value} has no counterpart")


def _flat(module: Any, name: str) -> Iterator[tuple[str, Any]]:
    """(name for messages, module) in the order in which they are applied."""
    if _forward(module).__qualname__ != SEQUENTIAL:
        yield name, module
        return
    for place, child in enumerate(module):
        yield from _flat(child, f"module {place}, {type(child).__name__}")


def _forward(module: Any) -> Any:
    """The function that applies the module, possibly of a base class."""
    return type(module).forward


def _first_shape(modules: list[tuple[str, Any]]) -> Shape:
    for _, module in modules:
        if type(module).__name__ == "Linear":
            return (module.in_features,)
        if type(module).__name__ not in PLAIN and type(module).__name__ != "BatchNorm1d":
            break
    raise ConfigError(
        "give the shape of one example as the module takes it, such as shape=(16, 3) for a window "
        "of 16 rows with 3 columns, or shape=(1, 28, 28) for an image"
    )


def _apply(node: Node, module: Any, kind: str, x: Value) -> Value:
    """kind: name of the module's class."""
    family = kind[:-2]
    dimensions = kind[-2:]
    if kind in PLAIN:
        return _call(node, PLAIN[kind], x)
    if kind in SOFTMAX:
        return _call(node, kind, x, axis=-1 if module.dim is None else module.dim)
    if kind == "Flatten" and module.start_dim == 1:
        return _call(node, "Flatten", x)
    if kind == "Linear":
        bias = np.zeros(module.out_features) if module.bias is None else _array(module.bias)
        return _call(node, "Gemm", x, _array(module.weight), bias, transB=1)
    if dimensions in ("1d", "2d"):
        count = int(dimensions[0])
        if family == "Conv":
            return _convolution(node, module, x, count)
        if family == "BatchNorm":
            return _batch_norm(node, module, x)
        if family in POOLS:
            return _pool(node, module, x, count, POOLS[family])
        if family == "AdaptiveAvgPool" and set(_sizes(module.output_size, count)) == {1}:
            return _call(node, "GlobalAveragePool", x)
    if kind in ("LayerNorm", "GroupNorm"):
        return _norm(node, module, x, kind)
    raise ConfigError("no layer here does this: train a model without it")


def _call(node: Node, operator: str, *inputs: Value, **attributes: Any) -> Value:
    node.begin(attributes)
    found: Value = OPERATORS[operator](node, *inputs)
    node.check_attributes()
    return found


def _convolution(node: Node, module: Any, x: Value, count: int) -> Value:
    if module.padding_mode != "zeros":
        raise ConfigError(f"padding with {module.padding_mode} has no counterpart: use zeros")
    settings: dict[str, Any] = {"auto_pad": "SAME_UPPER"}
    if module.padding != "same":
        pads = (0,) * count if module.padding == "valid" else module.padding
        settings = {"pads": [*pads, *pads]}
    return _call(
        node,
        "Conv",
        x,
        _array(module.weight),
        *([] if module.bias is None else [_array(module.bias)]),
        strides=list(module.stride),
        dilations=list(module.dilation),
        group=module.groups,
        **settings,
    )


def _pool(node: Node, module: Any, x: Value, count: int, operator: str) -> Value:
    sizes = _sizes(module.kernel_size, count)
    pads = _sizes(module.padding, count)
    return _call(
        node,
        operator,
        x,
        kernel_shape=sizes,
        strides=_sizes(module.stride, count) if module.stride else sizes,
        pads=[*pads, *pads],
        ceil_mode=int(module.ceil_mode),
    )


def _batch_norm(node: Node, module: Any, x: Value) -> Value:
    if module.running_mean is None:
        raise ConfigError("it has no running statistics: use track_running_stats=True")
    channels = module.num_features
    gain, bias = _gain_and_bias(module, (channels,))
    statistics = _array(module.running_mean), _array(module.running_var)
    return _call(node, "BatchNormalization", x, gain, bias, *statistics, epsilon=module.eps)


def _norm(node: Node, module: Any, x: Value, kind: str) -> Value:
    if kind == "GroupNorm":
        gain, bias = _gain_and_bias(module, (module.num_channels,))
        settings = {"num_groups": module.num_groups, "epsilon": module.eps}
        return _call(node, "GroupNormalization", x, gain, bias, **settings)
    shape = tuple(module.normalized_shape)
    axis = len(shape_of(x)) - len(shape)
    gain, bias = _gain_and_bias(module, shape)
    return _call(node, "LayerNormalization", x, gain, bias, axis=axis, epsilon=module.eps)


def _gain_and_bias(module: Any, shape: Shape) -> tuple[Array, Array]:
    gain = np.ones(shape) if module.weight is None else _array(module.weight)
    return gain, np.zeros(shape) if module.bias is None else _array(module.bias)


def _sizes(given: int | tuple[int, ...], count: int) -> list[int]:
    return [given] * count if isinstance(given, int) else list(given)


def _array(tensor: Any) -> Array:
    found: Array = tensor.detach().cpu().numpy().copy()
    return found
