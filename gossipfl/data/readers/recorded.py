"""The files of a node's recording. Sensors come and go, so their columns differ from day to day."""

import re
from collections.abc import Sequence
from typing import Final
from zoneinfo import ZoneInfo

import attrs
import numpy as np

from gossipfl.data.cells.words import Names
from gossipfl.data.cells.zones import local_offsets
from gossipfl.data.table import Column, Table

TIME: Final = "time"
# The day in UTC. A long day continues in files that also have the time of their first row.
_NAME: Final = re.compile(r"day-\d{4}-\d\d-\d\d(_\d{6})?\.csv")


def is_recorded(name: str) -> bool:
    """Whether a node has written the file with this name."""
    return _NAME.fullmatch(name) is not None


def with_all_columns(tables: Sequence[Table], zone: ZoneInfo | None) -> list[Table]:
    """The tables with the same columns, which are empty in those that lacked them.

    zone: of files with local times, which the owner has put beside the recorded ones.
    """
    tables = [_with_utc(table, zone) for table in tables]
    samples: dict[str, Column] = {}
    for table in tables:
        known = Names(samples)
        for column in filter(lambda each: each.name, table.columns):
            name = known.find(column.name) or column.name
            if name not in samples or samples[name].missing.all():
                samples[name] = column
    return [
        attrs.evolve(
            table,
            columns=tuple(_in(table, sample) for sample in samples.values()),
            header=tuple(dict.fromkeys([*table.header, *(each.name for each in samples.values())])),
        )
        for table in tables
    ]


def _in(table: Table, sample: Column) -> Column:
    found = table.find(sample.name)
    return sample.blank(len(table)) if found is None or found.missing.all() else found


def _with_utc(table: Table, zone: ZoneInfo | None) -> Table:
    clocks = [each for each in table.columns if each.kind == "times" and not each.is_duration]
    if len(clocks) != 1 or clocks[0].daily:
        return table
    old = clocks[0]
    values = old.values if old.utc else old.values - local_offsets(np.nan_to_num(old.values), zone)
    new = attrs.evolve(old, name=TIME, values=values, utc=True)
    return attrs.evolve(
        table, columns=tuple(new if each is old else each for each in table.columns)
    )
