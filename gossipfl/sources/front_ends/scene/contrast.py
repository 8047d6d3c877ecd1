"""Takes the light out of a picture, and finds where two pictures differ in spite of it."""

from functools import cache
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.data.pictures.decoding import Picture, load_pillow, squared

SIDE: Final = 96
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
