"""Recurrent layers over windows."""

import math

from attrs import frozen

from gossipfl.kernels import layout
from gossipfl.learning.models.layers.base import Bound, Shape, Tensor, positive, window


@frozen
class GRU:
    """A gated recurrent unit over windows [times, channels]. The result is the last state."""

    units: int

    def bind(self, shape: Shape) -> Bound:
        """W [3 units, channels], U [3 units, units], b and c [3 units]; gates r, z, n."""
        units = positive("GRU", self.units)
        (times, channels) = window("GRU", shape)
        limit = 1 / math.sqrt(units)
        tensors = (
            Tensor("W", (3 * units, channels), limit=limit),
            Tensor("U", (3 * units, units), limit=limit),
            Tensor("b", (3 * units,)),
            Tensor("c", (3 * units,)),
        )
        operations = 3 * times * units * (channels + units)
        return Bound(layout.GRU, (units,), tensors, (times,), operations)


@frozen
class FastGRNN:
    """A recurrent layer over windows [times, channels] with a third of the parameters of a GRU."""

    units: int

    def bind(self, shape: Shape) -> Bound:
        """W [units, channels], U [units, units], biases [2, units], zeta and nu [2]."""
        units = positive("FastGRNN", self.units)
        (times, channels) = window("FastGRNN", shape)
        limit = 1 / math.sqrt(units)
        tensors = (
            Tensor("W", (units, channels), limit=limit),
            Tensor("U", (units, units), limit=limit),
            Tensor("b", (2, units), fill=1.0),
            Tensor("zeta", (1,), fill=1.0),
            Tensor("nu", (1,), fill=-4.0),
        )
        operations = times * units * (channels + units)
        return Bound(layout.FASTGRNN, (units,), tensors, (times,), operations)
