"""The inputs of a model, grouped by the columns that its owner knows."""

from collections.abc import Mapping
from functools import cached_property

import numpy as np

from gossipfl.answers.assessing.out_of_range import RangeCheck
from gossipfl.answers.measured.experience import BACKGROUND_ROWS
from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.data.preprocessing.filling import agreed_scale, fill_step
from gossipfl.data.transforms.history import HALF_LIVES


class Columns:
    """A text has several inputs, and so has a column in a window.

    names: of the columns. Features that are computed from signals count as columns, and so does
        the history of a column.
    owners: i64[inputs], the column of each input.
    """

    def __init__(self, model: UsableModel) -> None:
        schema = model.manifest.schema
        self.check = RangeCheck(model)
        self.names = schema.names
        self.owners = np.arange(schema.inputs)
        if schema.has_readings_as_inputs:
            self.names = schema.row_columns
            of_row = np.repeat(np.arange(len(self.names)), [rule.width for rule in schema.rules])
            self.owners = np.resize(of_row, schema.inputs)
        if sensors := schema.history_places:
            # The input that says how much history is known goes with the last sensor.
            past = np.append(np.repeat(np.arange(len(sensors)), len(HALF_LIVES)), len(sensors) - 1)
            self.owners[schema.present_width :] = len(self.names) + past
            self.names += tuple(map(schema.history_reason, sensors))
        self.has_texts = any(rule.kind == "category" for rule in schema.recipe)
        self._schema = schema
        self._row_scale = model.row_scale
        self._scale = model.scale or agreed_scale(schema)
        self._background = model.experience.background if model.experience else None

    def named(self, flags: Mask) -> list[tuple[str, ...]]:
        """The columns of the flagged inputs bool[n, inputs] in each row."""
        names: list[tuple[str, ...]] = [()] * len(flags)
        for row in np.flatnonzero(flags.any(1)):
            columns = sorted(set(self.owners[flags[row]].tolist()))
            names[row] = tuple(self.names[column] for column in columns)
        return names

    def replaced(self, rows: Float32Array, gaps: Mapping[str, Mask]) -> Mask:
        """bool[n, inputs]: the inputs of filled examples that stand in for these `Inputs.gaps`."""
        schema = self._schema
        is_window = schema.has_readings_as_inputs and schema.inputs > schema.width
        flags = np.zeros(rows.shape, np.bool_)
        for name in gaps.keys() & self.names:
            column = self.names.index(name)
            own = gaps[name][:, None] & (self.owners == column)
            if is_window:
                own &= np.repeat(self._rows_of_gap(rows, column), schema.width, axis=1)
            flags |= own
        return flags

    def _rows_of_gap(self, windows: Float32Array, column: int) -> Mask:
        """bool[n, length]: a gap in the last row reaches back over repeated and typical values."""
        schema = self._schema
        places = [*schema.places[column]]
        lane = windows.reshape(len(windows), schema.inputs // schema.width, schema.width)
        lane = lane[:, :, places]
        before = np.concatenate([lane[:, :1], lane[:, :-1]], axis=1)
        typical = fill_step(schema, self._row_scale).values[places]
        is_filled = np.asarray(((lane == before) | (lane == typical)).all(2))
        is_filled[:, -1] = True
        return np.asarray(np.logical_and.accumulate(is_filled[:, ::-1], axis=1)[:, ::-1])

    @cached_property
    def background(self) -> Float32Array:
        """f32[BACKGROUND_ROWS, inputs]: usual examples. Without experience, the scale has to do."""
        inputs = len(self.owners)
        if self._background is not None:
            return self._background.take(np.arange(inputs), axis=1, mode="wrap")
        if self._scale is None:
            return np.zeros((BACKGROUND_ROWS, inputs), np.float32)
        even = np.linspace(-1, 1, BACKGROUND_ROWS)[:, None]
        scores = np.random.default_rng(0).permuted(np.tile(even / even.std(), inputs), axis=0)
        inverse = np.resize(self._scale.inverse_deviation, inputs)
        rows = np.resize(self._scale.mean, inputs) + scores / np.where(inverse > 0, inverse, np.inf)
        return np.ascontiguousarray(rows, np.float32)
