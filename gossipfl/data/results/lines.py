"""Chooses the lines of a laboratory's export that are for one machine and one quantity."""

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import numpy as np

from gossipfl.common.arrays import Mask
from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.ids import names_machine, names_no_machine
from gossipfl.common.vocabulary.layouts import may_name_quantity, names_quantity
from gossipfl.data.cells.machines import belongs, is_of_sibling
from gossipfl.data.cells.words import find_name
from gossipfl.data.table import Column
from gossipfl.errors import DataError

_DATE: Final = re.compile(r"(?:19|20)\d\d(?:[-_.]?\d\d)+")
_SHOWN: Final = 4
# More texts are the names of samples.
_NAMES_MAX: Final = 200


def names_in(log: Path) -> tuple[str, str]:
    """The names of a log and of its folder, which can have that of the machine."""
    return _DATE.sub("", log.stem), log.absolute().parent.name


def choose_quantity(columns: Sequence[Column], target: str) -> tuple[Column, list[str]] | None:
    """For a file with a line for each quantity: their column, and the target's name in it."""
    for column in columns:
        if word := find_name(target, column.words):
            return column, [word]
    return None


def check_one_quantity(columns: Sequence[Column], target: str) -> None:
    """For a column of values that does not name the target. Raises DataError."""
    for column in columns:
        names = first_names(column.words, _SHOWN)
        if may_name_quantity(column.name) and len(column.words) > 1:
            raise DataError(f"which of {names} is {target}? Call it so in {column.name!r}")
        # A laboratory can export a file for each quantity. A single test may be the method.
        is_named = any(belongs(word, target) for word in column.words)
        if names_quantity(column.name) and column.words and not is_named:
            raise DataError(f"is {names} the same as {target}? Then call it so in {column.name!r}")


def choose_machine(
    columns: Sequence[Column], names: Sequence[str]
) -> tuple[Column, list[str]] | None:
    """The column of machines, and its texts for the one with these names. None if there is none.

    columns: of words, in the order of time.  names: the most reliable first.
    Raises DataError if the file has other machines, and no name says which is meant.
    """
    columns = [column for column in columns if not names_no_machine(column.name)]
    for name in names:
        for column in columns:
            is_remark = 2 * column.missing.sum() > len(column)
            if not is_remark and (own := _texts_of(name, column)):
                return column, own
    for column in columns:
        word = column.words[0] if len(column.words) == 1 else ""
        is_another = word[:1].isalpha() and any(is_of_sibling(name, word) for name in names)
        if is_another or _has_several_machines(column):
            raise machine_question(column)
    return None


def machine_question(column: Column) -> DataError:
    return DataError(
        f"which lines are for this machine? The column {column.name!r} has "
        f"{first_names(column.words, _SHOWN)}: name the machine with --machine or in the name of "
        "its log, or keep only its lines and remove that column"
    )


def lines_with(column: Column, words: Sequence[str]) -> Mask:
    return np.isin(column.values, [column.words.index(word) for word in words])


def _texts_of(name: str, column: Column) -> list[str]:
    """`dryer1_june` has the text "Dryer 1", and so has a 1 under the heading `dryer`."""
    texts = []
    for word in column.words if len(column.words) <= _NAMES_MAX else ():
        is_short = len(word) < 2 or not any(map(str.isalpha, word))
        is_equal = word.casefold() == name.casefold() and names_machine(column.name)
        if is_equal or belongs(name, f"{column.name} {word}" if is_short else word):
            texts.append(word)
    longest = max(texts, key=len, default="")
    return [word for word in texts if belongs(word, longest)]


def _has_several_machines(column: Column) -> bool:
    """By its heading, or by numbered names that take turns, which those of samples do not."""
    if len(column.words) < 2:
        return False
    first, second = column.words[:2]
    if names_machine(column.name):
        return len(column.words) < len(column) or not first.isdecimal()  # lines can be numbered
    turns = int(np.count_nonzero(np.diff(column.values)))
    return first[:1].isalpha() and is_of_sibling(second, first) and turns > 2 * len(column.words)
