"""Writes the operators of `signal_graph.py` in ONNX and in TFLite."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array
from gossipfl.exports.formats import onnx_graph, tflite_graph
from gossipfl.exports.formats.onnx_graph import integers
from gossipfl.exports.formats.signal_graph import NAMES, ExtractorWriter
from gossipfl.exports.formats.tflite_graph import Tensor
from gossipfl.kernels.signal_plan import SignalPlan


def onnx_features(graph: onnx_graph.Graph, plan: SignalPlan, x: str) -> str:
    """The name of the features [batch, inputs], from that of the readings."""
    operators = _Onnx(graph)
    readings = operators.reshape(_Value(x, ()), plan.rows, plan.channels)
    return ExtractorWriter(operators, plan).write(readings).name


def tflite_features(graph: tflite_graph.Graph, plan: SignalPlan, x: Tensor) -> Tensor:
    """The features [inputs] of one window."""
    return ExtractorWriter(_Tflite(graph), plan).write(graph.reshape(x, plan.rows, plan.channels))


class _Value(NamedTuple):
    """shape: without the batch, which is the first axis unless the value is constant."""

    name: str
    shape: tuple[int, ...]


class _Onnx:
    def __init__(self, graph: onnx_graph.Graph) -> None:
        self._add = graph.add

    def each(self, name: str, *inputs: _Value | Float32Array) -> _Value:
        given = (x.name if isinstance(x, _Value) else x for x in inputs)
        return _Value(self._add(name, *given), np.broadcast_shapes(*(x.shape for x in inputs)))

    def reduce(self, name: str, x: _Value, axis: int) -> _Value:
        shape = (*x.shape[:axis], 1, *x.shape[axis + 1 :])
        return _Value(self._add(name, x.name, axes=[axis + 1]), shape)

    def take(self, x: _Value, places: NDArray[np.int32]) -> _Value:
        return _Value(self._add("Gather", x.name, places, axis=1), (len(places), *x.shape[1:]))

    def cut(self, x: _Value, start: int, stop: int) -> _Value:
        found = self._add("Slice", x.name, integers(start), integers(stop), integers(-1))
        return _Value(found, (*x.shape[:-1], stop - start))

    def product(self, x: _Value, matrix: _Value | Float32Array) -> _Value:
        right = self._add("Transpose", matrix.name) if isinstance(matrix, _Value) else matrix.T
        return _Value(self._add("MatMul", x.name, right), (x.shape[0], matrix.shape[0]))

    def reshape(self, x: _Value, *shape: int) -> _Value:
        if x.shape == shape:
            return x
        return _Value(self._add("Reshape", x.name, integers(0, *shape)), shape)

    def transpose(self, x: _Value, *order: int) -> _Value:
        found = self._add("Transpose", x.name, perm=[0, *(axis + 1 for axis in order)])
        return _Value(found, tuple(x.shape[axis] for axis in order))

    def join(self, parts: Sequence[_Value]) -> _Value:
        shape = (*parts[0].shape[:-1], sum(x.shape[-1] for x in parts))
        return _Value(self._add("Concat", *(x.name for x in parts), axis=-1), shape)


class _Tflite:
    def __init__(self, graph: tflite_graph.Graph) -> None:
        self._graph = graph

    def each(self, name: str, *inputs: Tensor | Float32Array) -> Tensor:
        return self._graph.each(NAMES[name], *inputs)

    def reduce(self, name: str, x: Tensor, axis: int) -> Tensor:
        return self._graph.reduce(NAMES[name], x, axis)

    def take(self, x: Tensor, places: NDArray[np.int32]) -> Tensor:
        return self._graph.add("GATHER", x, places, shape=(len(places), *x.shape[1:]), Axis=0)

    def cut(self, x: Tensor, start: int, stop: int) -> Tensor:
        first = [0] * (len(x.shape) - 1) + [start]
        shape = (*x.shape[:-1], stop - start)
        return self._graph.add("SLICE", x, *np.array([first, shape], np.int32), shape=shape)

    def product(self, x: Tensor, matrix: Tensor | Float32Array) -> Tensor:
        return self._graph.linear(x, matrix)

    def reshape(self, x: Tensor, *shape: int) -> Tensor:
        return self._graph.reshape(x, *shape)

    def transpose(self, x: Tensor, *order: int) -> Tensor:
        return self._graph.transpose(x, *order)

    def join(self, parts: Sequence[Tensor]) -> Tensor:
        if len(parts) > 8:  # TFLite Micro joins ten at most
            return self.join([self.join(parts[:8]), *parts[8:]])
        shape = (*parts[0].shape[:-1], sum(x.shape[-1] for x in parts))
        return self._graph.add("CONCATENATION", *parts, shape=shape, Axis=len(shape) - 1)
