"""Finds the class for which the cluster would take the rows of a new label.

A network takes any row for some class, and changes as it learns. So this compares the rows with
what it learns from: the summaries of other devices, and the machine's own rows of each class.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.learning.rehearsal.summary import Summary
from gossipfl.node.additions.labels import Labels

# Rows are taken for the nearest class within this share of its distance to the next class, or
# within this many deviations, by which the same class differs between real devices.
NEAR: Final = 0.4
DEVIATIONS: Final = 1.5
# Each input has at least this share of its variance within the classes, as texts have none.
WITHIN_MIN: Final = 0.01
TINY: Final = 1e-30


def find_likenesses(
    own: Mapping[str, Float32Array], labels: Labels, summaries: Mapping[str, Sequence[Summary]]
) -> dict[str, str] | None:
    """The class of each open label that has one. None unless two classes are described.

    own: the machine's rows f32[n, inputs] of these labels and of its classes.
    summaries: those of other devices, by their classes.
    """
    mine = {name: _describe_rows(rows) for name, rows in own.items()}
    theirs = {name: _describe_summaries(each) for name, each in summaries.items()}
    # A class that both have shows how this machine differs from the others.
    shifts = [mine[name] - theirs[name] for name in mine.keys() & theirs.keys()]
    shift = np.mean(shifts, axis=0) * [[1], [0]] if shifts else 0.0
    classes = {name: each + shift for name, each in theirs.items()}
    classes |= {name: each for name, each in mine.items() if name in labels.ever}
    if len(classes) < 2:
        return None
    # A drift would tell the classes that have ended from the labels that go on.
    present = [each for name, each in mine.items() if name in labels.open or not labels.lacks(name)]
    weights = _weigh_inputs(classes.values(), present)

    def distance(first: Float64Array, second: Float64Array) -> float:
        return float(np.nansum(weights * (first - second) ** 2) ** 0.5)

    found = {}
    for label in labels.open:
        nearest, *others = sorted(classes, key=lambda name: distance(mine[label], classes[name]))
        gap = min(distance(classes[nearest], classes[name]) for name in others)
        if distance(mine[label], classes[nearest]) < max(NEAR * gap, DEVIATIONS):
            found[label] = nearest
    return found


def _describe_rows(rows: Float32Array) -> Float64Array:
    """f64[2, inputs]: means and deviations. Raw vibrations differ only in the second."""
    clipped = np.clip(rows, *np.quantile(rows, (0.02, 0.98), axis=0)).astype(np.float64)
    return np.stack([clipped.mean(0), clipped.std(0)])


def _describe_summaries(summaries: Sequence[Summary]) -> Float64Array:
    """Like `_describe_rows`. It has NaN for an input that is newer than a summary."""
    shares = np.array([each.count for each in summaries]) / sum(each.count for each in summaries)
    means = np.array([each.mean for each in summaries], np.float64)
    variances = [each.variance for each in summaries] + (means - shares @ means) ** 2
    return np.stack([shares @ means, np.sqrt(shares @ variances)])


def _weigh_inputs(
    classes: Collection[Float64Array], labels: Sequence[Float64Array]
) -> Float64Array:
    """f64[inputs], for a distance in deviations within a class.

    An input counts as far as it tells classes or labels apart. Others can vary with the site.
    """
    between = np.maximum(np.var([*classes], axis=0), np.var(labels, axis=0)).sum(0)
    between = np.nan_to_num(between)
    within = np.mean([deviations**2 for _, deviations in (*classes, *labels)], axis=0)
    within = np.fmax(within, WITHIN_MIN * between) + TINY
    shares = (between / (between + within)) ** 2
    return np.asarray(shares / (shares.sum() + TINY) / within)
