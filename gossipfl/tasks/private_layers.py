"""Gives a private model the hidden layer of other clusters, where the rows outweigh its noise."""

import math
from collections.abc import Set
from typing import Final

from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.training_fields import UNITS

# The least ratio of a device's rows to the length of the noise in all parameters.
SIGNAL_MIN: Final = 5.0
_OF_LAYERS: Final = frozenset({"hidden", "linear", "model"})


def with_hidden_layer(manifest: Manifest, rows: int, given: Set[str]) -> Manifest:
    """rows: their public number on one device.  given: the options that the owner has chosen."""
    is_default = given.isdisjoint(_OF_LAYERS) and manifest.start is None and not manifest.layers
    if not (manifest.has_batches and manifest.schema.is_tabular and is_default):
        return manifest
    larger = evolve(manifest, layers=perceptron((UNITS,)))
    noise = math.sqrt(larger.parameters / manifest.privacy.budget)
    return larger if rows >= SIGNAL_MIN * noise else manifest
