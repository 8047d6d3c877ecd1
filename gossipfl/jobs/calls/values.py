"""Gives the objects of a program the form that they would have after a trip through JSON."""

import dataclasses
import json
from datetime import date, datetime, timedelta
from datetime import time as time_of_day
from decimal import Decimal
from enum import Enum
from typing import Any, Final
from uuid import UUID

import numpy as np

from gossipfl.errors import DataError

SCALARS: Final = frozenset({float, int, bool, str, type(None)})
_UNCHECKED: Final = SCALARS - {int}
# Python refuses to write a longer whole number as a text.
_BITS_MAX: Final = 14_000
_TEXTS: Final = frozenset({str})
# pandas' missing values. Importing pandas would be slow.
_MISSING: Final = "NAType", "NaTType"
_MOMENTS: Final = frozenset({date, datetime})
_TIMES: Final = date, time_of_day, timedelta, np.datetime64, np.timedelta64


def as_json(document: object) -> Any:
    """Dicts with texts as keys, lists and `SCALARS`. It is a copy.

    Raises DataError.
    """
    try:
        return _as_json(document)
    except (TypeError, ValueError, RecursionError) as error:
        raise without_form(error) from None


def without_form(error: Exception) -> DataError:
    return DataError(f"the request has no form in JSON: {error}")


def _as_json(value: Any) -> Any:
    if type(value) in _UNCHECKED:
        return value
    if type(value) is int:
        if value.bit_length() > _BITS_MAX:
            raise ValueError("a whole number is too long")
        return value
    if type(value) in _MOMENTS:
        return value.isoformat()
    if isinstance(value, dict):
        if not _TEXTS.issuperset(map(type, value)):
            value = {_as_key(key): part for key, part in value.items()}
        if _UNCHECKED.issuperset(map(type, value.values())):
            return {**value}
        return {key: x if type(x) in _UNCHECKED else _as_json(x) for key, x in value.items()}
    if isinstance(value, (list, tuple)):
        return [*map(_as_json, value)]
    if isinstance(value, str):
        return str.__str__(value)  # `str` would give the name of an enum's member
    if isinstance(value, (float, int)):
        return float(value) if isinstance(value, float) else _as_json(int(value))
    return _as_json(simplify(value))


def _as_key(key: object) -> str:
    if isinstance(key, str):
        return str.__str__(key)
    if key is None or isinstance(key, (float, int)):
        return json.dumps(key)
    raise TypeError(f"keys must be str, int, float, bool or None, not {type(key).__name__}")


def as_mapping(value: Any) -> Any:
    """The fields of a record, such as a dataclass or a named tuple. None for other values."""
    if hasattr(value, "keys"):
        return value if type(value) is dict else dict(value)
    if isinstance(value, np.void) and value.dtype.names:
        return {name: value[name] for name in value.dtype.names}
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    for method in "_asdict", "model_dump":  # the second is Pydantic's
        if hasattr(value, method):
            return getattr(value, method)()
    return None


def simplify(value: Any) -> object:
    """One step towards JSON for a time, a duration, a UUID, a record or a number of NumPy.

    Raises TypeError for other objects.
    """
    if type(value).__name__ in _MISSING:
        return None
    if isinstance(value, _TIMES):
        return _simplify_time(value)
    if isinstance(value, (np.number, np.bool_)):
        return value.item()
    if isinstance(value, UUID):
        return str(value)
    if isinstance(value, Decimal):
        return float(value)
    if isinstance(value, Enum):
        return value.value
    if (fields := as_mapping(value)) is not None:
        return fields
    for method in "tolist", "to_list", "as_py":  # of NumPy, Polars and Arrow
        if hasattr(value, method):
            return getattr(value, method)()
    raise TypeError(f"it has a {type(value).__name__}")


def _simplify_time(value: Any) -> str | float | None:
    """Durations become seconds. A time of day stays a text, because its input has the unit."""
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, timedelta):
        return value.total_seconds()
    if isinstance(value, time_of_day):
        return value.strftime("%H:%M:%S.%f")
    if np.isnat(value):
        return None
    if isinstance(value, np.timedelta64):
        return float(value / np.timedelta64(1, "s"))
    return str(value)  # `tolist` can give nanoseconds
