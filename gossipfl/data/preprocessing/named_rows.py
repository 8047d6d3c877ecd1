"""Turns readings by name into the table that a file with the same cells would give."""

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np

from gossipfl.data.cells.words import Names
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table, number_column

# The key of a row's Unix time. No column has this name.
MOMENT: Final = ""
SOURCE: Final = "the readings"
# Larger readings would overflow in float32 when they are converted and scaled.
NUMBER_MAX: Final = 1e30
Row = Mapping[str, float | str | None]


def own_inputs(schema: Schema, given: FileFormat) -> dict[str, ColumnRule]:
    """The rule of each column that the model reads, by this device's name for it."""
    own = given.own_names(schema)
    rules = ((own.get(name, name), rule) for name, rule in schema.named_rules.items())
    return {name: rule for name, rule in rules if name and rule.kind != "clock"}


def rows_needed(schema: Schema) -> int:
    """The number of successive rows that one answer needs."""
    return schema.windowing.length + bool({*schema.increases} & {*schema.row_columns})


def table_of(rows: Sequence[Row], inputs: Mapping[str, ColumnRule]) -> Table:
    """All rows spell their names alike. An input that they lack is an empty column."""
    written = Names(set[str]().union(*rows))
    columns = []
    for name, rule in inputs.items():
        key = written.find(name) or name
        columns.append(_column(key, [row.get(key) for row in rows], rule))
    if all(MOMENT in row for row in rows):
        times = np.array([row[MOMENT] for row in rows], np.float64)
        columns.append(Column(name=MOMENT, kind="times", values=times, utc=True))
    header = tuple(column.name for column in columns)
    return Table(source=SOURCE, columns=tuple(columns), lines=np.arange(len(rows)), header=header)


def _column(name: str, cells: Sequence[float | str | None], rule: ColumnRule) -> Column:
    if rule.kind != "category" and not any(issubclass(kind, str) for kind in {*map(type, cells)}):
        return number_column(name, np.array(cells, np.float64))
    texts = [label_text(cell) if isinstance(cell, float) else cell for cell in cells]
    code_of = {word: code for code, word in enumerate(dict.fromkeys(filter(None, texts)))}
    codes = np.array([code_of.get(text or "", -1) for text in texts], np.int32)
    return Column(name=name, kind="words", values=codes, words=tuple(code_of))
