"""Adds a correction to a model as further hidden units, so all callers get the same answer."""

from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.cluster.measured.experience import Experience
from gossipfl.cluster.trained import TrainedModel
from gossipfl.common.arrays import Floats
from gossipfl.data.transforms.pipeline import transform
from gossipfl.data.transforms.targets import deviations_of
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.quick.correction import Correction, Curve, as_units

# The hidden units are a multiple of this, because each new width needs a new manifest.
WIDTH_STEP: Final = 32


def corrected(model: TrainedModel, correction: Correction) -> TrainedModel:
    """model: of a table, with at most one hidden layer."""
    spec = model.manifest.model()
    factors = model.temperature / deviations_of(spec.target_scale, spec.outputs)
    term = Term.of(spec, model.parameters).plus(factors * correction.level)
    weights, biases, heads = as_units(
        _at_scale(correction.curves, model), spec.inputs, spec.outputs
    )
    # `Term.parameters` adds two units for each output.
    spare = -(len(term.biases) + len(biases) + 2 * spec.outputs) % WIDTH_STEP
    term = evolve(
        term,
        weights=np.concatenate([term.weights, weights, np.zeros((spare, spec.inputs), np.float32)]),
        biases=np.concatenate([term.biases, biases, np.zeros(spare)]),
        heads=np.hstack([term.heads, (factors * heads).T, np.zeros((spec.outputs, spare))]),
    )
    with np.errstate(over="ignore"):
        parameters = term.parameters(spec)
    if not np.isfinite(parameters).all():
        return model
    wider = model.with_own(parameters, model.temperature)
    has_shared = model.shared is not None or model.stands_for is not None or model.is_local
    return evolve(
        wider,
        shared=model.shared if has_shared else model.parameters,
        experience=model.experience and _widened(model.experience, correction),
    )


def _at_scale(curves: tuple[Curve, ...], model: TrainedModel) -> list[Curve]:
    """With the knots as the model sees them. Its first inputs are the columns themselves."""
    most = max((len(curve.knots) for curve in curves), default=1)
    readings = np.zeros((most, model.manifest.schema.inputs), np.float32)
    for curve in curves:
        readings[: len(curve.knots), curve.column] = curve.knots
    inputs = transform(model.manifest.input_basis(), readings, model.scale)
    scaled = []
    for curve in curves:
        knots = _ascending(inputs[: len(curve.knots), curve.column])
        scaled.append(Curve(curve.column, knots.astype(np.float64), curve.heights))
    return scaled


def _ascending(knots: Floats) -> Floats:
    """A scale mirrors readings that are far out. Their knots join the outermost sound one."""
    lowest = knots.argmin()
    knots[:lowest] = knots[lowest]
    return np.maximum.accumulate(knots)


def _widened(experience: Experience, correction: Correction) -> Experience:
    """Limits from before the newest lessons would hide them until the next round."""
    extent, floor, ceiling = experience.extent, experience.floor, experience.ceiling
    if extent is not None:
        lowest, highest = correction.readings
        extent = np.array([np.fmin(extent[0], lowest), np.fmax(extent[1], highest)], np.float32)
    if floor is not None:
        floor = np.minimum(floor, correction.values[0], dtype=np.float32)
    if ceiling is not None:
        ceiling = np.maximum(ceiling, correction.values[1], dtype=np.float32)
    return evolve(experience, extent=extent, floor=floor, ceiling=ceiling)
