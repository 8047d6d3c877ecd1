"""Tests what a model knows from other devices, on rows that are drawn from their summaries."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.dataset import Dataset
from gossipfl.data.transforms.targets import deviations_of
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.rehearsal.coverage import Coverage
from gossipfl.learning.rehearsal.drawing import draw_rows
from gossipfl.learning.rehearsal.summary import NO_CLASS, Summary

ROWS: Final = 32
# Bounds the inputs of all rows together. Further claims are not tested, and so not made.
CELLS_MAX: Final = 2**18
RANGES_MAX: Final = 8
# A model knows a subject if it answers more than this share of the rows rightly.
RIGHT_SHARE: Final = 0.5
# A value is right within this many deviations of the cluster's values.
ERROR_MAX: Final = 0.5
# A range begins this share of all devices' span beyond the own rows. Nearer readings are no news.
MARGIN_SHARE: Final = 0.05
# In a range, the cluster has to save this share of wrong classes, or of the values' deviation.
SAVED_MIN: Final = 0.1

Outputs = Callable[[Float32Array], Float32Array]
"""From raw readings f32[n, inputs] to logits or values f32[n, outputs]."""


@frozen(eq=False)
class Claim:
    """subject: a class that the device has no row of, or a range such as "outside below -2.1".

    tolerances: f64[values], the largest errors of a right answer.
    inside: f32[n, inputs], the same rows with the range's input limited to the device's readings.
    """

    subject: str
    is_class: bool
    rows: Dataset
    tolerances: Float64Array
    inside: Float32Array

    def holds(self, spec: Sequential, outputs: Float32Array) -> bool:
        """Whether logits or values f32[n, outputs] for the rows show that a model knows it."""
        return bool(self._are_right(spec, outputs).mean() > RIGHT_SHARE)

    def is_learnt(self, spec: Sequential, together: Outputs, alone: Outputs | None) -> bool:
        """Whether the claim holds, and is not trivial.

        A range is trivial if its input has no effect there, or if the device knows it alone.
        """
        outputs = together(self.rows.features)
        holds = self.holds(spec, outputs)
        if self.is_class or not holds:
            return holds
        if not self._beats(spec, outputs, together(self.inside)):
            return False
        return alone is None or self._beats(spec, outputs, alone(self.rows.features))

    def _beats(self, spec: Sequential, outputs: Float32Array, rival: Float32Array) -> bool:
        if self.rows.classification:
            saved = self._are_right(spec, outputs).mean() - self._are_right(spec, rival).mean()
            return bool(saved > SAVED_MIN)
        savings = (self._errors(spec, rival) - self._errors(spec, outputs)).mean(0)
        return bool((savings > SAVED_MIN * self.tolerances / ERROR_MAX).any())

    def _are_right(self, spec: Sequential, outputs: Float32Array) -> Mask:
        if self.rows.classification:
            answers = outputs.argmax(1) if spec.outputs > 1 else outputs[:, 0] > 0
            return np.asarray(answers == self.rows.targets)
        return np.asarray((self._errors(spec, outputs) <= self.tolerances).all(1))

    def _errors(self, spec: Sequential, outputs: Float32Array) -> Float64Array:
        """f64[n, values], without their signs."""
        answers = outputs > 0 if spec.loss == "binary" else outputs
        return np.asarray(np.abs(answers.astype(np.float64) - self.rows.targets))


def draw_claims(
    summaries: Sequence[Summary], coverage: Coverage, rng: np.random.Generator
) -> list[Claim]:
    """One for each class and range that only these summaries have."""
    summaries = [*map(coverage.without_vague, summaries)]
    classes = defaultdict(list)
    ranges = defaultdict(list)
    places: dict[str, int] = {}
    margins = _margins(summaries, coverage)
    for summary in sorted(summaries, key=lambda summary: summary.label):
        if summary.label != NO_CLASS and not coverage.class_counts[summary.label]:
            classes[coverage.schema.classes[summary.label]].append(summary)
        elif coverage.schema.has_readings_as_inputs:
            for subject, place in _ranges_beyond(summary, coverage, margins):
                places[subject] = place
                ranges[subject].append(summary)
    subjects = [*classes.items(), *sorted(ranges.items())[:RANGES_MAX]]
    if not subjects:
        return []
    levels = [summary.level for summary in summaries]
    deviations = np.std(levels, axis=0, dtype=np.float64)
    if scale := coverage.schema.target_scale:  # it can be that of the first device alone
        deviations = np.maximum(deviations, deviations_of(scale, len(scale)))
    tolerances = ERROR_MAX * deviations
    claims = []
    for subject, sources in subjects[: CELLS_MAX // (ROWS * coverage.schema.inputs)]:
        counts = np.array([summary.count for summary in sources], np.float64)
        rows = draw_rows(sources, counts, coverage, ROWS, rng)
        is_class = subject in classes
        inside = rows.features if is_class else _limit(rows.features, places[subject], coverage)
        claims.append(Claim(subject, is_class, rows, tolerances, inside))
    return claims


def _limit(features: Float32Array, place: int, coverage: Coverage) -> Float32Array:
    """A copy in which one input has only the device's readings, in each row of a window."""
    inputs = slice(place, None, coverage.schema.width)
    limited = features.copy()
    limited[:, inputs] = features[:, inputs].clip(coverage.lowest[inputs], coverage.highest[inputs])
    return limited


def _margins(summaries: Sequence[Summary], coverage: Coverage) -> Float64Array:
    """f64[inputs]. The own span would not do, since a new device can have nearly one reading."""
    means = [summary.mean for summary in summaries]
    readings = np.array([coverage.lowest, coverage.highest, *means], np.float64)
    spans: Float64Array = np.fmax.reduce(readings) - np.fmin.reduce(readings)
    return MARGIN_SHARE * spans


def _ranges_beyond(
    summary: Summary, coverage: Coverage, margins: Float64Array
) -> Iterator[tuple[str, int]]:
    """The name of each range, and the place of its input."""
    schema = coverage.schema
    # A device without a sensor has a constant in its place.
    varies = (summary.variance > 0) & (coverage.lowest < coverage.highest)
    for (name, rule), (place, *_) in zip(schema.named_rules.items(), schema.places, strict=True):
        if rule.kind != "number" or not varies[place]:
            continue
        if summary.mean[place] < coverage.lowest[place] - margins[place]:
            yield f"{name} below {_written(float(coverage.lowest[place]) + rule.offset)}", place
        if summary.mean[place] > coverage.highest[place] + margins[place]:
            yield f"{name} above {_written(float(coverage.highest[place]) + rule.offset)}", place


def _written(value: float) -> str:
    return f"{value:,.0f}" if 100 <= abs(value) < 1e15 else f"{value:.3g}"
