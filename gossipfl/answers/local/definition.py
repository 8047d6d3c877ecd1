"""Gives a local schema its layers and scales."""

import math
from collections.abc import Sequence
from typing import Final, Self

import numpy as np
from attrs import evolve, frozen

from gossipfl.answers.local.columns import as_read
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.common.limits import COUNT_MIN, PIECES_MAX
from gossipfl.data.dataset import Dataset
from gossipfl.data.preprocessing.running_means import with_some_single
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.outliers import faulty_readings
from gossipfl.data.transforms.pieces import BEYOND, KNOT_MAX, UNIT, Knots, usual_pieces
from gossipfl.data.transforms.pipeline import own_scale
from gossipfl.data.transforms.statistics import EXAMPLE, ROW, Scale
from gossipfl.data.transforms.targets import measure_scale
from gossipfl.data.windows import Windowing
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.own.own_model import can_join
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.training_fields import (
    TUNED_FOR_CLASSES,
    TUNED_FOR_VALUES,
    UNITS,
    VALUES_CLIP_NORM,
)

# The most rows on which scales and knots are measured.
MEASURED_ROWS: Final = 10_000
# A scale that the cluster would widen by more leaves no knots within the device's own readings.
WIDENING_MAX: Final = 50.0
# Scales are outdated if a mean has moved by this many deviations, or a deviation by this factor.
SHIFT_MAX: Final = 0.5
STRETCH_MAX: Final = 1.5
# That of `tasks/manifests.py` for pieces.
FIRST_SCALE: Final = 0.35


def is_table(agreement: Agreement) -> bool:
    """Whether a supervised model reads single rows of a table, and can be added to another one."""
    if not isinstance(agreement, Manifest):
        return False
    schema = agreement.schema
    is_whole = schema.has_features or schema.is_signal or schema.dimensions or schema.chip_forecast
    is_row = schema.windowing == Windowing() and not (is_whole or schema.pictures)
    has_plain_inputs = agreement.basis == "identity" and agreement.standardise != ROW
    is_plain = agreement.is_shared_whole and agreement.quantise == "none" and not agreement.shape
    has_scales = agreement.groups in (0, schema.inputs)
    suits = is_row and has_plain_inputs and is_plain and has_scales
    return suits and can_join(agreement.model())


def is_separate(agreement: Agreement) -> bool:
    """Whether each device has a local learner beside the cluster's job, whatever its rows are."""
    return bool(agreement.protection.measures) and is_table(agreement)


def local_manifest(like: Manifest, schema: Schema) -> Manifest:
    """That of an unprotected lone node with this schema, still without scales.

    like: has the choices of the operator, and those that a protection has made.
    """
    layers = like.layers
    training = like.training
    first_scale = like.first_scale
    if like.privacy:
        tuned = TUNED_FOR_CLASSES if schema.classes else TUNED_FOR_VALUES
        clipped = {} if like.claims_probabilities else {"clip_norm": VALUES_CLIP_NORM}
        training = TrainingSettings(**{**clipped, **tuned})
        # Two units pass on each output of a linear shared model.
        layers = layers or perceptron((max(UNITS, 2 * schema.outputs),))
        first_scale = FIRST_SCALE if like.schema.knots else 1.0
    if weights := training.class_weights:
        added = [float(np.mean(weights))] * (len(schema.classes) - len(weights))
        training = evolve(training, class_weights=(*weights, *added)[: len(schema.classes)])
    return Manifest(
        cluster=like.cluster,
        schema=evolve(as_read(schema), independent=False),
        layers=layers,
        loss=like.loss if len(schema.classes) == len(like.schema.classes) else "auto",
        training=training,
        first_scale=first_scale,
        seed=like.seed,
    )


@frozen(eq=False)
class Encoding:
    """How a model turns readings into its inputs.  scale: None unless it needs statistics."""

    manifest: Manifest
    scale: Scale | None

    @classmethod
    def of(cls, model: TrainedModel) -> Self:
        return cls(model.manifest, model.scale)

    def moments(self) -> tuple[Float64Array, Float64Array]:
        """The mean and the deviation f64[inputs] by which it standardises each feature."""
        schema = self.manifest.schema
        if self.manifest.standardise == EXAMPLE:
            means, deviations = np.array(schema.input_scale).T
            return means, deviations
        if self.scale is None:
            return np.zeros(schema.width), np.ones(schema.width)
        inverses = self.scale.inverse_deviation.astype(np.float64)
        return self.scale.mean.astype(np.float64), 1 / inverses

    def borders(self) -> list[Float64Array]:
        """The knots of each feature, as readings."""
        means, deviations = self.moments()
        knots = self.manifest.schema.knots or [()] * len(means)
        return [
            mean + deviation * np.array(own) / UNIT
            for mean, deviation, own in zip(means, deviations, knots, strict=True)
        ]

    def differs(self, other: Encoding) -> bool:
        """Whether a model of the same columns needs the other one's scales."""
        means, deviations = self.moments()
        other_means, other_deviations = other.moments()
        is_shifted = np.abs(other_means - means) > SHIFT_MAX * deviations
        is_stretched = np.abs(np.log(other_deviations / deviations)) > np.log(STRETCH_MAX)
        return bool((is_shifted | is_stretched).any())


def measure(
    local: Manifest, rows: Dataset, covered: Sequence[Encoding], *, has_pieces: bool
) -> Encoding:
    """The scales and knots for these raw rows. They also cover the readings of these models.

    So the own model is as fine as a lone one where the device has rows, and keeps the cluster's
    curves elsewhere.
    """
    rows = rows.take(np.arange(0, len(rows), 1 + len(rows) // MEASURED_ROWS))
    schema = local.schema
    means, deviations = _own_moments(with_some_single(rows))
    borders = _own_borders(rows.features, usual_pieces(schema.present_width))
    for shared in covered:
        _cover(shared, schema, means, deviations, borders)
    if has_pieces:
        knots = _knots(borders, means, deviations)[: schema.present_width]
        schema = evolve(schema, knots=knots + ((),) * schema.history_width)
    if not local.claims_probabilities:
        schema = evolve(schema, target_scale=measure_scale(rows.targets.astype(np.float32)))
    inverses = 1 / deviations
    scale = Scale(mean=means.astype(np.float32), inverse_deviation=inverses.astype(np.float32))
    return Encoding(evolve(local, schema=schema), scale)


def _own_moments(rows: Dataset) -> tuple[Float64Array, Float64Array]:
    """Statistics need more rows than an own model, so fewer are repeated."""
    repeated = rows.take(np.tile(np.arange(len(rows)), math.ceil(COUNT_MIN / len(rows))))
    scale = own_scale("feature", repeated)
    assert scale is not None
    return scale.mean.astype(np.float64), 1 / scale.inverse_deviation.astype(np.float64)


def _own_borders(features: Float32Array, pieces: int) -> list[Float64Array]:
    faults = faulty_readings(features)
    borders = []
    for place, column in enumerate(features.astype(np.float64).T):
        sound = column[~faults[place]] if place in faults else column
        borders.append(np.unique(np.quantile(sound, np.linspace(0, 1, pieces + 1))))
    return borders


def _cover(
    shared: Encoding,
    schema: Schema,
    means: Float64Array,
    deviations: Float64Array,
    borders: list[Float64Array],
) -> None:
    """Widen the device's scales and borders in place, as if the cluster had as many rows."""
    places = {name: place for place, name in enumerate(schema.row_names)}
    names = shared.manifest.schema.row_names
    for name, mean, deviation, theirs in zip(
        names, *shared.moments(), shared.borders(), strict=True
    ):
        place = places.get(name)
        if place is None:
            continue
        own = borders[place]
        is_constant = len(own) == 1
        own_variance = 0.0 if is_constant else deviations[place] ** 2
        pooled = np.sqrt((own_variance + deviation**2) / 2 + ((mean - means[place]) / 2) ** 2)
        if is_constant or pooled < WIDENING_MAX * deviations[place]:
            means[place] = (means[place] + mean) / 2
            deviations[place] = pooled
            borders[place] = _united(own, theirs)


def _united(own: Float64Array, theirs: Float64Array) -> Float64Array:
    """The device's borders, and beyond them the cluster's. Its outer pieces bend once more."""
    if not theirs.size:
        return own
    bends = theirs[[0, -1]] + BEYOND * (theirs[[0, -1]] - theirs[[1, -2]])
    is_between = bends[0] > own[-1], bends[1] < own[0]
    theirs = np.concatenate([theirs, bends[[*is_between]]])
    return np.union1d(own, theirs[(theirs < own[0]) | (theirs > own[-1])])


def _knots(borders: list[Float64Array], means: Float64Array, deviations: Float64Array) -> Knots:
    found = []
    for own, mean, deviation in zip(borders, means, deviations, strict=True):
        scaled = np.clip((own - mean) / deviation * UNIT, -KNOT_MAX, KNOT_MAX)
        knots = np.unique(scaled.round()).astype(int)
        kept = np.unique(np.linspace(0, len(knots) - 1, PIECES_MAX + 1).round()).astype(int)
        found.append(tuple(knots[kept].tolist()) if len(knots) > 2 else ())
    return tuple(found)
