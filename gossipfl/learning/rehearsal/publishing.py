"""Chooses which of a device's summaries travel, and rounds their constants."""

from collections import Counter
from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import Float64Array
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.constants import is_constant, round_constant
from gossipfl.learning.rehearsal.encoding import SummaryCodec, key_of
from gossipfl.learning.rehearsal.summary import NO_CLASS, Summary

# A class of signals or pictures takes kilobytes, so only this many devices describe it.
DEVICES_PER_CLASS: Final = 2
# A further one does if another class has at most this share of the squared distance.
NEARER: Final = 0.75
# The step of a constant value, as a share of the deviation of the cluster's values.
LEVEL_STEP: Final = 1 / 32


def choose_published(
    codec: SummaryCodec,
    own: Sequence[Summary],
    preceding: Sequence[Sequence[Summary]],
    bytes_max: int,
) -> list[Summary]:
    """As many as fit. Each class gets one before any gets a second, and the rarest come first.

    preceding: the summaries of each device that comes before this one, in an order that all share.
    """
    own = [_with_rounded_constants(summary, codec.schema) for summary in own]
    devices = Counter(label for device in preceding for label in {x.label for x in device})
    if codec.schema.has_features and codec.classes:
        described = [summary for device in preceding for summary in device]
        own = [
            summary
            for summary in own
            if devices[summary.label] < DEVICES_PER_CLASS or _is_new_form(summary, described)
        ]
    taken: Counter[int] = Counter()
    ranks = {}
    for summary in own:
        ranks[summary] = taken[summary.label], devices[summary.label]
        taken[summary.label] += 1
    ranked = sorted(own, key=ranks.__getitem__)[: codec.capacity]
    while True:
        # In their former order, so that news of other devices make no new version.
        chosen = [summary for summary in own if summary in ranked]
        if len(codec.encode(chosen)) <= bytes_max:
            return chosen
        ranked.pop()


def _with_rounded_constants(summary: Summary, schema: Schema) -> Summary:
    """The mean of an input or a value that is the same in all rows would be an exact reading."""
    mean = summary.mean.astype(np.float64)
    offsets = schema.input_offsets
    positions = schema.input_positions
    rounded = round_constant(mean + offsets, positions) - offsets
    deviation = summary.deviation.astype(np.float64)
    varies = ~is_constant(mean + offsets * positions, deviation, positions)
    slopes = summary.slopes * varies
    level = summary.level.astype(np.float64)
    is_level = is_constant(level, np.abs(slopes).sum(1, dtype=np.float64), is_coordinate=False)
    if varies.all() and not is_level.any():
        return summary
    return evolve(
        summary,
        mean=np.where(varies, mean, rounded).astype(np.float32),
        variance=summary.variance * varies,
        loadings=summary.loadings * varies,
        level=np.where(is_level, _round_level(level, schema), level).astype(np.float32),
        slopes=slopes,
    )


def _round_level(level: Float64Array, schema: Schema) -> Float64Array:
    """Other devices learn these values, so the step follows the deviation of all values."""
    if not schema.target_scale:
        return round_constant(level)
    deviations = np.array(schema.target_scale)[:, 1]
    steps = LEVEL_STEP * np.exp2(np.floor(np.log2(deviations)))
    return np.asarray(steps * np.rint(level / steps))


def _is_new_form(summary: Summary, described: Sequence[Summary]) -> bool:
    """Whether it is clearly nearer to another class than to its own, on all inputs together."""
    means = np.array([other.mean for other in described], np.float64)
    variance = np.mean([other.variance for other in (summary, *described)], 0, np.float64)
    squares = np.square(means - summary.mean) / (variance + np.finfo(np.float32).tiny)
    distances = np.nansum(squares, axis=1)
    is_same = np.array([other.label == summary.label for other in described])
    return bool(distances.min() < NEARER * distances[is_same].min())


def topics_of(codec: SummaryCodec, summaries: Sequence[Summary], count_max: int) -> frozenset[int]:
    """The topics that an entry with these summaries names."""
    topics = sorted({topic_of(codec, summary) for summary in summaries})
    return frozenset(topics[:count_max])


def topic_of(codec: SummaryCodec, summary: Summary) -> int:
    """A hash of its class, or of the size of its first value. Large clusters keep each topic."""
    if summary.label != NO_CLASS:
        return codec.classes[summary.label]
    mean, deviation = next(iter(codec.schema.target_scale), (0.0, 1.0))
    return key_of(round(2 * (float(summary.level[0]) - mean) / deviation))
