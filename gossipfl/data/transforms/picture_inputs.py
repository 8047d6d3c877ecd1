"""How a picture becomes the inputs of a model. `data/pictures/inputs.py` computes them."""

import math
import re
from typing import Final, Literal

from attrs import frozen

from gossipfl.errors import ConfigError

Kind = Literal["pretrained", "patches", "pixels"]
FEATURES: Final = 1600
# The first features are the statistics of the network's stages.
STATISTICS: Final = 448
# Of the fourth stage: its channels, and the pixels a side for each of its cells.
PATCH_CHANNELS = 48
PATCH_SIDE = 16
SIDE_STEP: Final = 32
SIDE_MAX: Final = 512


@frozen(kw_only=True)
class PictureInputs:
    """The field `pictures` of a schema. Raises ConfigError.

    kind: "pretrained" for the features of the fixed network. "patches" for its STATISTICS, and then
        the map of its fourth stage as [rows, columns, channels]. "pixels" for the colours from 0
        to 1, as [side, side, 3].
    side: each picture is first stretched to a square with this many pixels a side.
    weights: SHA-256 hash of the network's weights, or "" for pixels.
    """

    kind: Kind
    side: int
    weights: str = ""

    def __attrs_post_init__(self) -> None:
        step = SIDE_STEP if self.is_pretrained else 1
        if not step <= self.side <= SIDE_MAX or self.side % step:
            raise ConfigError(
                f"the side of a picture has {step} to {SIDE_MAX} pixels, in steps of {step}, "
                f"not {self.side}"
            )
        if not re.fullmatch("[0-9a-f]{64}" if self.is_pretrained else "", self.weights):
            raise ConfigError("a pretrained network, and nothing else, has the hash of its weights")

    @property
    def is_pretrained(self) -> bool:
        return self.kind != "pixels"

    @property
    def shape(self) -> tuple[int, ...]:
        """Of the inputs for one picture."""
        if self.kind == "patches":
            return (STATISTICS + (self.side // PATCH_SIDE) ** 2 * PATCH_CHANNELS,)
        return (FEATURES,) if self.is_pretrained else (self.side, self.side, 3)

    @property
    def inputs(self) -> int:
        return math.prod(self.shape)

    def describe(self) -> str:
        """Such as "pictures of 32x32 pixels"."""
        text = f"pictures of {self.side}x{self.side} pixels"
        return f"pretrained network {self.weights[:8]} for {text}" if self.is_pretrained else text
