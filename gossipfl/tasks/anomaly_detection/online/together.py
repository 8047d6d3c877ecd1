"""Finds deviations that most machines of a cluster have at once, such as those of a heat wave."""

from collections import Counter
from collections.abc import Sequence
from typing import Final

import numpy as np

from gossipfl.common.arrays import Exact, Flags, Floats
from gossipfl.tasks.anomaly_detection.detectors.detector import Scores
from gossipfl.tasks.anomaly_detection.detectors.peers import OTHERS_MIN

HOUR_S: Final = 3600
# A column is restless from this score on. It is below 1, so that the first machine to reach its
# threshold already knows of the others.
RESTLESS: Final = 0.6
RESTLESS_MAX: Final = 256
# From this score on, a deviation is reported anyway: a power cut also stops all machines at once.
GROSS: Final = 3.0


class Together:
    """own: f32[m, 2], the newest hours since 1970 in which a column of this machine was restless,
    each with that column.
    """

    def __init__(self) -> None:
        self.own: Floats = np.zeros((0, 2), np.float32)

    def add(self, times: Exact, scores: Scores) -> None:
        """Take the scores of rows with these Unix times."""
        rows, columns = np.nonzero(scores.columns >= RESTLESS)
        found = np.stack([times[rows] // HOUR_S, columns], axis=1).astype(np.float32)
        self.own = np.unique(np.concatenate([self.own, found]), axis=0)[-RESTLESS_MAX:]


def are_shared(times: Exact, scores: Scores, others: Sequence[Floats]) -> Flags:
    """bool[n]: the anomalous rows whose column is restless on most other machines, too.

    others: `Together.own` of each.
    """
    found, rows = np.zeros(len(times), np.bool_), np.flatnonzero(scores.is_anomaly)
    if len(others) < OTHERS_MIN or not len(rows):
        return found
    counts = Counter[tuple[float, float]]()
    for each in others:
        counts.update({(hour + late, column) for hour, column in each.tolist() for late in (0, 1)})
    own = zip((times[rows] // HOUR_S).tolist(), scores.column[rows].tolist(), strict=True)
    found[rows] = [counts[each] >= max(OTHERS_MIN, (len(others) + 1) / 2) for each in own]
    return found
