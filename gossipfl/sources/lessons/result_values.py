"""Checks the values of results."""

import math
from collections.abc import Iterable
from shlex import quote
from typing import Final, Protocol

import numpy as np
from attrs import evolve

from gossipfl.common.listing import first_names
from gossipfl.data.cells.numbers import FLOAT32_MAX
from gossipfl.data.cleaning.codes import APART_IF_RARE, CODES, COMMON
from gossipfl.data.cleaning.everyday import OF_THERMOMETERS, is_everyday, names_thermometer
from gossipfl.data.cleaning.gaps import lone_codes
from gossipfl.data.cleaning.measures import change_to, with_units
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.recipe import CLASS_ROWS_MIN
from gossipfl.data.results.matching import Cell
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table, number_column
from gossipfl.errors import DataError, NoKnownClass
from gossipfl.tasks.registry import task_of

NEW_CLASS: Final = (
    f"The cluster can add a class that {CLASS_ROWS_MIN} rows have, in the log or in a file of "
    "results in the folder of --data"
)
# A suspected code is compared with this many values before it.
NEIGHBOURS: Final = 200
_CODES: Final = np.array(CODES, np.float32)


class Naming(Protocol):
    """How a `Source` names and writes its columns."""

    @property
    def schema(self) -> Schema: ...

    @property
    def own_targets(self) -> tuple[str, ...]: ...

    @property
    def own_format(self) -> FileFormat: ...


def check_value(
    cell: float | str, source: Naming, place: int = 0, unit: str = "", others: Iterable[Cell] = ()
) -> Cell:
    """The text of a class, or a number. Raises DataError if the model cannot learn it.

    place: of the target.  unit: of the number, if it states one.
    others: values of this target that came with it, or shortly before.
    """
    classes = source.schema.classes
    if not classes:
        try:
            number = float(cell)
        except ValueError:
            number = math.nan
        if not abs(number) <= FLOAT32_MAX:
            raise DataError(f"{cell!r:.40} is not a number")
        _check_code(number, source, place, unit, others)
        return number
    word = cell if isinstance(cell, str) else label_text(cell)
    if is_new_class(word, source):
        known = first_names(classes, 8)
        raise DataError(f"{word!r:.40} is none of the classes {known}. {NEW_CLASS}")
    return word


def is_new_class(cell: Cell, source: Naming) -> bool:
    """Whether a model of classes lacks this one."""
    if cell is None:
        return False
    word = cell if isinstance(cell, str) else label_text(cell)
    return word not in source.schema.classes and not _means_class(word, source)


def _check_code(
    number: float, source: Naming, place: int, unit: str, others: Iterable[Cell]
) -> None:
    """Refuses a number that stands for a missing reading, such as -9999."""
    schema = source.schema
    given = source.own_format
    rounded = np.float32(number)  # as files are read
    is_listed = rounded in _CODES
    if not (is_listed or given.missing):
        return
    name = schema.target[place]
    own = given.written_names(schema)[name]
    if (codes := given.codes([own]).get(own)) is not None:
        if rounded in np.array(codes, np.float32):
            raise DataError(f"{number:.7g} means no reading, as --missing says")
    elif is_listed and schema.target_scale:
        (column,) = with_units([evolve(number_column(own, np.zeros(1)), unit=unit)], given)
        code = CODES[int((rounded == _CODES).argmax())]
        if _can_be_real(code, own, column.measured_in or schema.units[place], others):
            return
        (factor, shift), _ = change_to(column, name, schema.units[place], given, "the result")
        mean, deviation = schema.target_scale[place]
        distance = abs(number * factor + shift - mean) / deviation
        if lone_codes(np.array([rounded]), 0.0, np.array([distance]))[0]:
            raise DataError(
                f"{number:.7g} is a sensor's code for no reading, and far from the usual values; "
                f"if it is real, start the node with --missing {quote(f'{own}=')}"
            )


def _can_be_real(code: float, name: str, unit: str, others: Iterable[Cell]) -> bool:
    """The target's scale alone cannot say so, because it can be from a few quiet hours."""
    is_of_thermometers = code in OF_THERMOMETERS and code in COMMON
    if is_everyday(code, name, unit) or (is_of_thermometers and not names_thermometer(name, unit)):
        return True
    numbers = np.array([each for each in others if isinstance(each, float)])
    near = numbers[np.abs(numbers - code) <= APART_IF_RARE * abs(code)]
    return not np.isin(near.astype(np.float32), _CODES).all()


def _means_class(word: str, source: Naming) -> bool:
    name = source.own_targets[0]
    column = Column(name=name, kind="words", values=np.zeros(1, np.int32), words=(word,))
    table = Table(source="", columns=(column,), lines=np.zeros(1, np.int64))
    try:
        _, is_known, _ = task_of(source.schema).builder.targets(table, source.own_format)
    except NoKnownClass:
        return False
    return bool(is_known[0])
