"""A table with typed columns, for files of all formats."""

from collections.abc import Iterable, Sequence
from functools import cached_property, reduce
from typing import Any, Final, Literal

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.data.cells.numbers import FLOAT32_MAX, NumberParser, find_decimal, find_offset
from gossipfl.data.cells.units import conversion, unit_of_name
from gossipfl.data.cells.wallclock import has_no_dates
from gossipfl.data.cells.words import Names
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.known_format import NOTHING_KNOWN, Converted, Doubt, KnownFormat
from gossipfl.errors import DataError

Rows = NDArray[np.int64] | NDArray[np.bool_]
Values = NDArray[Any]
# Why `joined` leaves a column out.
UNLIKE: Final = "not in all files, or of another kind there"
# Begins the note that suggests --columns.
RENAMED: Final = "if columns were renamed, join them with"


@attrs.frozen(kw_only=True, eq=False)
class Column:
    """One column.

    kind: "numbers"; "times", in seconds unless `count_s` says otherwise; or "words".
    values: numbers minus `offset`, NaN if missing. For words, indices into `words`, or -1.
    offset: subtracted from large numbers, whose differences float32 would lose.
    utc: whether times are in UTC, not in local time.
    count_s: if times count from a start, the seconds of one count, or 0 if that is unknown. The
        counts stay as they are written, because models and the keys of rows have them so.
    zone_s: the offset from UTC with which the last time was written, or 0.
    daily: whether times are times of day, and repeat on the next day.
    is_duration: whether times are durations such as 0:45:12, and not those of the rows.
    is_end: whether times run until 24:00, and so are the ends of periods.
    day_first: how ambiguous dates were read, if there were any.
    open_date: whether all times are on one day that can be in two months.
    unit: that follows the numbers, or "".  is_unit_rare: most cells lack it.
    added: f64[n], what a total has risen since the previous row, if more readings than the rows
        were compared.
    measures: the kind of a column that was resampled. Its rows stand for the intervals before them.
    odd: number of cells that are not numbers and count as missing.
    example: the first of them, or a date that shows `day_first`, or a duration such as 35:52, which
        is read as hours and minutes.
    is_disclosed: whether its owner lets all members read its texts, even if they are names.
    """

    name: str
    kind: Literal["numbers", "times", "words"]
    values: Values
    words: tuple[str, ...] = ()
    offset: float = 0.0
    utc: bool = False
    count_s: float | None = None
    zone_s: float = 0.0
    daily: bool = False
    is_duration: bool = False
    is_end: bool = False
    day_first: bool | None = None
    open_date: bool = False
    unit: str = ""
    is_unit_rare: bool = False
    added: NDArray[np.float64] | None = None
    measures: ColumnKind | None = None
    odd: int = 0
    example: str = ""
    is_disclosed: bool = False

    def __len__(self) -> int:
        return len(self.values)

    @property
    def missing(self) -> NDArray[np.bool_]:
        """Which rows lack a reading."""
        return self.values < 0 if self.kind == "words" else np.isnan(self.values)

    @property
    def measured_in(self) -> str:
        """The unit of the numbers, also if only the name has it, or ""."""
        return self.unit or ("s" if self.kind == "times" else unit_of_name(self.name))

    @property
    def has_dates(self) -> bool:
        return self.kind == "times" and self.count_s is None and not has_no_dates(self.values)

    def in_seconds(self) -> Column:
        """These times. Counts without a unit are taken for seconds."""
        if not self.count_s or self.count_s == 1:
            return self
        # A product with 0.001 would miss whole seconds.
        is_fine = self.count_s < 1
        seconds = self.values / round(1 / self.count_s) if is_fine else self.values * self.count_s
        return attrs.evolve(self, values=seconds, count_s=1.0)

    def take(self, rows: Rows | slice) -> Column:
        added = None if self.added is None else self.added[rows]
        return attrs.evolve(self, values=self.values[rows], added=added)

    def blank(self, rows: int) -> Column:
        """A column of the same kind without any reading."""
        values = np.full(rows, -1 if self.kind == "words" else np.nan, self.values.dtype)
        return attrs.evolve(self, values=values, added=None, odd=0)

    def trimmed(self) -> Column:
        """The column without unused words, and without the remarks about its cells."""
        if self.kind != "words":
            return attrs.evolve(self, odd=0, example="")
        used = self.used_codes()
        codes = np.full(len(self.words) + 1, -1, np.int32)
        codes[used] = np.arange(len(used))
        words = tuple(self.words[code] for code in used.tolist())
        return attrs.evolve(self, values=codes.take(self.values), words=words)

    def used_codes(self) -> NDArray[np.intp]:
        """The indices of the words that occur in rows, in ascending order."""
        return np.flatnonzero(np.bincount(self.values + 1)[1:])

    def numbers(self) -> NDArray[np.float64]:
        """f64[n] including the offset, with NaN for missing readings and for other words."""
        if self.kind != "words":
            return self.values.astype(np.float64) + self.offset
        parser = NumberParser(find_decimal(self.words) or ".")
        found: NDArray[np.float64] = np.append(parser.parse(self.words), np.nan)[self.values]
        return found

    def cell(self, row: int) -> str | float | None:
        """The content of a cell for messages, or None if it is missing."""
        if self.missing[row]:
            return None
        if self.kind == "words":
            return self.words[int(self.values[row])]
        value = self.values[row]
        # The shortest text of a float32 is the text of the file.
        return float(value) + self.offset if self.offset else float(str(value))


@attrs.frozen(kw_only=True, eq=False)
class Table:
    """Columns of equal length.

    source: origin of the rows, for messages.
    lines: i64[n], line number of each row, from 1.
    header: names of all columns of the file, including those that were not read.
    notes: remarks for the user about how the file was read.
    written: how a text file is written, as it was understood, or "".
    known: what the file has shown about its format.
    rate_hz: rows a second, if the file states that in words. Otherwise 0.
    """

    source: str
    columns: tuple[Column, ...]
    lines: NDArray[np.int64]
    header: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    written: str = ""
    known: KnownFormat = NOTHING_KNOWN
    rate_hz: float = 0.0

    def __len__(self) -> int:
        return len(self.lines)

    @property
    def names(self) -> tuple[str, ...]:
        """Names of the columns, "" for those without one."""
        return tuple(column.name for column in self.columns)

    def find(self, name: str) -> Column | None:
        """The column that matches `name`; see `Names`."""
        known = self._known.find(name)
        return None if known is None else self._by_name[known]

    def column(self, name: str) -> Column:
        """The same for a column that is known to be there."""
        return self._by_name[self._known.find(name) or name]

    @cached_property
    def _known(self) -> Names:
        return Names(self.names)

    @cached_property
    def _by_name(self) -> dict[str, Column]:
        """If several columns have the same name, the first one counts."""
        return {column.name: column for column in reversed(self.columns)}

    def take(self, rows: Rows | slice) -> Table:
        columns = tuple(column.take(rows) for column in self.columns)
        return attrs.evolve(self, columns=columns, lines=self.lines[rows])

    def replaced(self, columns: Iterable[Column], *notes: str) -> Table:
        """The same rows with other columns and additional notes."""
        return attrs.evolve(self, columns=tuple(columns), notes=(*self.notes, *notes))

    def where(self, row: int, column: str) -> str:
        """The position of a cell, for messages."""
        return f"{self.source}, line {self.lines[row]}, column {column!r}"


def number_column(name: str, numbers: NDArray[np.float64]) -> Column:
    """A column of numbers. Those that float32 cannot hold are missing."""
    numbers = np.where(np.abs(numbers) <= FLOAT32_MAX, numbers, np.nan)
    offset = find_offset(numbers)
    values = (numbers - offset).astype(np.float32)
    return Column(name=name, kind="numbers", values=values, offset=offset)


def code_texts(texts: Sequence[str | None]) -> tuple[list[str], NDArray[np.int32]]:
    """Each text once, and the index of each row's text, or -1 for None."""
    distinct = [text for text in dict.fromkeys(texts) if text is not None]
    code_of: dict[str | None, int] = dict(zip(distinct, range(len(distinct)), strict=True))
    code_of[None] = -1
    return distinct, np.fromiter(map(code_of.__getitem__, texts), np.int32, len(texts))


def count_rows(count: int) -> str:
    """A number of rows, for messages."""
    return "1 row" if count == 1 else f"{count:,} rows"


def missing_columns(
    table: Table, names: Sequence[str], remedy: str = "", *, renamed: Sequence[tuple[str, str]] = ()
) -> DataError:
    """The error for a table that lacks required columns.

    remedy: default: to map the names with --columns.  renamed: the present pairs of that option.
    """
    advice = next((note for note in table.notes if note.startswith(RENAMED)), "")
    if advice and f"{names[0]}: not in all files; left out" in table.notes:
        return DataError(f"{table.source}: the column {names[0]!r} is not in all files; {advice}")
    if f"{names[0]}: {UNLIKE}; left out" in table.notes:
        return DataError(
            f"{table.source}: the column {names[0]!r} is {UNLIKE}, such as numbers beside words; "
            f"{advice or 'write it alike in all files'}"
        )
    lacking = ", ".join(map(repr, names[:5])) + (", ..." if len(names) > 5 else "")
    wanted = next((name for name, own in renamed if own == names[0]), names[0])
    remedy = remedy or (
        f'add it, or say which one has it, with --columns "{wanted}=NAME IN THE FILE"'
    )
    return DataError(f"{table.source}: no column {lacking} among {_shown_names(table)}; {remedy}")


class NoTarget(DataError):
    """No column to predict is named."""


def missing_target(table: Table) -> NoTarget:
    names = _shown_names(table)
    return NoTarget(f"{table.source}: name the column to predict with --target; it has {names}")


def _shown_names(table: Table) -> str:
    known = [each for each in table.header or table.names if each]
    return (", ".join(map(repr, known[:8])) or "none") + (", ..." if len(known) > 8 else "")


def joined(source: str, tables: Sequence[Table]) -> Table:
    """The rows of several tables, with the columns that all of them have."""
    first = tables[0]
    notes = [note for table in tables for note in table.notes]
    columns = []
    for column in first.columns:
        parts = [_counterpart(column, table) for table in tables]
        if words := next((part for part in parts if part and part.words), None):
            # A day on which a column of texts is empty has been read as numbers.
            parts = [words.blank(len(x)) if x and x.missing.all() else x for x in parts]
            column = parts[0] or column
        found = [
            part
            for part in parts
            if part is not None
            and part.kind == column.kind
            and conversion(part.measured_in, column.measured_in) is not None
        ]
        if len(found) == len(tables):
            columns.append(joined_column(found))
            units = dict.fromkeys(part.measured_in for part in found)
            if "" in units and len(units) > 1:
                named = next(filter(None, units))
                notes.append(Doubt(f"{column.name}: taken for {named} in files that name no unit"))
            own = column.measured_in
            for unit in (x for x in units if conversion(x, own) != (1.0, 0.0)):
                notes.append(Converted(f"{column.name}: converted from {unit} to {own}"))
        elif column.name:
            notes.append(f"{column.name}: {UNLIKE}; left out")
    for name in dict.fromkeys(name for table in tables for name in table.names):
        if name and first.find(name) is None:
            notes.append(f"{name}: not in all files; left out")
    if len(rates := sorted({table.rate_hz for table in tables} - {0})) > 1:
        span = f"the files state rates from {rates[0]:,g} to {rates[-1]:,g} Hz"
        notes.append(Doubt(f"{span}; in a folder for each class, they are resampled to one"))
    lines = np.concatenate([table.lines for table in tables])
    return Table(
        source=source,
        columns=tuple(columns),
        lines=lines,
        header=first.header,
        notes=tuple(dict.fromkeys(notes)),
        written=first.written,
        rate_hz=first.rate_hz,
        known=reduce(KnownFormat.then, (table.known for table in tables)),
    )


def _counterpart(column: Column, table: Table) -> Column | None:
    """The column of another file that continues this one. Times can lack a name."""
    if column.name or column.kind != "times":
        return table.find(column.name)
    return next((c for c in table.columns if not c.name and c.kind == "times"), None)


def _like(column: Column, first: Column) -> Values:
    """Numbers in the unit of another file's column, minus its offset."""
    change = conversion(column.measured_in, first.measured_in)
    if change is None or change == (1.0, 0.0):
        return column.values + (column.offset - first.offset)
    return column.numbers() * change[0] + change[1] - first.offset


def joined_column(columns: Sequence[Column]) -> Column:
    """Several columns as one."""
    first = columns[0]
    if first.kind == "words":
        index = {
            word: i for i, word in enumerate(dict.fromkeys(w for c in columns for w in c.words))
        }
        codes = [np.array([*(index[w] for w in c.words), -1], np.int32)[c.values] for c in columns]
        return attrs.evolve(first, values=np.concatenate(codes), words=tuple(index))
    if first.kind == "times":
        if any(column.count_s != first.count_s for column in columns):
            columns = [column.in_seconds() for column in columns]
        times = np.concatenate([column.values for column in columns])
        return attrs.evolve(columns[0], values=times, zone_s=columns[-1].zone_s)
    kind = first.values.dtype  # float64 for totals
    values = [_like(column, first).astype(kind) for column in columns]
    odd = sum(column.odd for column in columns)
    return attrs.evolve(first, values=np.concatenate(values), odd=odd)
