"""A model's answer over its most telling input, beside that of the device alone.

This is a ceteris-paribus profile, with one change: the other inputs follow the medians of the
device's rows near each reading. Constant ones would make rows that no machine has, such as a
turbine whose blades are parked in a strong wind.
"""

from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.steps import UNLIMITED
from gossipfl.learning.rehearsal.claims import Outputs

# Readings of the profile, and those at which each input is tried.
POINTS: Final = 80
PROBES: Final = 9
# Bounds the work for wide rows: further numeric columns are not tried.
COLUMNS_MAX: Final = 256
# The rows are sorted into this many equal groups, each with its own medians.
GROUPS: Final = 4
# The cluster's extent is only an estimate. It counts if it adds this share of its span at one end.
BEYOND_SHARE: Final = 0.15


@frozen(eq=False, kw_only=True)
class Profile:
    """Readings are in their own unit. Answers are values of the first target, or codes of classes.

    readings, together, alone: f64[POINTS]. The last is None without a lone twin.
    own_readings, own_targets: f64[n] of the device's rows.
    """

    schema: Schema
    column: str
    readings: Float64Array
    together: Float64Array
    alone: Float64Array | None
    own_readings: Float64Array
    own_targets: Float64Array


@frozen(eq=False, kw_only=True)
class _Column:
    """place: of its input in a row.  mark: that of its mark for missing readings, if it has one.

    rows: the places of the rows that have a reading.  low, high: the readings that are drawn.
    """

    name: str
    place: int
    mark: int | None
    rows: IndexArray
    low: float
    high: float


def find_profile(
    schema: Schema,
    rows: Dataset,
    extent: Float32Array | None,
    together: Outputs,
    alone: Outputs | None,
) -> Profile | None:
    """None if no numeric input changes the answer.

    rows: raw rows of the device.  extent: see `Experience`.
    """
    latest = rows.features[:, -schema.width :]  # of a window, the last row
    columns = _find_columns(schema, latest, extent)[:COLUMNS_MAX]
    if not columns:
        return None
    usual = _usual_row(latest, columns)
    effects = [_effect(schema, each, usual, together) for each in columns]
    if max(effects) <= 0:
        return None
    column = columns[int(np.argmax(effects))]
    own = latest[column.rows]
    readings = np.linspace(column.low, column.high, POINTS)
    path = _follow_rows(own, column, columns, usual, readings)
    offset = schema.named_rules[column.name].offset
    return Profile(
        schema=schema,
        column=column.name,
        readings=readings + offset,
        together=_answers(schema, _run(schema, together, path)),
        alone=None if alone is None else _answers(schema, _run(schema, alone, path)),
        own_readings=own[:, column.place].astype(np.float64) + offset,
        own_targets=rows.targets.reshape(len(rows), -1)[column.rows, 0].astype(np.float64),
    )


def _find_columns(schema: Schema, rows: Float32Array, extent: Float32Array | None) -> list[_Column]:
    """The numeric ones that have several readings, on the device or in the cluster."""
    columns = []
    for (name, rule), places in zip(schema.named_rules.items(), schema.places, strict=True):
        if rule.kind != "number":
            continue
        place = places[0]
        mark = places[-1] if rule.marked else None
        is_present = np.isfinite(rows[:, place])
        if mark is not None:
            is_present &= rows[:, mark] == 0
        present = np.flatnonzero(is_present)
        if not present.size:
            continue
        low, high = _find_ends(rows[present, place], None if extent is None else extent[:, place])
        if low < high:
            column = _Column(name=name, place=place, mark=mark, rows=present, low=low, high=high)
            columns.append(column)
    return columns


def _find_ends(readings: Float32Array, extent: Float32Array | None) -> tuple[float, float]:
    low = float(readings.min())
    high = float(readings.max())
    if extent is None or not (np.abs(extent) < UNLIMITED).all():
        return low, high
    lowest, highest = extent.tolist()
    margin = BEYOND_SHARE * (highest - lowest)
    return lowest if lowest < low - margin else low, highest if highest > high + margin else high


def _usual_row(rows: Float32Array, columns: list[_Column]) -> Float32Array:
    """f32[width]. Texts, switches and clocks are those of a real row, since they have no median."""
    is_median = rows == np.quantile(rows, 0.5, axis=0, method="lower")
    usual: Float32Array = rows[is_median.sum(1).argmax()].copy()
    for column in columns:
        usual[column.place] = np.median(rows[column.rows, column.place])
        if column.mark is not None:
            usual[column.mark] = 0
    return usual


def _effect(schema: Schema, column: _Column, usual: Float32Array, outputs: Outputs) -> float:
    """How much the answer varies with this input alone."""
    path = np.tile(usual, (PROBES, 1))
    path[:, column.place] = np.linspace(column.low, column.high, PROBES)
    results = _run(schema, outputs, path)
    if not np.isfinite(results).all():
        return 0.0
    answers = _answers(schema, results)
    if not schema.classes:
        return float(np.ptp(answers))
    # Near the border of two classes, even a weak input changes the answer. So logits count too.
    disagreement = np.mean(answers != answers[:, None])
    return float(disagreement * np.ptp(results, axis=0).max())


def _follow_rows(
    own: Float32Array,
    column: _Column,
    columns: list[_Column],
    usual: Float32Array,
    readings: Float64Array,
) -> Float32Array:
    """f32[readings, width]. Beyond the own rows, the other inputs stay as in the nearest group."""
    ordered = own[np.argsort(own[:, column.place], kind="stable")]
    groups = np.array_split(ordered, min(GROUPS, len(ordered)))
    medians = np.array([np.median(group, axis=0) for group in groups])
    path = np.tile(usual, (len(readings), 1))
    for other in columns:
        if np.isfinite(medians[:, other.place]).all():
            centres = medians[:, column.place]
            path[:, other.place] = np.interp(readings, centres, medians[:, other.place])
    path[:, column.place] = readings
    return path


def _run(schema: Schema, outputs: Outputs, rows: Float32Array) -> Float32Array:
    """f32[n, outputs] for f32[n, width]. All rows of a window are the same."""
    return outputs(np.tile(rows, schema.windowing.length))


def _answers(schema: Schema, results: Float32Array) -> Float64Array:
    """f64[n]: the first value, or the code of the most probable class."""
    if not schema.classes:
        return results[:, 0].astype(np.float64)
    codes = results.argmax(1) if results.shape[1] > 1 else results[:, 0] > 0
    return np.asarray(codes, np.float64)
