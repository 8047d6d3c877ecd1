"""Reads traces of when nodes are online, from tables with the columns node, from_s and to_s."""

from pathlib import Path
from typing import Final

import numpy as np

from gossipfl.data.format import FileFormat
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.encoding import scan_file
from gossipfl.data.readers.text.reader import read_text
from gossipfl.data.table import Table, missing_columns
from gossipfl.errors import ConfigError, DataError
from gossipfl.lab.simulation.churn import Session, Trace

COLUMNS: Final = ("node", "from_s", "to_s")
SESSIONS_MAX: Final = 200_000


def read_trace(path: Path, nodes: int) -> Trace:
    """One session per row: `node`, 0 to nodes - 1, is online from `from_s` to `to_s`.

    Nodes that are not in the file are always online. Other columns are ignored.
    Raises DataError, which names file, line and remedy, and ConfigError if sessions of a node
    overlap.
    """
    with file_errors(path):
        # A stated encoding causes no note. Only titles and ignored columns depend on it.
        given = FileFormat(encoding=scan_file(path).encoding)
        table = read_text(path, Selection(names=COLUMNS), given)
    if table.notes:  # data files may have damaged rows, but here they would change the simulation
        raise DataError(f"{path}: {table.notes[0]}")
    if len(table) > SESSIONS_MAX:
        raise DataError(f"{path}: more than {SESSIONS_MAX} sessions; remove some")
    columns = [table.find(name) for name in COLUMNS]
    for name, column in zip(COLUMNS, columns, strict=True):
        if column is None:
            raise missing_columns(table, [name])
        unclear = np.flatnonzero(column.missing) if column.kind != "words" else np.arange(1)
        if unclear.size:
            raise DataError(f"{table.where(int(unclear[0]), name)}: not a number; correct it")
    numbers = np.stack([column.numbers() for column in columns if column is not None], 1)
    sessions = [_session(table, row, numbers[row].tolist(), nodes) for row in range(len(table))]
    try:
        return Trace.of_sessions(sessions)
    except ConfigError as error:
        raise ConfigError(f"{path}: {error}") from None


def _session(table: Table, row: int, cells: list[float], nodes: int) -> Session:
    node, from_s, to_s = cells
    if not (node.is_integer() and 0 <= node < nodes):
        raise DataError(
            f"{table.where(row, COLUMNS[0])}: nodes are numbered 0 to {nodes - 1}, "
            f"not {node:g}; correct it or drop the row"
        )
    if not 0 <= from_s < to_s:
        raise DataError(
            f"{table.source}, line {table.lines[row]}: the session from {from_s:g} s to {to_s:g} s "
            "is not valid; "
            "it must start at 0 or later and end after its start"
        )
    return Session(int(node), from_s, to_s)
