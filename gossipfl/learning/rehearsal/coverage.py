"""Decides which summaries describe something that a node's own rows lack."""

import math
from collections.abc import Sequence
from functools import cached_property
from typing import Final

import numpy as np
from attrs import evolve
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, Mask, squared_distances
from gossipfl.data.dataset import Dataset, Targets, mixed_rows
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.constants import rounding_step
from gossipfl.learning.rehearsal.grouping import sample_places
from gossipfl.learning.rehearsal.summary import NO_CLASS, ROWS_MIN, Summary
from gossipfl.learning.trainer.offsets import RARE

# The rows inside a summary cover it if each input has more than this share or number of them on
# each side of its mean, within REACH of its deviations. The tolerance is in deviations of the rows.
COVERING_SHARE: Final = 0.005
COVERING_ROWS: Final = 4
REACH: Final = 3.0
TOLERANCE: Final = 0.25
# The number of rows with which drawn ones are compared, and how many are compared at once.
COMPARED_ROWS: Final = 256
# A row is among the own ones if it is nearer to one of them than this many other own rows are.
NEIGHBOURS: Final = 3
# Two classes are the same if all means and deviations differ by at most this many deviations.
SAME_CLASS: Final = 0.5


class Coverage:
    """What the labelled rows of one node cover.

    sample: some of them, in their own units.
    count: their number.  class_counts: i64[classes].  lowest, highest: f32[inputs].
    tolerance: f64[inputs], the differences of readings that do not count.
    """

    def __init__(self, schema: Schema, parts: Sequence[Dataset], rng: np.random.Generator) -> None:
        """parts: the rows of each machine."""
        chosen = [sample_places(rows, np.arange(len(rows)), rng)[:: len(parts)] for rows in parts]
        sample = mixed_rows(parts, chosen)
        assert sample is not None
        self.schema = schema
        self.sample = sample
        self.count = sum(map(len, parts))
        self.class_counts = np.zeros(len(schema.classes), np.int64)
        for rows in parts if schema.classes else ():
            self.class_counts += np.bincount(rows.class_indices, minlength=len(schema.classes))
        self.lowest: Float32Array = np.array([rows.features.min(0) for rows in parts]).min(0)
        self.highest: Float32Array = np.array([rows.features.max(0) for rows in parts]).max(0)
        self._deviation: Float64Array = sample.features.std(0, dtype=np.float64)
        self.tolerance: Float64Array = TOLERANCE * self._deviation

    def without_vague(self, summary: Summary) -> Summary:
        """Makes the constants unknown that are too coarse to place among the node's readings."""
        return evolve(summary, mean=self._without_vague(summary.mean, summary.deviation))

    def _without_vague(self, mean: Float32Array, deviation: Float32Array) -> Float32Array:
        """A device at the latitude 48.14 publishes 48.25. Its values do not hold at that place."""
        error = rounding_step(mean + self.schema.input_offsets, self.schema.input_positions) / 2
        overlaps = (mean + error >= self.lowest) & (mean - error <= self.highest)
        is_own = (mean == self.lowest) & (mean == self.highest)
        is_vague = (deviation == 0) & overlaps & (error > self.tolerance) & ~is_own
        return np.where(is_vague, np.float32(np.nan), mean)

    def lacks(self, summary: Summary) -> bool:
        """Whether the node has too few rows of the summary's class, or in its region."""
        if self.lacks_class(summary):
            return True
        if not self.schema.has_features:
            features = self.sample.features
            inside = features[are_inside(summary, features, self.tolerance)]
            return not self._surround(inside, summary.mean, summary.deviation)
        # Among hundreds of computed features, some always differ between two devices.
        # So a region counts only if the nearest own rows would give it another answer.
        if summary.label == NO_CLASS and _is_beyond(summary.level, self.sample.targets):
            return True
        return self._is_mistaken(summary) and not self.is_among_own(summary.mean[None])[0]

    def _is_mistaken(self, summary: Summary) -> bool:
        """Whether all own rows that are nearest to the summary have another class or value."""
        spread = np.hypot(self._deviation, summary.deviation) + np.finfo(np.float32).tiny
        distances = np.nansum(np.square((self.sample.features - summary.mean) / spread), axis=1)
        answers = self.sample.targets[np.argsort(distances)[:NEIGHBOURS]]
        if summary.label != NO_CLASS:
            return summary.label not in answers
        return _is_beyond(summary.level, answers, self.sample.targets.std(0))

    def lacks_class(self, summary: Summary) -> bool:
        if summary.label == NO_CLASS:
            return False
        needed = min(RARE * self.class_counts.sum(), summary.count / 2)
        return bool(self.class_counts[summary.label] < max(ROWS_MIN, needed))

    def has_region(self, mean: Float32Array, deviation: Float32Array) -> bool:
        """Whether the node has readings around this mean f32[inputs], in each input."""
        return self._surround(self.sample.features, self._without_vague(mean, deviation), deviation)

    def _surround(
        self, features: Float32Array, mean: Float32Array, deviation: Float32Array
    ) -> bool:
        tolerance = self.tolerance
        reach = REACH * deviation + tolerance
        above = (features >= mean - tolerance) & (features <= mean + reach)
        below = (features <= mean + tolerance) & (features >= mean - reach)
        covering = np.minimum(above.sum(0), below.sum(0))
        needed = min(COVERING_SHARE * len(self.sample), COVERING_ROWS)
        return bool(((covering > needed) | np.isnan(mean)).all())

    def is_renamed(self, label: int, drawn: Float32Array) -> bool:
        """Whether another class of the node has the distribution of these rows f32[n, inputs]."""
        if len(drawn) < ROWS_MIN:
            return False
        moments = _moments(drawn)
        others = (own for other, own in self._class_moments.items() if other != label)
        return any(_are_alike(moments, own) for own in others)

    @cached_property
    def _class_moments(self) -> dict[int, Float64Array]:
        sample = self.sample
        labels = np.flatnonzero(np.bincount(sample.class_indices) >= ROWS_MIN).tolist()
        return {label: _moments(sample.features[sample.targets == label]) for label in labels}

    def is_among_own(self, drawn: Float32Array) -> Mask:
        """bool[n]: the rows f32[n, inputs] that lie where the node's own rows do.

        The estimate of Kynkäänniemi et al. 2019, arXiv:1904.06991.
        """
        features = self.sample.features
        own = features[:: -(-len(features) // COMPARED_ROWS)]
        if len(own) <= NEIGHBOURS:
            return np.zeros(len(drawn), np.bool_)
        centre = own.mean(0, dtype=np.float64)
        spread = np.where(self._deviation > 0, self._deviation, np.finfo(np.float32).eps)
        scores = (own - centre) / spread
        radii = np.sort(squared_distances(scores, scores))[:, NEIGHBOURS]
        # The neighbours of an outlier are far away.
        radii = np.minimum(radii, np.sort(radii)[len(radii) // 2])
        parts = np.array_split(drawn, 1 + len(drawn) // COMPARED_ROWS)
        distances = (squared_distances((part - centre) / spread, scores) for part in parts)
        return np.concatenate([(each <= radii).any(1) for each in distances])


def are_inside(summary: Summary, features: Float32Array, blur: Float64Array) -> Mask:
    """bool[n]: the readings that could be the summary's, judged on all inputs together."""
    inputs = features.shape[1]
    limit = inputs + REACH * math.sqrt(2 * inputs)  # the distances are chi-squared
    return np.asarray(summary.squared_distances(features, blur) <= limit)


def _is_beyond(
    level: Float32Array, values: Targets, margin: NDArray[np.floating] | float = 0.0
) -> bool:
    return bool(((level < values.min(0) - margin) | (level > values.max(0) + margin)).any())


def _moments(rows: Float32Array) -> Float64Array:
    """f64[2, inputs]: the means, and the deviations."""
    return np.array([rows.mean(0, dtype=np.float64), rows.std(0, dtype=np.float64)])


def _are_alike(first: Float64Array, second: Float64Array) -> bool:
    return bool((np.abs(first - second) <= SAME_CLASS * np.maximum(first[1], second[1])).all())
