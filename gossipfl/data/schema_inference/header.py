"""What a private cluster may know of a table without noise: its header and its times."""

from gossipfl.data.cleaning.date_parts import DATE, ORDINAL, part_names
from gossipfl.data.table import Column, Table


def header_columns(table: Table) -> list[Column]:
    """All named columns but those with the times of the rows, whatever their readings are."""
    parts = part_names(table.names)
    has_date = any(set(date) <= parts.keys() for date in (DATE, ORDINAL))
    of_date = {name for part, name in parts.items() if has_date and part != "hour"}
    named = (column for column in table.columns if column.name and column.name not in of_date)
    return [column for column in named if not _is_clock(column)]


def _is_clock(column: Column) -> bool:
    """The time of a rare event is a reading."""
    return column.kind == "times" and not column.is_duration and bool(column.missing.mean() < 0.5)
