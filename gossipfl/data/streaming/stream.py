"""Reads rows one by one, as a sensor writes them to a pipe."""

from collections.abc import Callable, Iterator, Mapping
from typing import Final, NamedTuple

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cleaning.gaps import RecentReadings, remove_settled
from gossipfl.data.cleaning.increases import RecentTotals
from gossipfl.data.cleaning.timeline import Timeline, join_clock
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.features import make_features
from gossipfl.data.preprocessing.inputs import has_totals
from gossipfl.data.preprocessing.running_means import RunningMeans
from gossipfl.data.schema import Schema
from gossipfl.data.streaming.pipe import PipeReader
from gossipfl.data.table import Table, joined
from gossipfl.data.transforms.statistics import Scale

START: Final = np.zeros(1, np.int64)


class PipedRow(NamedTuple):
    """table: has only this row.  values: f32[inputs].  gaps: see `Features`.

    is_empty: whether the row has no reading.
    """

    table: Table
    values: Float32Array
    gaps: Mapping[str, Mask]
    is_empty: bool = False


def stream_rows(
    lines: Iterator[str],
    name: str,
    schema: Schema,
    given: FileFormat,
    scale: Scale | None,
    ready: int = 0,
    report: Callable[[str], None] = lambda _: None,
    *,
    exact_increases: bool = False,
) -> Iterator[PipedRow]:
    """Each row as soon as it arrives.

    name: of the stream, for messages.
    scale: of each input of a row, as the model knows it.
    ready: number of lines that are already available; the layout is derived from them.
    report: is called with notes on guesses, and on rows that differ from earlier files.
    exact_increases: see `ExampleBuilder`.
    Raises DataError if the header lacks columns.
    """
    reader = PipeReader(lines, name, schema, given, ready, report)
    recent = RecentReadings(given.known.codes)
    totals = RecentTotals(given.own(schema.increases, schema), exact=exact_increases)
    means = RunningMeans(schema) if schema.history_s else None
    # Rows are read one by one. The caller forms windows.
    windowing = attrs.evolve(schema.windowing, length=1)
    single = attrs.evolve(schema.without_extractor(), windowing=windowing)
    while (row := reader.read(1)) is not None:
        has_total = has_totals(row, schema, given)[0]
        unsettled = remove_settled(row.columns, given.codes(row.names))
        if not schema.independent:
            recent.mark(unsettled)
        row, clock = join_clock(totals.convert(row))
        times = None if clock is None else clock.values
        timeline = Timeline(row, times, clock is not None and clock.utc, START)
        features = make_features(timeline, single, reader.given, scale)
        if means is not None and times is not None:
            device = tuple(x.words for x in row.columns if x.name in reader.device_columns)
            means.of_device(device).fill(features.values, times, features.gaps)
        reader.report(features.notes)
        is_empty = features.empty_rows(schema)[0] and not has_total
        yield PipedRow(row, features.values[0], features.gaps, is_empty)


def stream_windows(
    lines: Iterator[str],
    name: str,
    builder: ExampleBuilder,
    given: FileFormat,
    scale: Scale | None,
    ready: int = 0,
    report: Callable[[str], None] = lambda _: None,
) -> Iterator[PipedRow]:
    """The last row and the inputs f32[inputs] of each window of a fast signal, as in a file.

    Rows are parsed together when they complete a window. See `stream_rows`.
    """
    schema = builder.schema
    reader = PipeReader(lines, name, schema, given, ready, report)
    kept = list[Table]()
    wanted = schema.windowing.length
    answered = 0
    while (new := reader.read(wanted)) is not None:
        table = joined(name, [*kept, new])
        timeline = builder.arranged(table, given)
        if timeline.speed != 1:  # later rows may not show their rate
            given = attrs.evolve(given, rate=timeline.speed * schema.rate_hz)
        ends, features, _ = builder.cut(timeline, given, scale)
        reader.report((*timeline.table.notes, *features.notes))
        for end, values in zip(ends.tolist(), features.values, strict=True):
            if (line := timeline.table.lines[end]) > answered:
                answered = line
                yield PipedRow(timeline.table.take(slice(end, end + 1)), values, {})
        needed = timeline.table.lines[builder.first_needed(timeline) :]
        kept = [table.take(np.isin(table.lines, needed))]
        windowing = schema.windowing.scaled(timeline.speed)
        stretch = len(timeline.table) - int(timeline.starts[-1])
        wanted = windowing.count(stretch) * windowing.stride + windowing.rows - stretch
