"""Writes rows as one table, although slow sensors add their columns after the first row."""

import csv
import datetime
import io
import os
import shutil
from pathlib import Path
from typing import Final, TextIO

from gossipfl.common.systems import system
from gossipfl.data.cells.spreadsheets import without_marks
from gossipfl.data.cells.units import scale_between
from gossipfl.data.readers.recorded import TIME
from gossipfl.errors import ConfigError
from gossipfl.runtime.outfile import check_place, write_whole
from gossipfl.sources.live.rows import (
    Row,
    append_whole,
    cell_text,
    csv_line,
    heading,
    time_text,
)

# Bytes at each end of an existing file in which its header and its last row are looked for.
END_BYTES: Final = 1 << 20
# Seconds of rows that a pipe gets together with its header, so that more sensors have reported.
HEADER_WAIT_S: Final = 3.0


class Columns:
    """The header of a table, and the place of each sensor in it."""

    def __init__(self, headings: list[str]) -> None:
        self.headings = headings
        self._places: dict[tuple[str, str], tuple[int, tuple[float, float]]] = {}

    def take(self, row: Row) -> bool:
        """Adds the columns and units that are new. Returns whether the header has changed."""
        before = list(self.headings)
        for column in row.units.items():
            if column not in self._places:
                self._places[column] = self._find(*column)
        return self.headings != before

    def header(self) -> str:
        return csv_line([TIME, *map(cell_text, self.headings)])

    def line(self, row: Row, count: int | None = None) -> str:
        cells = [""] * len(self.headings)
        for name, value in row.values.items():
            place, (factor, offset) = self._places[name, row.units[name]]
            cells[place] = cell_text(value if isinstance(value, str) else value * factor + offset)
        return csv_line([time_text(row.time_s), *cells[:count]])

    def _find(self, name: str, unit: str) -> tuple[int, tuple[float, float]]:
        for place, known in enumerate(self.headings):
            if known == name:
                self.headings[place] = heading(name, unit)
                return place, (1.0, 0.0)
            if known.startswith(f"{name} [") and known.endswith("]"):
                scale = scale_between(unit, known[len(name) + 2 : -1])
                if scale is not None:
                    return place, scale
        self.headings.append(heading(name, unit))
        return len(self.headings) - 1, (1.0, 0.0)


class FileOutput:
    """Appends to a file, and replaces it atomically by a wider one when a column is added.

    rewrites: how often it was replaced.
    """

    def __init__(self, path: Path) -> None:
        """Raises ConfigError."""
        self.path = Path(os.path.realpath(path))
        check_place(self.path)
        self.last_s, self.rewrites = 0.0, 0
        self._columns = Columns([])
        self._is_new = not self.path.exists()
        try:
            self._open()
            self._continue()
        except OSError as error:
            raise ConfigError(f"cannot write {path}: {error.strerror}") from None

    def write(self, row: Row) -> None:
        if self._columns.take(row):
            if not system.REPLACES_OPEN_FILES:
                self._file.close()
            write_whole(self.path, self._widen)
            self.rewrites += 1
            self._file.close()
            self._open()
        append_whole(self._file, self._columns.line(row).encode())

    def close(self) -> None:
        """Removes a new file that has remained empty, because no reader would take it."""
        if self._file.closed:  # adding a column has failed
            return
        with self._file:
            os.fsync(self._file.fileno())
            is_empty = not self._file.seek(0, os.SEEK_END)
        if self._is_new and is_empty:
            self.path.unlink(missing_ok=True)

    def _open(self) -> None:
        self._file = self.path.open("a+b", buffering=0)
        try:
            system.lock_open_file(self._file)
        except BlockingIOError:
            self._file.close()
            raise ConfigError(f"another program records to {self.path}; choose another") from None

    def _continue(self) -> None:
        size = self._file.seek(0, os.SEEK_END)
        if not size:
            return
        self._file.seek(max(size - END_BYTES, 0))
        end = self._file.read(END_BYTES)
        self._file.seek(0)
        try:
            first = self._file.read(END_BYTES).splitlines()[0].decode("utf-8-sig")
            time, *headings = next(csv.reader([first]))
            # A power cut can have torn the last line.
            stamps = [each.split(b",")[0] for each in end.splitlines()[1:][-2:] if b"," in each]
            times = [datetime.datetime.fromisoformat(each.decode()) for each in stamps]
        except ValueError, csv.Error:
            time = ""
            times = []
        if time != TIME or not all(each.tzinfo for each in times):
            self._file.close()
            raise ConfigError(
                f"{self.path} exists, and is no recording to which rows can be added; "
                "choose another file"
            )
        self._columns = Columns(list(map(without_marks, headings)))
        self.last_s = max((each.timestamp() for each in times), default=0.0)
        if not end.endswith(b"\n"):
            append_whole(self._file, b"\n")

    def _widen(self, wider: Path) -> None:
        count = len(self._columns.headings)
        with self.path.open("rb") as old, wider.open("wb") as new:
            added = b"," * (count + 1 - len(next(csv.reader([old.readline().decode()]), [])))
            new.write(self._columns.header().encode())
            new.writelines(line.rstrip(b"\r\n") + added + b"\n" for line in old if line.strip())
        shutil.copymode(self.path, wider)


class SpooledOutput:
    """Collects the table in a file, and copies it to a stream.

    A stream that can be rewritten gets each row at once, and others get the table at the end.
    """

    last_s = 0.0

    def __init__(self, stream: TextIO, spool: Path, *, can_rewrite: bool) -> None:
        self._stream = stream
        self._can_rewrite = can_rewrite
        self._spool = FileOutput(spool)
        self._copied = 0

    def write(self, row: Row) -> None:
        rewrites = self._spool.rewrites
        self._spool.write(row)
        if self._can_rewrite:
            if self._spool.rewrites > rewrites:
                self._stream.seek(0)
                self._stream.truncate()
                self._copied = 0
            self._copy()

    def close(self) -> None:
        try:
            self._copy()
        finally:
            self._spool.close()

    def _copy(self) -> None:
        with self._spool.path.open("rb") as file:
            file.seek(self._copied)
            self._copied = os.fstat(file.fileno()).st_size
            with io.TextIOWrapper(file, "utf-8", newline="") as text:
                shutil.copyfileobj(text, self._stream)
        self._stream.flush()


class StreamOutput:
    """Writes each row at once. A terminal gets a new header for new columns, and a pipe does not.

    lost: names of the columns that have had values, and are not in the table.
    """

    last_s = 0.0

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self._columns = Columns([])
        self._count: int | None = None
        self._names: set[str] = set()
        self._waiting: list[Row] = []
        self.lost: dict[str, None] = {}

    def write(self, row: Row) -> None:
        is_terminal = self._stream.isatty()
        if self._columns.take(row) and is_terminal:
            self._count = None
        self._waiting.append(row)
        waited_s = row.time_s - self._waiting[0].time_s
        if self._count is not None or is_terminal or waited_s >= HEADER_WAIT_S:
            self.close()

    def close(self) -> None:
        rows = self._waiting
        self._waiting = []
        if rows and self._count is None:
            self._count = len(self._columns.headings)
            self._names = set(rows[-1].units)
            self._stream.write(self._columns.header())
        for row in rows:
            self.lost |= dict.fromkeys(each for each in row.values if each not in self._names)
            self._stream.write(self._columns.line(row, self._count))
        self._stream.flush()


# Their methods raise OSError and ConfigError.  last_s: time of the latest row that one had before.
Output = FileOutput | SpooledOutput | StreamOutput
