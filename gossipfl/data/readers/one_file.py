"""Reads one file with the reader of its ending."""

from collections.abc import Callable
from importlib import import_module
from pathlib import Path

from gossipfl.data.format import FileFormat
from gossipfl.data.readers.endings import AUDIO, PICTURES, kind_of
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.typed.rows import InMemory
from gossipfl.data.table import Table
from gossipfl.errors import DataError


def load_one(path: Path, selection: Selection, given: FileFormat) -> Table:
    """The rows of one file as they are written. Raises DataError."""
    if isinstance(path, InMemory):
        from gossipfl.data.readers.typed.reader import read_typed

        return read_typed(path.rows, selection, given)
    kind = kind_of(path)
    if kind in (AUDIO, PICTURES):
        what = "a recording" if kind is AUDIO else "a picture"
        raise DataError(f"{path}: is {what}, but the rows of a table are needed here")
    if not kind.reader:
        raise DataError(f"{path}: an NPZ file has no named columns; give it on its own")
    try:
        import_module(kind.package or "gossipfl")
    except ImportError:
        raise DataError(
            f"{kind.endings[0]} files need {kind.package}: pip install 'gossipfl[{kind.extra}]', "
            "or save the table as CSV"
        ) from None
    module, _, name = kind.reader.partition(":")
    read_table: Callable[..., Table] = getattr(import_module(module), name)
    return read_table(path, selection, given)
