"""Gives all files of a folder the columns that its logger writes now."""

import math
from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.data.cells.units import conversion
from gossipfl.data.cells.words import find_name
from gossipfl.data.table import Column, Table

# A column is gone once the files with this many newest rows lack it.
NEWEST_ROWS: Final = 30


@frozen
class Layout:
    """inputs, targets: the names of a model's columns in the files."""

    inputs: tuple[str, ...]
    targets: tuple[str, ...]

    def align(self, tables: Sequence[Table], written_s: Sequence[float]) -> list[Table]:
        """The tables with the columns of the newest ones.  written_s: when each file was changed.

        Files without any column of the model are about something else, and are left out.
        """
        pairs = [(at_s, x) for at_s, x in zip(written_s, tables, strict=True) if self._is_log(x)]
        logs = [table for _, table in pairs]
        if len({tuple((x.name, x.kind) for x in table.columns) for table in logs}) < 2:
            return logs or list(tables)
        pairs.sort(key=lambda pair: (_last_time(pair[1]), pair[0]))
        present = self._present([table for _, table in reversed(pairs)])
        return [_with_columns(table, present) for table in logs]

    def _is_log(self, table: Table) -> bool:
        names = (*self.inputs, *self.targets)
        return len(table) > 0 and any(table.find(name) is not None for name in names)

    def _present(self, tables: Sequence[Table]) -> list[Column]:
        """tables: the newest first."""
        present: dict[str, Column] = {}
        rows = 0
        for table in tables:
            columns = [each for each in table.columns if _is_reading(each)]
            if rows >= NEWEST_ROWS:
                # Labels can come later than their rows, unless a new column has replaced them.
                if any(table.find(name) is None for name in present):
                    break
                columns = [each for each in columns if find_name(each.name, self.targets)]
            for column in columns:
                name = find_name(column.name, present) or column.name
                if name not in present or present[name].missing.all():
                    present[name] = column
            rows += len(table)
        return [*present.values()]


def _is_reading(column: Column) -> bool:
    return bool(column.name) and (column.kind != "times" or column.is_duration)


def _last_time(table: Table) -> float:
    clocks = (x for x in table.columns if x.kind == "times" and not (x.is_duration or x.daily))
    times = next((each.values[~each.missing] for each in clocks), np.zeros(0))
    return float(times.max(initial=-math.inf))


def _with_columns(table: Table, wanted: Sequence[Column]) -> Table:
    """A column that it lacks, or has in another form, is empty."""
    columns = [each for each in table.columns if not _is_reading(each)]
    for column in wanted:
        own = table.find(column.name)
        if own is None or not (_continues(own, column) or (own.words and column.missing.all())):
            own = column.blank(len(table))
        columns.append(own)
    return table.replaced(columns)


def _continues(own: Column, newest: Column) -> bool:
    return own.kind == newest.kind and conversion(own.measured_in, newest.measured_in) is not None
