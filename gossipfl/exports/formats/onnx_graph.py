"""Builds ONNX graphs."""

from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossipfl.exports.formats.parts import load_package


class Graph:
    """An ONNX graph to which nodes are added.

    scope: prefix of the names of new nodes, for people who look at the file.
    Raises ConfigError if onnx is not installed.
    """

    def __init__(self, scope: str) -> None:
        self.scope = scope
        self.onnx = load_package("onnx")
        self._nodes: list[Any] = []
        self._constants: list[Any] = []

    def add(
        self,
        operator: str,
        *inputs: str | NDArray[Any] | np.generic,
        result: str = "",
        place: int = 0,
        **attributes: Any,
    ) -> str:
        """Add a node. Returns the name of its result.

        inputs: names of other results, or constants.
        result: its name, if that matters.  place: of the result among the operator's outputs.
        """
        name = f"{self.scope}/{operator}{len(self._nodes)}"
        names = [
            given if isinstance(given, str) else self._constant(f"{name}/{number}", given)
            for number, given in enumerate(inputs)
        ]
        result = result or name
        outputs = [""] * place + [result]
        node = self.onnx.helper.make_node(operator, names, outputs, name=name, **attributes)
        self._nodes.append(node)
        return result

    def finish(self, inputs: dict[str, Any], outputs: dict[str, Any]) -> Any:
        """The GraphProto.  inputs, outputs: shapes by name. None is a dimension of any size."""
        helper = self.onnx.helper
        number = self.onnx.TensorProto.FLOAT
        ends = [
            [helper.make_tensor_value_info(name, number, shape) for name, shape in named.items()]
            for named in (inputs, outputs)
        ]
        return helper.make_graph(self._nodes, self.scope, *ends, self._constants)

    def _constant(self, name: str, array: NDArray[Any] | np.generic) -> str:
        content = np.array(array, order="C")
        self._constants.append(self.onnx.numpy_helper.from_array(content, name))
        return name


def integers(*numbers: int) -> NDArray[np.int64]:
    """Shapes and axes, as operators take them."""
    return np.array(numbers, np.int64)
