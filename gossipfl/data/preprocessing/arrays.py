"""Examples from two arrays, read from an NPZ file or passed by a program."""

import math
from collections import Counter
from typing import Any, Final, cast

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import IndexArray
from gossipfl.common.listing import count_of
from gossipfl.data.cleaning.pace import TOLERANCE
from gossipfl.data.dataset import Dataset
from gossipfl.data.preprocessing.filling import agreed_scale, fill_examples, text_places
from gossipfl.data.preprocessing.labels import NO_CLASS, UNKNOWN_MAX, UNKNOWN_SHARE
from gossipfl.data.preprocessing.stretches import other_rate
from gossipfl.data.schema import Schema, infer_classes
from gossipfl.data.signals.choice import is_long
from gossipfl.data.table import count_rows
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.windows import Windowing, changes
from gossipfl.errors import DataError, TooFewRows

NUMBERS: Final = "buif"  # dtype kinds: bool, unsigned, signed, float
CUT: Final = (
    "cut every {:,} rows (if the windows of training were aligned, as on heartbeats, cut these "
    "alike and give them as an array)"
)

Array = NDArray[np.generic]


@attrs.frozen(eq=False)
class Arrays:
    """Examples and their targets. Any dtype except objects.

    examples: X [n, ...].  targets: y [n] or [n, k]; [n, 0] if there is none.
    source: origin of the arrays, for messages.
    names: feature names, if known.
    groups: [n], such as the person who recorded each row, if known.
    test: examples that were published for testing, if there are any.
    rate_hz: rows a second of a fast signal, or 0.
    Raises DataError unless each row has a target, and a group if there are any.
    """

    examples: Array
    targets: Array
    source: str
    names: tuple[str, ...] = ()
    groups: Array | None = None
    test: Arrays | None = None
    rate_hz: float = 0.0

    def __attrs_post_init__(self) -> None:
        features = self.examples
        targets = self.targets
        if features.ndim == 0 or targets.ndim == 0 or len(features) != len(targets):
            raise DataError(
                f"{self.source}: X is {features.shape}, y is {targets.shape}; "
                "give each row a target"
            )
        if not features.size:
            raise DataError(f"{self.source}: no rows; add at least one example")
        if self.groups is not None and len(self.groups) != len(features):
            raise DataError(
                f"{self.source}: {len(self.groups)} groups for {len(features)} rows; give each row "
                "one"
            )

    def at_rate(self, rate_hz: float | None) -> Arrays:
        """The same with the rate that the user has named, if any."""
        return attrs.evolve(self, rate_hz=rate_hz) if rate_hz else self

    def unlabelled(self) -> Arrays:
        """The same with the value 0 for each example, for tasks that need no target."""
        return attrs.evolve(self, targets=np.zeros(len(self.examples), np.float32))

    def numbered(self) -> Arrays:
        """The same with the numbers of the classes in place of one-hot targets."""
        targets = self.targets
        return attrs.evolve(self, targets=targets.argmax(1)) if is_one_hot(targets) else self

    def take(self, rows: NDArray[np.int64]) -> Arrays:
        groups = None if self.groups is None else self.groups[rows]
        examples = self.examples[rows]
        targets = self.targets[rows]
        return attrs.evolve(self, examples=examples, targets=targets, groups=groups)


def is_one_hot(targets: Array) -> bool:
    """Whether there are several columns, and each row has a single 1 among zeros."""
    if targets.ndim != 2 or targets.shape[1] < 2 or targets.dtype.kind not in NUMBERS:
        return False
    return bool(np.isin(targets, (0, 1)).all() and (targets.sum(1) == 1).all())


def takes_windows(schema: Schema) -> bool:
    """Whether an example is a window [rows, channels] of a signal."""
    return len(schema.shape) == 2 and (schema.extractor is not None or is_long(schema.shape))


def is_from_windows(schema: Schema) -> bool:
    """Whether the model has learnt from whole windows in rows, and so has no named channels."""
    return takes_windows(schema) and schema.windowing.length == 1 and not schema.offsets


def windowing_of(schema: Schema) -> Windowing:
    """How a long signal is cut."""
    if is_from_windows(schema):
        rows = schema.shape[0]
        return Windowing(length=rows, stride=rows, label="whole" if schema.classes else "last")
    return schema.windowing


def has_rows(examples: Array, schema: Schema) -> bool:
    """Whether an array is one long signal [rows, channels], and not the windows of the schema."""
    length = windowing_of(schema).length
    is_row = examples.ndim in (1, 2) and math.prod(examples.shape[1:]) * length == schema.readings
    return is_row and length > 1 and not (schema.increases or schema.kinds)


def without_targets(examples: Array, source: str, schema: Schema, rate_hz: float) -> Arrays:
    """Readings for predictions. One signal can also be [channels, rows]."""
    if examples.ndim == 2 and takes_windows(schema) and has_rows(examples.T, schema):
        is_flat = examples.shape[1] in (schema.readings, schema.inputs)
        examples = examples if is_flat or has_rows(examples, schema) else examples.T
    return Arrays(examples, np.empty((len(examples), 0)), source, rate_hz=rate_hz)


def wrong_shape(source: str, shape: tuple[int, ...], schema: Schema) -> DataError:
    """For a model that `takes_windows`."""
    rows, channels = schema.shape
    return DataError(
        f"{source}: an array of shape {shape}, but the model takes windows of {rows} rows x "
        f"{count_of(channels, 'channel')}; give [n, {rows}, {channels}] or "
        f"[n, {channels}, {rows}], or one signal [rows, {channels}] of {rows} rows or more"
    )


def as_windows(arrays: Arrays, schema: Schema) -> Arrays:
    """The arrays with an example in each row. Raises DataError if they have another rate."""
    arrays = arrays.numbered() if schema.classes else arrays
    rate_hz = arrays.rate_hz
    windowing = windowing_of(schema)
    targets = arrays.targets
    if rate_hz and schema.rate_hz and abs(rate_hz / schema.rate_hz - 1) > TOLERANCE:
        raise other_rate(arrays.source, rate_hz, schema)
    if not has_rows(arrays.examples, schema):
        return arrays
    is_divided = windowing.label == "whole" and targets.size and not schema.independent
    dividing = [
        each for each in (arrays.groups, targets if is_divided else None) if each is not None
    ]
    starts = np.unique(np.concatenate([[0], *map(changes, dividing)]))
    firsts = windowing.firsts(len(targets), starts)
    if not firsts.size:
        raise TooFewRows(f"{arrays.source}: one example takes {windowing.rows} rows; record longer")
    lasts = firsts + windowing.rows - 1
    if windowing.label == "majority" and targets.size:
        _, places, codes = np.unique(targets.ravel(), return_index=True, return_inverse=True)
        majorities, _ = windowing.labels(codes, np.ones(len(codes), np.bool_), firsts)
        lasts = places[cast(IndexArray, majorities)]
    rows = arrays.examples.reshape(len(targets), -1)
    windows = np.lib.stride_tricks.sliding_window_view(rows, windowing.length, axis=0)[firsts]
    return attrs.evolve(arrays.take(lasts), examples=windows.transpose(0, 2, 1))


def rows_first(examples: Array, schema: Schema) -> Array:
    """Windows [n, rows, channels] of the schema, also from [n, channels, rows].

    Further axes of length 1 are dropped.
    """
    axes = [length for length in examples.shape[1:] if length > 1]
    if len(axes) == len(schema.shape) == 2:
        examples = examples.reshape(len(examples), *axes)
    is_turned = examples.ndim == 3 and examples.shape[:0:-1] == schema.shape != examples.shape[1:]
    return examples.transpose(0, 2, 1) if is_turned else examples


def read_arrays(arrays: Arrays, *, schema: Schema, scale: Scale | None = None) -> Dataset:
    """The examples, flattened row by row, with their targets.  scale: see `flat_features`.

    Rows whose label is not a class are left out and counted in the notes. Raises DataError, which
    names source, array, row and remedy.
    """
    reach = schema.windowing.reach if has_rows(arrays.examples, schema) else 1
    arrays = as_windows(arrays, schema)
    source = arrays.source
    targets = arrays.targets
    features = flat_features(source, arrays.examples, schema, scale)
    if not schema.classes or not targets.size:
        values = _values(source, targets)
        return Dataset(
            features=features,
            targets=values,
            columns=schema.names,
            source=source,
            reach=reach,
            history_width=schema.history_width,
        )
    classes, notes, unknown = _classes(source, targets, schema)
    known = classes >= 0
    return Dataset(
        features=features if known.all() else features[known],
        targets=classes[known],
        columns=schema.names,
        source=source,
        reach=reach,
        notes=notes,
        unknown=unknown,
        history_width=schema.history_width,
    )


def infer_array_schema(arrays: Arrays, predict: str | None = None) -> Schema:
    """The schema that fits the arrays. Text and integer targets are classes.

    predict: "value" or "class" overrules that.
    """
    examples = arrays.examples
    targets = arrays.targets
    dimensions = examples.shape[1:] if examples.ndim > 2 else ()
    columns = arrays.names or examples[0].size
    schema = Schema(columns=columns, target="y", dimensions=dimensions)
    if predict == "value" or (targets.dtype.kind == "f" and not predict):
        return attrs.evolve(schema, values=_values(arrays.source, targets).shape[1])
    labels = _labels(arrays.source, arrays.numbered().targets)
    classes = infer_classes(set(labels), f"{arrays.source}, y")
    return attrs.evolve(schema, classes=classes)


def flat_features(
    source: str, examples: Array, schema: Schema, scale: Scale | None = None
) -> NDArray[np.float32]:
    """f32[n, inputs] from arrays [n, ...] of raw readings. NaN stands for a missing one.

    scale: of each input of a row, as the model knows it. Raises DataError.
    """
    shape = examples.shape
    if takes_windows(schema) or is_long(schema.shape[::-1]):
        examples = rows_first(examples, schema)
    features = examples.reshape(len(examples), math.prod(examples.shape[1:]))
    if schema.history_s and features.shape[1] == schema.inputs:  # the parts of a swarm
        readings, past = np.hsplit(features, [schema.present_width])
        present = flat_features(source, readings, schema.with_history(0.0), scale)
        return np.hstack([present, _floats(past, f"{source}, X", gaps=False)])
    if schema.history_s:  # arrays have no times
        present = flat_features(source, examples, schema.with_history(0.0), scale)
        return np.pad(present, ((0, 0), (0, schema.history_width)))
    if features.shape[1] == schema.inputs != schema.readings and examples.ndim == 2:
        return _floats(features, f"{source}, X", gaps=False)  # the feature extractor's, from `read`
    is_other = schema.extractor and examples.ndim == 3 and examples.shape[1:] != schema.shape
    if takes_windows(schema) and (is_other or features.shape[1] != schema.readings):
        raise wrong_shape(source, shape, schema)
    if features.shape[1] != schema.readings:
        raise DataError(
            f"{source}: {features.shape[1]} features a row, but the cluster has {schema.readings}; "
            "record the same features"
        )
    where = f"{source}, X"
    found = _floats(features, where)
    if schema.offsets:
        found = _floats(features.astype(np.float64) - input_offsets(schema), where)
    scale = scale or agreed_scale(schema)
    if scale is not None or text_places(schema) or np.isnan(found).any():
        found = found.copy()  # the array can be the caller's
        fill_examples(found, schema, scale)
    return schema.features_of(found)


def raw_readings(features: NDArray[np.float32], schema: Schema) -> NDArray[np.floating[Any]]:
    """The reverse of `flat_features`: f32[n, inputs], or f64 where float32 is too coarse."""
    return features + input_offsets(schema) if schema.offsets and not schema.extractor else features


def input_offsets(schema: Schema) -> NDArray[np.float64]:
    """What is subtracted from a raw example, f64[inputs]. Only for schemas with offsets."""
    return np.tile(np.array(schema.offsets), schema.readings // schema.width)


def _floats(array: Array, where: str, *, gaps: bool = True) -> NDArray[np.float32]:
    """float32 rows. Raises DataError for infinite numbers, and for NaN without `gaps`."""
    if array.dtype.kind == "c":
        raise DataError(
            f"{where}: has complex numbers; make two channels of them, as "
            "numpy.stack([X.real, X.imag], -1) does"
        )
    if array.dtype.kind not in NUMBERS:
        raise DataError(f"{where}: holds {array.dtype}; convert it to numbers")
    with np.errstate(over="ignore"):  # overflow gives infinity, which is reported below
        numbers = np.ascontiguousarray(array, np.float32)
    is_bad = np.isinf(numbers) if gaps else ~np.isfinite(numbers)
    if is_bad.any():
        row, column = np.argwhere(is_bad)[0]
        raise DataError(
            f"{where}, row {row}, column {column}: {array[row, column]} is not a finite float32; "
            "correct it or drop the row"
        )
    return numbers


def _values(source: str, targets: Array) -> NDArray[np.float32]:
    return _floats(targets.reshape(len(targets), -1), f"{source}, y", gaps=False)


def _classes(
    source: str, targets: Array, schema: Schema
) -> tuple[NDArray[np.int64], tuple[str, ...], Counter[str]]:
    """Indices i64[n] into the schema's classes, or -1 for other labels; notes for the user; and
    the number of rows with each other label.

    Raises DataError if the labels are probably others.
    """
    places = {label: place for place, label in enumerate(schema.classes)}
    # Files often contain indices where the schema has names.
    if not any(label.lstrip("-").isdigit() for label in schema.classes):
        places |= {str(place): place for place in range(len(schema.classes))}
    labels = _labels(source, targets)
    found = np.array([places.get(label, -1) for label in labels], np.int64)
    unknown = np.flatnonzero(found < 0)
    if not unknown.size:
        return found, (), Counter()
    counts = Counter(labels[row] for row in unknown)
    where = f"{source}, y, row {unknown[0]}: {labels[unknown[0]][:40]!r}"
    is_other = unknown.size > UNKNOWN_SHARE * len(labels) and len(counts) > UNKNOWN_MAX
    if is_other or unknown.size == len(labels):
        known = ", ".join(schema.classes[:8]) + (", ..." if len(schema.classes) > 8 else "")
        raise DataError(
            f"{where} is not a class of this cluster ({known}), like most labels there; "
            "correct them"
        )
    note = f"{where} {NO_CLASS}; {count_rows(unknown.size)} with such left out"
    return found, (note,), counts


def _labels(source: str, targets: Array) -> list[str]:
    """Labels as text, so that 3, 3.0 and "3" are one class."""
    if targets.size != len(targets):
        raise DataError(f"{source}: y is {targets.shape}; one class label a row is needed")
    found = []
    for row, label in enumerate(targets.ravel().tolist()):
        if isinstance(label, bytes):
            label = label.decode("utf-8", "replace")
        if isinstance(label, float) and not label.is_integer():
            raise DataError(f"{source}, y, row {row}: {label} is not a class; use whole numbers")
        found.append(label.strip() if isinstance(label, str) else str(int(label)))
    return found
