"""Converts the channels of captures and streams to the units of a model, as for tables.

The name of a model's channel has its unit, as in "x [m/s²]".
"""

from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.vocabulary.names import name_key, split_unit, without_unit
from gossipfl.data.cells.units import conversion, quantity_of, stated_unit
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.measures import SAME, change_to, with_units
from gossipfl.data.format import FileFormat
from gossipfl.data.table import Column, number_column
from gossipfl.errors import DataError

# Factor and offset.
Change = tuple[float, float]
# Beside an acceleration, g is no gram but standard gravity. In m/s².
_GRAVITY: Final = {"g": 9.80665, "G": 9.80665, "gn": 9.80665, "mg": 9.80665e-3}
_OF_GYROSCOPES: Final = {"deg/s": "°/s", "dps": "°/s"}


def named_with_unit(column: Column, given: FileFormat) -> str:
    """The name for a new model. It gets the unit of the cells or of --unit."""
    asked = (text for name, text in given.unit if Names([column.name]).find(name))
    unit = stated_unit(next(asked, "").rpartition(":")[2]) or column.unit
    is_named = unit in ("", attrs.evolve(column, unit="").measured_in)
    return column.name if is_named else f"{without_unit(column.name)} [{unit}]"


def change_of(
    column: Column, name: str, given: FileFormat, source: str
) -> tuple[Change, list[str]]:
    """From a column to the model's channel of this name, and notes. Raises DataError."""
    (column,) = with_units([column], given)
    own = _unit(column)
    wanted = _unit(number_column(name, np.empty(0)))
    if not (own and wanted):
        return change_to(column, name, "", given, source)
    if (change := _conversion(own, wanted)) is None:
        raise DataError(
            f"{source}: has {column.name!r}, but the model takes {name!r}; convert it, or train a "
            "model for each sensor"
        )
    return change, []


def stream_changes(names: Sequence[str], wanted: Sequence[str], given: FileFormat) -> list[Change]:
    """For the values with these names, or [] if none changes. Raises DataError."""
    columns = (number_column(name, np.empty(0)) for name in names)
    try:
        found = [change_of(*each, given, "")[0] for each in zip(columns, wanted, strict=True)]
    except DataError as error:
        raise DataError(str(error).lstrip(":, ")) from None
    return found if {*found} - {SAME} else []


def usual_spelling(name: str, usual: Sequence[str]) -> str:
    """That of the usual names which differs only in a unit that can be converted, or else this."""
    other = Names(usual).find(name) or name
    own, wanted = (_unit(number_column(each, np.empty(0))) for each in (name, other))
    return other if own and wanted and _conversion(own, wanted) else name


def _unit(column: Column) -> str:
    """A text in brackets counts even if it is no known unit, since it tells sensors apart."""
    text = split_unit(column.name)[1]
    return column.measured_in or _OF_GYROSCOPES.get(text.lower()) or stated_unit(text) or text


def _conversion(own: str, wanted: str) -> Change | None:
    units = own, wanted
    if all(each in _GRAVITY or quantity_of(each) == "acceleration" for each in units):
        sizes = [_GRAVITY.get(x) or (conversion(x, "m/s²") or SAME)[0] for x in units]
        return sizes[0] / sizes[1], 0.0
    is_same_text = not any(map(quantity_of, units)) and name_key(own) == name_key(wanted)
    return SAME if is_same_text else conversion(own, wanted)
