"""Predicts for the rows of a file or a pipe, in their order."""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

import numpy as np
from attrs import field, frozen
from numpy.typing import NDArray

from gossipfl.answers.assessing.assessment import Assessment, assess
from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, IndexArray
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cleaning.timeline import join_clock
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.inputs import Inputs
from gossipfl.data.schema import Schema
from gossipfl.data.streaming.stream import PipedRow, stream_rows, stream_windows
from gossipfl.data.table import Column

BATCH: Final = 4096
# `assess`, with the caller's options.
Assessor = Callable[..., Assessment]


@frozen(eq=False)
class PredictedBatch:
    """Outputs f32[n, k] of a model for successive examples.

    lines: i64[n], the line number of each.  times: of each, if the file has times.
    out_of_range: for each, see `RangeCheck.find`.
    features: f32[n, inputs], from which the outputs are computed.
    heads: columns that say where each example is, in place of line and time.
    assessment: of the rows of a table.
    """

    lines: NDArray[np.int64]
    times: Column | None
    outputs: Float32Array
    out_of_range: list[str]
    features: Float32Array
    heads: Mapping[str, list[Any]] = field(factory=dict)
    assessment: Assessment | None = None

    @classmethod
    def of(
        cls, lines: IndexArray, times: Column | None, features: Float32Array, assessment: Assessment
    ) -> PredictedBatch:
        furthest = assessment.furthest
        return cls(lines, times, assessment.outputs, furthest, features, assessment=assessment)


@frozen(eq=False)
class Stream:
    """Lines of text that are still being written.  ready: how many are available already.

    present: returns the model for the next row, if that is of a node which goes on learning.
    """

    lines: Iterator[str]
    name: str
    ready: int = 0
    present: Callable[[], UsableModel] | None = None


def predict_inputs(
    model: UsableModel, inputs: Inputs, assess: Assessor = assess
) -> Iterator[PredictedBatch]:
    """The answers for these examples, in batches."""
    lines = inputs.lines
    times = inputs.times
    for start in range(0, len(lines), BATCH):
        part: slice | IndexArray = slice(start, start + BATCH)
        if inputs.empty is not None:
            part = start + np.flatnonzero(~inputs.empty[part])
            if not len(part):
                continue
        clock = None if times is None else times.take(part)
        values = inputs.values[part]
        gaps = {name: flags[part] for name, flags in inputs.gaps.items()}
        yield PredictedBatch.of(lines[part], clock, values, assess(model, values, gaps=gaps))


def predict_stream(
    model: UsableModel,
    stream: Stream,
    given: FileFormat,
    note: Callable[[str], None],
    assess: Assessor = assess,
) -> Iterator[PredictedBatch]:
    """The same for lines of text, immediately for each row. Raises DataError.

    note: is called for rows whose format contradicts that of earlier files.
    """
    schema = model.manifest.schema
    reading = given, model.row_scale, stream.ready, note
    if schema.is_signal and schema.windowing.length > 1:
        windows = stream_windows(stream.lines, stream.name, ExampleBuilder(schema), *reading)
    else:
        windows = _roll(stream_rows(stream.lines, stream.name, schema, *reading), schema)
    has_noted = False
    for row in windows:
        if row.is_empty:
            if not has_noted:
                note("rows without any reading get no prediction")
            has_noted = True
            continue
        values = row.values[None]
        if stream.present is not None:
            model = stream.present()
        assessment = assess(model, values, gaps=row.gaps)
        yield PredictedBatch.of(row.table.lines, join_clock(row.table)[1], values, assessment)


def _roll(rows: Iterator[PipedRow], schema: Schema) -> Iterator[PipedRow]:
    """The last row of each window, with the inputs of the whole window."""
    for row, readings in schema.windowing.roll((row, row.values.tolist()) for row in rows):
        yield row._replace(values=schema.features_of(np.array([readings], np.float32))[0])
