"""Layers of a transformer over windows: positional offsets, and attention blocks."""

import math

from attrs import frozen

from gossipfl.errors import ConfigError
from gossipfl.kernels import layout
from gossipfl.learning.models.layers.base import Bound, Shape, Tensor, positive, window


@frozen
class Positions:
    """Adds a learned offset to each entry, so that a transformer can distinguish the time steps."""

    def bind(self, shape: Shape) -> Bound:
        """Accepts any shape."""
        return Bound(layout.POSITIONS, shape, (Tensor("P", shape, limit=0.05),))


@frozen
class TransformerBlock:
    """Attention between the steps of a window, then a feed-forward layer.

    The feed-forward layer has `hidden` units with ReLU. Both parts have a normalisation before and
    a residual connection around them (arXiv:2002.04745). So the shape (times, channels) is
    preserved. The `heads` have equal parts of the channels.
    """

    heads: int
    hidden: int

    def bind(self, shape: Shape) -> Bound:
        """A and O: input and output of the attention. W and V: of the feed-forward layer. g and h:
        of the norms.
        """
        times, width = window("TransformerBlock", shape)
        heads, hidden = (positive("TransformerBlock", n) for n in (self.heads, self.hidden))
        if width % heads:
            raise ConfigError(f"TransformerBlock cannot share {width} channels among {heads} heads")
        limit = 1 / math.sqrt(width)
        tensors = (
            Tensor("A", (3 * width, width), limit=math.sqrt(3) * limit),
            Tensor("O", (width, width), limit=limit),
            Tensor("W", (hidden, width), limit=math.sqrt(6) * limit),
            Tensor("V", (width, hidden), limit=1 / math.sqrt(hidden)),
            *(Tensor("o", (width,)), Tensor("w", (hidden,)), Tensor("v", (width,))),
            *(Tensor("g", (width,), fill=1.0), Tensor("b", (width,))),
            *(Tensor("h", (width,), fill=1.0), Tensor("c", (width,))),
        )
        operations = times * width * (4 * width + 2 * hidden + 2 * times)
        geometry = (times, heads, hidden)
        return Bound(layout.TRANSFORMER, shape, tensors, geometry, operations)
