"""Layers that normalise their input."""

from attrs import frozen

from gossipfl.errors import ConfigError
from gossipfl.kernels import layout
from gossipfl.learning.models.layers.base import Bound, Shape, Tensor, positive


@frozen
class LayerNorm:
    """Normalises examples to mean 0 and variance 1, then applies a gain and a bias per entry."""

    def bind(self, shape: Shape) -> Bound:
        """Accepts any shape."""
        return Bound(layout.LAYER_NORM, shape, (Tensor("g", shape, fill=1.0), Tensor("b", shape)))


@frozen
class GroupNorm:
    """Normalises groups of adjacent channels, over all positions, to mean 0 and variance 1.

    Then applies a gain and a bias per channel (Wu & He 2018, arXiv:1803.08494).
    """

    groups: int

    def bind(self, shape: Shape) -> Bound:
        """Accepts (..., channels). `groups` must divide the channels."""
        groups = positive("GroupNorm", self.groups)
        channels = shape[-1]
        if len(shape) < 2:
            raise ConfigError(
                f"GroupNorm takes (..., channels), not the shape {shape}: use LayerNorm here"
            )
        if channels % groups:
            raise ConfigError(f"GroupNorm cannot make {groups} equal groups of {channels} channels")
        tensors = Tensor("g", (channels,), fill=1.0), Tensor("b", (channels,))
        return Bound(layout.GROUP_NORM, shape, tensors, (channels, groups))
