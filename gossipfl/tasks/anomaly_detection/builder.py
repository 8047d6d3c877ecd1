"""Builds windows from which the next row is forecast."""

import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.common.durations import describe_exactly
from gossipfl.data.builder import ExampleBuilder, Rows
from gossipfl.data.cleaning.timeline import Timeline, order_all
from gossipfl.data.dataset import pieces
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.examples import (
    STEP_RATIO,
    Examples,
    as_dataset,
    check_columns,
    cut_windows,
    other_steps,
    without_sentinels,
)
from gossipfl.data.preprocessing.features import Features, make_features, with_notes_on_texts
from gossipfl.data.preprocessing.inputs import Inputs
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.resampling.pace import at_pace
from gossipfl.data.resampling.settings import Resampling
from gossipfl.data.table import count_rows
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import DataError
from gossipfl.tasks.anomaly_detection.between import rows_between
from gossipfl.tasks.anomaly_detection.features import (
    forecast_inputs,
    forecast_targets,
    with_known_categories,
)
from gossipfl.tasks.anomaly_detection.long_logs import parts, sampled
from gossipfl.tasks.anomaly_detection.readings import (
    Measured,
    measured,
    reading_scale,
    scores_readings,
)

_NUMBERS: Final = re.compile(r"[\d,]+ rows?")


@attrs.frozen(eq=False)
class Windows:
    """Examples that are made on request, because each row is in `length` of them.

    rows: f32[n, width].  lasts: i64[k], the last row of each example.
    starts: i64[k], the first row after the pause before each. It also stands for earlier ones.
    """

    rows: Float32Array
    lasts: Rows
    starts: Rows
    length: int

    def __len__(self) -> int:
        return len(self.lasts)

    def __getitem__(self, places: slice | Rows) -> Float32Array:
        lasts = self.lasts[places, None]
        starts = self.starts[places, None]
        values = np.empty((len(lasts), self.length * self.rows.shape[1]), self.rows.dtype)
        for each in pieces(*values.shape):
            windows = np.maximum(lasts[each] + np.arange(1 - self.length, 1), starts[each])
            values[each] = self.rows[windows].reshape(len(windows), -1)
        return values


class NextRowBuilder(ExampleBuilder):
    """The target of a window is the row after it. Rows are taken at the model's pace."""

    exact_increases = True

    def resampling(self, given: FileFormat) -> Resampling | None:
        return self._by_kinds(given) if self.schema.kinds else None

    def kept_rows(
        self, timeline: Timeline, given: FileFormat, *, to_learn: bool = False
    ) -> tuple[Timeline, Mask]:
        schema = self.schema
        timeline = sampled(timeline, schema) if to_learn else timeline
        if not (schema.kinds and schema.step_s):
            return super().kept_rows(timeline, given)
        own = given.own_names(schema)
        found = ((timeline.table.find(own.get(name, name)), kind) for name, kind in schema.kinds)
        kinds = {column.name: kind for column, kind in found if column is not None}
        whole = timeline
        (timeline, kept) = at_pace(timeline, schema.step_s, kinds)
        if not (to_learn or kept.all()):
            timeline = attrs.evolve(timeline, unpaced=(whole, kept))
        if kept.mean() < 1 / STEP_RATIO:
            note = (
                f"the model was made for a row every {describe_exactly(schema.step_s)}, so "
                f"{count_rows(int((~kept).sum()))} between those are left out of its forecasts"
            )
            timeline = attrs.evolve(
                timeline, table=timeline.table.replaced(timeline.table.columns, note)
            )
        return timeline, kept

    def examples(
        self,
        timeline: Timeline,
        given: FileFormat,
        *,
        needs_target: bool = True,
        first_row: int = 0,
    ) -> Examples:
        schema = self.schema
        table = timeline.table
        check_columns(table, schema, given, needs_target=False)
        changed = self.with_increases(timeline, given)
        features = forecast_inputs(make_features(changed, schema, given), changed.starts, schema)
        wanted = forecast_targets(features, schema).astype(np.float64)
        known = np.ones(len(table), np.bool_)
        if scores_readings(schema) and all(name in features.gaps for name in schema.target):
            # Empty rows are filled with earlier readings, which would be learnt as normal repeats.
            known &= ~np.all([features.gaps[name] for name in schema.target], axis=0)
        rows, values, targets = cut_windows(timeline, features.values, wanted, known, schema)
        notes = [*other_steps(timeline, schema, first_row), *features.notes]
        return Examples(as_dataset(table, schema, values, targets, notes), timeline, rows)

    def cut(
        self, timeline: Timeline, given: FileFormat, scale: Scale | None, most: int | None = None
    ) -> tuple[Rows, Features, Measured]:
        """The last examples, because each row is compared with the forecast from the one before.

        If readings are scored, each row ends one. The first row after a pause fills its window.
        """
        features, windows, found = self._windows(timeline, given, scale, most)
        return windows.lasts, attrs.evolve(features, values=windows[:]), found

    def cut_lazily(
        self, timeline: Timeline, given: FileFormat, scale: Scale | None, most: int
    ) -> tuple[Rows, Windows, Measured, dict[str, Mask]]:
        _, windows, found = self._windows(timeline, given, scale, most)
        return windows.lasts, windows, found, {}

    def _windows(
        self, timeline: Timeline, given: FileFormat, scale: Scale | None, most: int | None
    ) -> tuple[Features, Windows, Measured]:
        schema = self.schema
        levels = make_features(timeline, schema, given, reading_scale(schema, scale))
        levels = with_notes_on_texts(levels, schema, given)
        known = with_known_categories(levels, schema, scale)
        features = forecast_inputs(known, timeline.starts, schema)
        length = schema.windowing.length
        rows = np.arange(len(features.values))
        starts = timeline.starts[np.searchsorted(timeline.starts, rows, side="right") - 1]
        ages = rows - starts
        lasts = (rows if scores_readings(schema) else rows[ages >= length - 1])[-(most or 0) :]
        found = measured(levels, features, schema, timeline.elapsed, ages).take(lasts)
        if timeline.unpaced is not None:
            between = rows_between(*timeline.unpaced, schema, given, scale)
            found = attrs.evolve(found, between=between)
        return features, Windows(features.values, lasts, starts[lasts], length), found

    def needed_lines(self, lines: Rows, needed: Rows) -> Mask:
        """Also the lines between those of the model's pace."""
        return lines >= int(needed.min())

    def read_parts(
        self, path: Path, given: FileFormat, scale: Scale | None, note: Callable[[str], None]
    ) -> Iterator[Inputs]:
        """Like `read_inputs`, in successive parts that bound the memory for a long log.

        note: is called once with each remark on the rows.
        """
        if is_npz(path):
            raise DataError(f"{path}: anomalies are found in tables with successive rows")
        with file_errors(path):
            table = without_sentinels(self.load_inputs(path, given), self.schema, given)
            found = list(parts(*order_all(table), self.schema))
            said = set[str]()
            for rows, before in found:
                inputs = self.inputs(table.take(rows), given, scale)
                # Notes of later parts mostly differ only in their numbers of rows.
                notes = [each for each in inputs.notes if _NUMBERS.sub("", each) not in said]
                said.update(_NUMBERS.sub("", each) for each in notes)
                first, last = inputs.table.lines[[0, -1]]
                where = f" (first seen in lines {first:,} to {last:,})" if len(found) > 1 else ""
                for each in notes:
                    note(each if each in table.notes else each + where)
                yield attrs.evolve(inputs, before=before)
