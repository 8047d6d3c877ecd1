"""Dropout."""

from attrs import frozen

from gossipfl.errors import ConfigError
from gossipfl.kernels import layout
from gossipfl.learning.models.layers.base import Bound, Shape

DRAWS = 1 << 32  # as in kernels/layers/dropout.py


@frozen
class Dropout:
    """In training, sets entries to 0 with probability `rate`, and scales up the others."""

    rate: float

    def bind(self, shape: Shape) -> Bound:
        if type(self.rate) not in (int, float) or not 0 <= self.rate < 1:
            raise ConfigError(f"Dropout needs a rate of at least 0 and below 1, not {self.rate!r}")
        threshold = min(round(self.rate * DRAWS), DRAWS - 1)
        return Bound(layout.DROPOUT, shape, geometry=(threshold,))
