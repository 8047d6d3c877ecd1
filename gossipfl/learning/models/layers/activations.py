"""Activation functions, which apply to each entry."""

from attrs import frozen

from gossipfl.kernels import layout
from gossipfl.learning.models.layers.base import Bound, Shape


@frozen
class ReLU:
    """max(x, 0)."""

    def bind(self, shape: Shape) -> Bound:
        return Bound(layout.RELU, shape)


@frozen
class Tanh:
    """The hyperbolic tangent."""

    def bind(self, shape: Shape) -> Bound:
        return Bound(layout.TANH, shape)


@frozen
class Sigmoid:
    """1 / (1 + exp(-x))."""

    def bind(self, shape: Shape) -> Bound:
        return Bound(layout.SIGMOID, shape)
