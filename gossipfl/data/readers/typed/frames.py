"""The columns of data frames. Neither pandas nor Polars has to be installed."""

from collections.abc import Iterator, Sequence
from datetime import timedelta
from typing import Any, Final

import numpy as np

from gossipfl.data.readers.text.unit_line import clear_units_in
from gossipfl.data.readers.typed.cells import (
    Cells,
    Numbers,
    Texts,
    Times,
    of_array,
    of_moments,
    of_values,
)
from gossipfl.data.readers.typed.rows import TypedRows
from gossipfl.data.records.documents.layouts import LIST_MAX

SOURCE: Final = "the data frame"


def rows_of_frame(frame: Any, now_s: float) -> TypedRows:
    """now_s: Unix time. Of two days that a date can mean, it chooses the more recent one."""
    rows = _PolarsRows(frame) if hasattr(frame, "write_csv") else _PandasRows(frame)
    rows.source = SOURCE
    rows.length = len(frame)
    rows.written_s = now_s
    named = [name for name in rows.names if name]
    rows.is_numbered = bool(named) and all(name == str(at) for at, name in enumerate(named))
    return rows


class _PandasRows(TypedRows):
    """Row numbers are left out. Any other index gives the first columns, as it can be the time."""

    def __init__(self, frame: Any) -> None:
        index = frame.index
        levels = 0 if type(index).__name__ == "RangeIndex" else index.nlevels
        self._index = [index.get_level_values(level) for level in range(levels)]
        self._frame = frame
        self._labels = list(frame.columns)
        self._has_twins = not frame.columns.is_unique
        self._arrays: dict[int, Any] = {}
        names, units = _names_and_units(self._labels)
        self.names = [*("" if x.name is None else str(x.name) for x in self._index), *names]
        self.units = ("",) * levels + units if units else ()

    def cells(self, place: int, rows: int | None = None) -> Cells:
        if place not in self._arrays:
            series = self._series(place)
            is_numpy = isinstance(series.dtype, np.dtype) and series.dtype.kind != "O"
            self._arrays[place] = series.to_numpy() if is_numpy else series.array
        array = self._arrays[place]
        if rows is not None and rows < self.length:
            array = array[:rows]
        return of_array(array) if isinstance(array, np.ndarray) else _of_pandas(array)

    def _series(self, place: int) -> Any:
        if place < len(self._index):
            return self._index[place]
        place -= len(self._index)
        return self._frame.iloc[:, place] if self._has_twins else self._frame[self._labels[place]]


def _names_and_units(labels: Sequence[Any]) -> tuple[list[str], tuple[str, ...]]:
    """Columns with several levels have tuples as labels. The last level can have their units."""
    if not labels or not all(isinstance(label, tuple) for label in labels):
        return [*map(str, labels)], ()
    levels = [[*map(_level_text, level)] for level in zip(*labels, strict=False)]
    units = clear_units_in(levels[-1], _joined(levels[:-1])) if len(levels) > 1 else ()
    if units:
        del levels[-1]
    while len(levels) > 1 and len(set(levels[0])) == 1:  # a title above all columns
        del levels[0]
    return _joined(levels), units


def _level_text(label: Any) -> str:
    """pandas gives an empty cell of a header a name of its own."""
    return "" if str(label).startswith("Unnamed: ") else str(label)


def _joined(levels: Sequence[Sequence[str]]) -> list[str]:
    return [" ".join(filter(None, parts)) for parts in zip(*levels, strict=True)]


def _of_pandas(array: Any) -> Cells:
    """array: one of the extension arrays of pandas, whose gaps are not those of NumPy."""
    dtype = array.dtype
    if dtype.kind in "iu":
        return Numbers(array.to_numpy(f"{dtype.kind}8", na_value=0), np.asarray(array.isna()))
    if dtype.kind == "f":
        return Numbers(array.to_numpy(np.float64, na_value=np.nan))
    if getattr(dtype, "tz", None) is not None:
        present = array.dropna()
        zone = present[-1].utcoffset() if len(present) else timedelta()
        return of_moments(array.tz_convert(None).to_numpy(), zone)
    if dtype.name == "object" or dtype.type in (list, dict):  # its cells can lack a hash
        return of_values(array.to_numpy(object, na_value=None).tolist())
    codes, distinct = array.factorize()
    return of_values(distinct.tolist()).take(codes)


class _PolarsRows(TypedRows):
    """Members of structures and lists have names with a point, as in JSON lines."""

    def __init__(self, frame: Any) -> None:
        flat = [part for series in frame.get_columns() for part in _flattened(series.name, series)]
        self.nested = [(name, str(each.dtype)) for name, each in flat if each.dtype.is_nested()]
        self.names = [name for name, series in flat if not series.dtype.is_nested()]
        self._columns = [series for _, series in flat if not series.dtype.is_nested()]

    def cells(self, place: int, rows: int | None = None) -> Cells:
        series = self._columns[place]
        return _of_polars(series if rows is None else series.head(rows))


def _flattened(name: str, series: Any) -> Iterator[tuple[str, Any]]:
    members = _members(series)
    if not members:
        yield name, series
    for key, member in members.items():
        yield from _flattened(f"{name}.{key}", member)


def _members(series: Any) -> dict[str, Any]:
    """The columns for a structure or a list. A long list of numbers gives a summary."""
    kind = series.dtype.base_type().__name__
    if kind == "Struct":
        return {key: series.struct.field(key) for key in series.struct.fields}
    if kind not in ("List", "Array"):
        return {}
    lists = (series if kind == "List" else series.arr.to_list()).list
    longest = lists.len().max() or 0
    if longest <= LIST_MAX:
        return {str(at + 1): lists.get(at, null_on_oob=True) for at in range(longest)}
    if not series.dtype.inner.is_numeric():
        return {}
    summary = {"last": lists.last(), "min": lists.min(), "max": lists.max()}
    return summary | {"mean": lists.mean(), "std": lists.std(ddof=0)}


def _of_polars(series: Any) -> Cells:
    import polars as pl

    dtype = series.dtype
    if dtype.is_decimal() or dtype == pl.Int128 or dtype == pl.UInt128:  # NumPy lacks these
        return of_values(series.to_list())
    if dtype.is_integer() and series.has_nulls():
        return Numbers(series.fill_null(0).to_numpy(), series.is_null().to_numpy())
    if dtype == pl.Time:
        return Times(series.to_physical().to_numpy() / 1e9, has_dates=False)
    if getattr(dtype, "time_zone", None) is not None:
        present = series.drop_nulls()
        zone = present[-1].utcoffset() if len(present) else timedelta()
        return of_moments(series.to_numpy(), zone)
    if dtype.is_numeric() or dtype.is_temporal():
        return of_array(series.to_numpy())
    if dtype.base_type() not in (pl.String, pl.Categorical, pl.Enum, pl.Boolean):
        return of_values(series.to_list())
    texts = series.cast(pl.String)
    distinct = texts.drop_nulls().unique(maintain_order=True)
    codes = texts.cast(pl.Enum(distinct)).to_physical().cast(pl.Int32).fill_null(-1)
    return Texts(distinct.to_list(), codes.to_numpy())
