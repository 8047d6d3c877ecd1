"""What was measured in each row, as the detectors of anomalies take it."""

from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.preprocessing.features import Features
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.tasks.anomaly_detection.features import changing, forecast_places, forecast_targets

# Rows that are this multiple of the model's step apart are too far for its forecasts.
SLOW: Final = 1.5


@attrs.frozen(eq=False)
class Measured:
    """What was measured in n rows, with NaN for missing readings.

    inputs: f32[n, c], comparable with the model's forecasts.
    readings: f64[n, c], in the unit of the cluster. For totals, their increase.
    lanes: f32[n, w], `inputs` and then the switches, see `lane_places`.
    whole: bool[n], whether a row and the window before it lack no reading and no row.
    has_window: bool[n], whether enough rows for a forecast precede a row without a pause.
    between: the rows between these, if there are any.
    """

    inputs: Float32Array
    readings: Float64Array
    lanes: Float32Array
    whole: Mask
    has_window: Mask
    between: Between | None = None

    def take(self, rows: NDArray[np.int64] | slice) -> Measured:
        *arrays, between = attrs.astuple(self, recurse=False)
        return Measured(*[*(each[rows] for each in arrays), between])

    @property
    def forecast(self) -> Float32Array:
        """f32[n, c]: `inputs`, with NaN in the rows that have no forecast."""
        return np.where(self.has_window[:, None], self.inputs, np.float32(np.nan))


@attrs.frozen(eq=False)
class Between:
    """The n rows between the steps of a model. Changes are those since the last step.

    timeline: all rows.  places: i64[n], of these rows in it.
    steps: i64[n], the place of the last row before each among those of the model's pace.
    """

    timeline: Timeline
    places: NDArray[np.int64]
    steps: NDArray[np.int64]
    measured: Measured


def scores_readings(schema: Schema) -> bool:
    """Whether all detectors score the rows. Schemas of release 0.3.0 use only forecasts."""
    return bool(schema.kinds)


def scored_names(schema: Schema) -> tuple[str, ...]:
    """The columns with a score: those that are forecast, and then switches and constants."""
    if not scores_readings(schema):
        return schema.target
    numbers = (name for name, rule in schema.named_rules.items() if rule.kind in ("number", "flag"))
    return tuple(dict.fromkeys((*schema.target, *numbers)))


def lane_places(schema: Schema) -> NDArray[np.int64]:
    """i64[w]: the features of `scored_names` in a row, and then those of modes and clocks."""
    lanes = dict(
        zip(schema.row_columns, zip(schema.rules, schema.places, strict=True), strict=True)
    )
    names = dict.fromkeys((*scored_names(schema), *(lanes if scores_readings(schema) else ())))
    own = (places[: len(places) - rule.marked] for rule, places in map(lanes.__getitem__, names))
    return np.array([place for places in own for place in places], np.int64)


def reading_scale(schema: Schema, scale: Scale | None) -> Scale | None:
    """The scale for `make_features`. That of changes does not say which readings are far off."""
    if scale is None or not scores_readings(schema):
        return scale
    inverse = scale.inverse_deviation.copy()
    inverse[forecast_places(schema)[changing(schema)]] = 0
    return attrs.evolve(scale, inverse_deviation=inverse)


def measured(
    levels: Features,
    features: Features,
    schema: Schema,
    seconds: Float64Array | None,
    ages: NDArray[np.int64],
) -> Measured:
    """The readings of all rows.

    levels: the features as they were read.  features: those of `forecast_inputs`.
    seconds: f64[n], the time of each row, if it is known.
    ages: i64[n], the number of rows before each one since the last pause.
    """
    whole = np.ones(len(ages), np.bool_)
    has_window = ages >= schema.windowing.length
    inputs = forecast_targets(features, schema)
    readings = forecast_targets(levels, schema).astype(np.float64)
    if schema.offsets:
        readings += np.array(schema.offsets)[forecast_places(schema)]
    for place, name in enumerate(schema.target):
        if name in features.gaps:
            inputs[features.gaps[name], place] = readings[features.gaps[name], place] = np.nan
    if not scores_readings(schema):
        return Measured(inputs, readings, inputs, whole, has_window)
    lanes, whole = _lanes(levels, inputs, schema, seconds, ages == 0)
    return Measured(lanes[:, : inputs.shape[1]], readings, lanes, whole & has_window, has_window)


def _lanes(
    levels: Features,
    inputs: Float32Array,
    schema: Schema,
    seconds: Float64Array | None,
    is_first: Mask,
) -> tuple[Float32Array, Mask]:
    """`Measured.lanes` and `Measured.whole`."""
    length = schema.windowing.length
    count = len(inputs)
    is_late, is_slow = np.zeros((2, count), np.bool_)
    if seconds is not None and schema.step_s:
        is_late[1:] = np.diff(seconds) > SLOW * schema.step_s
        is_slow[length:] = seconds[length:] - seconds[:-length] > SLOW * schema.step_s * length
    values = levels.values.copy()
    is_replaced = np.zeros(count, np.bool_)
    values[:, forecast_places(schema)] = inputs
    changes = {name for name, is_set in zip(schema.target, changing(schema), strict=True) if is_set}
    for name, rule, places in zip(schema.row_columns, schema.rules, schema.places, strict=True):
        lane = values[:, places.start : places.stop - rule.marked]
        gaps = levels.gaps.get(name, np.zeros(count, np.bool_))
        if rule.kind == "category":
            gaps = gaps | (lane.max(axis=1) < 1)  # no known text
        if name not in levels.absent:
            # The model has learnt short gaps in a column that has a mark for them.
            is_replaced |= ~lasts(~gaps, length) if rule.marked else gaps
        if name in changes:  # which need the reading before
            gaps = lasts(gaps, 1) | is_late | is_first
        lane[gaps | (is_first & (name in schema.increases))] = np.nan
    spoilt = lasts(is_replaced, length + 1) | is_late | is_slow
    return values[:, lane_places(schema)], ~spoilt


def example_lanes(features: Float32Array, targets: Float32Array, schema: Schema) -> Float32Array:
    """`Measured.lanes` of the rows that examples f32[n, inputs] forecast as f32[n, c]."""
    # The last row of a window has the switches and marks of the next, see `forecast_inputs`.
    values = features[:, -schema.width :].copy()
    values[:, forecast_places(schema)] = targets
    for rule, places in zip(schema.rules, schema.places, strict=True):
        if rule.marked and scores_readings(schema):
            values[values[:, places[-1]] != 0, places.start : places.stop - 1] = np.nan
    return values[:, lane_places(schema)]


def lasts(flags: Mask, rows: int) -> Mask:
    """Whether a row or one of this number of rows before it is set."""
    places = np.arange(len(flags))
    last = np.maximum.accumulate(np.where(flags, places, -rows - 1))
    return np.asarray(places - last <= rows)
