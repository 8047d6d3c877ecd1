"""Rows whose columns are lists of Python values."""

from collections.abc import Mapping, Sequence
from typing import Any

from gossipfl.data.readers.typed.cells import Cells, of_values
from gossipfl.data.readers.typed.rows import TypedRows


class ListRows(TypedRows):
    """columns: the cells for each name. All lists have the same length, and None is empty."""

    def __init__(
        self, source: str, columns: Mapping[str, Sequence[Any]], written_s: float = 0.0
    ) -> None:
        self.source = source
        self.names = [*columns]
        self.length = max(map(len, columns.values()), default=0)
        self.written_s = written_s
        self._columns = [*columns.values()]

    def cells(self, place: int, rows: int | None = None) -> Cells:
        return of_values(self._columns[place][:rows])
