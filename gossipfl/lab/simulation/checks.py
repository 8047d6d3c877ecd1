"""Checks of settings, which raise ConfigError."""

import math
from typing import Any

import attrs
import numpy as np

from gossipfl.errors import ConfigError

Validator = Any  # attrs types a validator as a callable of Any


def checked(*validators: Validator) -> Validator:
    """Combines validators. Raises ConfigError if one of them fails."""

    def validate(instance: object, attribute: attrs.Attribute[Any], value: object) -> None:
        try:
            for validator in validators:
                validator(instance, attribute, value)
        except (TypeError, ValueError) as error:
            raise ConfigError(str(error.args[0])) from None

    return validate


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
