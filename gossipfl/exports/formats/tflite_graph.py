"""Builds TFLite graphs in memory. `tflite_file.py` writes them."""

from collections.abc import Callable
from typing import Any, Final, Literal

import numpy as np
from attrs import Factory, define, frozen
from numpy.typing import NDArray

from gossipfl.learning.models.layers import Shape

Kind = Literal["FLOAT32", "INT32", "INT8", "BOOL"]
Array = NDArray[np.float32] | NDArray[np.int32] | NDArray[np.int8]
KINDS: Final[dict[str, Kind]] = {"float32": "FLOAT32", "int32": "INT32", "int8": "INT8"}


@frozen
class Codes:
    """The numbers that integers stand for: (integer - zero) * scale.

    scales: one for all, or one for each index along the axis.
    """

    scales: tuple[float, ...] = (1.0,)
    zero: int = 0
    axis: int = 0


@frozen
class Tensor:
    """A value in a graph.  content: of a constant, otherwise empty."""

    place: int
    shape: Shape
    kind: Kind
    content: bytes
    codes: Codes | None = None


@frozen
class Operator:
    """A call of a built-in operator.  options: fields of its table, which all are numbers."""

    name: str
    inputs: tuple[int, ...]
    outputs: tuple[int, ...]
    options: dict[str, Any]


@define(eq=False)
class Graph:
    """A graph to which operators are added. All shapes are fixed, with one example in a batch.

    siblings: all graphs of the file, the main one first. Loops call the others.
    """

    siblings: list[Graph] = Factory(list)
    tensors: list[Tensor] = Factory(list)
    operators: list[Operator] = Factory(list)
    inputs: tuple[Tensor, ...] = ()
    outputs: tuple[Tensor, ...] = ()

    def __attrs_post_init__(self) -> None:
        self.siblings.append(self)

    def tensor(
        self,
        shape: Shape,
        kind: Kind = "FLOAT32",
        content: bytes = b"",
        codes: Codes | None = None,
    ) -> Tensor:
        """A new value, which an operator or the caller of the graph sets."""
        found = Tensor(len(self.tensors), shape, kind, content, codes)
        self.tensors.append(found)
        return found

    def constant(self, array: Array | np.float32, codes: Codes | None = None) -> Tensor:
        """A constant. Its type is one of KINDS."""
        kind = KINDS[array.dtype.name]
        content = array.astype(array.dtype.newbyteorder("<")).tobytes()
        return self.tensor(array.shape, kind, content, codes)

    def add(
        self,
        name: str,
        *inputs: Tensor | Array | np.float32,
        shape: Shape,
        kind: Kind = "FLOAT32",
        codes: Codes | None = None,
        **options: Any,
    ) -> Tensor:
        """Add an operator with one result of this shape."""
        result = self.tensor(shape, kind, codes=codes)
        self._call(name, inputs, (result,), options)
        return result

    def each(
        self, name: str, *inputs: Tensor | Array | np.float32, kind: Kind = "FLOAT32"
    ) -> Tensor:
        """Add an operator that keeps the shape. Shapes are broadcast as in NumPy."""
        shape = np.broadcast_shapes(*(given.shape for given in inputs))
        options: dict[str, Any] = {"Beta": 1.0} if name == "SOFTMAX" else {}
        return self.add(name, *inputs, shape=shape, kind=kind, **options)

    def reshape(self, x: Tensor, *shape: int) -> Tensor:
        if x.shape == shape:
            return x
        return self.add("RESHAPE", x, _integers(shape), shape=shape, kind=x.kind, codes=x.codes)

    def transpose(self, x: Tensor, *order: int) -> Tensor:
        shape = tuple(x.shape[axis] for axis in order)
        return self.add("TRANSPOSE", x, _integers(order), shape=shape)

    def reduce(self, name: str, x: Tensor, *axes: int) -> Tensor:
        """Combine the entries along these axes, which keep a length of 1."""
        shape = tuple(1 if axis in axes else size for axis, size in enumerate(x.shape))
        return self.add(name, x, _integers(axes), shape=shape, KeepDims=True)

    def linear(self, x: Tensor, weights: Tensor | Array, biases: Array | None = None) -> Tensor:
        """x [rows, inputs] times weights [outputs, inputs] transposed, plus biases."""
        learned = (weights,) if biases is None else (weights, biases)
        return self.add("FULLY_CONNECTED", x, *learned, shape=(x.shape[0], weights.shape[0]))

    def loop(self, rows: Tensor, units: int, step: Step) -> Tensor:
        """The last state [1, units] after a step for each of the rows. It is 0 at the start."""
        values = (self.constant(_integers([0])), rows, self.constant(np.zeros((1, units), "f4")))
        graphs = Graph(self.siblings), Graph(self.siblings)
        check, body = graphs
        for graph in graphs:
            graph.inputs = tuple(graph.tensor(value.shape, value.kind) for value in values)
        length = _integers([rows.shape[0]])
        check.outputs = (check.each("LESS", check.inputs[0], length, kind="BOOL"),)
        place, source, state = body.inputs
        row = body.add("GATHER", source, place, shape=(1, rows.shape[1]))
        following = body.each("ADD", place, _integers([1]), kind="INT32")
        body.outputs = (following, source, step(body, row, state))
        results = tuple(self.tensor(value.shape, value.kind) for value in values)
        numbers = [self.siblings.index(graph) for graph in graphs]
        options = {"CondSubgraphIndex": numbers[0], "BodySubgraphIndex": numbers[1]}
        self._call("WHILE", values, results, options)
        return results[2]

    def _call(
        self,
        name: str,
        inputs: tuple[Tensor | Array | np.float32, ...],
        outputs: tuple[Tensor, ...],
        options: dict[str, Any],
    ) -> None:
        given = tuple(
            (value if isinstance(value, Tensor) else self.constant(value)).place for value in inputs
        )
        places = tuple(value.place for value in outputs)
        self.operators.append(Operator(name, given, places, options))


Step = Callable[[Graph, Tensor, Tensor], Tensor]
"""Takes the graph of the step, a row [1, width] and the state. Returns the next state."""


def _integers(numbers: Any) -> NDArray[np.int32]:
    return np.array(numbers, np.int32)
