"""Switches, whose two states have many spellings, and which other devices can give more states."""

from collections.abc import Iterable
from contextlib import suppress
from typing import Final

import numpy as np

from gossipfl.data.cells.opaque_texts import find_text
from gossipfl.data.cells.words import FLAGS
from gossipfl.data.preprocessing.labels import label_key
from gossipfl.data.recipe import CATEGORIES_MAX, ColumnRule
from gossipfl.data.table import Column

# The first values of a category that has grown from a switch.
STATES: Final = ("off", "on")


def state_of(text: str, rule: ColumnRule) -> int:
    """The place in STATES that a text means for a present or former switch, or else -1."""
    if rule.kind != "flag" and rule.values[: len(STATES)] != STATES:
        return -1
    key = label_key(text)
    with suppress(ValueError):
        share = float(FLAGS.get(key, key))  # a recording has the share of a row in which it was on
        if 0 <= share <= 1:
            return int(share > 0)
    return -1


def has_levels(column: Column) -> bool:
    """Whether a switch would lose differences between these numbers. 0 and 255 have none."""
    if column.kind != "numbers":
        return False
    numbers = column.numbers()[~column.missing]
    levels = numbers[numbers != 0]
    return bool(((levels < 0) | (levels > 1)).any() and np.ptp(levels) > 0)


def with_texts(rule: ColumnRule, texts: Iterable[str], most: int = CATEGORIES_MAX) -> ColumnRule:
    """A category or a switch that also knows these texts, until it is full."""
    known = rule.values or STATES
    keys = {*map(label_key, known)}
    values = [*known]
    for text in texts:
        is_new = label_key(text) not in keys and state_of(text, rule) < 0
        if is_new and find_text(text, tuple(values)) < 0 and len(values) < most:
            keys.add(label_key(text))
            values.append(text)
    return rule.of_texts(values, marked=rule.marked) if len(values) > len(known) else rule
