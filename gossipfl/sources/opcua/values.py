"""Turns the value of a variable into readings."""

import re
from collections.abc import Iterator
from typing import Any, Final

import numpy as np
from asyncua import ua

from gossipfl.common.vocabulary.ids import names_code
from gossipfl.data.records.values import LeftOut, Quantity, read_value
from gossipfl.sources.live.driver import Value
from gossipfl.sources.opcua.browsing import Variable
from gossipfl.sources.opcua.data_types import DESCRIPTIONS, Leaf, Types

# Readings of one structure, unless `elements` allows more.
FIELDS_MAX: Final = 256
IDENTIFIER: Final = LeftOut("an identifier, not a measurement")
_DIGITS: Final = re.compile(r"[+-]?[0-9][0-9.,]*([eE][+-]?[0-9]+)?")
_MEASUREMENT: Final = re.compile(r"[+-]?(0|[1-9][0-9]{0,6})([.,][0-9]+([eE][+-]?[0-9]+)?)?( .*)?")
_TYPE: Final = ua.VariantType
_NUMBERS: Final = (
    *(_TYPE.SByte, _TYPE.Byte, _TYPE.Int16, _TYPE.UInt16, _TYPE.Int32, _TYPE.UInt32),
    *(_TYPE.Int64, _TYPE.UInt64, _TYPE.Float, _TYPE.Double),
)
_TEXTS: Final = (_TYPE.String, _TYPE.LocalizedText)
# The bits of a status with its name, and StructureChanged and SemanticsChanged (OPC 10000-4).
_CODE_BITS = 0xFFFF0000
_CHANGE_BITS = 0xC000
Reading = Value | Quantity | LeftOut


def readings_of(
    variable: Variable, found: ua.DataValue, types: Types, elements: int
) -> dict[str, Reading] | str:
    """Name -> value, which is empty if the reading is missing. Or why it never is a reading.

    An uncertain status is missing like a bad one: it mostly marks the last value before a failure.
    """
    variant = found.Value
    if status_of(found) or variant is None or variant.Value is None:
        return {}
    value = variant.Value
    type = variant.VariantType
    is_structure = type == _TYPE.ExtensionObject
    first = value[0] if isinstance(value, list) and value else value
    is_limit = variable.is_property and isinstance(first, ua.Range)
    if (type in _TEXTS and variable.is_property) or is_limit or isinstance(first, DESCRIPTIONS):
        return "describes its object"
    if type not in (*_NUMBERS, *_TEXTS, _TYPE.Boolean, _TYPE.ExtensionObject):
        return f"no number, but {type.name}"
    if variable.has_parts and (is_structure or isinstance(value, list)):
        return "a structure or array whose parts are read"
    leaves: list[Leaf] = []
    for count, (name, each) in enumerate(_elements(variable.name, value)):
        if count >= elements:
            return f"an array of more than {elements} elements, which elements=N allows"
        if not is_structure:
            leaves.append((name, *types.named(variable.type, each, type)))
        elif (fields := types.fields(variable.type, each)) is not None:
            leaves += [(name + ending, part, part_type) for ending, part, part_type in fields]
        else:
            return "a structure without a definition or variables for its fields"
        if len(leaves) > (most := max(elements, FIELDS_MAX)):
            return f"a structure of more than {most} values, which elements=N allows"
    return {name: _reading(name, each, type) for name, each, type in leaves}


def status_of(found: ua.DataValue) -> str:
    """The name of a status without a valid value, or ""."""
    status = ua.StatusCode(_status(found) & _CODE_BITS)
    return "" if status.is_good() and status.name != "GoodNoData" else status.name


def has_new_meaning(found: ua.DataValue) -> bool:
    """Whether the server says that the variable's unit or structure has changed."""
    return bool(_status(found) & _CHANGE_BITS)


def _status(found: ua.DataValue) -> int:
    return 0 if found.StatusCode is None else int(found.StatusCode.value)


def _elements(name: str, value: Any) -> Iterator[tuple[str, Any]]:
    if isinstance(value, list):
        for at, each in enumerate(value):
            yield from _elements(f"{name}.{at}", each)
    else:
        yield name, value


def _reading(name: str, value: Any, type: ua.VariantType) -> Reading:
    if value is None or type == _TYPE.Boolean:
        return value if value is None else bool(value)
    if isinstance(value, list) or type not in (*_NUMBERS, *_TEXTS):
        return LeftOut(f"no number, but {type.name}")
    if type in _TEXTS:
        text = (value.Text if isinstance(value, ua.LocalizedText) else value) or ""
        # The name of an enumeration's value stays a word, even if it is "Off" or "Error".
        is_name = type == _TYPE.LocalizedText and isinstance(value, str)
        return text if is_name else _text(name, text.strip("\0 \t\r\n"))
    if isinstance(value, int) and abs(value) > 2**53:
        return IDENTIFIER
    # As a double, the float32 3.1 would be 3.0999999046325684.
    return float(str(np.float32(value)) if type == _TYPE.Float else value)


def _text(name: str, text: str) -> Reading:
    """Only a short plain measurement becomes a number."""
    if _MEASUREMENT.fullmatch(text) and not names_code(name):
        value, unit = read_value(text)
        if isinstance(value, float):
            return Quantity(value, unit) if unit else value
    # As a word, it would become a number when the rows are read.
    return IDENTIFIER if _DIGITS.fullmatch(text) else text or None
