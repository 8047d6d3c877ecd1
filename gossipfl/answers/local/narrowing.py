"""Gives a local model exactly the inputs and classes of its cluster, for programs with positions.

Further texts are 0 and further classes are left out, which is exact. The inputs of a further column
become a linear function of the others, close to the estimate for a missing reading.
"""

from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.answers.local.columns import as_read, widen
from gossipfl.answers.measured.experience import Experience
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Float64Array, Mask, solve_ridge
from gossipfl.data.preprocessing.filling import fill_examples
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.imputation import Imputer
from gossipfl.data.transforms.pipeline import transform
from gossipfl.data.transforms.statistics import Scale

DRAWN_ROWS: Final = 4096
# Keeps the slopes small for pieces that few of these rows reach.
RIDGE: Final = 1e-3


def narrow(model: TrainedModel, base: Schema) -> TrainedModel:
    """The model for an export.  base: the schema that the model's one extends."""
    old = model.manifest
    assert model.scale is not None
    base = base.with_history(old.schema.history_s)
    is_kept = np.isin(old.schema.names, base.names)
    manifest = _narrow_manifest(old, base, is_kept)
    layers = [[*tensors] for tensors in old.model().layer_tensors(model.parameters) if tensors]
    if not is_kept.all():
        weights, biases = layers[0]
        is_input_kept = np.concatenate([is_kept, is_kept[old.pieces().columns]])
        slopes, levels = _regress(_draw_inputs(model, base, is_kept), is_input_kept)
        dropped = weights[:, ~is_input_kept]
        layers[0] = [weights[:, is_input_kept] + dropped @ slopes, biases + dropped @ levels]
    layers[-1] = [tensor[: base.outputs] for tensor in layers[-1]]
    parameters = np.concatenate([tensor.ravel() for layer in layers for tensor in layer])
    inverses = model.scale.inverse_deviation[is_kept]
    return TrainedModel(
        manifest,
        parameters,
        Scale(mean=model.scale.mean[is_kept], inverse_deviation=inverses),
        model.known,
        temperature=model.temperature,
        experience=model.experience and narrow_experience(model.experience, is_kept),
    )


def _narrow_manifest(old: Manifest, base: Schema, is_kept: Mask) -> Manifest:
    schema = evolve(
        as_read(base),
        knots=[knots for place, knots in enumerate(old.schema.knots) if is_kept[place]],
        target_scale=old.schema.target_scale,
        independent=False,
    )
    training = evolve(old.training, class_weights=())
    return evolve(old, schema=schema, training=training)


def _draw_inputs(model: TrainedModel, base: Schema, is_kept: Mask) -> Float64Array:
    """f64[DRAWN_ROWS, inputs] of the first layer, for usual rows without the further columns."""
    scale = model.row_scale
    assert scale is not None
    schema = model.manifest.schema
    rows = widen(_draw_rows(scale)[:, is_kept], base, schema)
    fill_examples(rows, schema, scale)
    return transform(model.manifest.input_basis(), rows, model.scale).astype(np.float64)


def _draw_rows(scale: Scale) -> Float32Array:
    imputer = scale.imputer
    rows = np.tile(scale.mean, (DRAWN_ROWS, 1))
    if imputer is None:  # replacements then do not depend on the other readings
        return rows
    covariance = np.linalg.pinv(imputer.precision.astype(np.float64))
    centre = np.zeros(len(covariance))
    rng = np.random.default_rng(0)
    scores = rng.multivariate_normal(centre, covariance, DRAWN_ROWS, check_valid="ignore")
    rows[:, : len(centre)] = imputer.mean + imputer.unit * scores
    return rows


def _regress(inputs: Float64Array, is_kept: Mask) -> tuple[Float32Array, Float32Array]:
    """The other inputs are about slopes f32[others, kept] @ kept inputs + levels f32[others]."""
    means = inputs.mean(0)
    centred = inputs - means
    kept = centred[:, is_kept]
    slopes = solve_ridge(kept.T @ kept, kept.T @ centred[:, ~is_kept], RIDGE).T
    levels = means[~is_kept] - slopes @ means[is_kept]
    return slopes.astype(np.float32), levels.astype(np.float32)


def narrow_experience(old: Experience, is_kept: Mask) -> Experience:
    """What an export needs of it.  is_kept: bool[width], the inputs that remain."""
    return evolve(
        old.for_exports(),
        extent=None if old.extent is None else old.extent[:, is_kept],
        slopes=None if old.slopes is None else old.slopes[:, is_kept],
        imputer=old.imputer and _narrow_imputer(old.imputer, is_kept[: len(old.imputer.mean)]),
    )


def _narrow_imputer(old: Imputer, is_kept: Mask) -> Imputer:
    if is_kept.all():
        return old
    covariance = np.linalg.pinv(old.precision.astype(np.float64))
    precision = np.linalg.pinv(covariance[np.ix_(is_kept, is_kept)])
    return Imputer(
        mean=old.mean[is_kept],
        unit=old.unit[is_kept],
        low=old.low[is_kept],
        high=old.high[is_kept],
        precision=precision.astype(np.float32),
        estimated=old.estimated[is_kept],
    )
