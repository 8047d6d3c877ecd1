"""Tests on the rows of a node's machines whether running means would lower the error."""

import math
import statistics
from collections.abc import Sequence
from contextlib import suppress
from functools import reduce
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.answers.history_trial import RATIO_MAX, ROWS_MAX, ROWS_MIN, HistoryGain, find_ratio
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float64Array
from gossipfl.data.cells.wallclock import usual_step
from gossipfl.data.dataset import Dataset, are_lessons, is_time, joined_rows, moments_of_rows
from gossipfl.data.preprocessing.running_means import RunningMeans
from gossipfl.data.schema import Schema
from gossipfl.data.store.recent import Recent
from gossipfl.data.transforms.history import half_life_for
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import DataError, StateError
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.trainer.training import TrainingDiverged
from gossipfl.sources.folder import Folder
from gossipfl.sources.source import Source
from gossipfl.sources.training_rows import TrainingRows

# The newest rows of a log, or lessons, that are read again.
NEWEST_ROWS: Final = 30_000

# A half-life, and the labelled rows of one machine with these means, in the order of time.
Sample = tuple[float, Dataset]


def read_sample(inputs: TrainingData, machine: str, schema: Schema) -> Sample | None:
    """None without enough rows that have times. It blocks, and no rows may change meanwhile."""
    own = inputs.machines[machine]
    parts = [inputs.screening.answerable(machine, each) for each in own.readings.kept_once()]
    if not any(parts):
        return None
    rows = reduce(joined_rows, filter(None, parts))
    try:
        times = _find_times(own, rows)
        if np.isfinite(times).sum() < ROWS_MIN:
            return None
        recent = _read_log(own.folder, inputs.present_scale())
    except DataError, StateError:  # training reports it
        return None
    log = rows.features if recent is None else recent.values[:]
    log_times = times if recent is None or recent.times is None else recent.times
    places = np.flatnonzero(times >= np.nanmin(log_times))
    step_s = usual_step(np.sort(log_times))
    if len(places) < ROWS_MIN or not step_s:
        return None
    places = places[times[places].argsort()][:: -(-len(places) // ROWS_MAX)]
    schema = schema.with_history(half_life_for(step_s))
    features = np.concatenate([log, rows.features[places]])
    features = np.pad(features, [(0, 0), (0, schema.history_width)])
    RunningMeans(schema).fill(features, np.append(log_times, times[places]), {})
    rows = rows.take(places).with_features(features[len(log) :].copy(), schema.names)
    return schema.history_s, evolve(rows, history_width=schema.history_width)


def _find_times(own: TrainingRows, rows: Dataset) -> Float64Array:
    """NaN for a row without one. A lesson has only the time that it has stated."""
    times = np.where(is_time(moments_of_rows(rows)), moments_of_rows(rows), np.nan)
    is_lesson = are_lessons(rows)
    if is_lesson.any() and own.lessons_path is not None:
        from gossipfl.sources.lessons.results.store import read_lessons  # most nodes have none

        lessons, _ = read_lessons(own.lessons_path, NEWEST_ROWS)
        stated = {each.since_s: each.time_s for each in lessons}
        times[is_lesson] = [stated.get(each) or math.nan for each in times[is_lesson].tolist()]
    return times


def _read_log(source: Folder | None, scale: Scale | None) -> Recent | None:
    """Its newest rows, also those without a label. Raises DataError."""
    if not (isinstance(source, Source) and source.has_log and source.newest_s):
        return None
    # The machine's own source serves other threads.
    reader = Source(source.recording, source.schema, source.format)
    times = reader.history(scale, 0).times
    return None if times is None else reader.history(scale, NEWEST_ROWS * usual_step(times))


def find_gain(manifest: Manifest, samples: Sequence[Sample]) -> HistoryGain | None:
    """That of the middle machine, or None if none can tell. It blocks."""
    found = []
    for half_life_s, rows in samples:
        with suppress(TrainingDiverged):
            ratio = find_ratio(manifest, half_life_s, rows)
            # A node tests again and again, so a lucky fit would switch history on in the end.
            # Without the first row, the fits draw other batches.
            if ratio and ratio <= RATIO_MAX:
                again = find_ratio(manifest, half_life_s, rows.take(np.arange(1, len(rows))))
                ratio = again and max(ratio, again)
            if ratio:
                found.append((ratio, half_life_s))
    if not found:
        return None
    ratio, half_life_s = statistics.median_high(found)
    return HistoryGain(half_life_s, [ratio])
