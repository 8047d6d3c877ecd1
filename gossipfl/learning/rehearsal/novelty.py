"""Measures what the published summaries of a device add to those of other devices.

It reads only what all members get, so its result discloses nothing more.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array
from gossipfl.data.transforms.coarse import noise_floor
from gossipfl.learning.rehearsal.coverage import TOLERANCE
from gossipfl.learning.rehearsal.encoding import SummaryCodec, key_of
from gossipfl.learning.rehearsal.summary import Summary

# In deviations of two summaries together. Another grouping moves a mean by this much.
USUAL: Final = 0.5
# The most that an input counts which is constant on this device, such as the number of its site.
CONSTANT_MAX: Final = 1.25
# What an input counts that varies on this device and that the other summary lacks: grade 1.
LACKING: Final = 1.25
# The most that any other input counts. It suffices for the highest grade.
SCORE_MAX: Final = 100.0
# Another summary counts as at most this many times as wide, so that a vague one cannot cover all.
WIDER_MAX: Final = 2.0
# Grade 1 begins at this distance, and each further one at twice the last.
DISTANCE_MIN: Final = 0.5


@frozen
class Gap:
    """From a summary to the nearest one of its class.

    kind: a hash of the class, of the input that differs most, and of its direction.
    lacking: the number of varying inputs that the other summary lacks. The nearest one is among
        those that lack the fewest, because an unknown input can hide any distance.
    """

    distance: float = 0.0
    kind: int = 0
    lacking: int = 0

    @property
    def grade(self) -> int:
        """0 if the summary adds nothing."""
        return int(self.distance / DISTANCE_MIN).bit_length()


class Novelty:
    """Compares one content with each other entry once."""

    def __init__(self, codec: SummaryCodec, content: bytes) -> None:
        self._codec = codec
        self._own = codec.decode(content)
        self._gaps: dict[bytes, dict[Summary, Gap]] = {}

    def widest_gap(self, contents: Mapping[bytes, bytes]) -> Gap:
        """contents: by their digests. A class that all of them lack has no gap: it is a topic."""
        if not self._own:
            return Gap()
        self._gaps = {
            digest: self._gaps[digest] if digest in self._gaps else self._compare(content)
            for digest, content in contents.items()
        }
        return max(map(self._nearest, self._own), key=lambda gap: gap.distance)

    def _nearest(self, summary: Summary) -> Gap:
        gaps = (gaps[summary] for gaps in self._gaps.values() if summary in gaps)
        return min(gaps, key=lambda gap: (gap.lacking, gap.distance), default=Gap())

    def _compare(self, content: bytes) -> dict[Summary, Gap]:
        others = self._codec.decode(content)
        means, variances = _stack(self._own)
        blur = TOLERANCE * np.sqrt(np.nan_to_num(means.var(0)) + variances.mean(0))
        gaps = {}
        for summary in self._own:
            if of_class := [other for other in others if other.label == summary.label]:
                gaps[summary] = _gap(summary, of_class, blur)
        return gaps


def _stack(summaries: Sequence[Summary]) -> tuple[Float64Array, Float64Array]:
    """Means and variances, each f64[summaries, inputs]."""
    means = np.array([summary.mean for summary in summaries], np.float64)
    variances = np.array([summary.variance for summary in summaries], np.float64)
    return means, variances


def _gap(summary: Summary, others: Sequence[Summary], blur: Float64Array) -> Gap:
    """blur: f64[inputs], a deviation that is added to the summary's."""
    means, variances = _stack(others)
    own = summary.variance + np.square(blur)
    varies = own > 0
    variances = np.where(varies, np.minimum(variances, WIDER_MAX**2 * own), variances)
    scores = (summary.mean - means) / (np.sqrt(own + variances) + noise_floor(means))
    sizes = np.minimum(np.abs(scores), np.where(varies, SCORE_MAX, CONSTANT_MAX))
    is_lacking = np.isnan(means) & varies & ~np.isnan(summary.mean)
    sizes[is_lacking] = LACKING
    lacking = is_lacking.sum(1)
    by_chance = math.sqrt(2 * math.log(len(blur)) / summary.count)  # the largest of all inputs
    excess = np.fmax(sizes - max(USUAL, by_chance), 0)
    distances = np.linalg.norm(excess, axis=1)
    nearest = np.lexsort((distances, lacking))[0]
    column = excess[nearest].argmax()
    kind = key_of(summary.label, column, scores[nearest, column] > 0)
    return Gap(float(distances[nearest]), kind, int(lacking[nearest]))
