"""How the store keeps an own model."""

from collections.abc import Mapping
from typing import Any, Final

import numpy as np

from gossipfl.common.arrays import unpack_floats
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.own.own_model import OwnModel, layers_for

# Names in the store. The vector is large and seldom changes, unlike the temperature.
OWN_VECTOR: Final = "own vector"
OWN_TEMPERATURE: Final = "own temperature"
NAMES: Final = OWN_VECTOR, OWN_TEMPERATURE


def read_own(kept: Mapping[str, Any], spec: Sequential) -> OwnModel | None:
    """The stored own model, or None if there is none that suits these layers."""
    packed = kept.get(OWN_VECTOR)
    if not packed:
        return None
    try:
        own = OwnModel(spec, unpack_floats(packed), float(kept.get(OWN_TEMPERATURE) or 1.0))
        layers_for(spec, len(own.vector))
    except ValueError, TypeError, IndexError:  # the next fit replaces it
        return None
    return own if np.isfinite(own.vector).all() and 0 < own.temperature < np.inf else None
