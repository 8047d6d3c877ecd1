"""Finds the inputs of a model in the rows that a program passes to it."""

from collections.abc import Mapping, Sequence
from functools import partial
from itertools import repeat
from os import PathLike
from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import evolve
from numpy.typing import ArrayLike

from gossipfl.answers.trained import NO_POSITIONS, TrainedModel, UsableModel
from gossipfl.api.column_order import check_order
from gossipfl.api.data import in_memory, is_frame
from gossipfl.api.recording import recorded
from gossipfl.api.series import is_panel, stacked
from gossipfl.common.warn import warn_caller
from gossipfl.data.datasets.named import find_file
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import Converted, doubts
from gossipfl.data.matching import read_matched
from gossipfl.data.preprocessing.arrays import (
    CUT,
    Array,
    Arrays,
    as_windows,
    flat_features,
    has_rows,
    is_from_windows,
    rows_first,
    takes_windows,
    windowing_of,
    without_targets,
    wrong_shape,
)
from gossipfl.data.preprocessing.filling import text_places
from gossipfl.data.preprocessing.inputs import Inputs, notes_on_blank, of_examples, without_readings
from gossipfl.data.schema import Schema
from gossipfl.data.signals.choice import spread_over
from gossipfl.data.table import Table, count_rows
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import DataError, StateError
from gossipfl.tasks.reading import read_inputs

Readings = str | PathLike[str] | ArrayLike | Mapping[str, Any] | Sequence[Mapping[str, Any]]
# Signals that are this many times as strong or weak as usual probably have another unit.
UNIT_FACTOR: Final = 1000


def with_local_inputs(readings: Any, model: UsableModel) -> Any:
    """An array of the cluster's inputs as one of a local model. It lacks the further columns.

    Raises StateError for an array if the cluster has given the inputs no order yet.
    """
    if not (isinstance(model, TrainedModel) and model.is_local):
        return readings
    base = model.cluster_inputs
    base = base and base.readable(model.known.texts).with_history(0.0)
    local = model.readable_schema.with_history(0.0)
    if base is not None and base.names == local.names:
        return readings
    numbers = readings
    if is_frame(readings):
        columns = {*map(str, getattr(readings, "columns", ()))}
        if base is None or not _has_only_features(columns, base, local):
            return readings
        numbers = readings[[*base.names]]
    from gossipfl.answers.local.columns import widen  # few models are local

    try:
        rows = np.asarray(numbers, np.float64)  # float32 would round counters before their offset
    except TypeError, ValueError:  # a path, or readings by name
        return readings
    if base is None:
        raise StateError(f"{NO_POSITIONS}. Pass readings by name, or wait for the cluster's model")
    return widen(rows, base, local) if rows.shape[1:] == (base.width,) else readings


def _has_only_features(columns: set[str], base: Schema, local: Schema) -> bool:
    """Whether a frame has the cluster's features, such as mode=eco, but not all local ones."""
    has_features = base.names != base.row_columns and columns.issuperset(base.names)
    return has_features and not columns.issuperset(local.names)


def as_named(readings: object) -> list[Any] | None:
    """The rows, if these are readings by name: a dict, a list of them, or a row of pandas."""
    rows = [readings] if isinstance(readings, dict) else readings
    if isinstance(rows, list) and rows and all(map(isinstance, rows, repeat(dict))):
        return rows
    row: Any = readings
    is_series = getattr(row, "ndim", 0) == 1 and hasattr(row, "keys") and len(row) > 0
    return [dict(row)] if is_series and all(map(isinstance, row.keys(), repeat(str))) else None


def read_readings(
    readings: Readings, schema: Schema, given: FileFormat, scale: Scale | None
) -> Inputs:
    """An example for each row, by the same rules for files, frames and arrays.

    scale: of each input of a row, as the model knows it. Raises DataError.
    """
    if named := as_named(readings):
        from gossipfl.api.asking import read_named

        return read_named(named, schema, given, scale)
    found: Any = recorded(readings) or readings
    names = getattr(found, "columns", ())
    features = schema.readable(given.known.texts).present_names
    if features != schema.row_columns and set(features) <= set(names):
        found = found[list(features)]  # such as the features that `gossipfl.read` returns
    elif is_panel(found, schema) or _has_only_channels(found, schema):
        found = stacked(found, schema)
    elif is_frame(found):
        if getattr(found, "shape", ())[:1] == (0,):
            return of_examples("the data frame", np.empty((0, schema.inputs), np.float32))
        found = in_memory(found)
    elif isinstance(found, (str, PathLike)):
        found = find_file(found)
    if isinstance(found, Path):
        read = partial(read_inputs, found, schema, scale=scale)
        return _told(read_matched(read, found, schema, given, note=warn_of_doubt))
    inputs = _read_array(found, schema.with_history(0.0), given, scale, has_names=bool(len(names)))
    if schema.history_s:  # arrays have no times
        return evolve(inputs, values=np.pad(inputs.values, ((0, 0), (0, schema.history_width))))
    return inputs


def _read_array(
    found: Any, schema: Schema, given: FileFormat, scale: Scale | None, *, has_names: bool
) -> Inputs:
    examples = found.examples if isinstance(found, Arrays) else stacked(found, schema)
    source = "the readings"
    is_long = False
    shape = examples.shape
    if examples.size and examples.ndim:
        rate_hz = given.rate or (found.rate_hz if isinstance(found, Arrays) else 0.0)
        arrays = without_targets(examples, source, schema, rate_hz)
        is_long = has_rows(arrays.examples, schema)
        if is_long and takes_windows(schema) and len(arrays.examples) < schema.shape[0]:
            raise wrong_shape(source, shape, schema)
        if is_long or isinstance(found, Arrays):
            examples = as_windows(arrays, schema).examples
    if examples.ndim < 2 or examples[:1].size not in (0, schema.readings, schema.inputs):
        if takes_windows(schema):
            raise wrong_shape(source, shape, schema)
        windows = f", or the shape {schema.shape}" * (len(schema.shape) > 1)
        raise DataError(
            f"a row has {schema.readings} numbers{windows}, as in [[...], ...]; this is an array "
            f"of shape {shape}"
        )
    if not len(examples):
        examples = np.empty((0, schema.inputs), np.float32)
    inputs = of_examples(source, flat_features(source, examples, schema, scale))
    if not has_names:
        check_order(examples, schema, given, scale)
    warn_caller(_other_unit(examples, schema))
    warn_caller(_without_texts(examples, schema))
    if examples.dtype.kind == "f" and np.isnan(examples).any():
        empty = np.asarray(np.isnan(examples.reshape(len(examples), -1)).all(1))
        inputs = evolve(inputs, empty=empty) if empty.any() else inputs
        warn_caller(without_readings(int(empty.sum())))
        if examples.shape[1:] == (schema.width,):
            lanes = zip(schema.row_columns or schema.names, schema.places, strict=False)
            firsts = ((x, at[0]) for x, at in lanes if x not in schema.machine_columns)
            inputs = evolve(inputs, gaps={x: np.isnan(examples[:, place]) for x, place in firsts})
    if not is_long:
        return inputs
    windowing = windowing_of(schema)
    if is_from_windows(schema) and np.prod(shape) > schema.readings:
        warn_caller([f"the signal is {CUT.format(windowing.length)}"])
    rows = inputs.rows * windowing.stride + windowing.length - 1
    table = Table(source=source, columns=(), lines=np.arange(rows.max(initial=0) + 1))
    return evolve(inputs, table=table, rows=rows)


def warn_of_doubt(note: str) -> None:
    warn_caller(doubts([note]))


def _has_only_channels(frame: Any, schema: Schema) -> bool:
    """Whether this is a frame without times for a model that finds its channels by their order."""
    is_plain = type(getattr(frame, "index", None)).__name__ == "RangeIndex"
    return is_plain and is_from_windows(schema) and frame.shape[1:] == schema.shape[1:]


def _other_unit(windows: Array, schema: Schema) -> list[str]:
    """A warning for samples such as int16, if the model has learnt from those of -1 to 1."""
    extractor = schema.extractor
    if extractor is None or not windows.size or windows[0].size != schema.readings:
        return []
    some = rows_first(windows[spread_over(len(windows), 32)], schema).astype(np.float64)
    own = float(np.nan_to_num(some).reshape(len(some), extractor.rows, -1).std(1).max())
    usual = max(deviation for _, deviation in extractor.scale)
    if not own or 1 / UNIT_FACTOR < own / usual < UNIT_FACTOR:
        return []
    return [
        f"the readings have a deviation of {own:.3g}, but those of training had {usual:.3g}; give "
        "them in the same unit, such as 16-bit samples divided by 32768 for a model of WAV files"
    ]


def _without_texts(examples: Array, schema: Schema) -> list[str]:
    """Notes on texts that are unknown, or missing although the model has not learnt that."""
    if not text_places(schema) or examples.shape[-1] not in (schema.width, schema.readings):
        return []
    rows = examples.reshape(-1, schema.width).astype(np.float64)
    rows = rows[~np.isnan(rows).all(axis=1)]
    notes = []
    for name, rule, places in zip(schema.row_columns, schema.rules, schema.places, strict=True):
        if rule.kind != "category":
            continue
        lane = rows[:, places.start : places.stop]
        is_replaced = ~lane.any(axis=1)
        if not rule.marked:
            is_replaced |= np.isnan(lane).any(axis=1)
        if count := int(is_replaced.sum()):
            notes.append(f"{name}: {count_rows(count)} without a value that the model knows")
    return notes


def _told(inputs: Inputs) -> Inputs:
    warn_caller(note for note in inputs.notes if not isinstance(note, Converted))
    if len(inputs.table) > 1:  # in a single row, it is an ordinary gap
        warn_caller(notes_on_blank(inputs.blank))
    return inputs
