"""Rows whose columns have types, and how they take the place of a file."""

import os
from abc import ABC, abstractmethod
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from gossipfl.data.readers.typed.cells import Cells


class TypedRows(ABC):
    """A table of some library. A column is converted only when it is needed.

    source: its name in messages.  names: of the columns, with "" for one without a name.
    length: the number of rows.
    nested: name and type of each further column, whose rows have several values.
    is_numbered: whether the names only count the columns, as pandas does without a header.
    units: see `Layout`.
    written_s: Unix time at which the rows were written, or 0.
    """

    source: str
    names: Sequence[str]
    length: int
    nested: Sequence[tuple[str, str]] = ()
    is_numbered: bool = False
    units: tuple[str, ...] = ()
    written_s: float = 0.0

    @abstractmethod
    def cells(self, place: int, rows: int | None = None) -> "Cells":
        """Those of the column `names[place]`. rows: only this many first ones."""


class InMemory(Path):
    """Rows of a program, for all functions that take the path of a table.

    No file has this path. `load_one` reads the rows instead, so all rules for files apply to them.
    Pass the object on as it is: `Path(...)`, `resolve` and similar calls lose the rows.
    """

    rows: TypedRows

    @classmethod
    def of(cls, rows: TypedRows) -> InMemory:
        path = cls(rows.source)
        path.rows = rows
        return path

    def __fspath__(self) -> str:
        # A file in the working directory can have the same name.
        return f"{os.devnull}{os.sep}{self}"

    def __eq__(self, other: object) -> bool:
        return self is other

    def __hash__(self) -> int:
        return id(self)

    def __reduce__(self) -> tuple[Any, ...]:
        return InMemory.of, (self.rows,)
