"""The readings that a model forecasts from the rows before them, to score the anomaly scores.

Forecasts are in the unit of the model's inputs, and without the offsets of the recipe.
"""

from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.data.preprocessing.features import Features
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale

CIRCLE: Final = np.float32(360)


def forecast_inputs(features: Features, starts: NDArray[np.int64], schema: Schema) -> Features:
    """The features from which the next row is forecast.

    Columns that are not scored, such as switches, have their value in the next row: a pump that
    has been switched on raises the pressure. If changes are scored, readings are replaced by their
    change since the row before. So are angles, by the shorter way round.

    starts: first row of each stretch without a pause. There, the change is 0.
    """
    values = features.values.copy()
    context = context_places(schema)
    lasts = np.append(starts[1:], len(values)) - 1
    values[:-1, context] = features.values[1:, context]
    values[np.ix_(lasts, context)] = features.values[np.ix_(lasts, context)]
    numbers = forecast_places(schema)[changing(schema)]
    values[1:, numbers] = np.diff(features.values[:, numbers], axis=0)
    values[np.ix_(starts, numbers)] = 0
    turns = forecast_places(schema)[angles(schema)]
    values[:, turns] -= CIRCLE * np.rint(values[:, turns] / CIRCLE)
    return attrs.evolve(features, values=values)


def with_known_categories(features: Features, schema: Schema, scale: Scale | None) -> Features:
    """The features, with the most frequent text for those that are missing or unknown.

    scale: of each input of a row, as the model knows it. A new mode of a machine has a mixture in
    a column's inputs, which the model has never seen. All forecasts would be wrong.
    """
    lanes = zip(schema.rules, schema.places, strict=True)
    starts = [(places[0], len(rule.values)) for rule, places in lanes if rule.kind == "category"]
    if scale is None or not starts:
        return features
    values = features.values.copy()
    for start, count in starts:
        unknown = values[:, start : start + count].max(axis=1) < 1
        values[unknown, start : start + count] = 0
        values[unknown, start + int(scale.mean[start : start + count].argmax())] = 1
    return attrs.evolve(features, values=values)


def forecast_targets(features: Features, schema: Schema) -> Float32Array:
    """f32[n, c]: the readings to forecast in each row. Missing ones are replaced, as in inputs."""
    return features.values[:, forecast_places(schema)]


def angles(schema: Schema) -> Mask:
    """bool[c]: which targets are directions."""
    kinds = dict(schema.kinds)
    return np.array([kinds.get(name) == "angle" for name in schema.target])


def changing(schema: Schema) -> Mask:
    """bool[c]: of which targets the change from row to row is forecast and scored."""
    is_steady = np.isin(schema.target, schema.steady)
    return np.asarray(angles(schema) | (~is_steady & (schema.anomalies == "changes")))


def forecast_places(schema: Schema) -> NDArray[np.int64]:
    """i64[c]: the place of each target within the features of a row."""
    places = dict(zip(schema.row_columns, schema.places, strict=True))
    return np.array([places[name][0] for name in schema.target], np.int64)


def context_places(schema: Schema) -> NDArray[np.int64]:
    """i64: the places of the features of all other columns, and of the marks of targets.

    Schemas of release 0.3.0 have the marks of targets in their own rows.
    """
    lanes = zip(schema.row_columns, schema.places, strict=True)
    others = [
        places[1:] if name in schema.target else places
        for name, places in lanes
        if schema.kinds or name not in schema.target
    ]
    return np.array([place for places in others for place in places], np.int64)
