"""An ONNX operator and its attributes. Those that nothing here reads must have no effect."""

from typing import Any, Final

import numpy as np
from attrs import Factory, define

from gossipfl.errors import ConfigError
from gossipfl.exports.imports.values import Calculator, Value, constant

# Attributes without an effect on predictions, or only on inputs that are refused.
IDLE: Final = frozenset(
    (
        *("broadcast", "consumed_inputs", "count_include_pad", "hidden_size", "is_test"),
        *("kernel_shape", "momentum", "multi_class", "noop_with_empty_axes", "output_sequence"),
        *("ratio", "round_mode", "saturate", "seed", "stash_type", "storage_order"),
    )
)
# Values with which an attribute has no effect.
NEUTRAL: Final = {
    "allowzero": 0,
    "layout": 0,
    "post_transform": "NONE",
    "spatial": 1,
    "training_mode": 0,
}


@define(eq=False)
class Node(Calculator):
    """What operators know about their place in the file.

    batch: examples in a batch, if the file fixes their number.
    attributes: of the present operator.  read: the names of those that it has read.
    classes: names of the outputs, if an operator has them.
    """

    batch: int
    opset: int
    attributes: dict[str, Any] = Factory(dict)
    read: set[str] = Factory(set)
    classes: tuple[str, ...] = ()

    def begin(self, attributes: dict[str, Any]) -> None:
        """Go to the next operator."""
        self.attributes = attributes
        self.read = set()

    def get(self, name: str, default: Any = None) -> Any:
        self.read.add(name)
        return self.attributes.get(name, default)

    def axes(self, given: Value | None) -> list[int] | None:
        """Axes are an input in newer files, and an attribute in older ones."""
        found = self.get("axes") if given is None else constant(given, "axes").tolist()
        return None if found is None else [int(axis) for axis in np.atleast_1d(found)]

    def check_attributes(self) -> None:
        """Raises ConfigError if an attribute has an effect and was not read."""
        for name in self.attributes.keys() - self.read - IDLE:
            value = self.attributes[name]
            if name not in NEUTRAL or value != NEUTRAL[name]:
                raise ConfigError(f"its attribute {name}={str(value)[:60]} has no counterpart")
