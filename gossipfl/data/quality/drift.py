"""Measures how far new readings are from the first ones, for features and for labels."""

import math
from typing import Any

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.time_units import WEEK_S
from gossipfl.data.dataset import Dataset, joined_rows, moments_of_rows

SKETCH_ROWS = 1_000
FEATURES_MAX = 256
ROWS_MIN = 50  # with fewer new rows, differences are mostly chance
ALPHA = 1e-3  # probability that chance alone is reported as drift

Columns = NDArray[Any]  # float32, or class indices


@frozen(kw_only=True)
class Drift:
    """The difference between the newest readings and the first ones.

    feature: name of the feature whose distribution has changed most.
    distance: its two-sample Kolmogorov-Smirnov statistic, 0 (equal) to 1.
    labels: total variation distance of the class shares, 0 to 1. For a regression, the largest
        Kolmogorov-Smirnov statistic of a value.
    chance: the distance that chance alone can cause with so few rows.
    rows: number of new rows compared.
    """

    feature: str
    distance: float
    labels: float
    chance: float
    rows: int

    def exceeds(self, threshold: float) -> bool:
        """Whether features or labels have changed by more than the threshold and chance."""
        limit = max(threshold, self.chance)
        return self.rows >= ROWS_MIN and max(self.distance, self.labels) > limit


class DriftWatch:
    """Compares the newest thousand rows with the first thousand."""

    def __init__(self, first: Dataset, rng: np.random.Generator) -> None:
        self._rng = rng
        self._first = _sample(first, SKETCH_ROWS, rng)
        self._newest: Dataset | None = None
        width = first.present.shape[1]
        count = min(width, FEATURES_MAX)
        self._chosen = np.linspace(0, width - 1, count).astype(np.intp)

    def forget(self) -> None:
        """Drop the new rows, because some have been corrected."""
        self._newest = None

    def see(self, arrived: Dataset) -> Drift:
        """Add new rows. Returns the drift of the newest thousand."""
        newest = _sample(arrived, SKETCH_ROWS, self._rng)
        if self._newest is not None:  # filled up with rows of earlier files
            both = joined_rows(newest, self._newest)
            newest = both.take(np.arange(min(len(both), SKETCH_ROWS)))
        self._newest = newest
        chosen = self._chosen
        moved = distances(self._first.features[:, chosen], newest.features[:, chosen])
        worst = int(moved.argmax())
        first = len(self._first)
        new = len(newest)
        spread = math.sqrt(math.log(2 * len(chosen) / ALPHA) / 2)
        return Drift(
            feature=self._first.columns[chosen[worst]],
            distance=float(moved[worst]),
            labels=_label_distance(self._first, newest),
            chance=spread * math.sqrt((first + new) / (first * new)),
            rows=new,
        )


def compare_weeks(rows: Dataset | None, rng: np.random.Generator) -> Drift | None:
    """The drift of the last week from the first. Fewer days differ by weather and weekend."""
    if rows is None or rows.stamps is None or np.ptp(moments := moments_of_rows(rows)) < WEEK_S:
        return None
    ends = moments < moments.min() + WEEK_S, moments > moments.max() - WEEK_S
    first, last = (rows.take(rng.permutation(np.flatnonzero(x))[:SKETCH_ROWS]) for x in ends)
    return DriftWatch(first, rng).see(last)


def _sample(rows: Dataset, most: int, rng: np.random.Generator) -> Dataset:
    if len(rows) <= most:
        return rows.take(np.arange(len(rows)))
    return rows.take(rng.choice(len(rows), most, replace=False))


def distances(first: Columns, second: Columns) -> NDArray[np.float64]:
    """The Kolmogorov-Smirnov statistic of each column of f32[n, f] and f32[m, f], as f64[f]."""
    pairs = zip(np.sort(first, axis=0).T, np.sort(second, axis=0).T, strict=True)
    return np.array([_statistic(a, b) for a, b in pairs])


def _statistic(a: Columns, b: Columns) -> float:
    """The largest distance between the empirical distribution functions of two sorted samples."""
    values = np.concatenate([a, b])
    shares = [np.searchsorted(each, values, side="right") / each.size for each in (a, b)]
    return float(np.abs(shares[0] - shares[1]).max())


def _label_distance(first: Dataset, second: Dataset) -> float:
    if not first.classification:
        return float(distances(first.targets, second.targets).max())
    classes = int(max(first.targets.max(), second.targets.max())) + 1
    shares = [
        np.bincount(each.targets.astype(np.intp), minlength=classes) / len(each)
        for each in (first, second)
    ]
    return float(np.abs(shares[0] - shares[1]).sum() / 2)
