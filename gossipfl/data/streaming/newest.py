"""Reads the newest example of a data file, for predictions while the file grows."""

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

import attrs
import numpy as np
from attrs import define
from numpy.typing import NDArray

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cleaning.timeline import is_reversed
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.inputs import Observed, Values
from gossipfl.data.readers.endings import is_npz, is_text
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.text.appended import PART_BYTES as READ_MAX
from gossipfl.data.readers.text.appended import complete_size, find_line_ends, read_appended
from gossipfl.data.readers.text.layout import Layout
from gossipfl.data.readers.text.reader import LineReader, begin_text
from gossipfl.data.readers.text.sections import HeaderChanged
from gossipfl.data.sources import is_log, merged
from gossipfl.data.table import Table
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import TooFewRows

# Whether no earlier rows are needed than those with these Unix times.
IsEnough = Callable[[NDArray[np.float64]], bool]
# Bytes at the start of a large file that show how it is written, and bytes at its end that contain
# the newest rows of a table.
PART_BYTES: Final = 64 * 1024
# The same for logs of changes, where the newest value of a sensor can be further up.
LOG_BYTES: Final = 1024 * 1024
# Multiples to read if these bytes have too few rows, as for a month of rows every ten seconds. With
# 14 for logs and 240 for tables, it is nearly READ_MAX. Instead of more, the whole file is read.
PARTS: Final = (1, 8, 14, 64, 240)
# Bytes at the end of a file that are read for the rows of a day.
DAY_BYTES: Final = 5 * 1024 * 1024
# Bytes that are searched at a time.
SEARCHED_BYTES: Final = 1024 * 1024
# Bytes at the start of a file by which it is recognised.
MARK_BYTES: Final = 512
# Of more examples, every second or third one is used, and so on.
EXAMPLES_MAX: Final = 4096
EXAMPLES_BYTES_MAX: Final = 16 * 1024 * 1024


@attrs.frozen
class Beginning:
    """What the first rows of a file show.

    reader: for later lines.  row_bytes: mean length of a row.
    is_log: see `sources.is_log`.
    is_reversed: the newest row comes first.
    """

    reader: LineReader
    row_bytes: float
    is_log: bool
    is_reversed: bool


@define
class HeaderSearch:
    """Searches growing files for a second header, which may name the columns in another order.

    Each part of a file is searched once, and its beginning is read once.
    """

    _file: tuple[Path, int] | None = None  # with its inode
    _end: int = 0
    _found: bool = False
    _read: tuple[object, ...] = ()
    _beginning: Beginning | None = None

    def begin(self, path: Path, builder: ExampleBuilder, given: FileFormat) -> Beginning:
        """Read the first rows, unless they are those of the last call. Raises DataError."""
        with path.open("rb") as file:
            read = path, file.read(MARK_BYTES), given
        if self._beginning is None or read != self._read:
            selection = builder.input_selection(given)
            size = complete_size(path, PART_BYTES)
            first, reader = begin_text(path, selection, given, size=size)
            self._read = read
            self._beginning = Beginning(
                reader=reader,
                row_bytes=size / max(1, len(first)),
                is_log=is_log(first, selection, builder.schema.grid),
                is_reversed=is_reversed(first),
            )
        return self._beginning

    def finds(self, path: Path, layout: Layout) -> bool:
        """Whether a line below the first row begins with the name of the first column."""
        status = path.stat()
        if self._file != (path, status.st_ino) or status.st_size < self._end:
            self._file, self._end, self._found = (path, status.st_ino), 0, False
        name = layout.names[0]
        if not name or self._found or status.st_size == self._end:
            return self._found
        ends = find_line_ends(path)
        lines = [ends.mark + text.encode(ends.encoding or "utf-8") for text in (name, f'"{name}')]
        with path.open("rb") as file:
            if not self._end:
                head = file.read(SEARCHED_BYTES)
                for _ in range(1, layout.first):
                    self._end = head.find(ends.mark, self._end) + len(ends.mark)
            file.seek(max(0, self._end - len(lines[0])))
            # Not as a memory map: a logger can empty the file at any moment.
            rest = b""
            while not self._found and (part := file.read(SEARCHED_BYTES)):
                text = rest + part
                self._found = any(line in text for line in lines)
                rest = text[-len(lines[1]) :]
            self._end = file.tell()
        return self._found


@attrs.frozen(eq=False)
class Recent:
    """The last examples of a file, in the order of time.

    table: all rows.  rows: i64[n], the last row of each example.
    values: f32[n, inputs].
    times: f64[n], Unix time of each of these rows, or None if rows have no dates.
    observed: see `Observed`.
    """

    table: Table
    rows: NDArray[np.int64]
    values: Values
    times: NDArray[np.float64] | None
    observed: Observed | None = None

    def row(self, place: int) -> Table:
        """The last row of an example."""
        return self.table.take(self.rows[[place]])


def read_recent(
    path: Path,
    builder: ExampleBuilder,
    given: FileFormat,
    scale: Scale | None,
    search: HeaderSearch | None = None,
    is_enough: IsEnough = lambda _: True,
    most: int = EXAMPLES_MAX,
) -> Recent:
    """The last examples of a file, at least one. Their targets can be missing.

    scale: of each input of a row, as the model knows it.  search: of the earlier calls.
    is_enough: at most DAY_BYTES of a text file are read for it.
    most: see EXAMPLES_MAX.
    Raises DataError, and TooFewRows if there is no complete example yet.
    """
    builder, windowing = _overlapping(builder), builder.schema.windowing
    with file_errors(path):
        end = _End(path, builder, given, search or HeaderSearch())
        examples = _last_examples(end, scale, is_enough, most)
    if not len(examples.values):
        raise TooFewRows(f"{path}: fewer rows than the {windowing.length} of an example")
    return examples


def examples_of(
    table: Table, builder: ExampleBuilder, given: FileFormat, scale: Scale | None
) -> Recent:
    """The last examples of a table, at most EXAMPLES_BYTES_MAX. Raises DataError."""
    return _by_time(table, _overlapping(builder), given, scale, EXAMPLES_BYTES_MAX)


def _overlapping(builder: ExampleBuilder) -> ExampleBuilder:
    """With it, the last row of a file always ends an example."""
    windowing = attrs.evolve(builder.schema.windowing, stride=1)
    return type(builder)(attrs.evolve(builder.schema, windowing=windowing))


def read_ends(
    path: Path, builder: ExampleBuilder, given: FileFormat, search: HeaderSearch
) -> Iterator[Table]:
    """Ever longer ends of a text file, as long as they save reading all of it."""
    end = _End(path, builder, given, search)
    with contextlib.suppress(HeaderChanged):
        for parts in PARTS if path.is_file() and is_text(path) else ():
            size = end.size(parts)
            if size is None or size > READ_MAX:
                return
            yield end.read(size)


@attrs.frozen
class _End:
    """The last rows of a text file."""

    path: Path
    builder: ExampleBuilder
    given: FileFormat
    search: HeaderSearch

    def size(self, parts: int) -> int | None:
        """This multiple of their usual number of bytes. None if the file has to be read whole."""
        size = self.path.stat().st_size
        if size <= 2 * PART_BYTES:
            return None
        beginning = self.search.begin(self.path, self.builder, self.given)
        if beginning.is_reversed or self.search.finds(self.path, beginning.reader.layout):
            return None
        needed = PART_BYTES + int(self.builder.schema.windowing.length * beginning.row_bytes)
        needed = parts * (needed + LOG_BYTES * beginning.is_log)
        return None if size <= PART_BYTES + needed else needed

    def read(self, size: int) -> Table:
        path, builder, given = self.path, self.builder, self.given
        start, reader = path.stat().st_size - size, self.search.begin(path, builder, given).reader
        lines, _ = read_appended(path, complete_size(path, start), given.encoding)
        table, _ = reader.read_appended(lines)
        return merged(table, builder.input_selection(given), builder.schema.grid)[0]


def _last_examples(end: _End, scale: Scale | None, is_enough: IsEnough, most: int) -> Recent:
    """The latest examples of the file, or all of them."""
    path, builder, given = end.path, end.builder, end.given
    if is_npz(path):
        inputs = builder.read_inputs(path, given, scale)
        return Recent(inputs.table, inputs.rows, inputs.values, None)
    # The increase of a total in the first row is known only with the row before it.
    needed, found = 2 if builder.schema.increases else 1, None
    for parts in PARTS if is_text(path) else ():
        size = end.size(parts)
        if size is None:
            break
        if found is not None and size > DAY_BYTES:
            return found
        if size > READ_MAX:
            break
        try:
            table = end.read(size)
        except HeaderChanged:
            break
        with contextlib.suppress(TooFewRows):
            examples = _by_time(table, builder, given, scale, most)
            if len(examples.values) >= needed:
                found = examples
                if examples.times is None or is_enough(examples.times):
                    return found
    else:
        if found is not None:
            return found
    return _by_time(builder.load_inputs(path, given), builder, given, scale, most)


def _by_time(
    table: Table, builder: ExampleBuilder, given: FileFormat, scale: Scale | None, most: int
) -> Recent:
    most = max(1, min(most, EXAMPLES_BYTES_MAX // (4 * builder.schema.inputs)))
    timeline = builder.arranged(table, given)
    changed = builder.with_increases(timeline, given)
    rows, values, observed = builder.cut_lazily(changed, given, scale, most)
    times = timeline.unix_times(given.zone)
    times = None if times is None else times[rows]
    return Recent(timeline.table, rows, values, times, observed)
