"""The front end `scene`: how much vertical and horizontal structure each zone of a picture has."""

from functools import cache
from itertools import product
from typing import ClassVar, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.addresses import Address
from gossipfl.common.arrays import Float32Array
from gossipfl.data.pictures.decoding import Picture
from gossipfl.data.pictures.network import open_network
from gossipfl.sources.front_ends.scene.contrast import SIDE, contrast, difference
from gossipfl.sources.live.driver import Sensor, Value

ZONES: Final = (
    *("top-left", "top", "top-right"),
    *("left", "centre", "right"),
    *("bottom-left", "bottom", "bottom-right"),
)
DIRECTIONS: Final = ("vertical", "horizontal")
GRID: Final = 3
ZONE_SIDE: Final = SIDE // GRID
# The network's first stages. Later ones recognised almost no parked car on another camera.
STAGES: Final = 2
# Levels of grey for a contrast of 1.
GAIN: Final = 48
# The periods, in pixels, and the amplitude of the stripes that read 100.
PERIODS = (6, 10, 16)
STRIPES = 1.4


class Scene:
    """Has no state: a picture gives the same readings on each device, whatever came before it.

    version: raise it when a picture gives other readings, as it does with other weights.
    """

    version: ClassVar[int] = 1
    difference = staticmethod(difference)

    def __init__(self, address: Address) -> None:
        self.address = address

    def read(self, picture: Picture) -> dict[Sensor, Value]:
        """The readings `ZONE.DIRECTION`. Call it in a thread.

        The first call opens the network, which can download its weights and raise ConfigError.
        """
        zones = contrast(picture).reshape(GRID, ZONE_SIDE, GRID, ZONE_SIDE).swapaxes(1, 2)
        plain, directions = _directions()
        features = _features(zones.reshape(-1, ZONE_SIDE, ZONE_SIDE))
        readings = ((features - plain) @ directions).ravel().tolist()
        return {
            Sensor(f"{zone}.{direction}", kind="level"): round(value, 2)
            for (zone, direction), value in zip(product(ZONES, DIRECTIONS), readings, strict=True)
        }


def _features(zones: NDArray[np.floating]) -> Float32Array:
    """f32[zones, features]: the means of the network's maps for the contrast of each zone.

    Each zone is a picture of its own, because the network's attention mixes all parts of its input.
    The negative counts equally, so that a pale gate on a dark drive equals a dark one on gravel.
    """
    grey = (128 + GAIN * np.concatenate([zones, -zones])).clip(0, 255).astype(np.uint8)
    maps = open_network().batch_maps(np.stack([grey] * 3, axis=-1))[:STAGES]
    means = np.hstack([each.mean(axis=(1, 2)) for each in maps])
    return np.asarray(means.reshape(2, len(zones), -1).mean(axis=0))


@cache
def _directions() -> tuple[Float32Array, Float32Array]:
    """The features of a plain surface, and f32[features, DIRECTIONS].

    Vertical stripes read (100, 0), and horizontal ones (0, 100). No scene enters the directions.
    """
    x = np.tile(np.arange(ZONE_SIDE, dtype=np.float32), (ZONE_SIDE, 1))
    stripes = np.array([STRIPES * np.sin(2 * np.pi * x / period) for period in PERIODS])
    vertical, horizontal, plain = (
        _features(each).mean(axis=0) for each in (stripes, stripes.swapaxes(1, 2), 0 * stripes)
    )
    return plain, 100 * np.linalg.pinv([vertical - plain, horizontal - plain])
