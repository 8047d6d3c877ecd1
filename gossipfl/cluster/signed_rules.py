"""Encodes two flags of a manifest, for `--fill` and for a protection, in its signed bytes.

A -0.0 in place of a 0 stands for the flag. The flag has a key of its own only where that number is
not 0, as with the offset of a large counter. Stored manifests have this form, and their ids depend
on it.
"""

import math
from typing import Any, Final

from attrs import evolve

from gossipfl.common.conversion import Reader, Writer
from gossipfl.data.recipe import ColumnRule

_READER: Final = Reader({})


def write_rule(rule: ColumnRule) -> dict[str, Any]:
    plain = Writer({float: float}).write(rule)
    if not rule.is_fill_given:
        del plain["is_fill_given"]
    elif not rule.offset:
        del plain["is_fill_given"]
        plain["offset"] = -0.0
    return plain


def read_rule(plain: object) -> ColumnRule:
    """Raises InvalidValue."""
    rule = _READER.read(ColumnRule, plain)
    return evolve(rule, offset=0.0, is_fill_given=True) if _is_flag(rule.offset) else rule


def write_continual(plain: dict[str, Any]) -> dict[str, Any]:
    """The fields of a manifest, with `continual` as the sign of the proximal term."""
    if plain.get("continual") and not plain["training"]["proximal"]:
        del plain["continual"]
        plain["training"]["proximal"] = -0.0
    return plain


def read_continual(plain: dict[str, Any]) -> dict[str, Any]:
    """The inverse of `write_continual`."""
    training = plain.get("training", {})
    if not _is_flag(training.get("proximal", 0.0)):
        return plain
    return {**plain, "continual": True, "training": {**training, "proximal": 0.0}}


def _is_flag(number: float) -> bool:
    return not number and math.copysign(1.0, number) < 0
