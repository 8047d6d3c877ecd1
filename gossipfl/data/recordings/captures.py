"""Reads a recording from a table or a NumPy array, such as the capture of an accelerometer."""

import os
import re
import warnings
from collections.abc import Sequence
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.common.vocabulary.conditions import names_label
from gossipfl.common.vocabulary.ids import names_index
from gossipfl.common.vocabulary.times import names_signal_time
from gossipfl.data.cells.positions import position_names, width_in
from gossipfl.data.cleaning.channels import CLOCK, CONSTANT, TIME, UNUSABLE, counting
from gossipfl.data.cleaning.pace import find_counts, pace_of, rate_of
from gossipfl.data.cleaning.timeline import join_clock
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import is_from_windows
from gossipfl.data.readers.endings import is_audio
from gossipfl.data.readers.faults import file_errors, unreadable
from gossipfl.data.readers.one_file import load_one
from gossipfl.data.readers.selection import Selection
from gossipfl.data.recordings.folder import PROBED, tables_in
from gossipfl.data.recordings.lists import first_rows
from gossipfl.data.recordings.matlab import read_matlab
from gossipfl.data.recordings.recording import Recording, open_audio
from gossipfl.data.recordings.units import change_of, named_with_unit
from gossipfl.data.recordings.wav import CHANNELS_MAX
from gossipfl.data.recordings.windows import window_shape
from gossipfl.data.schema import Schema
from gossipfl.data.signals.extractor import ROWS_USUAL
from gossipfl.data.table import Column, Table, missing_columns, number_column
from gossipfl.errors import DataError

_NUMBERS = re.compile(rb"(\xef\xbb\xbf)?[-+.\deE,;\s]+")
LABEL_LIKE = "changes rarely, as labels do"
_STARTED = "with a start time"


def open_recording(
    path: Path,
    given: FileFormat,
    schema: Schema | None = None,
    rows: tuple[int, int | None] = (0, None),
    label: str = "",
) -> Recording:
    """Audio, or the numerical columns of a capture. Raises DataError.

    schema: its columns are read if the file has names.
    rows: the first row of a capture, and the one after the last.  label: a column to leave out.
    """
    if is_audio(path):
        return open_audio(path)
    if rows == (0, None):
        return _open_capture(path, given, schema, label)
    try:
        whole = _newest(path, path.stat().st_mtime_ns, given, schema, label)
    except OSError as error:
        raise unreadable(path, error) from None
    part = next(whole.blocks())[slice(*rows)]
    return attrs.evolve(whole, rows=len(part), blocks=lambda: iter([part]))


def load_capture(path: Path, given: FileFormat) -> Table:
    """All columns. Raises DataError."""
    table = read_matlab(path) if path.suffix.lower() == ".mat" else _unnamed(path)
    if table is None:
        with file_errors(path):
            return _without_slow_lines(load_one(path, Selection(is_new=True), given))
    if given.where:
        raise DataError(f"{path}: --where cannot select rows by {given.where[0][0]!r}; correct it")
    return table


def _without_slow_lines(table: Table) -> Table:
    """Drops the lines that slower sensors write between the samples."""
    numbers = [each for each in table.columns if each.kind == "numbers"]
    slow = [~x.missing for x in numbers if len(table) / 2 < x.missing.sum() < len(table)]
    gaps = [each.missing for each in numbers if slow and not _doubt(each, False)]
    return table.take(~(np.all(gaps, 0) & np.any(slow, 0))) if gaps else table


@lru_cache(maxsize=1)
def _newest(path: Path, _: int, given: FileFormat, schema: Schema | None, label: str) -> Recording:
    """A file is read once for all its parts."""
    return _open_capture(path, given, schema, label)


def _open_capture(path: Path, given: FileFormat, schema: Schema | None, label: str) -> Recording:
    if len(table := load_capture(path, given)) < 2:
        raise DataError(f"{path}: has no samples")
    table, clock = join_clock(table)
    clock = clock or find_counts(table)
    if clock is None or pace_of(clock).is_slow:  # nanoseconds since a start can look like dates
        others = [each for each in table.columns if each is not clock and _is_clock(each)]
        clock = next((x for x in others if not clock or pace_of(x).is_fast), clock)
    numbers = [each for each in table.columns if each.kind == "numbers" and each is not clock]
    if schema is not None and not label and len(numbers) > window_shape(schema)[1]:
        label = given.own(schema.target, schema)[0]
        label = "" if label == "y" and table.find("x") else label  # then it is an axis
    others = [each for each in table.columns if each.name != label or not label]
    doubts: dict[str, str] = {}
    wanted = given.own(schema.row_columns, schema) if schema and _has_names(schema) else ()
    if wanted and (table.header or width_in(wanted[0])):
        columns = _named_columns(table, wanted)
        names = schema.row_columns if schema else ()
    else:
        doubts = {x.name: TIME if x is clock else _doubt(x, bool(label)) for x in others}
        columns = [x for x in others if doubts[x.name] not in UNUSABLE]
        if schema is not None and (table.header or len(columns) > window_shape(schema)[1]):
            columns = [x for x in columns if doubts[x.name] in ("", CONSTANT, LABEL_LIKE)]
        names = tuple(named_with_unit(x, given) if table.header else x.name for x in columns)
        renamed = {x.name: name for x, name in zip(columns, names, strict=True)}
        doubts = {renamed.get(name, name): doubt for name, doubt in doubts.items()}
    if not 1 <= len(columns) <= CHANNELS_MAX:
        raise DataError(f"{path}: has {len(columns)} columns of numbers, not 1 to {CHANNELS_MAX}")
    rows, notes = _samples(path, table, columns, names, given)
    notes += tuple(note for note in table.notes if note.startswith(_STARTED))
    pace = pace_of(clock)
    rate_hz, origin = rate_of(table, pace, schema.rate_hz if schema else 0.0)
    return Recording(
        path=path,
        rate_hz=given.rate or rate_hz,
        origin="from --rate" if given.rate else origin,
        columns=names,
        doubts={name: doubt for name, doubt in doubts.items() if doubt},
        channels=len(columns),
        rows=len(rows),
        blocks=lambda: iter([rows]),
        names=names if table.header else (),
        is_audio=False,
        notes=(*notes, "with pauses, which are ignored") if pace.starts.size else notes,
    )


def _samples(
    path: Path, table: Table, columns: Sequence[Column], names: Sequence[str], given: FileFormat
) -> tuple[Float32Array, tuple[str, ...]]:
    """f32[rows, channels] in the units of these names, and notes. Raises DataError."""
    codes = given.codes(table.names)
    lanes = []
    has_gaps = any(column.missing.any() for column in columns)
    notes: tuple[str, ...] = ("with damaged or empty cells",) if has_gaps else ()
    if any(_is_code(each, codes.get(each.name, ())).any() for each in columns):
        notes += ("with codes for missing readings, which are interpolated",)
    for column, name in zip(columns, names, strict=True):
        (factor, offset), doubts = change_of(column, name, given, table.source)
        lanes.append(_without_gaps(path, column, codes.get(column.name, ())) * factor + offset)
        notes += (*doubts,)
    return np.stack(lanes, 1).astype(np.float32), notes


def _is_clock(column: Column) -> bool:
    """Whether numbers rise, and have a name like that of a time, or equal fractions as steps."""
    if column.kind == "times" or counting(column) != CLOCK:
        return column.kind == "times"
    steps = np.diff(column.values[:1000])
    is_even = 0 < (step := np.median(steps)) < 1 and np.isclose(steps, step, 0.05, 0).mean() > 0.9
    return bool(is_even or names_signal_time(column.name))


def _names_rows(name: str, readings: Float64Array) -> bool:
    """Whether a column numbers or labels rows. A signal that is called `sample` jumps instead."""
    if not (names_label(name) or names_index(name)) or (readings % 1).any():
        return False
    jumps = int(np.count_nonzero(~np.isin(np.diff(readings), (0, 1))))
    return 2 * jumps < len(readings)


def _doubt(column: Column, has_label: bool) -> str:
    """Why a column is probably no channel, or "".  has_label: whether another one has labels."""
    if column.missing.all():
        return "empty"
    if column.kind != "numbers":
        return TIME if column.kind == "times" else "text"
    if column.missing.mean() > 0.5:
        return "mostly empty"
    if reason := counting(column):
        return reason
    known = column.values[~column.missing]
    if not column.name or _names_rows(column.name, known):
        return "by its name"
    changes = np.count_nonzero(np.diff(known))
    if changes <= (len(known) >= 1000):  # the second of a clock can change once
        return CONSTANT
    is_rare = changes * ROWS_USUAL < len(known) and not (known % 1).any()
    return LABEL_LIKE if has_label and is_rare else ""


def _named_columns(table: Table, wanted: Sequence[str]) -> list[Column]:
    """Raises DataError."""
    if lacking := [name for name in wanted if table.find(name) is None]:
        if width := width_in(lacking[0]):
            raise DataError(
                f"{table.source}: has {len(table.columns)} columns, but the model takes {width} "
                "without names; save it like the files of the training"
            )
        if len(table.names) == 1 and all(name in table.names[0] for name in lacking):
            raise DataError(f"{table.source}: has names, but no readings below them")
        raise missing_columns(table, lacking)
    return [*map(table.column, wanted)]


def are_bursts(folder: Path, *, may_differ: bool = False) -> bool:
    """Whether the tables of a folder are equally long, and have neither a header nor times.

    may_differ: in length.
    """
    with suppress(DataError):
        tables = [*map(_unnamed, tables_in(folder)[:5])]
        rows = {0 if x is None or any(map(_rises, x.columns)) else len(x) for x in tables}
        return len(tables) >= 3 and (may_differ or len(rows) == 1) and min(rows) >= ROWS_USUAL
    return False


def stray_tables(folder: Path) -> list[str]:
    """The names of a few tables with a header among many of only numbers."""
    tables = tables_in(folder)
    firsts = {each.name: first_rows(each)[:1] for each in tables[:PROBED]}
    lines = {name: " ".join(rows[0]) if rows else "" for name, rows in firsts.items()}
    strays = [x for x, line in lines.items() if not _NUMBERS.fullmatch(os.fsencode(line))]
    return strays if 3 * len(strays) <= len(lines) - len(strays) else []


def _rises(column: Column) -> bool:
    steps = np.diff(column.numbers())
    return bool(steps.any() and (steps >= 0).mean() > 0.9)


def channel_names(count: int) -> tuple[str, ...]:
    """For files without names."""
    return ("signal",) if count == 1 else tuple(f"channel {i}" for i in range(1, count + 1))


def _has_names(schema: Schema) -> bool:
    if is_from_windows(schema):
        return False
    return schema.row_columns not in ((), channel_names(window_shape(schema)[1]))


def _unnamed(path: Path) -> Table | None:
    """The columns of an array, or of a text of only numbers. None for other files."""
    try:
        with path.open("rb") as file:
            line = file.readline(2**16)
        if line.startswith(b"\x93NUMPY"):
            rows = np.load(path, mmap_mode="r", allow_pickle=False)
        elif line.strip() and _NUMBERS.fullmatch(line) and not _counts_columns(line):
            with path.open(encoding="utf-8-sig") as lines, warnings.catch_warnings(action="ignore"):
                # Beside other separators, commas are decimal marks.
                comma = "." if re.search(rb"\d(;|[ \t]+[-\d])", line.rstrip(b";\r\n")) else " "
                texts = (each.replace(",", comma).replace(";", " ") for each in lines)
                rows = np.loadtxt(texts, ndmin=2)
        else:
            return None
    except OSError as error:
        raise unreadable(path, error) from None
    except ValueError, EOFError:
        raise DataError(f"{path}: has no equal rows of numbers; correct it") from None
    rows = np.squeeze(rows)
    if rows.dtype.kind not in "iuf" or rows.ndim not in (1, 2) or not rows.size:
        raise DataError(f"{path}: is no array of numbers [rows, channels]; save one recording")
    rows = rows.reshape(len(rows), -1)
    rows, rate_hz, notes = _below_start(rows)
    lanes = rows if len(rows) < rows.shape[1] else rows.T
    if len(lanes) > CHANNELS_MAX:
        raise DataError(f"{path}: has more than {CHANNELS_MAX} channels; save fewer")
    names = position_names(len(lanes))
    first = lanes[0].astype(np.float64)
    is_clock = (np.diff(first) > 0).all() or counting(number_column("", first)) == CLOCK
    if len(lanes) > 1 and is_clock:
        names[0] = "t"
    columns = _columns(names, lanes)
    places = np.arange(lanes.shape[1])
    return Table(source=str(path), columns=columns, lines=places, notes=notes, rate_hz=rate_hz)


def _below_start(rows: Float64Array) -> tuple[Float64Array, float, tuple[str, ...]]:
    """The samples below a line with a Unix time and one with the rate, as Empatica writes them.

    Also returns that rate or 0, and a note.
    """
    start = float(rows[0, 0])
    is_time = len(rows) > ROWS_USUAL and any(1e9 < start / x < 3e9 for x in (1, 1e3, 1e6, 1e9))
    if not is_time or np.ptp(rows[0]) or not np.abs(rows[1:]).max() < start / 100:
        return rows, 0.0, ()
    rate_hz = float(rows[1, 0])
    if np.ptp(rows[1]) or rate_hz < 1 or rate_hz % 1:
        return rows[1:], 0.0, (f"{_STARTED} in line 1, which is no sample",)
    return rows[2:], rate_hz, (f"{_STARTED} and a rate in lines 1 and 2, which are no samples",)


def _counts_columns(line: bytes) -> bool:
    """Whether this is the header that pandas writes for columns without names."""
    return line.lstrip(b",").strip().startswith(b"0,1,2") and b"." not in line


def _columns(names: Sequence[str], lanes: Float64Array) -> tuple[Column, ...]:
    pairs = zip(names, lanes, strict=True)
    return tuple(number_column(name, lane.astype(np.float64)) for name, lane in pairs)


def _is_code(column: Column, codes: Sequence[float]) -> Mask:
    return np.isin(column.numbers().astype("f4"), np.array(codes, "f4"))


def _without_gaps(path: Path, column: Column, codes: Sequence[float]) -> Float64Array:
    """The readings, with straight lines in place of missing ones."""
    values = column.numbers()
    known = np.flatnonzero(np.isfinite(values) & ~_is_code(column, codes))
    if 2 * len(known) < len(values):
        raise DataError(f"{path}: lacks most readings of {column.name!r}")
    return np.interp(np.arange(len(values)), known, values[known])
