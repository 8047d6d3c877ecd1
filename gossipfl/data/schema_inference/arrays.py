"""Windows from the arrays in which people keep signals."""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.data.preprocessing.arrays import (
    Array,
    Arrays,
    as_windows,
    flat_features,
    infer_array_schema,
    rows_first,
)
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.extractors import with_extractor
from gossipfl.data.schema_inference.signals import find_signal
from gossipfl.data.signals.choice import CHANNELS_USUAL, is_long, spread_over
from gossipfl.data.table import Column, Table
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError

GROUP: Final = "group"
IMAGE_SIDE_MIN: Final = 16


def array_schema(arrays: Arrays, windowing: Windowing, choices: Choices) -> Schema:
    """The schema that fits arrays, with the windows and the feature extractor of a signal.

    windowing: the user's. Raises DataError and ConfigError.
    """
    schema = infer_array_schema(arrays, choices.predict)
    arrays = arrays.numbered() if schema.classes else arrays
    schema = _with_windows(schema, arrays, windowing, choices)

    def sample() -> Float32Array:
        windows = as_windows(arrays, schema).examples
        some = rows_first(windows[spread_over(len(windows))], schema)
        return flat_features(arrays.source, some, schema)

    return with_extractor(schema, choices.front_end, sample)


def _with_windows(schema: Schema, arrays: Arrays, windowing: Windowing, choices: Choices) -> Schema:
    shape = schema.shape
    rate_hz = arrays.rate_hz
    wanted = choices.front_end
    is_free = wanted != "none" and windowing == Windowing() and not choices.has_window
    is_row = len(shape) == 1 and shape[0] <= CHANNELS_USUAL and arrays.examples.dtype.kind in "iuf"
    if is_row and (windowing.length > 1 or is_free):
        signal = find_signal(_table(arrays), ("y",), rate_hz=rate_hz)
        if windowing.length > 1 or (signal and signal.is_sure):
            windowing = signal.windowing(windowing) if signal else windowing
            return attrs.evolve(schema, windowing=windowing, rate_hz=rate_hz)
    if windowing != Windowing():
        raise DataError(
            f"{arrays.source}: the rows of X are windows already; leave out --window, --stride and "
            "--horizon, or give a long signal as [rows, channels]"
        )
    if wanted == "none":
        return schema
    is_chosen = wanted in ("full", "small")
    axes = tuple(length for length in shape if length > 1)
    if len(shape) > 2 and len(axes) in (1, 2):  # as for two-dimensional convolutions
        plain = (*axes, 1)[:2]
        is_signal = min(plain) < IMAGE_SIDE_MIN and (is_long(plain) or is_long(plain[::-1]))
        shape = plain if is_chosen or is_signal else shape
    if len(shape) == 1 and (is_chosen or (rate_hz and is_long((*shape, 1)))):
        shape = (*shape, 1)
    if len(shape) == 2 and (is_long(shape[::-1]) or (is_chosen and shape[0] < 16)):
        shape = shape[::-1]  # aeon and PyTorch have the channels first
    if is_chosen or is_long(shape):
        schema = attrs.evolve(schema, dimensions=shape, rate_hz=rate_hz)
    return schema


def _table(arrays: Arrays) -> Table:
    rows = arrays.examples.reshape(len(arrays.examples), -1)
    names = arrays.names or [f"channel {i}" for i in range(rows.shape[1])]
    columns = [Column(name=n, kind="numbers", values=rows[:, i]) for i, n in enumerate(names)]
    columns.append(_codes("y", arrays.targets.reshape(len(rows), -1)[:, 0]))
    if arrays.groups is not None:
        columns.append(_codes(GROUP, arrays.groups))
    return Table(source=arrays.source, columns=tuple(columns), lines=np.arange(len(rows)))


def _codes(name: str, values: Array) -> Column:
    return Column(name=name, kind="words", values=np.unique(values, return_inverse=True)[1])
