"""The fully connected layer."""

import math

from attrs import frozen

from gossipfl.errors import ConfigError
from gossipfl.kernels import layout
from gossipfl.learning.models.layers.base import Bound, Shape, Tensor, positive


@frozen
class Dense:
    """A fully connected layer for inputs of any shape. Weights are He-uniform (arXiv:1502.01852).

    each: apply the layer to each vector along the last axis, for example to each step of a window,
        with the same weights.
    """

    units: int
    each: bool = False

    def bind(self, shape: Shape) -> Bound:
        """W [units, inputs], b [units]."""
        if type(self.each) is not bool:
            raise ConfigError(f"Dense takes each = true or false, not {self.each!r}")
        kept = shape[:-1] if self.each else ()
        count = math.prod(kept)
        units = positive("Dense", self.units)
        inputs = math.prod(shape) // count
        weights = Tensor("W", (units, inputs), limit=math.sqrt(6 / inputs))
        tensors = (weights, Tensor("b", (units,)))
        operations = count * units * inputs
        return Bound(layout.DENSE, (*kept, units), tensors, (count,), operations)
