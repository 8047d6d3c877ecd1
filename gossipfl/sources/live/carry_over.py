"""Reads what a successor has recorded under its own name, for the column that it continues."""

import os
from contextlib import suppress
from pathlib import Path

from gossipfl.data.cells.units import scale_between
from gossipfl.data.readers.recorded import is_recorded
from gossipfl.sources.live.columns import RecordedColumn
from gossipfl.sources.live.day import Day, Line, day_name
from gossipfl.sources.live.rows import cell_text


def days_with(folder: Path, own: RecordedColumn) -> list[Path]:
    """The files that can have this column. It blocks."""
    with suppress(OSError):
        names = sorted(filter(is_recorded, os.listdir(folder)))
        return [folder / each for each in names if each >= day_name(own.first_seen_s)]
    return []


def read_as(path: Path, own: RecordedColumn, column: RecordedColumn) -> list[Line]:
    """The cells of `own` under the heading and in the unit of `column`. It blocks."""
    factor, offset = scale_between(own.unit, column.unit) or (1.0, 0.0)
    found: list[Line] = []
    with suppress(OSError, ValueError):  # the owner has deleted or edited the file
        for time_s, cells in Day.decode(path.read_bytes()).lines():
            cell = cells.get(own.heading) or cells.get(own.name)
            if cell and (factor, offset) != (1.0, 0.0):
                cell = cell_text(float(cell) * factor + offset)
            found += [(time_s, {column.heading: cell})] if cell else []
    return found
