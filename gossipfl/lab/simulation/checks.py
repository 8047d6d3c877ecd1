"""Checks of settings, which raise ConfigError."""

import math

import numpy as np

from gossipfl.errors import ConfigError


def share_of(name: str, value: float) -> np.float32:
    """The value, if it is above 0 and at most 1."""
    if not 0 < value <= 1:
        raise ConfigError(f"{name} must be above 0 and at most 1, not {value}")
    return np.float32(value)


def number_of(text: str) -> float:
    """NaN if the text is no number, so that a check of its range fails."""
    try:
        return float(text)
    except ValueError:
        return math.nan
