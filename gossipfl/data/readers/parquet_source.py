"""Reads Parquet files with the optional dependency pyarrow."""

from contextlib import suppress
from datetime import timedelta
from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import frozen

from gossipfl.data.format import FileFormat
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.typed.cells import Cells, Numbers, Times, of_array, of_moments, of_values
from gossipfl.data.readers.typed.reader import read_typed
from gossipfl.data.readers.typed.rows import TypedRows
from gossipfl.data.table import Table
from gossipfl.errors import DataError

TABLE_BYTES_MAX: Final = 512 * 2**20
# pandas gives names with this start to row labels without a name.
_LABELS: Final = "__index_level_"


def read_parquet_table(path: Path, selection: Selection, given: FileFormat) -> Table:
    """See `read_text`. Raises DataError and OSError."""
    import pyarrow as pa

    try:
        with _open(path) as file:
            rows = _ParquetRows(path, file, selection)
            return read_typed(rows, selection, given, TABLE_BYTES_MAX)
    except (OSError, pa.ArrowException) as error:
        # pyarrow also raises OSError for data that it cannot decode, but without an error number.
        if isinstance(error, OSError) and error.errno is not None:
            raise
        raise DataError(f"{path}: damaged or not a Parquet file; write it again") from None


class _ParquetRows(TypedRows):
    """One column at a time is in memory."""

    def __init__(self, path: Path, file: Any, selection: Selection) -> None:
        parts = _parts(file.schema_arrow)
        self._file = file
        self._names = [part.name for part in parts if part.is_cell]
        self._origins = [*dict.fromkeys(part.origin for part in parts if part.is_cell)]
        self._head: Any = None
        # Row labels are no inputs, unless a stored cluster or an option names them.
        labels = {name for name in self._names if name.startswith(_LABELS)}
        labels -= set(selection.names or ())
        self.source = str(path)
        self.names = ["" if name in labels else name for name in self._names]
        self.length = file.metadata.num_rows
        self.nested = [(part.name, str(part.kind)) for part in parts if not part.is_cell]
        self.written_s = path.stat().st_mtime

    def cells(self, place: int, rows: int | None = None) -> Cells:
        name = self._names[place]
        table = _flat(self._file.read([name])) if rows is None else self._first(rows)
        found = table.schema.get_all_field_indices(name)
        return _cells(table.column(found[self._names[:place].count(name)]))

    def _first(self, rows: int) -> Any:
        import pyarrow as pa

        if self._head is None:
            batch = next(self._file.iter_batches(rows, columns=self._origins), None)
            empty = self._file.schema_arrow.empty_table()
            self._head = _flat(empty if batch is None else pa.Table.from_batches([batch]))
        return self._head


def _open(path: Path) -> Any:
    from pyarrow.parquet import ParquetFile

    with ParquetFile(path) as file:
        leaves = [file.schema.column(place) for place in range(len(file.schema))]
    # Equal texts are kept once, however many rows have them.
    texts = [leaf.path for leaf in leaves if leaf.physical_type == "BYTE_ARRAY"]
    return ParquetFile(path, read_dictionary=texts)


@frozen
class _Part:
    """A column, or a member of a structure, which has a name with a point as in JSON lines.

    origin: the column of the file.
    """

    origin: str
    name: str
    kind: Any

    @property
    def is_cell(self) -> bool:
        """Whether each row has a single value."""
        from pyarrow import BaseExtensionType, types

        kind = self.kind.value_type if types.is_dictionary(self.kind) else self.kind
        is_other = types.is_nested(kind) or types.is_interval(kind)
        return not is_other and not isinstance(kind, BaseExtensionType)


def _parts(schema: Any) -> list[_Part]:
    import pyarrow as pa

    return [
        _Part(field.name, part.name, part.type)
        for field in schema
        for part in _flat(pa.schema([field]).empty_table()).schema
    ]


def _flat(table: Any) -> Any:
    from pyarrow.types import is_struct

    while any(map(is_struct, table.schema.types)):
        table = table.flatten()
    return table


def _cells(column: Any) -> Cells:
    import pyarrow as pa
    from pyarrow import types

    column = column.combine_chunks()
    kind = column.type
    if types.is_dictionary(kind):
        used, places = np.unique(column.indices.fill_null(-1).to_numpy(), return_inverse=True)
        distinct = _cells(pa.chunked_array([column.dictionary.take(pa.array(used[used >= 0]))]))
        return distinct.take(places - (len(used) - len(distinct)))
    if types.is_integer(kind):
        gaps = column.is_null().to_numpy(zero_copy_only=False)
        return Numbers(column.fill_null(0).to_numpy(), gaps)
    if types.is_decimal(kind):
        column = column.cast(pa.float64(), safe=False)
    if types.is_floating(column.type) or types.is_duration(kind) or types.is_date(kind):
        return of_array(column.to_numpy(zero_copy_only=False))
    if types.is_timestamp(kind):
        column = column.cast(pa.timestamp("us", kind.tz), safe=False)
        return of_moments(column.to_numpy(zero_copy_only=False), kind.tz and _last_offset(column))
    if types.is_time(kind):
        counts = column.cast(pa.time64("ns")).cast(pa.int64())
        return Times(counts.to_numpy(zero_copy_only=False) / 1e9, has_dates=False)
    if types.is_boolean(kind):
        return _cells(pa.chunked_array([column.cast(pa.string()).dictionary_encode()]))
    return of_values(column.to_pylist())


def _last_offset(moments: Any) -> timedelta:
    """From UTC. It is 0 without any moment, and for time zones that this system lacks."""
    with suppress(LookupError, ValueError, OverflowError):
        offset: timedelta = moments.drop_null()[-1].as_py().utcoffset()
        return offset
    return timedelta()
