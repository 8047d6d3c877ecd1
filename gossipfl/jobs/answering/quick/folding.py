"""Adds a correction to a model as further hidden units, so all callers get the same answer."""

from functools import cached_property
from typing import Any, Final

import numpy as np
from attrs import evolve

from gossipfl.answers.measured.experience import Experience
from gossipfl.answers.trained import Lasting, TrainedModel
from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.transforms.pipeline import transform
from gossipfl.data.transforms.statistics import REACH, apply
from gossipfl.data.transforms.steps import UNLIMITED
from gossipfl.data.transforms.targets import deviations_of
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.quick.clocks import as_bumps
from gossipfl.learning.quick.correction import UNBOUNDED, Correction, Curve, Curves
from gossipfl.learning.quick.grid import KNOTS

# While lessons arrive, the hidden units are a multiple of this,
# because each new width needs a new manifest.
WIDTH_STEP: Final = 32
# A head below this share of the target's deviation is a rounding error, as for a law without noise.
SILENT: Final = 1e-12
# The least distance of two knots, in deviations of the model's input. The units of a steeper ramp
# have such large weights that they do not cancel in float32, once a reading lies far beyond them.
RESOLUTION: Final = 2.0**-12
# A stored correction can have closer knots, as can one from before a change of the scale. So knots
# are rounded to this step, and those that meet form no ramp.
KNOT_STEP: Final = RESOLUTION / 16


def resolutions_of(model: TrainedModel) -> Float64Array:
    """f64[inputs]: the least distance of knots that this model can hold, in each input's unit."""
    schema = model.manifest.schema
    deviations = np.array([deviation for _, deviation in schema.input_scale] or [1.0])
    if model.scale is not None:
        inverses = model.scale.inverse_deviation.astype(np.float64)
        deviations = 1 / np.where(inverses > 0, inverses, 1)
    return RESOLUTION * np.resize(deviations, schema.inputs)


class Folding:
    """For one model of a table, with at most one hidden layer. Each lesson has a new correction."""

    def __init__(self, model: TrainedModel, *, is_tight: bool = False) -> None:
        """is_tight: add no unit that changes nothing, since the result may go onto a chip."""
        self._is_tight = is_tight
        spec = self._spec = model.manifest.model()
        self.model = model
        self._width = model.manifest.schema.inputs
        self._factors = model.temperature / deviations_of(spec.target_scale, spec.outputs)
        is_own = model.shared is not None or model.stands_for is not None or model.is_local
        self._shared = model.shared if is_own else model.parameters

    def corrected(self, correction: Correction) -> TrainedModel:
        """The model with this correction. It stays as it is if the numbers overflow."""
        model = self.model
        with np.errstate(over="ignore"):
            parameters = self._parameters(correction)
        if not np.isfinite(parameters).all():
            return model
        return evolve(
            model,
            manifest=model.with_own(parameters).manifest,
            parameters=parameters,
            shared=self._shared,
            experience=self.experience(correction),
        )

    def lasting(self, correction: Correction) -> Lasting:
        """What remains of the corrected model. Like that, it always has a hidden layer."""
        if correction.lasting is not None:
            faded = self.corrected(correction.lasting)
            return Lasting(faded.parameters, faded.experience)
        if len(self._spec.layers) > 1:
            return Lasting(self.model.parameters, self.model.experience)
        outputs = self._spec.outputs
        nothing = evolve(correction, level=np.zeros(outputs), curves=Curves.of([], outputs))
        return Lasting(self._parameters(nothing), self.model.experience)

    def experience(self, correction: Correction) -> Experience | None:
        """That of the corrected model. It does not depend on the level and the curves."""
        experience = self.model.experience and _widened(self.model.experience, correction)
        if correction.bounds is not None and (correction.bounds != UNBOUNDED).any():
            experience = self._bounded(experience or Experience(), correction.bounds)
        return experience

    def units(
        self, correction: Correction
    ) -> tuple[Float32Array, Float64Array, Float32Array, Float32Array]:
        """What `corrected` adds to the layers, as `Units`. The numbers can be infinite."""
        with np.errstate(over="ignore"):
            weights, biases, heads = self._added_units(correction, self._width)
            offsets = self._factors * correction.level
            return weights, biases, heads.astype(np.float32, order="C"), offsets.astype(np.float32)

    def _bounded(self, experience: Experience, bounds: Float64Array) -> Experience:
        """What the model itself answers for readings that other devices have met stays possible."""
        floor, ceiling = experience.limits or UNBOUNDED
        floor = np.maximum(floor, self._known_answers.min(0, initial=UNLIMITED).clip(max=bounds[0]))
        highest = self._known_answers.max(0, initial=-UNLIMITED).clip(min=bounds[1])
        ceiling = np.maximum(np.minimum(ceiling, highest), floor)
        return evolve(
            experience, floor=floor.astype(np.float32), ceiling=ceiling.astype(np.float32)
        )

    @cached_property
    def _known_answers(self) -> Float32Array:
        """f32[n, outputs] for usual rows with one input at an end of the cluster's readings."""
        experience = self.model.experience or Experience()
        # Under privacy, those ends are only assumed.
        if experience.is_private or experience.extent is None or experience.background is None:
            return np.zeros((0, self._spec.outputs), np.float32)
        is_moved = np.eye(self._width, dtype=np.bool_)[:, None, None]
        rows = np.where(is_moved, experience.extent[:, None], experience.background)
        return self.model.outputs(rows.reshape(-1, self._width))

    def _parameters(self, correction: Correction) -> Float32Array:
        spec = self._spec
        term = Term.of(spec, self.model.parameters)
        weights, biases, heads = term.weights, term.biases, term.heads
        if len(spec.layers) == 1:  # a slope takes two units, since x = relu(x) - relu(-x)
            weights = np.concatenate([term.slopes, -term.slopes]).astype(np.float32)
            biases = np.zeros(len(weights), np.float32)
            heads = np.hstack([np.eye(spec.outputs), -np.eye(spec.outputs)])
        new_weights, new_biases, new_heads = self._added_units(correction, spec.inputs)
        spare = 0 if self._is_tight else -(len(biases) + len(new_biases)) % WIDTH_STEP
        parts = (
            *(weights, new_weights, np.zeros(spare * spec.inputs, np.float32)),
            *(biases, new_biases, np.zeros(spare)),
            np.hstack([heads, new_heads.T, np.zeros((spec.outputs, spare))]),
            term.offsets + self._factors * correction.level,
        )
        return np.concatenate([part.ravel() for part in parts], dtype=np.float32)

    def _added_units(
        self, correction: Correction, inputs: int
    ) -> tuple[Float32Array, Float64Array, Float64Array]:
        """See `Curves.as_units`. The heads have the scale of the last layer."""
        curves = correction.curves
        units = curves.as_units(self._at_scale(curves), inputs, is_once=self._is_tight)
        weights, biases, heads = units
        if curves.clocks:
            clocks = [self._clock_units(curve, inputs) for curve in curves if curve.is_clock]
            weights, biases, heads = map(np.concatenate, zip(units, *clocks, strict=True))
        heads = self._factors * heads
        if not self._is_tight:
            return weights, biases, heads
        is_used = (np.abs(heads) > SILENT).any(1)
        return weights[is_used], biases[is_used], heads[is_used]

    def _clock_units(
        self, curve: Curve, inputs: int
    ) -> tuple[Float32Array, Float64Array, Float64Array]:
        """See `Curves.as_units`. There are none if the scale mirrors a part of the period."""
        directions, biases, heads = as_bumps(curve.heights[1:-1])
        weights = np.zeros((len(biases), inputs), np.float32)
        scale = self.model.scale
        pair = slice(curve.column, curve.column + 2)
        if scale is not None:
            means = scale.mean[pair]
            inverses = scale.inverse_deviation[pair]
            if inverses.all() and ((1 + np.abs(means)) * inverses <= REACH).all():
                weights[:, pair] = directions / inverses
                return weights, biases + directions @ means, heads
        return weights[:0], biases[:0], heads[:0]

    def _at_scale(self, curves: Curves) -> Float32Array:
        """Their knots as the model sees them. Its first inputs are the columns."""
        model = self.model
        readings = np.zeros((KNOTS, self._width), np.float32)
        readings[:, curves.columns] = curves.knots.T
        if model.scale is None:
            knots = transform(model.manifest.input_basis(), readings, None)
        else:
            knots = apply(model.scale, readings)
        return np.ascontiguousarray(np.rint(knots / KNOT_STEP) * KNOT_STEP, np.float32)


def _widened(experience: Experience, correction: Correction) -> Experience:
    """Limits from before the newest lessons would hide them until the next round."""
    wider = {}
    extent = experience.extent
    lowest, highest = correction.readings
    if extent is not None and ((lowest < extent[0]) | (highest > extent[1])).any():
        wider["extent"] = np.array([np.fmin(extent[0], lowest), np.fmax(extent[1], highest)])
    lowest, highest = correction.values
    if experience.floor is not None and (lowest < experience.floor).any():
        wider["floor"] = np.minimum(experience.floor, lowest)
    if experience.ceiling is not None and (highest > experience.ceiling).any():
        wider["ceiling"] = np.maximum(experience.ceiling, highest)
    if not wider:
        return experience
    limits: dict[str, Any] = {name: limit.astype(np.float32) for name, limit in wider.items()}
    return evolve(experience, **limits)
