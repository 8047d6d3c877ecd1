"""Rounding to 8-bit numbers during training."""

from attrs import frozen

from gossipfl.errors import ConfigError
from gossipfl.kernels import layout
from gossipfl.learning.models.layers.base import Bound, Shape, Tensor


@frozen
class FakeQuantise:
    """Rounds each entry to a multiple of a learned step, and clips it to the range of 8-bit codes.

    signed: codes are -127 to 127. Otherwise they are 0 to 255, for the result of a ReLU.
    A following Dense layer or convolution has rounded weights too, with one step per output (Jacob
    et al. 2018, arXiv:1712.05877).
    """

    signed: bool = True

    def bind(self, shape: Shape) -> Bound:
        """Accepts any shape.

        The parameter is the logarithm of the step, relative to its initial value.
        """
        if type(self.signed) is not bool:
            raise ConfigError(f"FakeQuantise takes signed = true or false, not {self.signed!r}")
        geometry = (int(self.signed),)
        return Bound(layout.FAKE_QUANTISE, shape, (Tensor("s", (1,)),), geometry)
