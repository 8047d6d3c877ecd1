"""Reads the rows of a node's machine with which it tests running means."""

import math
from contextlib import closing
from functools import reduce

import numpy as np
from attrs import evolve

from gossipfl.answers.history_trial import NEWEST_ROWS, ROWS_MAX, ROWS_MIN, Sample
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
from gossipfl.sources.folder import Folder
from gossipfl.sources.source import Source
from gossipfl.sources.training_rows import TrainingRows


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
        from gossipfl.sources.lessons.results.store import open_lessons  # most nodes have none

        with closing(open_lessons(own.lessons_path, writes=False)) as store:
            parts = store.read_parts(NEWEST_ROWS)  # all at once would take hundreds of megabytes
            stated = {each.since_s: each.time_s for part in parts for each in part}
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
