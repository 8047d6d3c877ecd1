"""Measures how much less sure an answer is, if inputs are missing or out of range."""

import math

import numpy as np

from gossipfl.answers.assessing.columns import Columns
from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.dataset import pieces
from gossipfl.data.transforms.targets import deviations_of
from gossipfl.learning.report import probabilities


def added_variance(
    model: UsableModel, columns: Columns, rows: Float32Array, gaps: Mask, outputs: Float32Array
) -> Float64Array:
    """f64[n, outputs]: the mean squared change of the outputs, if the rows were familiar ones.

    A gap then has the readings that it could have had, and a far reading lies at the edge.
    rows: f32[n, inputs], whose gaps bool[n, inputs] are filled.
    """
    inside = columns.check.nearest_inside(rows)
    variance = np.zeros(outputs.shape)
    doubtful = np.flatnonzero((gaps | (inside != rows)).any(1))
    for part in pieces(len(doubtful), columns.background.size):
        places = doubtful[part]
        drawn = _draw(model, columns.background, inside[places], gaps[places])
        others = model.outputs(drawn).reshape(len(places), -1, outputs.shape[1])
        changes = others.astype(np.float64) - outputs[places, None]
        if model.manifest.schema.classes and outputs.shape[1] > 1:  # only differences count
            changes -= np.take_along_axis(changes, outputs[places].argmax(1)[:, None, None], 2)
        variance[places] = np.square(changes).mean(1)
    return variance


def extrapolation_variance(model: UsableModel, beyond: Float64Array) -> Float64Array:
    """f64[n, values] for inputs that lie f64[n, columns] deviations beyond the known readings.

    No error is known there. This assumes that the model's slope is off by about one deviation of
    the target for each deviation of an input.
    """
    schema = model.manifest.schema
    deviations = deviations_of(schema.target_scale, schema.values).astype(np.float64)
    return np.outer(np.square(beyond).sum(1), np.square(deviations))


def _draw(
    model: UsableModel, background: Float32Array, rows: Float32Array, gaps: Mask
) -> Float32Array:
    """Multiple imputation: each estimate gets the errors that it makes on the background."""
    others = np.tile(background, (len(rows), 1))
    rows = np.repeat(rows, len(background), axis=0)
    gaps = np.repeat(gaps, len(background), axis=0)
    imputer = model.experience.imputer if model.experience else None
    if imputer is not None:
        estimates = others.copy()
        imputer.fill(estimates, gaps)
        others += (rows - estimates) * imputer.estimated
        others = np.clip(others, imputer.low, imputer.high)
    return np.where(gaps, others, rows)


def lowered_confidence(
    logits: Float32Array, variance: Float64Array, stretch: Float64Array
) -> Float64Array:
    """f64[n]: the probability of the likeliest class, by the probit approximation (MacKay 1992).

    stretch: f64[n, 1], a further temperature.
    """
    margins = logits - logits.max(1, keepdims=True) if logits.shape[1] > 1 else logits
    softened = margins / (stretch * np.sqrt(1 + math.pi / 8 * variance))
    return np.asarray(probabilities(softened.astype(np.float32)).max(1))
