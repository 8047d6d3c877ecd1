"""Makes the newest examples of a data file, for predictions while the file grows."""

import contextlib
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.inputs import Observed, Values
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.table import Table
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import TooFewRows

if TYPE_CHECKING:
    from gossipfl.data.store.ends import Ends

# Whether no earlier rows are needed than those with these Unix times.
IsEnough = Callable[[NDArray[np.float64]], bool]
# Bytes at the end of a file that are read for the rows of a day.
DAY_BYTES: Final = 5 * 1024 * 1024
# Of more examples, every second or third one is used, and so on.
EXAMPLES_MAX: Final = 4096
EXAMPLES_BYTES_MAX: Final = 16 * 1024 * 1024


@attrs.frozen(eq=False)
class Recent:
    """The last examples of a file, in the order of time.

    table: all rows.  rows: i64[n], the last row of each example.
    values: f32[n, inputs].
    times: f64[n], Unix time of each of these rows, or None if rows have no dates.
    observed: see `Observed`.  gaps: see `Inputs`.
    """

    table: Table
    rows: NDArray[np.int64]
    values: Values
    times: NDArray[np.float64] | None
    observed: Observed | None = None
    gaps: Mapping[str, NDArray[np.bool_]] = attrs.field(factory=dict)

    def row(self, place: int) -> Table:
        """The last row of an example."""
        return self.table.take(self.rows[[place]])


def read_recent(
    path: Path,
    builder: ExampleBuilder,
    given: FileFormat,
    scale: Scale | None,
    ends: "Ends | None" = None,
    is_enough: IsEnough = lambda _: True,
    most: int = EXAMPLES_MAX,
) -> Recent:
    """The last examples of a file, at least one. Their targets can be missing.

    scale: of each input of a row, as the model knows it.  ends: of the earlier calls.
    is_enough: at most DAY_BYTES of a text file are read for it.
    most: see EXAMPLES_MAX.
    Raises DataError, and TooFewRows if there is no complete example yet.
    """
    builder = _overlapping(builder)
    if is_npz(path):
        with file_errors(path):
            inputs = builder.read_inputs(path, given, scale)
        return _not_empty(Recent(inputs.table, inputs.rows, inputs.values, None), path, builder)
    from gossipfl.data.store.ends import Ends  # arrays need no readers of tables

    ends = ends or Ends()
    # The increase of a total in the first row is known only with the row before it.
    needed = 2 if builder.schema.increases else 1
    found = None
    with file_errors(path):
        for table in ends.read(path, builder, given):
            with contextlib.suppress(TooFewRows):
                examples = _by_time(table, builder, given, scale, most)
                found = examples if len(examples.values) >= needed else found
            is_last = ends.next_bytes > DAY_BYTES
            if found is not None and (is_last or found.times is None or is_enough(found.times)):
                return found
        found = _by_time(builder.load_inputs(path, given), builder, given, scale, most)
    return _not_empty(found, path, builder)


def _not_empty(recent: Recent, path: Path, builder: ExampleBuilder) -> Recent:
    if not len(recent.values):
        length = builder.schema.windowing.length
        raise TooFewRows(f"{path}: fewer rows than the {length} of an example")
    return recent


def examples_of(
    table: Table, builder: ExampleBuilder, given: FileFormat, scale: Scale | None
) -> Recent:
    """The last examples of a table, at most EXAMPLES_BYTES_MAX. Raises DataError."""
    return _by_time(table, _overlapping(builder), given, scale, EXAMPLES_BYTES_MAX)


def _overlapping(builder: ExampleBuilder) -> ExampleBuilder:
    """With it, the last row of a file always ends an example."""
    if builder.schema.history_s:  # its rows are single, and it follows the machine's means
        return builder
    windowing = attrs.evolve(builder.schema.windowing, stride=1)
    return type(builder)(attrs.evolve(builder.schema, windowing=windowing))


def _by_time(
    table: Table, builder: ExampleBuilder, given: FileFormat, scale: Scale | None, most: int
) -> Recent:
    most = max(1, min(most, EXAMPLES_BYTES_MAX // (4 * builder.schema.inputs)))
    timeline = builder.arranged(table, given)
    changed = builder.with_increases(timeline, given)
    rows, values, observed, gaps = builder.cut_lazily(changed, given, scale, most)
    times = timeline.unix_times(given.zone)
    times = None if times is None else times[rows]
    return Recent(timeline.table, rows, values, times, observed, gaps)
