"""The front end `scene`: how much vertical and horizontal structure each zone of a picture has.

It first takes the light out of the picture, so that the readings hardly depend on it.
"""

from functools import cache
from itertools import product
from typing import ClassVar, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.addresses import Address
from gossipfl.common.arrays import Float32Array
from gossipfl.data.pictures.decoding import Picture, load_pillow, squared
from gossipfl.data.pictures.network import open_network
from gossipfl.sources.live.driver import Sensor, Value

ZONES: Final = (
    *("top-left", "top", "top-right"),
    *("left", "centre", "right"),
    *("bottom-left", "bottom", "bottom-right"),
)
DIRECTIONS: Final = ("vertical", "horizontal")
SIDE: Final = 96
GRID: Final = 3
ZONE_SIDE: Final = SIDE // GRID
# The network's first stages. Later ones recognised almost no parked car on another camera.
STAGES: Final = 2
# Levels of grey for a contrast of 1.
GAIN: Final = 48
# The periods, in pixels, and the amplitude of the stripes that read 100.
PERIODS = (6, 10, 16)
STRIPES = 1.4
LUMA: Final = (0.3, 0.59, 0.11)
# Levels that are added before the logarithm, which would magnify the noise of black.
BLACK: Final = 16
# Widths of Gaussians, in pixels. What is finer is noise, and what is wider is light.
FINE = 0.8
WIDE = 2.0
# Weaker contrast than this is not raised to full strength. A floor that followed the whole
# picture would carry a change in one zone into all others.
CONTRAST_MIN: Final = 0.08
# Edges are compared in patches of this width, so that a shake of the camera does not count.
PATCH: Final = 3.0
# Differences of edge strength up to the first are usual, and from the second on they are certain.
USUAL = 0.25
CERTAIN = 0.45


class Scene:
    """Has no state: a picture gives the same readings on each device, whatever came before it.

    version: raise it when a picture gives other readings, as it does with other weights.
    """

    version: ClassVar[int] = 1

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


def contrast(picture: Picture) -> Float32Array:
    """f32[SIDE, SIDE]: the local contrast in grey, 0 on plain surfaces and near ±1 at edges."""
    # Light multiplies what surfaces reflect. So it is a sum here, which the band-pass removes.
    grey = np.log(squared(picture, SIDE) @ np.array(LUMA, np.float32) + BLACK)
    band = _blurred(grey, FINE) - _blurred(grey, WIDE)
    return np.asarray(band / np.sqrt(_blurred(band**2, WIDE) + CONTRAST_MIN**2), np.float32)


def difference(picture: Picture, usual: Picture) -> Float32Array:
    """f32[height, width] of `picture`: from 0 where both have the same edges, to 1."""
    apart = np.linalg.norm(_edges(picture) - _edges(usual), axis=0)
    shares = ((apart - USUAL) / (CERTAIN - USUAL)).clip(0, 1).astype(np.float32)
    pillow = load_pillow()
    (height, width) = picture.shape[:2]
    return np.array(pillow.fromarray(shares).resize((width, height), pillow.Resampling.BILINEAR))


def _edges(picture: Picture) -> Float32Array:
    """f32[2, SIDE, SIDE]: the strength of horizontal and of vertical edges around each pixel."""
    return _blurred(np.abs(np.gradient(contrast(picture))), PATCH)


def _blurred(planes: Float32Array, width: float) -> Float32Array:
    return np.asarray(_gaussian(width) @ planes @ _gaussian(width).T, np.float32)


@cache
def _gaussian(width: float) -> Float32Array:
    apart = np.subtract.outer(np.arange(SIDE), np.arange(SIDE)) / width
    # The cut keeps subnormal numbers out, which are slow.
    weights = np.exp(-(apart**2) / 2) * (np.abs(apart) < 6)
    return np.asarray(weights / weights.sum(axis=1, keepdims=True), np.float32)
