"""Finds deviations that most machines of a cluster have at once, such as those of a heat wave."""

from collections import Counter
from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.common.time_units import HOUR_S
from gossipfl.tasks.anomaly_detection.detectors.detector import Scores
from gossipfl.tasks.anomaly_detection.detectors.peers import OTHERS_MIN

# A column is restless from this score on. It is below 1, so that the first machine to reach its
# threshold already knows of the others.
RESTLESS: Final = 0.6
RESTLESS_MAX: Final = 256
# From this score on, a deviation is reported anyway: a power cut also stops all machines at once.
GROSS: Final = 3.0


class Together:
    """own: f32[m, 2], the newest hours since 1970 in which a column of this machine was restless,
        each with that column.
    shared: the column in which the newest row deviates as most other machines do, or None.
    """

    def __init__(self) -> None:
        self.own: Float32Array = np.zeros((0, 2), np.float32)
        self.shared: int | None = None

    def add(self, times: Float64Array, scores: Scores, others: Sequence[Float32Array]) -> None:
        """Take the scores of rows with these Unix times.  others: `own` of each other machine."""
        rows, columns = np.nonzero(scores.columns >= RESTLESS)
        found = np.stack([times[rows] // HOUR_S, columns], axis=1).astype(np.float32)
        self.own = np.unique(np.concatenate([self.own, found]), axis=0)[-RESTLESS_MAX:]
        column = int(scores.column[-1])
        is_off = scores.columns[-1, column] >= 1
        is_shared = is_off and _are_shared(times[-1:], scores.column[-1:], others)[0]
        self.shared = column if is_shared else None


def discounted(times: Float64Array, scores: Scores, others: Sequence[Float32Array]) -> Scores:
    """The scores, without the anomalies that most other machines have too. Gross ones stay."""
    rows = np.flatnonzero(scores.is_anomaly & (scores.score < GROSS))
    score = scores.score.copy()
    score[rows[_are_shared(times[rows], scores.column[rows], others)]] /= GROSS
    return evolve(scores, score=score)


def _are_shared(times: Float64Array, columns: IndexArray, others: Sequence[Float32Array]) -> Mask:
    """bool[n]: whether each column is restless on most others, in this hour or the one before."""
    counts = Counter[tuple[float, float]]()
    for each in others if len(times) else ():
        counts.update({(hour + late, column) for hour, column in each.tolist() for late in (0, 1)})
    own = zip((times // HOUR_S).tolist(), columns.tolist(), strict=True)
    return np.array([counts[x] >= max(OTHERS_MIN, (len(others) + 1) / 2) for x in own], np.bool_)
