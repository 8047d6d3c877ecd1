"""Computes the inputs of a model from a picture, as its schema says."""

from pathlib import Path
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.data.pictures.decoding import BYTES_MAX, Picture, decode, squared
from gossipfl.data.pictures.network import WEIGHTS_SHA256, open_network
from gossipfl.data.transforms.picture_inputs import STATISTICS, PictureInputs
from gossipfl.errors import ConfigError, DataError

PATCH_MAP: Final = 3
# Pictures are decoded at up to this multiple of the side, so that narrow ones keep their detail.
DECODED: Final = 4


def read_picture(path: Path, pictures: PictureInputs) -> Float32Array:
    """`inputs_of` the picture in a file. Raises DataError, which names the file, or ConfigError."""
    try:
        with path.open("rb") as file:
            picture = decode(file.read(BYTES_MAX + 1), DECODED * pictures.side)
    except OSError as error:
        raise DataError(f"{path}: cannot be read: {error.strerror}") from None
    except DataError as error:
        raise DataError(f"{path}: {error}") from None
    return inputs_of(pictures, picture)


def inputs_of(pictures: PictureInputs, picture: Picture) -> Float32Array:
    """f32[inputs] of a picture of any size. Raises ConfigError without packages or weights."""
    square = squared(picture, pictures.side)
    if not pictures.is_pretrained:
        return np.divide(square.ravel(), 255, dtype=np.float32)
    check_weights(pictures)
    if pictures.kind == "pretrained":
        return open_network().features(square)
    features, patches = open_network().features_and_map(square, PATCH_MAP)
    return np.concatenate([features[:STATISTICS], patches.ravel()])


def check_weights(pictures: PictureInputs) -> None:
    """Raises ConfigError if the model needs another network than this version has."""
    if pictures.is_pretrained and pictures.weights != WEIGHTS_SHA256:
        raise ConfigError(
            f"the model needs the network {pictures.weights[:16]} for pictures, and this version "
            f"has {WEIGHTS_SHA256[:16]}: install the version of gossipfl that made the model"
        )
