"""Divides rows into groups that a normal distribution describes well."""

from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, IndexArray, Mask
from gossipfl.data.dataset import Dataset
from gossipfl.learning.rehearsal.summary import NO_CLASS, ROWS_MIN, Summary, summarise

# Rows are divided until there are this many groups, or their means have this many numbers. Each
# class has at least one group.
GROUPS_MAX: Final = 16
MEANS_MAX: Final = 1024
# A division leaves at least this number of rows on each side.
PART_ROWS_MIN: Final = 2 * ROWS_MIN
# Beside this many other rows, ROWS_MIN suffice for a rare state that causes most of the variance of
# the values. Mixed into other groups, it would spoil their linear models.
USUAL_ROWS_MIN: Final = 4 * PART_ROWS_MIN
# Limits of the rows of one class that are used, which bound time and memory.
SAMPLE_CELLS: Final = 2**15
SAMPLE_ROWS_MIN: Final = 64
# Readings beyond this many deviations of all groups get up to this many groups of their own.
EXTREME: Final = 4.0
EXTREME_GROUPS_MAX: Final = 4
# Of more inputs, some are always extreme.
EXTREME_INPUTS_MAX: Final = 128
# In deviations. A fault of a sensor must not decide on the groups.
SCORE_MAX: Final = 10.0


@frozen(eq=False)
class _Group:
    """places: of its rows.  thinning: the number of rows for which each of them stands.

    is_upper: one side of its best division.  gain: the squared distances that this removes.
    """

    label: int
    places: IndexArray
    thinning: float
    is_upper: Mask | None = None
    gain: float = 0.0


def summarise_rows(
    rows: Dataset, places: IndexArray, rng: np.random.Generator
) -> list[tuple[Summary, IndexArray]]:
    """The summaries of the labelled rows at these places, each with the places of its rows."""
    summaries: dict[Summary, IndexArray] = {}

    def add(group: _Group) -> None:
        features = rows.features[group.places]
        count = round(group.thinning * len(features))
        if summary := summarise(features, _values(rows, group.places), group.label, count, rng):
            summaries[summary] = group.places

    for group in _find_groups(rows, places, rng):
        add(group)
    # A sample of a long log lacks its only storm, or clips it.
    is_left = np.ones(len(rows), np.bool_)
    for _ in range(EXTREME_GROUPS_MAX):
        extreme = find_extreme(rows, places[is_left[places]], [*summaries])
        if len(extreme) < ROWS_MIN:
            break
        is_left[extreme] = False
        add(_sampled_group(rows, extreme, rng))
    return [*summaries.items()]


def find_extreme(rows: Dataset, places: IndexArray, summaries: Sequence[Summary]) -> IndexArray:
    """The largest set of rows of one class with the same input beyond all its summaries."""
    largest = places[:0]
    if rows.features.shape[1] > EXTREME_INPUTS_MAX:
        return largest
    labels = _labels(rows, places)
    for label in sorted({summary.label for summary in summaries}):
        means = np.array([x.mean for x in summaries if x.label == label], np.float64)
        reaches = EXTREME * np.array([x.deviation for x in summaries if x.label == label])
        of_label = places[labels == label]
        limits = zip((means - reaches).min(0), (means + reaches).max(0), strict=True)
        for column, (low, high) in enumerate(limits):
            readings = rows.features[of_label, column]
            largest = max(largest, of_label[readings < low], of_label[readings > high], key=len)
    return largest


def _labels(rows: Dataset, places: IndexArray) -> IndexArray:
    if rows.classification:
        return rows.targets[places].astype(np.int64)
    return np.full(len(places), NO_CLASS)


def _sampled_group(rows: Dataset, places: IndexArray, rng: np.random.Generator) -> _Group:
    sample = sample_places(rows, places, rng)
    return _Group(int(_labels(rows, sample)[0]), sample, len(places) / len(sample))


def sample_places(rows: Dataset, places: IndexArray, rng: np.random.Generator) -> IndexArray:
    """As many of these places as may be copied at once."""
    most = max(SAMPLE_ROWS_MIN, SAMPLE_CELLS // rows.features.shape[1])
    return places if len(places) <= most else np.sort(rng.choice(places, most, replace=False))


def _find_groups(rows: Dataset, places: IndexArray, rng: np.random.Generator) -> list[_Group]:
    """The leaves of a regression tree for inputs and values, with a root for each class."""
    labels = _labels(rows, places)
    groups = [_sampled_group(rows, places[labels == label], rng) for label in np.unique(labels)]
    most = min(GROUPS_MAX, MEANS_MAX // rows.features.shape[1])
    if not 0 < len(groups) < most:
        return groups
    divider = _Divider(rows, sample_places(rows, places, rng))
    groups = [divider.plan(group, group.places) for group in groups]
    while len(groups) < most:
        widest = max(groups, key=lambda group: group.gain)
        if widest.is_upper is None:
            break
        groups.remove(widest)
        for side in (widest.is_upper, ~widest.is_upper):
            groups.append(divider.plan(widest, widest.places[side]))
    return groups


class _Divider:
    """Divides a group at the mean of one input. A division by a value would bias the slopes."""

    def __init__(self, rows: Dataset, sample: IndexArray) -> None:
        self._rows = rows
        cells = self._cells(sample)
        self._mean = cells.mean(0, dtype=np.float64)
        deviation = cells.std(0, dtype=np.float64)
        self._deviation = np.where(deviation > 0, deviation, np.inf)
        # All inputs together count as much as all values.
        self._inputs = rows.features.shape[1]
        widths = [self._inputs, cells.shape[1] - self._inputs]
        self._weights = 1 / np.repeat(widths, widths)

    def _cells(self, places: IndexArray) -> Float32Array:
        return np.hstack([self._rows.features[places], _values(self._rows, places)])

    def plan(self, parent: _Group, places: IndexArray) -> _Group:
        """The group of these rows of the parent, with its best division."""
        scores = (self._cells(places) - self._mean) / self._deviation
        scores = np.clip(scores, -SCORE_MAX, SCORE_MAX)
        scores -= scores.mean(0)
        is_upper = scores[:, : self._inputs] > 0
        upper = is_upper.sum(0)
        lower = len(places) - upper
        factors = len(places) / np.maximum(upper * lower, 1)
        removed = np.square(is_upper.T @ scores) * factors[:, None]
        of_values = removed[:, self._inputs :].sum(1)
        is_state = of_values > np.square(scores[:, self._inputs :]).sum() / 2
        is_state &= np.maximum(upper, lower) >= USUAL_ROWS_MIN
        gains = removed @ self._weights
        gains[np.minimum(upper, lower) < np.where(is_state, ROWS_MIN, PART_ROWS_MIN)] = 0
        best = gains.argmax()
        division = is_upper[:, best] if gains[best] > 0 else None
        return _Group(parent.label, places, parent.thinning, division, float(gains[best]))


def _values(rows: Dataset, places: IndexArray) -> Float32Array:
    if rows.classification:
        return np.zeros((len(places), 0), np.float32)
    return rows.targets[places].astype(np.float32)
